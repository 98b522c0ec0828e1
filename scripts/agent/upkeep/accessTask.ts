/** The task of upkeep that keeps etcd's users and roles as they are configured. */

import { createHash } from "node:crypto";

import type { AccessControlConfig } from "../../../components/contract/access/accessControl.ts";
import { toCanonicalJson } from "../../../components/contract/util/canonicalJson.ts";
import {
  queryAuthStatus,
  withEtcdClient,
  type AuthStatus,
  type EtcdEndpoint,
} from "../adapters/etcd/client.ts";
import { loadCachedWantedAccess, tryFetchWantedState } from "../adapters/machine/wantedState.ts";
import { withLock } from "../adapters/os/lock.ts";
import { paths } from "../adapters/os/paths.ts";
import { summarizeUnmanagedUsers } from "../decisions/upkeep/accessControl.ts";
import { fetchGatewayLogins, readUsers, syncUsersAndRoles } from "./accessControl.ts";
import type { UpkeepState } from "./upkeepState.ts";
import { type UpkeepObservation, readTlsIfInstalled } from "./observe.ts";

/** Timeout for an auth call, which has to go through raft. */
const authCallTimeoutMs = 5000;

type LastAuthSync = UpkeepState["access"];

/** `status` prints upkeep's state, so that holds only a hash of the settings, which may be large. */
const hashAccess = (access: AccessControlConfig): string =>
  createHash("sha256").update(toCanonicalJson(access)).digest("hex");

/**
 * Whether the actual or desired users and roles have changed since the last reconciliation. Costs
 * one cheap call to etcd, and one to the bucket.
 */
export async function isAuthSyncDue(view: UpkeepObservation, last: LastAuthSync): Promise<boolean> {
  const status = await callIfLeader(view, ({ access }) => queryAuthStatus(access));
  return status !== undefined && hasAuthDrifted(view, await loadDesiredAccess(view), last, status);
}

/** Reconciles users and roles if that is due, and returns the state to compare with next time. */
export async function syncAuthIfDue(
  view: UpkeepObservation,
  last: LastAuthSync,
  report: (what: string) => void,
): Promise<LastAuthSync> {
  return callIfLeader(view, async ({ access }) => {
    const desired = await loadDesiredAccess(view);
    const status = await queryAuthStatus(access);
    if (!hasAuthDrifted(view, desired, last, status)) return undefined;
    const { machine } = view;
    const goal = { machine, desired, logins: await fetchGatewayLogins(machine, desired) };
    const done = await withLock(() => syncUsersAndRoles(access, goal), 60, paths.accessLock);
    if (done.length > 0) report(done.join("; "));
    const { revision } = await queryAuthStatus(access);
    // Read the users after the revision, so that a change in between makes another sync due.
    return {
      desired: hashAccess(desired),
      revision,
      ...summarizeUnmanagedUsers(await readUsers(access)),
      clusterId: view.own.status?.clusterId,
    };
  });
}

/** Users follow the newest desired state, as revoked certificates do: a client needs both. */
async function loadDesiredAccess(view: UpkeepObservation): Promise<AccessControlConfig> {
  // Waiting again for a bucket that has just failed would delay the next minute's metrics.
  if (view.bucketProblem === undefined) await tryFetchWantedState(view.machine);
  return loadCachedWantedAccess(view.machine, view.config);
}

function hasAuthDrifted(
  { own }: UpkeepObservation,
  desired: AccessControlConfig,
  last: LastAuthSync,
  { enabled, revision }: AuthStatus,
): boolean {
  return (
    enabled !== desired.enabled ||
    last?.desired !== hashAccess(desired) ||
    last.revision !== revision ||
    // Restored data may have other users at the same auth revision, but always has a new cluster id.
    last.clusterId !== own.status?.clusterId
  );
}

/** Runs a call only if this member is the leader, whose agent alone does cluster-wide work. */
async function callIfLeader<T>(
  { config, own }: UpkeepObservation,
  call: (endpoint: EtcdEndpoint) => Promise<T>,
): Promise<T | undefined> {
  const { status } = own;
  if (status === undefined || status.leader !== status.id) return undefined;
  const tls = await readTlsIfInstalled();
  return tls === undefined
    ? undefined
    : withEtcdClient(config.address, authCallTimeoutMs, call, tls);
}
