/**
 * Compares etcd's users and roles with the desired ones, and plans the auth calls to align them.
 */

import {
  etcdAdminUsers,
  etcdRootUser,
  type AccessControlConfig,
  type KeyAccess,
} from "../../../../components/contract/access/accessControl.ts";

/**
 * A permission for the keys from `key` up to, but not including, `end`, as etcd keeps it; bytes in
 * hexadecimal.
 */
export interface KeyRangePermission {
  readonly key: string;
  readonly end: string;
  readonly access: KeyAccess;
}

/** The users, roles and permissions that etcd has now. */
export interface EtcdAuthState {
  readonly enabled: boolean;
  /** Roles by user. */
  readonly users: ReadonlyMap<string, readonly string[]>;
  /** Permissions by role. */
  readonly roles: ReadonlyMap<string, readonly KeyRangePermission[]>;
}

/** One call to etcd's auth API. */
export type AuthAction =
  | { readonly kind: "enable" }
  | { readonly kind: "disable" }
  | { readonly kind: "addUser"; readonly user: string }
  | { readonly kind: "deleteUser"; readonly user: string }
  | { readonly kind: "resetPassword"; readonly user: string }
  | { readonly kind: "addRole"; readonly role: string }
  | { readonly kind: "deleteRole"; readonly role: string }
  | { readonly kind: "grantRole"; readonly user: string; readonly role: string }
  | {
      readonly kind: "grant" | "revoke";
      readonly role: string;
      readonly permission: KeyRangePermission;
    };

const managedRolePrefix = "etcd-cluster:";

/** The role's prefix marks it as managed by the agent, which leaves all other roles alone. */
export function managedRoleName(user: string): string {
  return `${managedRolePrefix}${user}`;
}

/**
 * etcd's key range for a prefix, in hex: the end is the prefix with its last byte incremented. A
 * zero byte means all keys.
 */
export function prefixToKeyRange(prefix: string): { readonly key: string; readonly end: string } {
  const bytes = Buffer.from(prefix);
  if (bytes.length === 0) {
    return { key: "00", end: "00" };
  }
  const end = Buffer.from(bytes);
  const last = end.findLastIndex((byte) => byte < 0xff);
  if (last === -1) {
    return { key: bytes.toString("hex"), end: "00" };
  }
  end[last] = (end[last] ?? 0) + 1;
  return { key: bytes.toString("hex"), end: end.subarray(0, last + 1).toString("hex") };
}

/**
 * The auth calls to make, in order. Permissions are granted before access control is enabled.
 * The administrators (agents and operators) exist even while it is disabled: any client may enable
 * it then, and only an administrator could disable it again.
 */
export function planAuthActions(facts: EtcdAuthState, desired: AccessControlConfig): AuthAction[] {
  if (!desired.enabled) {
    return facts.enabled ? [{ kind: "disable" }] : planAdminUsers(facts);
  }
  return [
    ...planAdminUsers(facts),
    ...desired.users.flatMap((user) => planUserPermissions(facts, user)),
    ...planStaleRoleRemoval(facts, desired),
    ...(facts.enabled ? [] : [{ kind: "enable" } as const]),
  ];
}

/** Keeps a member's status within the 64 KiB that `status --watch` accepts. */
const unmanagedUserLimits = { count: 50, charsEach: 500 } as const;

/**
 * Lists the users that no agent has created, or that have roles which no agent has granted. Those
 * with the role root come first, and those that do not fit are counted.
 */
export function summarizeUnmanagedUsers(users: EtcdAuthState["users"]): {
  unmanagedUsers: { name: string; roles: string[] }[];
  omittedUserCount: number;
} {
  const found = [...users].flatMap(([name, all]) => {
    const managed = etcdAdminUsers.includes(name) ? etcdRootUser : managedRoleName(name);
    const roles = all.filter((role) => role !== managed);
    return roles.length === 0 && all.includes(managed) ? [] : [{ name, roles }];
  });
  const rankUser = ({ roles }: { roles: string[] }): number => Number(roles.includes(etcdRootUser));
  const unmanagedUsers = found
    .filter((user) => JSON.stringify(user).length <= unmanagedUserLimits.charsEach)
    .sort((a, b) => rankUser(b) - rankUser(a))
    .slice(0, unmanagedUserLimits.count);
  return { unmanagedUsers, omittedUserCount: found.length - unmanagedUsers.length };
}

function planAdminUsers({ users, roles }: EtcdAuthState): AuthAction[] {
  return [
    ...(roles.has(etcdRootUser) ? [] : [{ kind: "addRole", role: etcdRootUser } as const]),
    ...etcdAdminUsers.flatMap((user) => planUserWithRole(users, user, etcdRootUser)),
  ];
}

function planUserWithRole(users: EtcdAuthState["users"], user: string, role: string): AuthAction[] {
  return [
    ...(users.has(user) ? [] : [{ kind: "addUser", user } as const]),
    ...((users.get(user) ?? []).includes(role) ? [] : [{ kind: "grantRole", user, role } as const]),
  ];
}

function planUserPermissions(
  { users, roles }: EtcdAuthState,
  { name, permissions }: AccessControlConfig["users"][number],
): AuthAction[] {
  const role = managedRoleName(name);
  const wanted = permissions.map(({ prefix, access }) => ({ ...prefixToKeyRange(prefix), access }));
  const there = roles.get(role) ?? [];
  const same = (a: KeyRangePermission, b: KeyRangePermission): boolean =>
    a.key === b.key && a.end === b.end;
  const revoked = there.filter((each) => !wanted.some((other) => same(each, other)));
  // Granting a range replaces the permission that the role had for it.
  const granted = wanted.filter(
    (each) => !there.some((other) => same(each, other) && each.access === other.access),
  );
  return [
    ...(roles.has(role) ? [] : [{ kind: "addRole", role } as const]),
    // Grant first, or a user whose prefix is widened would lose its access for a moment.
    ...granted.map((permission) => ({ kind: "grant", role, permission }) as const),
    ...revoked.map((permission) => ({ kind: "revoke", role, permission }) as const),
    ...planUserWithRole(users, name, role),
  ];
}

function planStaleRoleRemoval(
  { users, roles }: EtcdAuthState,
  desired: AccessControlConfig,
): AuthAction[] {
  const wanted = new Set(desired.users.map(({ name }) => managedRoleName(name)));
  return [...roles.keys()]
    .filter((role) => role.startsWith(managedRolePrefix) && !wanted.has(role))
    .flatMap((role): AuthAction[] => {
      const user = role.slice(managedRolePrefix.length);
      const is = users.get(user)?.includes(role) === true;
      return [
        ...(is && !etcdAdminUsers.includes(user) ? [{ kind: "deleteUser", user } as const] : []),
        { kind: "deleteRole", role },
      ];
    });
}
