/**
 * Decides whether etcd's users can be trusted, and plans their replacement if not. While access
 * control is off, any client can make itself root, and can even turn access control on.
 */

import { createHash } from "node:crypto";

import {
  etcdRootUser,
  type AccessControlConfig,
} from "../../../../components/contract/access/accessControl.ts";
import type { UnenforcedReason } from "../../cluster/volumeMarker.ts";
import {
  managedRoleName,
  planAuthActions,
  type AuthAction,
  type EtcdAuthState,
} from "./accessControl.ts";

/** A user's login for the JSON gateway, which is an etcd user of its own. */
export type GatewayLogin = AccessControlConfig["users"][number] & { readonly password: string };

/** What an agent knows besides etcd's users and the settings. */
export interface AuthSyncContext {
  readonly unenforced: UnenforcedReason | undefined;
  readonly markerRole: string;
  /** The etcd user of the agent that would make the calls. */
  readonly ownUser: string;
  /** Undefined if they are not known. */
  readonly logins: readonly GatewayLogin[] | undefined;
}

export interface AuthSyncPlan {
  /** Whether the actions replace all users and roles, and turn access control on. */
  readonly isReset: boolean;
  /** Empty if etcd enforces the settings. */
  readonly actions: readonly AuthAction[];
  /** The marker role is deleted before the actions, or added after them. */
  readonly marker: "add" | "delete" | "leave";
}

const creationOrder: readonly AuthAction["kind"][] = [
  "addRole",
  "addUser",
  "grant",
  "grantRole",
  "enable",
];

/**
 * etcd hashes each new password for about 0.1 s, and a batch has to end within a call's deadline.
 */
const maxBatchCalls = 12;

export const markerRolePrefix = managedRoleName("~");

/**
 * An empty role that the leader's agent adds once it has turned access control on, and deletes
 * before it turns it off. Clients cannot forge it, because they do not know the cluster's uid.
 */
export function deriveMarkerRole(clusterUid: string): string {
  const digest = createHash("sha256").update(`access control of ${clusterUid}`).digest("hex");
  return `${markerRolePrefix}${digest.slice(0, 32)}`;
}

/**
 * An empty role that any agent adds when it is certain that access control was off while the marker
 * role existed. It tells the leader's agent, whichever that is by then, and goes with the reset.
 */
export const wasOffRole = `${markerRolePrefix}was-off`;

export function planAuthSync(
  facts: EtcdAuthState,
  desired: AccessControlConfig,
  { unenforced, markerRole, ownUser, logins }: AuthSyncContext,
): AuthSyncPlan {
  const isMarked = facts.roles.has(markerRole);
  const withLogins = (
    more: readonly AccessControlConfig["users"][number][],
  ): AccessControlConfig => ({
    ...desired,
    users: [...desired.users, ...more],
  });
  // Data that an older agent stored has no marker role, and keeps its users.
  const isMarkerMissing = !isMarked && unenforced === "wasOff";
  // A reset turns access control off, so it waits until this member blocks clients.
  const isMarkerVoid = facts.roles.has(wasOffRole) && unenforced !== undefined;
  const isTrusted = facts.enabled && !isMarkerMissing && !isMarkerVoid;
  if (desired.enabled && !isTrusted) {
    const actions = planAuthReset(facts, withLogins(logins ?? []), ownUser);
    return { isReset: true, actions, marker: "add" };
  }
  const roles = new Map(
    [...facts.roles].filter(([role]) => ![markerRole, wasOffRole].includes(role)),
  );
  const actions = planAuthActions(
    { ...facts, roles },
    withLogins(logins ?? listExistingLogins(facts, desired)),
  );
  const marker = isMarked === desired.enabled ? "leave" : isMarked ? "delete" : "add";
  return { isReset: false, actions, marker };
}

/**
 * Replaces all users and roles, and turns access control on. The acting agent's user gets an
 * unknown password instead of being deleted, or a client that turned access control on in between
 * would lock the agent out. The role root stays too: it always allows everything.
 */
function planAuthReset(
  { enabled, users, roles }: EtcdAuthState,
  desired: AccessControlConfig,
  ownUser: string,
): AuthAction[] {
  const ownRoles = users.get(ownUser)?.filter((role) => role === etcdRootUser);
  const kept: EtcdAuthState = {
    enabled: false,
    users: new Map(ownRoles === undefined ? [] : [[ownUser, ownRoles]]),
    roles: new Map(roles.has(etcdRootUser) ? [[etcdRootUser, []]] : []),
  };
  // etcd keeps root while access control is on, so a plan that is out of date fails at its first
  // step.
  const doomed = [...users.keys()]
    .filter((user) => user !== ownUser)
    .toSorted((a, b) => Number(b === etcdRootUser) - Number(a === etcdRootUser));
  return [
    ...(enabled ? [{ kind: "disable" } as const] : []),
    ...doomed.map((user) => ({ kind: "deleteUser", user }) as const),
    ...[...roles.keys()]
      .filter((role) => role !== etcdRootUser)
      .map((role) => ({ kind: "deleteRole", role }) as const),
    ...(ownRoles === undefined ? [] : [{ kind: "resetPassword", user: ownUser } as const]),
    ...planAuthActions(kept, desired).toSorted(
      (a, b) => creationOrder.indexOf(a.kind) - creationOrder.indexOf(b.kind),
    ),
  ];
}

/** Groups the calls that may be made at once, because each waits for a write to raft's log. */
export function batchAuthActions(actions: readonly AuthAction[]): AuthAction[][] {
  const batches: AuthAction[][] = [];
  for (const action of actions) {
    const batch = batches.at(-1) ?? [];
    const [first] = batch;
    const isRootDeletion = first?.kind === "deleteUser" && first.user === etcdRootUser;
    if (first?.kind === action.kind && !isRootDeletion && batch.length < maxBatchCalls) {
      batch.push(action);
    } else {
      batches.push([action]);
    }
  }
  return batches;
}

/** etcd's auth revision after these calls, if no one else has changed anything in between. */
export function predictAuthRevision(before: string, actions: readonly AuthAction[]): string {
  return String(BigInt(before) + BigInt(actions.filter(({ kind }) => kind !== "enable").length));
}

/** The gateway's logins that etcd has for the configured users. */
function listExistingLogins(
  facts: EtcdAuthState,
  { users, passwordKeys = [] }: AccessControlConfig,
): AccessControlConfig["users"] {
  if (passwordKeys.length === 0) return [];
  return users.flatMap(({ name, permissions }) =>
    [...facts.users]
      .filter(
        ([login, own]) => login.startsWith(`${name}~`) && own.includes(managedRoleName(login)),
      )
      .map(([login]) => ({ name: login, permissions })),
  );
}
