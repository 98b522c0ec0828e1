/**
 * Real etcds whose logs are uploaded to a fake S3, with the means to restore from it and to
 * compare.
 */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { after, before } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { buildBackupKey } from "../../../components/contract/stored/backupKey.ts";
import { raiseLogIndex } from "../../../scripts/agent/adapters/datadir/raiseLog.ts";
import type { LogBatchOptions } from "../../../scripts/agent/archive/batchedLog.ts";
import { recoverFromArchive } from "../../../scripts/agent/archive/replay.ts";
import { uploadLogArchive } from "../../../scripts/agent/archive/upload.ts";
import {
  type LogArchiveObject,
  parseArchiveKey,
} from "../../../scripts/agent/cluster/archiveKey.ts";
import type { BackupInfo } from "../../../scripts/agent/cluster/backupKey.ts";
import type { BackupCandidate } from "../../../scripts/agent/decisions/facts.ts";
import { EtcdProcesses, type Member } from "../etcd/etcdProcesses.ts";
import { poll } from "../poll.ts";
import { putBackup, queryStatus } from "./archiveSupport.ts";
import { FakeS3 } from "./fakeS3.ts";

/** Call it in a suite: S3 starts before the suite's tests, and everything stops after them. */
export function setUpArchiveCluster(folder: string, programs: string) {
  const etcd = new EtcdProcesses(folder, programs);
  const s3 = new FakeS3();
  const { bucket } = s3;
  const output: string[] = [];
  /** A time for each round in which an upload has caught up with its etcd. */
  const caughtUpTimes: number[] = [];
  const ending = new AbortController();
  const keeping: Promise<void>[] = [];
  before(async () => s3.start());
  after(async () => {
    ending.abort();
    await etcd.end();
    await Promise.all(keeping);
    await s3.stop();
  });

  /** What every member's agent does: again and again, for as long as the test runs. */
  const keep = (member: Member, generation: number, raisedIndex?: number): void => {
    const attempt = async (): Promise<void> => {
      while (!ending.signal.aborted) {
        await uploadLogArchive({
          member: member.name,
          generation,
          raisedIndex,
          bucket,
          seconds: 1,
          roster: [member.name],
          logFolder: join(member.data, "member", "wal"),
          status: async () => queryStatus(etcd, member),
          say: (line) => output.push(line),
          reached: (at) => Promise.resolve(void caughtUpTimes.push(at)),
          signal: ending.signal,
        }).catch((error: unknown) => output.push(String(error)));
        await sleep(100);
      }
    };
    keeping.push(attempt());
  };

  const journal = (generation: number): LogArchiveObject[] =>
    [...s3.objects.keys()]
      .flatMap((key) => parseArchiveKey(key) ?? [])
      .filter(({ rank }) => rank.generation === generation);

  /** Waits until the bucket has an entry; returns the milliseconds that took. */
  const inBucket = async (generation: number, index: bigint): Promise<number> => {
    const from = performance.now();
    const findEntry = () => journal(generation).find(({ rank }) => BigInt(rank.index) >= index);
    await poll(findEntry, 30, 5, () => new Error(`entry ${index}: ${output.join("; ")}`));
    return performance.now() - from;
  };

  /** A new cluster under names that are free again. */
  const fresh = async (names: readonly string[]): Promise<Member[]> => {
    for (const name of names) {
      await etcd.stop({ name }, "SIGKILL");
      rmSync(join(folder, name), { recursive: true, force: true });
    }
    return etcd.form(names);
  };

  const backUp = async (member: Member, generation: number): Promise<BackupInfo> =>
    putBackup(etcd, member, generation, s3);

  /** The same backup, as if it were of another generation. */
  const copied = (backup: BackupInfo, generation: number): BackupInfo => {
    const key = buildBackupKey({ ...backup, rank: { ...backup.rank, generation } });
    s3.objects.set(key, s3.objects.get(backup.key) ?? Buffer.alloc(0));
    return { ...backup, key, rank: { ...backup.rank, generation } };
  };

  const recover = async (
    backup: BackupCandidate,
    etcdFolder = programs,
    batches: LogBatchOptions = {},
  ) => {
    const workDir = { folder, etcdFolder, log: () => undefined };
    const { recovered, ...found } = await recoverFromArchive(
      bucket,
      backup,
      backup.rank,
      workDir,
      batches,
    );
    assert.ok(recovered !== undefined);
    return { ...found, ...recovered };
  };

  /** A cluster of one from a file. */
  const restored = async (
    file: string,
    name: string,
    how: { peerUrl?: string; using?: EtcdProcesses; options?: string[]; raisedIndex?: bigint } = {},
  ): Promise<Member> => {
    const member = etcd.member(name);
    const { peerUrl = member.peerUrl, using = etcd, options: more = [] } = how;
    await using.restore(file, { ...member, peerUrl }, more);
    if (how.raisedIndex !== undefined) await raiseLogIndex(member.data, how.raisedIndex);
    using.start(member, [member], "new");
    await etcd.serving(member);
    return member;
  };

  /**
   * All that clients can see: every key with its revisions and lease, the leases, the users, and
   * the hash of the whole history.
   */
  const everything = async (member: Member, revision: bigint): Promise<object> => {
    const range = { key: "AA==", range_end: "AA==" };
    const { kvs } = (await etcd.call(member, "kv/range", range)) as { kvs: object[] };
    const { leases = [] } = (await etcd.call(member, "lease/leases", {})) as {
      leases?: { ID: string }[];
    };
    const details = await Promise.all(
      leases.map(async ({ ID }) => {
        const asked = { ID, keys: true };
        const lease = (await etcd.call(member, "lease/timetolive", asked)) as {
          readonly grantedTTL: string;
          readonly keys?: string[];
        };
        return { ID, granted: lease.grantedTTL, keys: (lease.keys ?? []).sort() };
      }),
    );
    const hashed = await etcd.call(member, "maintenance/hashkv", {
      revision: String(revision),
    });
    const { hash, compact_revision: compacted } = hashed as Record<string, unknown>;
    const users = await etcd.etcdctl(member, "user", "list");
    const byId = details.sort((a, b) => (a.ID < b.ID ? -1 : 1));
    return { kvs, leases: byId, hash, compacted, users };
  };

  const revisionOf = async (member: Member): Promise<bigint> => {
    const answer = await etcd.call(member, "kv/range", { key: "AA==", count_only: true });
    return BigInt((answer as { header: { revision: string } }).header.revision);
  };

  const lease = async (member: Member, TTL: string): Promise<string> =>
    ((await etcd.call(member, "lease/grant", { TTL })) as { ID: string }).ID;

  return {
    caughtUpTimes,
    etcd,
    s3,
    bucket,
    output,
    keep,
    journal,
    inBucket,
    fresh,
    backUp,
    copied,
    recover,
    restored,
    everything,
    revisionOf,
    lease,
  };
}
