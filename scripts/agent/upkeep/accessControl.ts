/** Applies the setting `accessControl` to etcd. */

import { randomUUID } from "node:crypto";

import {
  getAgentUserName,
  KeyAccess,
  type AccessControlConfig,
} from "../../../components/contract/access/accessControl.ts";
import { deriveGatewayLogin } from "../../../components/contract/access/gatewayLogin.ts";
import { readPrivateKeyParameter } from "../adapters/aws/parameterStore.ts";
import { isDuplicateRole, queryAuthStatus, type AuthCalls } from "../adapters/etcd/client.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { fetchWantedStateJson, loadCachedWantedAccess } from "../adapters/machine/wantedState.ts";
import { describeError } from "../adapters/os/log.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import {
  readUnenforcedMarker,
  writeUnenforcedMarker,
} from "../adapters/volume/unenforcedMarker.ts";
import type {
  AuthAction,
  EtcdAuthState,
  KeyRangePermission,
} from "../decisions/upkeep/accessControl.ts";
import {
  batchAuthActions,
  deriveMarkerRole,
  markerRolePrefix,
  planAuthSync,
  predictAuthRevision,
  wasOffRole,
  type AuthSyncPlan,
  type GatewayLogin,
} from "../decisions/upkeep/accessReset.ts";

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

/** The users that etcd should have. */
export interface AuthGoal {
  readonly machine: Machine;
  readonly desired: AccessControlConfig;
  /**
   * Undefined if their keys were not read. The logins that etcd has then stay, and none is added.
   */
  readonly logins: readonly GatewayLogin[] | undefined;
}

/** Derives the logins for the JSON gateway, from keys in Parameter Store. */
export async function fetchGatewayLogins(
  { clients }: Machine,
  { enabled, users, passwordKeys = [] }: AccessControlConfig,
): Promise<GatewayLogin[]> {
  const keys = await Promise.all(
    (enabled ? passwordKeys : []).map((name) => readPrivateKeyParameter(clients, name)),
  );
  return keys.flatMap((key) =>
    users.map(({ name, permissions, revokedKeys }) => {
      const { username, password } = deriveGatewayLogin(key, name, revokedKeys);
      return { name: username, permissions, password };
    }),
  );
}

/** Compares the users of this member's etcd with the desired ones. */
export async function readAuthSyncPlan(
  calls: AuthCalls,
  { machine, desired, logins }: AuthGoal,
): Promise<AuthSyncPlan & { readonly revision: string; readonly markerRole: string }> {
  const marker = await readVolumeMarker();
  if (marker === undefined) throw new Error("the volume has no data");
  const markerRole = deriveMarkerRole(marker.clusterUid);
  const { enabled, revision } = await queryAuthStatus(calls);
  const plan = planAuthSync(await readAuthState(calls, enabled), desired, {
    logins,
    markerRole,
    ownUser: getAgentUserName(machine.member),
    unenforced: await readUnenforcedMarker(),
  });
  return { ...plan, revision, markerRole };
}

/**
 * Makes etcd's users, roles and auth state match the desired ones, and describes each change. The
 * caller is the leader's agent, and holds `paths.accessLock`.
 */
export async function syncUsersAndRoles(calls: AuthCalls, goal: AuthGoal): Promise<string[]> {
  const { isReset, actions, revision, markerRole, marker } = await readAuthSyncPlan(calls, goal);
  // If the reset is interrupted, the next attempt must not trust what it finds.
  if (isReset) await writeUnenforcedMarker("wasOff");
  if (marker === "delete") {
    await requireWantedOff(goal);
    await calls.auth.roleDelete({ role: markerRole }, calls.bounded());
  }
  const passwords = new Map(goal.logins?.map(({ name, password }) => [name, password]));
  for (const batch of batchAuthActions(actions)) {
    await Promise.all(batch.map((action) => applyAuthAction(calls, action, passwords)));
  }
  if (isReset && (await queryAuthStatus(calls)).revision !== predictAuthRevision(revision, actions))
    throw new Error("a client changed etcd's users while they were being replaced");
  if (marker === "add") await calls.auth.roleAdd({ name: markerRole }, calls.bounded());
  return actions.map(formatAuthAction);
}

/**
 * Has the leader's agent reset the users, after access control was certainly off. Without the marker
 * role there is nothing to do: an agent has turned it off, or the users are not trusted anyway.
 */
export async function voidMarkerRole({ auth, bounded }: AuthCalls): Promise<void> {
  // With one deadline for both calls, an agent that stalls cannot void the marker of a later reset.
  const deadline = bounded();
  const { roles } = await auth.roleList(deadline);
  if (!roles.some((role) => role.startsWith(markerRolePrefix))) return;
  await auth.roleAdd({ name: wasOffRole }, deadline).catch((error: unknown) => {
    if (!isDuplicateRole(error)) throw error;
  });
}

/** A member that has missed a change, and cannot reach the bucket, must not open the cluster. */
async function requireWantedOff({ machine }: AuthGoal): Promise<void> {
  await fetchWantedStateJson(machine);
  const { config } = await loadCachedApprovedState(machine);
  if ((await loadCachedWantedAccess(machine, config)).enabled) {
    throw new Error("access control stays on, because the newest desired state has it on");
  }
}

export async function readUsers({
  auth,
  bounded,
}: Pick<AuthCalls, "auth" | "bounded">): Promise<EtcdAuthState["users"]> {
  const { users } = await auth.userList(bounded());
  const readUser = async (name: string): Promise<[string, readonly string[]]> => {
    // etcd answers the same for a user that was just deleted as for an agent that it refuses.
    const { roles } = await auth.userGet({ name }, bounded()).catch((cause: unknown) => {
      throw new Error(`cannot read etcd's user ${name}: ${describeError(cause)}`, { cause });
    });
    return [name, roles];
  };
  return new Map(await Promise.all(users.map(readUser)));
}

export async function readAuthState(
  { auth, bounded }: AuthCalls,
  enabled: boolean,
): Promise<EtcdAuthState> {
  const readRole = async (role: string): Promise<[string, readonly KeyRangePermission[]]> => [
    role,
    (await auth.roleGet({ role }, bounded())).perm.flatMap(parseEtcdPermission),
  ];
  const [users, roles] = await Promise.all([
    readUsers({ auth, bounded }),
    auth.roleList(bounded()).then((list) => Promise.all(list.roles.map(readRole))),
  ]);
  return { enabled, users, roles: new Map(roles) };
}

function parseEtcdPermission(perm: {
  readonly permType: unknown;
  readonly key: Buffer;
  readonly range_end: Buffer;
}): KeyRangePermission[] {
  const access = accessByPermissionType[String(perm.permType)];
  // etcd stores any number that a client gives as the type, and allows nothing for an unknown one.
  if (access === undefined) return [];
  return [{ key: perm.key.toString("hex"), end: perm.range_end.toString("hex"), access }];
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
    case "resetPassword":
      await auth.userChangePassword({ name: action.user, password: randomUUID() }, bounded());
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

export function formatAuthAction(action: AuthAction): string {
  switch (action.kind) {
    case "enable":
    case "disable":
      return `access control: ${action.kind}d`;
    case "addUser":
    case "deleteUser":
    case "resetPassword":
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
