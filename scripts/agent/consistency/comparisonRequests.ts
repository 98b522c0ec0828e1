/**
 * Lets any agent have all members compare their keys, without the CORRUPT alarm that stops writes.
 * A request is a key in etcd, which the member's agent deletes when it begins to compare.
 */

import type { EtcdEndpoint } from "../adapters/etcd/client.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { selectVoters } from "./peers.ts";

const buildRequestKey = (memberId: string): string => `etcd-cluster/compare/${memberId}`;

/** Long enough for an agent that is busy or restarting. */
const requestTtlSeconds = 3600;

/**
 * Asks every voter, because each agent stops only its own member. Returns whether they were asked,
 * which an only member is not. Never throws.
 */
export async function requestKeyComparison(etcd: EtcdEndpoint): Promise<boolean> {
  try {
    const voters = selectVoters(await etcd.memberList());
    if (voters.length === 1) return false;
    for (const { id } of voters) {
      const key = buildRequestKey(id);
      if ((await etcd.read(key)) === undefined)
        await etcd.claim(key, "requested", requestTtlSeconds);
    }
    return true;
  } catch (error) {
    logLine(`cannot ask the members to compare their keys: ${describeError(error)}`);
    return false;
  }
}

/** Whether this member was asked to compare its keys. The answer is true once for each request. */
export async function takeComparisonRequest(own: EtcdEndpoint, memberId: string): Promise<boolean> {
  const key = buildRequestKey(memberId);
  const request = await own.read(key);
  if (request !== undefined) await own.giveBack(key, request);
  return request !== undefined;
}
