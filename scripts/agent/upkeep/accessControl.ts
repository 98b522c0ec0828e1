/** Applies the setting `accessControl` to etcd. */

import {
  KeyAccess,
  type AccessControlConfig,
} from "../../../components/contract/access/accessControl.ts";
import { deriveGatewayLogin } from "../../../components/contract/access/gatewayLogin.ts";
import type { AuthCalls } from "../adapters/etcd/client.ts";
import {
  planAuthActions,
  type AuthAction,
  type EtcdAuthState,
  type KeyRangePermission,
} from "../decisions/upkeep/accessControl.ts";

const etcdPermissionTypes = {
  [KeyAccess.read]: "Read",
  [KeyAccess.write]: "Write",
  [KeyAccess.readwrite]: "Readwrite",
} as const;
const accessByPermissionType: Readonly<Record<string, KeyAccess>> = {
  Read: KeyAccess.read,
  Write: KeyAccess.write,
  Readwrite: KeyAccess.readwrite,
};

/**
 * Makes etcd's users, roles and auth state match the desired ones, and describes each change.
 * @param enabled whether access control is enabled now
 * @param passwordKeys the keys from each of which every user gets a login for the JSON gateway
 */
export async function syncUsersAndRoles(
  calls: AuthCalls,
  configured: AccessControlConfig,
  enabled: boolean,
  passwordKeys: readonly string[],
): Promise<string[]> {
  const logins = passwordKeys.flatMap((key) =>
    configured.users.map(({ name, permissions, revokedKeys }) => {
      const { username, password } = deriveGatewayLogin(key, name, revokedKeys);
      return { name: username, permissions, password };
    }),
  );
  const passwords = new Map(logins.map(({ name, password }) => [name, password]));
  const desired = { ...configured, users: [...configured.users, ...logins] };
  const actions = planAuthActions(await readAuthState(calls, desired, enabled), desired);
  for (const action of actions) {
    await applyAuthAction(calls, action, passwords);
  }
  return actions.map(formatAuthAction);
}

export async function readUsers({
  auth,
  bounded,
}: Pick<AuthCalls, "auth" | "bounded">): Promise<EtcdAuthState["users"]> {
  const users = new Map<string, readonly string[]>();
  for (const name of (await auth.userList(bounded())).users) {
    users.set(name, (await auth.userGet({ name }, bounded())).roles);
  }
  return users;
}

export async function readAuthState(
  { auth, bounded }: AuthCalls,
  desired: Pick<AccessControlConfig, "enabled">,
  enabled: boolean,
): Promise<EtcdAuthState> {
  if (enabled && !desired.enabled) {
    return { enabled, users: new Map(), roles: new Map() };
  }
  const users = await readUsers({ auth, bounded });
  const roles = new Map<string, readonly KeyRangePermission[]>();
  for (const role of (await auth.roleList(bounded())).roles) {
    const { perm } = await auth.roleGet({ role }, bounded());
    roles.set(role, perm.map(parseEtcdPermission));
  }
  return { enabled, users, roles };
}

function parseEtcdPermission(perm: {
  readonly permType: unknown;
  readonly key: Buffer;
  readonly range_end: Buffer;
}): KeyRangePermission {
  const access = accessByPermissionType[String(perm.permType)];
  if (access === undefined) {
    throw new Error(`etcd has an unknown permission type: ${String(perm.permType)}`);
  }
  return { key: perm.key.toString("hex"), end: perm.range_end.toString("hex"), access };
}

async function applyAuthAction(
  { auth, bounded }: AuthCalls,
  action: AuthAction,
  passwords: ReadonlyMap<string, string>,
): Promise<void> {
  const bytes = (digits: string): Buffer => Buffer.from(digits, "hex");
  switch (action.kind) {
    case "enable":
      await auth.authEnable(bounded());
      return;
    case "disable":
      await auth.authDisable(bounded());
      return;
    case "addUser": {
      // A user without a password is identified by its certificate alone.
      const password = passwords.get(action.user);
      const login = password === undefined ? { options: { no_password: true } } : { password };
      await auth.userAdd({ name: action.user, ...login }, bounded());
      return;
    }
    case "deleteUser":
      await auth.userDelete({ name: action.user }, bounded());
      return;
    case "addRole":
      await auth.roleAdd({ name: action.role }, bounded());
      return;
    case "deleteRole":
      await auth.roleDelete({ role: action.role }, bounded());
      return;
    case "grantRole":
      await auth.userGrantRole({ user: action.user, role: action.role }, bounded());
      return;
    case "grant": {
      const { key, end, access } = action.permission;
      const perm = {
        permType: etcdPermissionTypes[access],
        key: bytes(key),
        range_end: bytes(end),
      };
      await auth.roleGrantPermission({ name: action.role, perm }, bounded());
      return;
    }
    case "revoke": {
      const { key, end } = action.permission;
      const range = { key: bytes(key), range_end: bytes(end) };
      await auth.roleRevokePermission({ role: action.role, ...range }, bounded());
    }
  }
}

function formatAuthAction(action: AuthAction): string {
  switch (action.kind) {
    case "enable":
    case "disable":
      return `access control: ${action.kind}d`;
    case "addUser":
    case "deleteUser":
      return `${action.kind} ${action.user}`;
    case "addRole":
    case "deleteRole":
      return `${action.kind} ${action.role}`;
    case "grantRole":
      return `${action.user} has the role ${action.role}`;
    case "grant":
    case "revoke":
      return `${action.kind} ${action.role} ${action.permission.access} from ${action.permission.key}`;
  }
}
