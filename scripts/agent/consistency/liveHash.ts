/** Counts and hashes the live keys, for a restored backup to be compared with. */

import { isDeepStrictEqual } from "node:util";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { smallDatabaseBytes } from "../adapters/datadir/preload.ts";
import { readAgentTls, withEtcdClient, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { computeHashTimeoutMs, withHashLock } from "./hashLock.ts";
import { requestPreload } from "../adapters/etcd/preloadRequests.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import type { BackupInfo } from "../cluster/backupKey.ts";
import type { MemberListEntry, KeyCountAndHash } from "../cluster/memberList.ts";
import { quorumSize, type RosterMember } from "../cluster/record.ts";
import type { MemberVote } from "../decisions/backup/snapshotVotes.ts";

const followerCallTimeoutMs = 15_000;

/**
 * Adds a revision to a database that is compacted up to its newest one, or that is large, and so
 * takes long enough to become that. etcd hashes a compacted revision only while it is the newest.
 */
export async function ensureHashableRevision(etcd: EtcdEndpoint): Promise<void> {
  const { id, dbSizeBytes, revision, errors } = await etcd.status();
  if (errors.length > 0) return;
  if (dbSizeBytes <= smallDatabaseBytes && (await etcd.canReadAt(revision - 1n))) return;
  await etcd.writeProbe(`etcd-cluster/probe/hash/${id}`, "probe").catch((error: unknown) => {
    logLine(`cannot add a revision to hash: ${describeError(error)}`);
  });
}

/**
 * A leader applies no write and renews no lease while it hashes, so it asks its followers, one at a
 * time. It takes only a hash that a majority has, or one wrong follower would condemn a good backup.
 * Throws if there is none, if the revision is compacted, or if clients' leases might expire.
 */
export async function hashLiveKeys(
  etcd: EtcdEndpoint,
  { member, address }: MemberConfig,
  revision: bigint,
): Promise<KeyCountAndHash> {
  const { id, leader } = await etcd.status();
  const voters = (await etcd.memberList()).members.filter(({ isLearner }) => !isLearner);
  if (leader !== id || voters.length < 3) {
    return hashMemberKeys(etcd, { name: member, address }, revision);
  }
  const hashes: KeyCountAndHash[] = [];
  for (const follower of voters.filter((each) => each.id !== id)) {
    const hash = await askMemberForHash(follower, revision);
    if (hash === undefined) continue;
    hashes.push(hash);
    const equal = hashes.filter((each) => isDeepStrictEqual(each, hash));
    if (equal.length >= quorumSize(voters.length)) return hash;
  }
  throw new Error(`too few followers have the same hash: ${JSON.stringify(hashes)}`);
}

export interface CollectedVotes {
  /** The number of the cluster's voters. */
  readonly voters: number;
  readonly votes: readonly MemberVote[];
}

/**
 * Has the other followers hash their keys at a snapshot's revision, one at a time, and only from
 * memory. The leader renews no lease while it hashes, so it is asked only if none of them gives a
 * hash, and only if its database is small or it is the only member.
 */
export async function collectSnapshotVotes(
  etcd: EtcdEndpoint,
  revision: bigint,
): Promise<CollectedVotes> {
  const { id, leader, dbSizeBytes } = await etcd.status();
  const voters = (await etcd.memberList()).members.filter(({ isLearner }) => !isLearner);
  const votes: MemberVote[] = [];
  const askVoters = async (asked: readonly MemberListEntry[]): Promise<void> => {
    for (const voter of asked) {
      const keys = await askMemberForHash(voter, revision);
      if (keys !== undefined) votes.push({ name: voter.name, keys });
    }
  };
  await askVoters(voters.filter((each) => each.id !== id && each.id !== leader));
  if (votes.length === 0 && (dbSizeBytes <= smallDatabaseBytes || voters.length === 1)) {
    await askVoters(voters.filter((each) => each.id === leader));
  }
  return { voters: voters.length, votes };
}

/**
 * Whether a majority of the voters, without this member, has the keys of a restored backup. The
 * backup is the vote of the member that took it. The leader is not asked, as it must not hash.
 */
export async function isBackupOfMajority(
  etcd: EtcdEndpoint,
  backup: Pick<BackupInfo, "member" | "revision">,
  restored: KeyCountAndHash,
): Promise<boolean> {
  const { id, leader } = await etcd.status();
  const voters = (await etcd.memberList()).members.filter(({ isLearner }) => !isLearner);
  let votes = 0;
  for (const voter of voters.filter((each) => each.id !== id)) {
    if (voter.name === backup.member) {
      votes += 1;
    } else if (voter.id !== leader) {
      const hash = await askMemberForHash(voter, BigInt(backup.revision));
      if (isDeepStrictEqual(hash, restored)) votes += 1;
    }
  }
  return votes >= quorumSize(voters.length);
}

async function askMemberForHash(
  { name, peerUrls }: MemberListEntry,
  revision: bigint,
): Promise<KeyCountAndHash | undefined> {
  try {
    const member = { name, address: new URL(peerUrls[0] ?? "").hostname };
    return await withEtcdClient(member.address, followerCallTimeoutMs, (client) =>
      hashMemberKeys(client, member, revision, { needsCache: true }),
    );
  } catch (error) {
    logLine(`${name} gives no hash of revision ${revision}: ${describeError(error)}`);
    return undefined;
  }
}

async function hashMemberKeys(
  etcd: EtcdEndpoint,
  member: RosterMember,
  revision: bigint,
  { needsCache = false } = {},
): Promise<KeyCountAndHash> {
  await etcd.linearizableRead();
  const keys = await etcd.keyCount(revision);
  const tls = await readAgentTls();
  const { dbSizeBytes } = await etcd.status();
  const isCached = await requestPreload(member, dbSizeBytes, tls);
  if (needsCache && !isCached) throw new Error("hashing from disk would hold up its clients");
  return withHashLock([member.address], dbSizeBytes, tls, async () => {
    const { id, leader, revision: newest } = await etcd.status();
    if (!isCached && leader === id) {
      throw new Error(
        `${member.name} is the leader, and would renew no lease while it hashes from disk`,
      );
    }
    const timeoutMs = computeHashTimeoutMs(dbSizeBytes);
    return { keys, ...(await etcd.hashKv(revision, timeoutMs, newest === revision)) };
  });
}
