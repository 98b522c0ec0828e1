/** Calls to the other members, for when this machine's own etcd cannot answer. */

import { connect } from "node:net";

import { ports } from "../../../components/contract/ports.ts";
import { throughEndpoint, type ClientTls, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { ownerOf, type MemberList, type MemberStatus } from "../cluster/memberList.ts";
import { quorumOf, type RosterMember } from "../cluster/record.ts";
import { comparedKeys, soundVoters, type ComparedKeys } from "../decisions/alarms.ts";

/** Milliseconds for one call. */
const callMs = 2000;

/** The member lists that these members return, each confirmed by a quorum; none from a member without a quorum. */
export async function confirmedByOthers(
  addresses: readonly string[],
  tls: ClientTls,
): Promise<MemberList[]> {
  const all = await Promise.allSettled(
    addresses.map((address) => throughEndpoint(address, callMs, (each) => each.memberList(), tls)),
  );
  return all.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
}

/** A voter and its address. */
interface Voter {
  readonly id: string;
  readonly address: string;
}

/** The voters' answers, by id. An answer is ignored if its id is not the one that etcd lists for that address. */
async function answersOfVoters<T>(
  voters: readonly Voter[],
  tls: ClientTls,
  ask: (endpoint: EtcdEndpoint, status: MemberStatus) => Promise<T>,
): Promise<Map<string, T>> {
  const all = await Promise.allSettled(
    voters.map(({ id, address }) =>
      throughEndpoint(
        address,
        callMs,
        async (endpoint) => {
          const status = await endpoint.status();
          if (status.id !== id) {
            throw new Error(`${address} claims to be ${status.id}, but is listed as ${id}`);
          }
          return [id, await ask(endpoint, status)] as const;
        },
        tls,
      ),
    ),
  );
  return new Map(all.flatMap((each) => (each.status === "fulfilled" ? [each.value] : [])));
}

const votersOf = ({ members }: MemberList) => members.filter(({ isLearner }) => !isLearner);

/** Voters with the addresses of these members. A voter that is not among them has no known address, and counts as not answering. */
function located(list: MemberList, among: readonly RosterMember[]): Voter[] {
  return votersOf(list).flatMap((listed) => {
    const address = ownerOf(listed, among)?.address;
    return address === undefined ? [] : [{ id: listed.id, address }];
  });
}

/**
 * Whether a quorum of the list's voters, without this member, is healthy, and all healthy ones hold the same keys. Only then does a damaged
 * copy hold nothing that the others lack.
 */
export async function othersAgree(
  member: string,
  roster: readonly RosterMember[],
  list: MemberList,
  tls: ClientTls,
): Promise<boolean> {
  const others = roster.filter(({ name }) => name !== member);
  const seen = await answersOfVoters(located(list, others), tls, async (endpoint, status) => ({
    status,
    alarms: await endpoint.alarms(),
  }));
  const sound = soundVoters(list, [...seen.values()]);
  const keys = await compareKeys(others, list, tls);
  return (
    sound.length >= quorumOf(votersOf(list).length) &&
    sound.every(({ id }) => keys?.alike.includes(id) === true)
  );
}

/** Compares the keys of those of the list's voters that are among these members; undefined while no majority of all voters agrees. */
export async function compareKeys(
  among: readonly RosterMember[],
  list: MemberList,
  tls: ClientTls,
): Promise<ComparedKeys | undefined> {
  const voters = located(list, among);
  const ids = votersOf(list).map(({ id }) => id);
  const seen = await answersOfVoters(voters, tls, (_, status) => Promise.resolve(status.revision));
  const revisions = [...seen.values()].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  // A single member may report a revision that is too old or does not exist, so the majority's is used.
  const revision = revisions.at(-quorumOf(ids.length));
  if (revision === undefined) {
    return undefined;
  }
  const hashes = await answersOfVoters(voters, tls, async (endpoint) => {
    // Confirmed by a quorum, so each member that answers has applied every compaction, and equal keys give equal hashes.
    await endpoint.memberList();
    return endpoint.hashKv(revision);
  });
  return comparedKeys(ids, hashes);
}

/** Whether anything listens on etcd's ports at one of the addresses, whatever its certificate. A cluster may be formed only if nothing does. */
export async function someoneAnswers(addresses: readonly string[]): Promise<boolean> {
  const tries = addresses.flatMap((address) =>
    [ports.client, ports.peer].map((port) => accepts(address, port)),
  );
  return (await Promise.all(tries)).some(Boolean);
}

function accepts(address: string, port: number): Promise<boolean> {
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
