/** Tests the calls that set up users and roles. */

import fc from "fast-check";

import {
  validateAccessControl,
  etcdAdminUsers,
  checkClientName,
  resolveAccessControl,
  type AccessControlConfig,
} from "../../../../../components/contract/access/accessControl.ts";
import {
  planAuthActions,
  prefixToKeyRange,
  managedRoleName,
  type AuthAction,
  type EtcdAuthState,
  type KeyRangePermission,
} from "../../../../../scripts/agent/decisions/upkeep/accessControl.ts";

/** What etcd would say afterwards; refuses what etcd refuses. */
function after(facts: EtcdAuthState, actions: readonly AuthAction[]): EtcdAuthState {
  const users = new Map([...facts.users].map(([name, roles]) => [name, [...roles]]));
  const roles = new Map([...facts.roles].map(([name, perms]) => [name, [...perms]]));
  let { enabled } = facts;
  const known = <T>(map: Map<string, T>, name: string): T => {
    const found = map.get(name);
    if (found === undefined) throw new Error(`${name} is not there`);
    return found;
  };
  for (const action of actions) {
    switch (action.kind) {
      case "enable":
        if (users.get("root")?.includes("root") !== true) throw new Error("no root");
        enabled = true;
        break;
      case "disable":
        enabled = false;
        break;
      case "addUser":
        if (users.has(action.user)) throw new Error(`${action.user} is there`);
        users.set(action.user, []);
        break;
      case "deleteUser":
        known(users, action.user);
        users.delete(action.user);
        break;
      case "resetPassword":
        known(users, action.user);
        break;
      case "addRole":
        if (roles.has(action.role)) throw new Error(`${action.role} is there`);
        roles.set(action.role, []);
        break;
      case "deleteRole":
        known(roles, action.role);
        roles.delete(action.role);
        for (const [name, own] of users) {
          users.set(
            name,
            own.filter((role) => role !== action.role),
          );
        }
        break;
      case "grantRole":
        known(roles, action.role);
        known(users, action.user).push(action.role);
        break;
      case "grant":
      case "revoke": {
        const { key, end } = action.permission;
        const rest = known(roles, action.role).filter(
          (each) => each.key !== key || each.end !== end,
        );
        roles.set(action.role, action.kind === "grant" ? [...rest, action.permission] : rest);
      }
    }
  }
  return { enabled, users, roles };
}

const access = fc.constantFrom("read" as const, "write" as const, "readwrite" as const);
const name = fc.constantFrom("patroni", "reader", "vault", "m1");
const permissions = fc.uniqueArray(
  fc.record({ prefix: fc.constantFrom("", "/a/", "/b", "\u00ff"), access }),
  { selector: ({ prefix }) => prefix },
);
const desired: fc.Arbitrary<AccessControlConfig> = fc
  .record({ enabled: fc.boolean(), users: fc.dictionary(name, permissions) })
  .map(resolveAccessControl);

const permission: fc.Arbitrary<KeyRangePermission> = fc.record({
  key: fc.constantFrom("00", "2f612f", "ff"),
  end: fc.constantFrom("00", "2f6130"),
  access,
});
const role = fc.oneof(name.map(managedRoleName), fc.constantFrom("root", "theirs"));
const facts: fc.Arbitrary<EtcdAuthState> = fc
  .record({
    enabled: fc.boolean(),
    users: fc.dictionary(
      fc.oneof(name, fc.constantFrom("root", "agent-m1", "theirs")),
      fc.uniqueArray(role),
    ),
    roles: fc.dictionary(
      role,
      fc.uniqueArray(permission, { selector: ({ key, end }) => key + end }),
    ),
  })
  .map(({ enabled, users, roles }) => ({
    enabled,
    roles: new Map(Object.entries(roles)),
    // No user has a role that does not exist.
    users: new Map(
      Object.entries(users).map(([each, own]) => [each, own.filter((one) => one in roles)]),
    ),
  }));

describe("access control", () => {
  test("leads from any state to the desired one, and then does nothing", () => {
    fc.assert(
      fc.property(facts, desired, (found, request) => {
        const done = after(found, planAuthActions(found, request));
        expect(done.enabled).toBe(request.enabled);
        const rest = planAuthActions(done, request);
        // Turned off, it can be looked at who is known.
        const known = request.enabled ? done : after(done, rest);
        expect(planAuthActions(known, request)).toEqual([]);
        expect(rest.length === 0 || (found.enabled && !request.enabled)).toBe(true);
        for (const each of etcdAdminUsers) {
          expect(known.users.get(each)).toContain("root");
        }
        if (!request.enabled) return;
        for (const user of request.users) {
          expect(done.users.get(user.name)).toContain(managedRoleName(user.name));
          expect(new Set(done.roles.get(managedRoleName(user.name)))).toEqual(
            new Set(
              user.permissions.map(({ prefix, access: right }) => ({
                ...prefixToKeyRange(prefix),
                access: right,
              })),
            ),
          );
        }
      }),
      { numRuns: 500 },
    );
  });

  test("administrators get their rights before it is turned on, and never lose them", () => {
    fc.assert(
      fc.property(facts, desired, (found, request) => {
        const actions = planAuthActions(found, request);
        const at = actions.findIndex(({ kind }) => kind === "enable");
        expect(at === -1 || at === actions.length - 1).toBe(true);
        for (const action of actions) {
          if (action.kind === "deleteUser") expect(etcdAdminUsers).not.toContain(action.user);
          if (action.kind === "deleteRole") expect(action.role).toMatch(/^etcd-cluster:/);
        }
      }),
    );
  });

  test.each([
    ["/service/", "2f736572766963652f", "2f7365727669636530"],
    ["a", "61", "62"],
    ["", "00", "00"],
    // No character ends in the byte ff, but the last one of a longer one may be bf.
    ["\u00ff", "c3bf", "c3c0"],
  ])("all keys that begin with %j", (prefix, key, end) => {
    expect(prefixToKeyRange(prefix)).toEqual({ key, end });
  });

  test.each(["root", "operator", "agent-m1", "agent-m12", "", "-a", "a b", "a".repeat(64)])(
    "%j is refused as a consumer's name",
    (wrong) => {
      expect(checkClientName(wrong)).toBeDefined();
      expect(
        validateAccessControl(resolveAccessControl({ users: { [wrong]: [] } })).map(
          ({ path }) => path,
        ),
      ).toEqual([`accessControl.users[${JSON.stringify(wrong)}]`]);
    },
  );

  test("the same prefix twice", () => {
    const twice = [
      { prefix: "/a", access: "read" as const },
      { prefix: "/a", access: "write" as const },
    ];
    expect(validateAccessControl(resolveAccessControl({ users: { patroni: twice } }))).toHaveLength(
      1,
    );
  });
});

it("a user that is no longer wanted goes with its role, unless it administers or has other roles only", () => {
  const desired = { enabled: true, users: [] };
  const gone = (user: string, has: string): AuthAction[] => {
    const users = new Map([[user, [has]]]);
    const roles = new Map([[managedRoleName(user), []]]);
    const actions = planAuthActions({ enabled: true, users, roles }, desired);
    return actions.filter(({ kind }) => kind.startsWith("delete"));
  };
  const role = (user: string) => ({ kind: "deleteRole", role: managedRoleName(user) });
  expect(gone("app", managedRoleName("app"))).toEqual([
    { kind: "deleteUser", user: "app" },
    role("app"),
  ]);
  expect(gone("app", "theirs")).toEqual([role("app")]);
  expect(gone("root", managedRoleName("root"))).toEqual([role("root")]);
});
