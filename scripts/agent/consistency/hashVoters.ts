/**
 * Hashes the voters' keys without stopping the writes. A member applies nothing while it hashes, so
 * the members preload their databases first, and then hash one at a time.
 */

import type { ClientTls } from "../adapters/etcd/client.ts";
import { moveLeadership } from "../adapters/etcd/leadership.ts";
import { computeHashTimeoutMs, withHashLock } from "./hashLock.ts";
import { requestPreload } from "../adapters/etcd/preloadRequests.ts";
import { callVoter, queryVoters, type VoterAddress } from "../adapters/etcd/voters.ts";
import { readSharedHashes, shareHashes } from "./sharedHashes.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import type { MemberStatus } from "../cluster/memberList.ts";
import {
  compareKeyHashes,
  chooseHashRevision,
  computeShareSeconds,
  doHashesDiffer,
  selectRepeatedHashes,
  type MemberKeyHash,
} from "../decisions/consistency/keyHashes.ts";
import { preloadDatabase } from "../adapters/datadir/preload.ts";

/** A hashing leader renews no lease, and etcd's shortest lease lasts this long. */
const maxLeaderHashMs = 2000;

export interface HashRequest {
  readonly voters: readonly VoterAddress[];
  /** The number of the cluster's voters, including those that are not to be hashed. */
  readonly size: number;
  readonly tls: ClientTls;
  /** The caller's member id, if its own keys are to be compared. */
  readonly ownId?: string;
  /** Whether recent hashes will do. They never do for an action that cannot be taken back. */
  readonly acceptsShared: (hashes: readonly MemberKeyHash[]) => boolean;
}

type AnsweringVoter = VoterAddress & { readonly status: MemberStatus };

/** Returns hashes at one revision. A voter has none if it failed, or its hash is undefined. */
export async function hashVoters(request: HashRequest): Promise<MemberKeyHash[]> {
  const { tls, size, ownId, acceptsShared } = request;
  const started = performance.now();
  const answering = await findAnsweringVoters(request);
  // Sharing only saves work, and may fail while another process writes the same file.
  const shared = await readSharedHashes(buildScope(answering)).catch(() => undefined);
  if (shared !== undefined && acceptsShared(shared)) return shared;
  const preloaded = await Promise.all(
    answering.map((voter) => requestPreload(voter, voter.status.dbSizeBytes, tls)),
  );
  const uncached = answering.filter((_, at) => preloaded[at] !== true).map(({ id }) => id);
  // CORRUPT blocks the requests, but then every member's agent gets here.
  if (uncached.some((id) => id === ownId)) await preloadDatabase().catch(() => undefined);
  const addresses = answering.map(({ address }) => address);
  const dbBytes = Math.max(0, ...answering.map(({ status }) => status.dbSizeBytes));
  return withHashLock(addresses, dbBytes, tls, async () => {
    // Ask again: during the wait, a compaction may have passed the revisions.
    const voters = await findAnsweringVoters(request);
    const revision = chooseHashRevision(
      size,
      voters.map(({ status }) => status),
      ownId,
    );
    if (revision === undefined) return [];
    const hashes = await collectConfirmedHashes({ voters, size, uncached, revision, tls });
    const seconds = computeShareSeconds((performance.now() - started) / 1000);
    await shareHashes(buildScope(voters), hashes, seconds).catch(() => undefined);
    return hashes;
  });
}

async function findAnsweringVoters({ voters, tls }: HashRequest): Promise<AnsweringVoter[]> {
  const statuses = await queryVoters(voters, tls, (_, status) => Promise.resolve(status));
  return voters.flatMap((voter) => {
    const status = statuses.get(voter.id);
    return status === undefined ? [] : [{ ...voter, status }];
  });
}

const buildScope = (voters: readonly AnsweringVoter[]): string =>
  voters
    .map(({ id, status }) => `${status.clusterId}/${id}`)
    .sort()
    .join();

interface HashPass {
  readonly voters: readonly AnsweringVoter[];
  readonly size: number;
  /** Ids of the voters that have not confirmed their preload. */
  readonly uncached: readonly string[];
  readonly revision: bigint;
  readonly tls: ClientTls;
}

/** A mismatch stops members, so it counts only between hashes that were each returned twice. */
async function collectConfirmedHashes(pass: HashPass): Promise<MemberKeyHash[]> {
  const hashes = await hashInTurn(pass);
  if (!doHashesDiffer(hashes)) return hashes;
  // Without a live key, etcd also hashes the rows that a running compaction has yet to delete.
  if (hashes.some(({ compacted }) => compacted > 0) && (await isKeyspaceEmpty(pass))) return [];
  hashes.push(...(await hashInTurn(pass)));
  // A member that was late for the first pass may be the one that makes a majority.
  if (2 * selectRepeatedHashes(hashes).length < hashes.length)
    hashes.push(...(await hashInTurn(pass)));
  return selectRepeatedHashes(hashes);
}

async function isKeyspaceEmpty({ voters, tls, revision }: HashPass): Promise<boolean> {
  const counts = await queryVoters(voters, tls, (etcd) => etcd.keyCount(revision));
  return voters.every(({ id }) => counts.get(id) === 0);
}

/** Hashes the followers first, whose time shows whether the leader has to hand over for its turn. */
async function hashInTurn({
  voters,
  size,
  uncached,
  revision,
  tls,
}: HashPass): Promise<MemberKeyHash[]> {
  const hashes: MemberKeyHash[] = [];
  let isSlow = false;
  const rankVoter = ({ id, status }: AnsweringVoter): number => Number(status.leader === id);
  for (const voter of voters.toSorted((a, b) => rankVoter(a) - rankVoter(b))) {
    const { id, name } = voter;
    await callVoter(voter, tls, async (etcd, status) => {
      const milliseconds = computeHashTimeoutMs(status.dbSizeBytes);
      // Listing members is linearizable, so a member that answers has applied the revision.
      await etcd.memberList();
      // A leader passes its keys on in snapshots, so its successor must have a majority's keys.
      const { alike } = compareKeyHashes(size, hashes);
      const successor = hashes.find((each) => alike.includes(each.id));
      // Under an alarm no preload can be confirmed, so only the followers' time counts.
      const mayBeSlow = isSlow || (uncached.includes(id) && status.errors.length === 0);
      if (status.leader === id && successor && mayBeSlow) {
        const because = `${name} has to hash its keys, which may be slow`;
        await moveLeadership(etcd, { from: name, to: successor, because });
      }
      const started = performance.now();
      const isNewest = status.revision === revision;
      const { hash, compactRevision } = await etcd.hashKv(revision, milliseconds, isNewest);
      isSlow ||= performance.now() - started > maxLeaderHashMs;
      // etcd reports -1 before the first compaction.
      const compacted = Math.max(0, Number(compactRevision));
      hashes.push({ id, name, hash, compacted, revision: Number(revision) });
      // Wait until this member has caught up, before the next one stops applying.
      await etcd.memberList({ milliseconds }).catch(() => undefined);
    }).catch((error: unknown) => {
      logLine(`cannot hash the keys of ${name}: ${describeError(error)}`);
    });
  }
  return hashes;
}
