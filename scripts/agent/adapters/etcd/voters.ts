/** Calls etcd's voters, and checks that each answer comes from the right one. */

import type { MemberStatus } from "../../cluster/memberList.ts";
import { withEtcdClient, type ClientTls, type EtcdEndpoint } from "./client.ts";

const etcdCallTimeoutMs = 2000;

export interface VoterAddress {
  readonly id: string;
  readonly name: string;
  readonly address: string;
}

type VoterQuery<T> = (endpoint: EtcdEndpoint, status: MemberStatus) => Promise<T>;

/** Throws if the member at the address has another id than etcd lists for that address. */
export async function callVoter<T>(
  { id, address }: VoterAddress,
  tls: ClientTls,
  query: VoterQuery<T>,
): Promise<T> {
  const checkAndQuery = async (endpoint: EtcdEndpoint): Promise<T> => {
    const status = await endpoint.status();
    if (status.id !== id) {
      throw new Error(`${address} claims to be ${status.id}, but is listed as ${id}`);
    }
    return query(endpoint, status);
  };
  return withEtcdClient(address, etcdCallTimeoutMs, checkAndQuery, tls);
}

/** Calls the voters at the same time, and returns the answers by id. Failures are left out. */
export async function queryVoters<T>(
  voters: readonly VoterAddress[],
  tls: ClientTls,
  query: VoterQuery<T>,
): Promise<Map<string, T>> {
  const all = await Promise.allSettled(
    voters.map(async (voter) => [voter.id, await callVoter(voter, tls, query)] as const),
  );
  return new Map(all.flatMap((each) => (each.status === "fulfilled" ? [each.value] : [])));
}
