/** Calls to the other members, for when this machine's own etcd cannot answer. */

import { connect } from "node:net";

import { tcpPorts } from "../../../components/contract/ports.ts";
import { withEtcdClient, type ClientTls, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { describeError } from "../adapters/os/log.ts";
import {
  findMemberByPeerUrl,
  type MemberList,
  type MemberListEntry,
  type MemberStatus,
} from "../cluster/memberList.ts";
import { quorumSize, type RosterMember } from "../cluster/record.ts";
import { unknownMemberAlarmId, judgePeerAgreement } from "../decisions/alarms.ts";
import type { LiveEtcdFacts } from "../decisions/facts.ts";
import { compareKeyHashes, type KeyHashComparison } from "../decisions/keyHashes.ts";

const etcdCallTimeoutMs = 2000;

/** Timeout for HashKV, for which etcd reads its whole database. */
const hashKvTimeoutMs = 60_000;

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

export interface VoterAddress {
  readonly id: string;
  readonly name: string;
  readonly address: string;
}

/**
 * The voters' answers, by id. An answer is ignored if its id is not the one that etcd lists for
 * that address.
 */
async function queryVoters<T>(
  voters: readonly VoterAddress[],
  tls: ClientTls,
  query: (endpoint: EtcdEndpoint, status: MemberStatus) => Promise<T>,
): Promise<Map<string, T>> {
  const all = await Promise.allSettled(
    voters.map(({ id, address }) =>
      withEtcdClient(
        address,
        etcdCallTimeoutMs,
        async (endpoint) => {
          const status = await endpoint.status();
          if (status.id !== id) {
            throw new Error(`${address} claims to be ${status.id}, but is listed as ${id}`);
          }
          return [id, await query(endpoint, status)] as const;
        },
        tls,
      ),
    ),
  );
  return new Map(all.flatMap((each) => (each.status === "fulfilled" ? [each.value] : [])));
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

/** Compares the other members with each other. */
export async function comparePeerKeys(
  member: string,
  roster: readonly RosterMember[],
  list: MemberList,
  tls: ClientTls,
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
  return judgePeerAgreement(list, [...seen.values()], await compareVoterKeys(others, list, tls));
}

/**
 * Compares the key hashes of the voters that are in `among`.
 * @param atMost the caller's own revision, if its own keys are to be compared
 */
export async function compareVoterKeys(
  among: readonly RosterMember[],
  list: MemberList,
  tls: ClientTls,
  atMost?: bigint,
): Promise<KeyHashComparison> {
  const voters = resolveVoterAddresses(list, among);
  const size = selectVoters(list).length;
  const seen = await queryVoters(voters, tls, (_, status) => Promise.resolve(status.revision));
  const revisions = [...seen.values()].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  // A single member may report a revision that is too old or does not exist, so the majority's is
  // used.
  const common = revisions.at(-quorumSize(size));
  if (common === undefined) {
    return compareKeyHashes(size, []);
  }
  const revision = atMost !== undefined && atMost < common ? atMost : common;
  const answering = voters.filter(({ id }) => seen.has(id));
  const hashes = await queryVoters(answering, tls, async (endpoint, status) => {
    // Listing members is linearizable, so a member that answers has applied the revision.
    await endpoint.memberList();
    const isNewest = status.revision === revision;
    const { hash, compactRevision } = await endpoint.hashKv(revision, hashKvTimeoutMs, isNewest);
    // etcd reports -1 before the first compaction.
    return { hash, compacted: Math.max(0, Number(compactRevision)), revision: Number(revision) };
  });
  return compareKeyHashes(
    size,
    voters.flatMap(({ id, name }) => {
      const hash = hashes.get(id);
      return hash === undefined ? [] : [{ ...hash, id, name }];
    }),
  );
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

function isPortOpen(address: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port });
    const answer = (value: boolean): void => {
      socket.destroy();
      resolve(value);
    };
    socket.setTimeout(1000, () => {
      answer(false);
    });
    socket.once("connect", () => {
      answer(true);
    });
    socket.once("error", () => {
      answer(false);
    });
  });
}
