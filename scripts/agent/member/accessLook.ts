/** Finds out what this member's etcd enforces, and whether access control was off in between. */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import {
  isAccessDenied,
  queryAuthStatus,
  withEtcdClient,
  type AuthCalls,
} from "../adapters/etcd/client.ts";
import { readAuthRevision } from "../adapters/etcd/metrics.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { searchEtcdJournal } from "../adapters/machine/etcdJournal.ts";
import { loadCachedWantedAccess } from "../adapters/machine/wantedState.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { authLinePattern, showsDisableWithoutReset } from "../decisions/upkeep/accessLog.ts";
import { resolvePermissions, type EnforcedPermissions } from "../decisions/upkeep/accessLoss.ts";
import { wasOffRole } from "../decisions/upkeep/accessReset.ts";
import { readAuthState, voidMarkerRole } from "../upkeep/accessControl.ts";

const etcdCallTimeoutMs = 5000;

/**
 * Returns `before` while the users are changing, and "off" also if they have yet to be reset after a
 * disable. Each auth call is an entry in raft's log, which costs an upload, so none is made without
 * a reason.
 */
export async function lookAtAccess(
  machine: Machine,
  config: MemberConfig,
  before: EnforcedPermissions | undefined,
): Promise<EnforcedPermissions | undefined> {
  const call = <T>(action: (calls: AuthCalls) => Promise<T>): Promise<T> =>
    withEtcdClient(config.address, etcdCallTimeoutMs, ({ access }) => action(access));
  const startedAt = Date.now();
  if (typeof before !== "object") {
    if (!(await loadCachedWantedAccess(machine, config)).enabled) return "off";
    const first = (await call(readPermissions)) ?? before;
    return typeof first === "object" ? { ...first, logSince: startedAt } : first;
  }

  const revision = await readAuthRevision(config.address);
  const hasChanged = revision !== before.revision;
  const readOrNoteRefusal = (calls: AuthCalls): Promise<EnforcedPermissions | undefined> =>
    readPermissions(calls).catch((error: unknown) => {
      if (!isAccessDenied(error)) throw error;
      return { revision, users: [] };
    });
  const isKnown = !hasChanged && before.definitions !== undefined;
  const now = isKnown ? before : ((await call(readOrNoteRefusal)) ?? before);
  if (now === "off") return now;

  const { logSince = startedAt, isLogPending = false } = before;
  const canAct = now.definitions !== undefined;
  if (canAct && (hasChanged || isLogPending) && (await hasLoggedDisable(logSince))) {
    logLine("etcd's log shows that access control was off, so the users will be reset");
    await call(voidMarkerRole);
    return "off";
  }
  return hasChanged || !canAct
    ? { ...now, logSince, isLogPending: true }
    : { ...now, logSince: startedAt, isLogPending: false };
}

/** Returns undefined if the users have changed while they were read. */
async function readPermissions(calls: AuthCalls): Promise<EnforcedPermissions | undefined> {
  const { enabled, revision } = await queryAuthStatus(calls);
  if (!enabled) {
    // Clients have to be blocked even if this fails.
    await voidMarkerRole(calls).catch((error: unknown) => {
      logLine(`cannot note in etcd that access control is off: ${describeError(error)}`);
    });
    return "off";
  }
  const state = await readAuthState(calls, enabled);
  if (state.roles.has(wasOffRole)) return "off";
  const isStable = (await queryAuthStatus(calls)).revision === revision;
  return isStable ? resolvePermissions(state, revision) : undefined;
}

/** A journal that cannot be read proves nothing, and must not keep connections open. */
async function hasLoggedDisable(since: number): Promise<boolean> {
  try {
    return showsDisableWithoutReset(await searchEtcdJournal(authLinePattern, since));
  } catch (error) {
    logLine(`cannot search etcd's log for a disable of access control: ${describeError(error)}`);
    return false;
  }
}
