/** Defragments members, as decisions/space/defragment.ts has decided. */

import { readdir } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { scaleTimeoutSeconds } from "../../../components/contract/limits/dataTimeout.ts";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { isOperationalError, withRetries } from "../../../components/contract/util/retry.ts";
import type { DefragAction } from "../decisions/space/defragment.ts";
import { hasNoSpaceAlarm } from "../decisions/space/noSpace.ts";
import {
  readAgentTls,
  withEtcdClient,
  type ClientTls,
  type EtcdEndpoint,
} from "../adapters/etcd/client.ts";
import { disconnectClients } from "../adapters/etcd/connections.ts";
import { moveLeadership } from "../adapters/etcd/leadership.ts";
import { readBackendQuota } from "../adapters/etcd/metrics.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import type { RosterMember } from "../cluster/record.ts";
import { readUpdateLockHolder } from "../rollout/updateLock.ts";

/** Timeout for a compaction or defragmentation, which read the database and write it. */
export const computeScanTimeoutMs = (dbBytes: number): number =>
  1000 * scaleTimeoutSeconds(60, dbBytes, 2);

/** A member that fails this many probes in a row is taken for dead or frozen. */
const scanProbePolicy = { everyMs: 2000, failures: 3 } as const;

const etcdCallTimeoutMs = 5000;

/** Closing a connection fails its requests, so clients wait out a defragmentation this short. */
const briefDefragMs = 1000;

/** How often client connections are closed, because a client may reconnect to this member. */
const disconnectIntervalMs = 250;

/** Seconds for a member to become healthy after a defragmentation. */
const postDefragHealthTimeoutSeconds = 60;

export interface DefragTarget {
  readonly name: string;
  readonly id: string;
  readonly address: string;
  readonly dbBytes: number;
}

export interface DefragContext {
  readonly self: string;
  readonly targets: readonly DefragTarget[];
  readonly tls: ClientTls;
}

/** Defragments a member or transfers leadership, and describes what it did. Throws on failure. */
export async function runDefragAction(
  action: Exclude<DefragAction, { kind: "idle" }>,
  context: DefragContext,
): Promise<string> {
  if (action.kind === "defragment") {
    return (await defragmentMember(findDefragTarget(context, action.member), context.tls)).said;
  }
  const to = findDefragTarget(context, action.to);
  const because = `${context.self} is due for a routine defragmentation`;
  return callMember(findDefragTarget(context, context.self), context.tls, (etcd) =>
    moveLeadership(etcd, { from: context.self, to, because }),
  );
}

function findDefragTarget({ targets }: DefragContext, name: string): DefragTarget {
  const target = targets.find((each) => each.name === name);
  if (target === undefined) {
    throw new Error(`${name} did not answer`);
  }
  return target;
}

async function callMember<T>(
  { address }: Pick<DefragTarget, "address">,
  tls: ClientTls,
  action: (etcd: EtcdEndpoint) => Promise<T>,
): Promise<T> {
  return withEtcdClient(address, etcdCallTimeoutMs, action, tls);
}

/** Waits for a member's long call, but not for the call's whole timeout if the member is gone. */
export async function waitWhileMemberAnswers<T>(
  { name, address }: Pick<DefragTarget, "name" | "address">,
  tls: ClientTls,
  call: Promise<T>,
): Promise<T> {
  const ended = new AbortController();
  const probeUntilSilent = async (): Promise<never> => {
    let failures: unknown[] = [];
    while (failures.length < scanProbePolicy.failures) {
      await sleep(scanProbePolicy.everyMs, undefined, { signal: ended.signal });
      failures = await readBackendQuota(address, tls).then(
        () => [],
        (error: unknown) => [...failures, error],
      );
    }
    throw new Error(`${name} has stopped answering: ${describeError(failures.at(-1))}`);
  };
  try {
    return await Promise.race([call, probeUntilSilent()]);
  } finally {
    ended.abort();
  }
}

/**
 * Compacts all members, and waits for this one. Even if the revision is compacted already, etcd
 * answers only when this member has finished and has committed, which brings its size in use up to
 * date.
 */
export async function compactAndWait(
  etcd: EtcdEndpoint,
  revision: bigint,
  dbBytes: number,
): Promise<void> {
  await etcd.compact(revision, computeScanTimeoutMs(dbBytes)).catch((error: unknown) => {
    if (!/has been compacted/.test(describeError(error))) throw error;
  });
}

/** Defragments one member, and waits until it is healthy again. */
export async function defragmentMember(
  target: Omit<DefragTarget, "id">,
  tls: ClientTls,
): Promise<{ readonly said: string; readonly after: MemberStatus }> {
  const started = performance.now();
  const after = await callMember(target, tls, async (etcd) => {
    await waitWhileMemberAnswers(
      target,
      tls,
      etcd.defragment(computeScanTimeoutMs(target.dbBytes)),
    );
    return withRetries(
      { timeoutSeconds: postDefragHealthTimeoutSeconds, isTransient: isOperationalError },
      async () => {
        await etcd.linearizableRead();
        return etcd.status();
      },
    );
  });
  const seconds = ((performance.now() - started) / 1000).toFixed(1);
  const said = `defragmented ${target.name} in ${seconds} s: ${target.dbBytes} bytes became ${after.dbSizeBytes}`;
  logLine(said);
  recordEvent("defrag", said);
  return { said, after };
}

/** Whether the temporary database that etcd writes during a defragmentation exists here. */
export async function hasDefragmentationFile(): Promise<boolean> {
  const files = await readdir(dirname(paths.database)).catch(() => []);
  return files.some((file) => file.startsWith("db.tmp"));
}

/**
 * Closes clients' connections to this member while an agent defragments it: during NOSPACE, or with
 * the update lock in its name. It renews no leases meanwhile, and a client moves its keep-alive
 * stream only if the stream breaks. Any other caller may be an operator's etcdctl, which would go on
 * to the next member if cut off.
 */
export async function disconnectClientsDuringDefrag(
  { member: name, address }: Pick<MemberConfig, "member" | "address">,
  roster: readonly RosterMember[],
): Promise<void> {
  const tls = await readAgentTls();
  const others = roster.filter((member) => member.address !== address);
  const statuses = others.map((member) => callMember(member, tls, (etcd) => etcd.status()));
  const other = await Promise.any(statuses).catch(() => undefined);
  if (other === undefined) return;
  if (!hasNoSpaceAlarm(other)) {
    if ((await readBackendQuota(address, tls)) !== "defragmenting") return;
    await sleep(briefDefragMs);
    const holders = others.map((member) => readUpdateLockHolder(member.address));
    if ((await Promise.any(holders).catch(() => undefined)) !== name) return;
  }
  // Ask etcd whether it is defragmenting: a failed attempt may have left the temporary file behind.
  while ((await readBackendQuota(address, tls)) === "defragmenting") {
    await disconnectClients(address, roster);
    await sleep(disconnectIntervalMs);
  }
}
