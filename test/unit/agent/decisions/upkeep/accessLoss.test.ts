/** Tests which changes take access away, as the agent and the preview see them. */

import fc from "fast-check";
import type { KeyPermission } from "../../../../../components/contract/access/accessControl.ts";
import { takesAccessAway } from "../../../../../components/plan/changes/accessChanges.ts";
import { flattenSettings } from "../../../../../components/plan/settings/flatten.ts";
import {
  managedRoleName,
  planAuthActions,
  prefixToKeyRange,
  type EtcdAuthState,
  type KeyRangePermission,
} from "../../../../../scripts/agent/decisions/upkeep/accessControl.ts";
import {
  describeAccessLoss,
  resolvePermissions,
} from "../../../../../scripts/agent/decisions/upkeep/accessLoss.ts";

const ownRole = managedRoleName("app");
const enforce = (permissions: KeyRangePermission[], role = ownRole, enabled = true) => ({
  enabled,
  users: new Map([["app", [role]]]),
  roles: new Map([[ownRole, permissions]]),
});
const describeChange = (before: EtcdAuthState, now: EtcdAuthState, calls: number) =>
  describeAccessLoss(resolvePermissions(before, "10"), resolvePermissions(now, `${10 + calls}`));
const read = (key: string, end: string) => ({ key, end, access: "read" as const });
const lost = 'the user "app" has lost permissions';
const unexplained = "access control was off, or was changed in a way that left no trace";
const a = enforce([read("61", "62")]);
const withRoles = (users: Record<string, string[]>, ...roles: string[]) => ({
  enabled: true,
  users: new Map(Object.entries(users)),
  roles: new Map(roles.map((role) => [role, role === "root" ? [read("00", "00")] : []])),
});

it.each([
  ["a deleted user", a, { ...a, users: new Map() }, 1, lost],
  ["the role root", enforce([], "root"), enforce([read("00", "00")]), 3, lost],
  ["a range that becomes one key", a, enforce([read("61", "")]), 2, lost],
  ["a hole", enforce([read("61", "64")]), enforce([read("61", "62"), read("63", "64")]), 3, lost],
])("%s", (_, before, now, calls, expected) => {
  expect(describeChange(before, now, calls)).toBe(expected);
});

it.each([
  ["nothing", 0, a, a],
  ["a key that becomes a range", 2, enforce([read("61", "")]), a],
  ["a split range", 3, enforce([read("61", "63")]), enforce([read("62", "63"), read("61", "62")])],
  ["more access to a range", 1, a, enforce([{ ...read("61", "62"), access: "readwrite" }])],
  ["a new client", 4, withRoles({}), a],
  ["a deleted user with roles", 1, withRoles({ x: ["p", "q"] }, "p", "q"), withRoles({}, "p", "q")],
  [
    "a deleted role with users",
    1,
    withRoles({ x: ["p"], y: ["p"] }, "p"),
    withRoles({ x: [], y: [] }),
  ],
  ["a deleted role with permissions", 1, { ...a, users: new Map() }, withRoles({})],
  ["a grant of root, which is no role", 1, withRoles({ x: [] }), withRoles({ x: ["root"] })],
  ["the new role root", 1, withRoles({}), withRoles({}, "root")],
])("%s explains exactly %d calls", (_, calls, before, now) => {
  expect(describeChange(before, now, calls)).toBeUndefined();
  expect(describeChange(before, now, calls + 1)).toBe(unexplained);
});

it("a role that was deleted and made again with fewer permissions hides no disable", () => {
  const narrow = ["61", "62", "63", "64", "65", "66"].map((key) => read(key, ""));
  expect(describeChange(enforce(narrow), enforce([read("61", "67")]), 5)).toBe(unexplained);
});

it("unknown users explain no change", () => {
  const [unknown, known] = [{ revision: "1", users: [] }, resolvePermissions(a, "5")];
  expect(describeAccessLoss(unknown, resolvePermissions(a, "1"))).toBeUndefined();
  expect(describeAccessLoss(unknown, known)).toBe(unexplained);
  expect(describeAccessLoss(known, { ...unknown, revision: "6" })).toBe(
    "etcd's users have changed, and it refuses the agent",
  );
});

it("the agent and the preview see a loss exactly if some request is no longer allowed", () => {
  const prefixes = ["", "/a", "/a/", "/a/é", "/b/"];
  const settings = fc.record({
    enabled: fc.constantFrom(true, true, true, false),
    permissions: fc.uniqueArray(
      fc.record({
        prefix: fc.constantFrom(...prefixes),
        access: fc.constantFrom("read", "write", "readwrite"),
      }),
      { maxLength: 3, selector: ({ prefix }) => prefix },
    ),
  });
  type Access = { enabled: boolean; permissions: KeyPermission[] };
  const allows = ({ permissions }: Access, key: string, need: string) =>
    permissions.some(({ prefix, access }) => key.startsWith(prefix) && access.includes(need));
  const toEtcd = ({ enabled, permissions }: Access) =>
    enforce(
      permissions.map(({ prefix, access }) => ({ ...prefixToKeyRange(prefix), access })),
      ownRole,
      enabled,
    );
  const countCalls = (before: Access, { permissions }: Access) =>
    planAuthActions(toEtcd(before), {
      enabled: true,
      users: [{ name: "app", permissions }],
    }).filter(({ kind }) => kind === "grant" || kind === "revoke").length;
  const flatten = ({ enabled, permissions }: Access) => {
    const args = { accessControl: { enabled, users: { "my.app": permissions } } };
    return flattenSettings(args, args as never);
  };
  const check = (before: Access, after: Access) => {
    const isNarrower = prefixes.some((key) =>
      ["read", "write"].some((need) => allows(before, key, need) && !allows(after, key, need)),
    );
    const expected = after.enabled && (!before.enabled || isNarrower);
    const loss = describeChange(toEtcd(before), toEtcd(after), countCalls(before, after));
    expect(loss !== undefined).toBe(expected);
    expect(takesAccessAway(flatten(before), flatten(after))).toBe(expected);
  };
  fc.assert(fc.property(settings, settings, check), { seed: 1, numRuns: 500 });
});
