/**
 * How a member without data joins again: its old entry is removed from etcd's member list, and it
 * is added as a learner, which has no vote until it has caught up.
 */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { withEtcdClient, type ClientTls, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { findMemberByPeerUrl, buildPeerUrl, type MemberListEntry } from "../cluster/memberList.ts";
import type { RosterMember } from "../cluster/record.ts";

/** Tries the other members in turn until one succeeds; throws all their errors if none does. */
async function callAnyOtherMember<T>(
  config: MemberConfig,
  roster: readonly RosterMember[],
  tls: ClientTls,
  action: (endpoint: EtcdEndpoint) => Promise<T>,
): Promise<T> {
  const refusals: string[] = [];
  for (const { name, address } of roster) {
    if (name === config.member) {
      continue;
    }
    try {
      return await withEtcdClient(address, 5000, action, tls);
    } catch (error) {
      refusals.push(`${name}: ${describeError(error)}`);
    }
  }
  throw new Error(refusals.join("; ") || `${config.member} has no other member to join through`);
}

/**
 * Replaces this member's entry in etcd's member list by a learner's. etcd itself refuses what would
 * cost the others their quorum. An entry that is already a learner is replaced as well, because
 * what it had received is gone with the data.
 *
 * @returns etcd's member list with the learner in it
 */
export async function reAddAsLearner(
  config: MemberConfig,
  roster: readonly (RosterMember & { readonly leaving?: boolean | undefined })[],
  tls: ClientTls,
): Promise<readonly MemberListEntry[]> {
  const url = buildPeerUrl(config.address);
  return callAnyOtherMember(config, roster, tls, async (endpoint) => {
    const members = await endpoint.members();
    const old = members.find(
      ({ name, peerUrls }) => name === config.member || peerUrls.includes(url),
    );
    if (old !== undefined) {
      logLine(`removing the old entry ${old.id}, whose data is gone`);
      await endpoint.remove(old.id);
    }
    await removeStaleLearners(endpoint, roster);
    const id = await endpoint.addLearner(url);
    logLine(`joined as learner ${id}`);
    const replaced = old === undefined ? "" : `, in place of ${old.id}`;
    recordEvent("volume", `has no data, and joins as a learner with the new id ${id}${replaced}`);
    return endpoint.members();
  });
}

/** Removes learners that are leaving or not in the roster, as etcd allows only one at a time. */
async function removeStaleLearners(
  endpoint: EtcdEndpoint,
  roster: readonly (RosterMember & { readonly leaving?: boolean | undefined })[],
): Promise<void> {
  for (const listed of await endpoint.members()) {
    const { id, isLearner } = listed;
    const entry = findMemberByPeerUrl(listed, roster);
    if (isLearner && (entry === undefined || entry.leaving === true)) {
      logLine(
        `removing learner ${id}, which ${entry === undefined ? "is not in the roster" : "is leaving"}`,
      );
      await endpoint.remove(id);
    }
  }
}

/**
 * Asks etcd to promote this learner. Returns why etcd refuses, or undefined when it is promoted.
 */
export async function promoteLearner(
  config: MemberConfig,
  roster: readonly RosterMember[],
  tls: ClientTls,
  id: string,
): Promise<string | undefined> {
  try {
    await callAnyOtherMember(config, roster, tls, (endpoint) => endpoint.promote(id));
    return undefined;
  } catch (error) {
    return describeError(error);
  }
}
