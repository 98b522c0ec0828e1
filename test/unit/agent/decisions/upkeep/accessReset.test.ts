/** Tests when etcd's users are replaced, and what becomes of the gateway's logins without their keys. */

import { managedRoleName } from "../../../../../scripts/agent/decisions/upkeep/accessControl.ts";
import {
  batchAuthActions,
  deriveMarkerRole,
  planAuthSync,
  wasOffRole,
} from "../../../../../scripts/agent/decisions/upkeep/accessReset.ts";

const markerRole = deriveMarkerRole("9d5b1c1e-7c0a-4a57-9a57-0d6f0f6d1a11");
const context = { markerRole, ownUser: "agent-m1", logins: [], unenforced: undefined };
const on = { enabled: true, users: [] };

const buildState = (enabled: boolean, users: Record<string, string[]>, ...roles: string[]) => ({
  enabled,
  users: new Map(Object.entries(users)),
  roles: new Map([...Object.values(users).flat(), ...roles].map((role) => [role, []])),
});

test("the marker role keeps its name, which backups contain", () => {
  expect(markerRole).toBe("etcd-cluster:~ebb8e75f244daf0b26539b3de7a1dfb3");
});

test.each([
  [undefined, false],
  ["wasOff", true],
  ["newData", true],
] as const)("a noted disable waits until the member blocks clients: %s", (unenforced, isReset) => {
  const facts = buildState(true, {}, markerRole, wasOffRole);
  const plan = planAuthSync(facts, on, { ...context, unenforced });
  expect(plan.isReset).toBe(isReset);
  expect(plan.actions.filter(({ kind }) => kind === "deleteRole")).toEqual(
    (isReset ? [markerRole, wasOffRole] : []).map((role) => ({ kind: "deleteRole", role })),
  );
});

test.each([
  // etcd has it on, it has the marker role, what the member knows, reset, the marker role
  [false, false, undefined, true, "add"],
  [false, true, undefined, true, "add"],
  [false, false, "newData", true, "add"],
  [true, false, "wasOff", true, "add"],
  [true, true, "wasOff", false, "leave"],
  [true, false, "newData", false, "add"],
  [true, false, undefined, false, "add"],
  [true, true, undefined, false, "leave"],
] as const)("on: %s, marked: %s, %s", (enabled, isMarked, unenforced, isReset, marker) => {
  const facts = buildState(enabled, { lea: ["root"] }, ...(isMarked ? [markerRole] : []));
  const plan = planAuthSync(facts, on, { ...context, unenforced });
  expect(plan).toMatchObject({ isReset, marker });
  expect(plan.actions.filter(({ kind }) => kind.startsWith("delete"))).toEqual([
    ...(isReset ? [{ kind: "deleteUser", user: "lea" }] : []),
    ...(isReset && isMarked ? [{ kind: "deleteRole", role: markerRole }] : []),
  ]);
});

test("a reset deletes root first, and keeps the acting agent's user", () => {
  const facts = buildState(true, { "agent-m1": ["root", "theirs"], eve: [], root: ["root"] });
  const { actions } = planAuthSync(facts, on, { ...context, unenforced: "wasOff" });
  expect(actions.slice(0, 6)).toEqual([
    { kind: "disable" },
    { kind: "deleteUser", user: "root" },
    { kind: "deleteUser", user: "eve" },
    { kind: "deleteRole", role: "theirs" },
    { kind: "resetPassword", user: "agent-m1" },
    { kind: "addUser", user: "root" },
  ]);
  expect(batchAuthActions(actions).map((batch) => [batch[0]?.kind, batch.length])).toEqual([
    ["disable", 1],
    ["deleteUser", 1],
    ["deleteUser", 1],
    ["deleteRole", 1],
    ["resetPassword", 1],
    ["addUser", 8],
    ["grantRole", 8],
    ["enable", 1],
  ]);
});

test("turning it off deletes the marker role, which clients could read afterwards", () => {
  expect(
    planAuthSync(buildState(true, {}, markerRole), { enabled: false, users: [] }, context),
  ).toEqual({ isReset: false, actions: [{ kind: "disable" }], marker: "delete" });
});

test("without their keys, logins get their user's permissions, or go with it", () => {
  const logins = ["app~1", "gone~2"].map((name) => [name, [managedRoleName(name)]] as const);
  const facts = buildState(true, { ...Object.fromEntries(logins), "app~mine": [] });
  const users = [{ name: "app", permissions: [{ prefix: "a", access: "read" as const }] }];
  const planLogins = (passwordKeys: string[]) =>
    planAuthSync(facts, { enabled: true, users, passwordKeys }, { ...context, logins: undefined })
      .actions.filter((action) => JSON.stringify(action).includes("~"))
      .map((action) => Object.values(action).slice(0, 2) as unknown[]);
  expect(planLogins(["/key"])).toEqual([
    ["grant", "etcd-cluster:app~1"],
    ["deleteUser", "gone~2"],
    ["deleteRole", "etcd-cluster:gone~2"],
  ]);
  expect(planLogins([])).toContainEqual(["deleteUser", "app~1"]);
});
