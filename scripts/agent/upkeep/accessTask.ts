/** The task of upkeep that keeps etcd's users and roles as they are configured. */

import { toCanonicalJson } from "../../../components/contract/canonicalJson.ts";
import { readPrivateKeyParameter } from "../adapters/aws/parameterStore.ts";
import {
  queryAuthStatus,
  withEtcdClient,
  type AuthStatus,
  type EtcdEndpoint,
} from "../adapters/etcd/client.ts";
import { syncUsersAndRoles } from "./accessControl.ts";
import type { UpkeepState } from "./upkeepState.ts";
import { type UpkeepObservation, readTlsIfInstalled } from "./observe.ts";

/** Timeout for an auth call, which has to go through raft. */
const authCallTimeoutMs = 5000;

/** The desired access settings and etcd's auth revision at the last reconciliation. */
type LastAuthSync = UpkeepState["access"];

/**
 * Whether the actual or desired users and roles have changed since the last reconciliation. Costs
 * one cheap call.
 */
export async function isAuthSyncDue(view: UpkeepObservation, last: LastAuthSync): Promise<boolean> {
  const status = await callIfLeader(view, ({ access }) => queryAuthStatus(access));
  return status !== undefined && hasAuthDrifted(view, last, status);
}

/** Reconciles users and roles if that is due, and returns the state to compare with next time. */
export async function syncAuthIfDue(
  view: UpkeepObservation,
  last: LastAuthSync,
  report: (what: string) => void,
): Promise<LastAuthSync> {
  return callIfLeader(view, async ({ access }) => {
    const status = await queryAuthStatus(access);
    if (!hasAuthDrifted(view, last, status)) return undefined;
    const desired = view.config.access;
    const passwordKeys = await Promise.all(
      (desired.enabled ? (desired.passwordKeys ?? []) : []).map((name) =>
        readPrivateKeyParameter(view.machine.clients, name),
      ),
    );
    const done = await syncUsersAndRoles(access, desired, status.enabled, passwordKeys);
    if (done.length > 0) report(done.join("; "));
    const { revision } = await queryAuthStatus(access);
    return { desired: toCanonicalJson(desired), revision };
  });
}

function hasAuthDrifted(
  { config }: UpkeepObservation,
  last: LastAuthSync,
  { enabled, revision }: AuthStatus,
): boolean {
  const right = last?.desired === toCanonicalJson(config.access) && last.revision === revision;
  return enabled !== config.access.enabled || !right;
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
