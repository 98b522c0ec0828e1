/** Tests which changes take access away, as the agent and the preview see them. */

import fc from "fast-check";
import type { KeyPermission } from "../../../../../components/contract/access/accessControl.ts";
import { takesAccessAway } from "../../../../../components/plan/changes/accessChanges.ts";
import { flattenSettings } from "../../../../../components/plan/settings/flatten.ts";
import {
  prefixToKeyRange,
  type KeyRangePermission,
} from "../../../../../scripts/agent/decisions/upkeep/accessControl.ts";
import {
  describeAccessLoss,
  resolvePermissions,
} from "../../../../../scripts/agent/decisions/upkeep/accessLoss.ts";

const enforce = (permissions: KeyRangePermission[], role = "role", enabled = true) =>
  resolvePermissions(
    { enabled, users: new Map([["app", [role]]]), roles: new Map([["role", permissions]]) },
    "1",
  );
const read = (key: string, end: string) => ({ key, end, access: "read" as const });
const lost = 'the user "app" has lost permissions';

it.each([
  ["a deleted user", enforce([read("61", "62")]), { revision: "2", users: [] }, lost],
  ["the role root", enforce([], "root"), enforce([read("00", "00")]), lost],
  ["a range that becomes one key", enforce([read("61", "62")]), enforce([read("61", "")]), lost],
  ["a key that becomes a range", enforce([read("61", "")]), enforce([read("61", "62")]), undefined],
  [
    "a split range",
    enforce([read("61", "63")]),
    enforce([read("62", "63"), read("61", "62")]),
    undefined,
  ],
  ["a hole", enforce([read("61", "64")]), enforce([read("61", "62"), read("63", "64")]), lost],
])("%s", (_, before, now, expected) => {
  expect(describeAccessLoss(before, now)).toBe(expected);
});

it("the agent and the preview see a loss exactly if some request is no longer allowed", () => {
  const prefixes = ["", "/a", "/a/", "/a/é", "/b/"];
  const settings = fc.record({
    enabled: fc.constantFrom(true, true, true, false),
    permissions: fc.array(
      fc.record({
        prefix: fc.constantFrom(...prefixes),
        access: fc.constantFrom("read", "write", "readwrite"),
      }),
      { maxLength: 3 },
    ),
  });
  type Access = { enabled: boolean; permissions: KeyPermission[] };
  const allows = ({ permissions }: Access, key: string, need: string) =>
    permissions.some(({ prefix, access }) => key.startsWith(prefix) && access.includes(need));
  const toEtcd = ({ enabled, permissions }: Access) =>
    enforce(
      permissions.map(({ prefix, access }) => ({ ...prefixToKeyRange(prefix), access })),
      "role",
      enabled,
    );
  const flatten = ({ enabled, permissions }: Access) => {
    const args = { accessControl: { enabled, users: { "my.app": permissions } } };
    return flattenSettings(args, args as never);
  };
  const check = (before: Access, after: Access) => {
    const isNarrower = prefixes.some((key) =>
      ["read", "write"].some((need) => allows(before, key, need) && !allows(after, key, need)),
    );
    const expected = after.enabled && (!before.enabled || isNarrower);
    expect(describeAccessLoss(toEtcd(before), toEtcd(after)) !== undefined).toBe(expected);
    expect(takesAccessAway(flatten(before), flatten(after))).toBe(expected);
  };
  fc.assert(fc.property(settings, settings, check), { seed: 1, numRuns: 500 });
});
