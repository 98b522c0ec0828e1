/** Calls to the other members, for when this machine's own etcd cannot answer. */

import { tcpPorts } from "../../../components/contract/names/ports.ts";
import { withEtcdClient, type ClientTls, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { describeError } from "../adapters/os/log.ts";
import { isPortOpen } from "../adapters/os/tcpPort.ts";
import {
  findMemberByPeerUrl,
  type MemberList,
  type MemberListEntry,
} from "../cluster/memberList.ts";
import type { RosterMember } from "../cluster/record.ts";
import { unknownMemberAlarmId, judgePeerAgreement } from "../decisions/consistency/alarms.ts";
import type { LiveEtcdFacts } from "../decisions/facts.ts";
import { compareKeyHashes, type KeyHashComparison } from "../decisions/consistency/keyHashes.ts";
import { queryVoters, type VoterAddress } from "../adapters/etcd/voters.ts";
import { hashVoters } from "./hashVoters.ts";

const etcdCallTimeoutMs = 2000;

/**
 * The member lists that these members return, each confirmed by a quorum; none from a member
 * without a quorum.
 */
export async function queryPeerMemberLists(
  addresses: readonly string[],
  tls: ClientTls,
): Promise<MemberList[]> {
  const all = await Promise.allSettled(
    addresses.map((address) =>
      withEtcdClient(address, etcdCallTimeoutMs, listMembersIfLeaderKnown, tls),
    ),
  );
  return all.flatMap((each) => (each.status === "fulfilled" ? each.value : []));
}

/** Skips a member without a leader: it has no quorum, so the read would block until the timeout. */
async function listMembersIfLeaderKnown(endpoint: EtcdEndpoint): Promise<MemberList[]> {
  return (await endpoint.status()).leader === undefined ? [] : [await endpoint.memberList()];
}

export const selectVoters = ({ members }: MemberList): MemberListEntry[] =>
  members.filter(({ isLearner }) => !isLearner);

/** Looks up the voters' addresses in `among`. A voter that is not there counts as not answering. */
export function resolveVoterAddresses(
  list: MemberList,
  among: readonly RosterMember[],
): VoterAddress[] {
  return selectVoters(list).flatMap((listed) => {
    const owner = findMemberByPeerUrl(listed, among);
    return owner === undefined ? [] : [{ id: listed.id, name: owner.name, address: owner.address }];
  });
}

/**
 * Compares the other members with each other.
 * @param hasData whether their agreement would cost this member its data, and so has to be fresh
 */
export async function comparePeerKeys(
  member: string,
  roster: readonly RosterMember[],
  list: MemberList,
  tls: ClientTls,
  hasData = true,
): Promise<Pick<LiveEtcdFacts, "othersAgree" | "othersDiffer">> {
  const others = roster.filter(({ name }) => name !== member);
  const seen = await queryVoters(
    resolveVoterAddresses(list, others),
    tls,
    async (endpoint, status) => ({
      status,
      alarms: await endpoint.alarms(),
    }),
  );
  const judge = (keys: KeyHashComparison) => judgePeerAgreement(list, [...seen.values()], keys);
  const acceptsShared = (keys: KeyHashComparison): boolean => !hasData || !judge(keys).othersAgree;
  return judge(await compareVoterKeys(others, list, tls, { acceptsShared }));
}

/** See `HashRequest`. By default, the keys are hashed anew. */
interface ComparisonOptions {
  readonly ownId?: string;
  readonly acceptsShared?: (keys: KeyHashComparison) => boolean;
}

/** Compares the key hashes of the voters that are in `among`. */
export async function compareVoterKeys(
  among: readonly RosterMember[],
  list: MemberList,
  tls: ClientTls,
  options: ComparisonOptions = {},
): Promise<KeyHashComparison> {
  const size = selectVoters(list).length;
  const hashes = await hashVoters({
    ...options,
    voters: resolveVoterAddresses(list, among),
    size,
    tls,
    acceptsShared: (shared) => options.acceptsShared?.(compareKeyHashes(size, shared)) === true,
  });
  return compareKeyHashes(size, hashes);
}

/** Raises etcd's CORRUPT alarm through the first of these members that answers. */
export async function raiseCorruptAlarm(
  addresses: readonly string[],
  accused: string | undefined,
  tls: ClientTls,
): Promise<void> {
  const failures: string[] = [];
  for (const address of addresses) {
    try {
      await withEtcdClient(
        address,
        etcdCallTimeoutMs,
        (each) => each.raiseCorrupt(accused ?? unknownMemberAlarmId),
        tls,
      );
      return;
    } catch (error) {
      failures.push(describeError(error));
    }
  }
  throw new Error(`cannot raise etcd's CORRUPT alarm: ${failures.join("; ")}`);
}

/**
 * Whether anything listens on etcd's ports at one of the addresses, whatever its certificate. A
 * cluster may be formed only if nothing does.
 */
export async function isAnyEtcdListening(addresses: readonly string[]): Promise<boolean> {
  const tries = addresses.flatMap((address) =>
    [tcpPorts.client, tcpPorts.peer].map((port) => isPortOpen(address, port)),
  );
  return (await Promise.all(tries)).some(Boolean);
}
