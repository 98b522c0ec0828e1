/** The agent's log archive code and shared fixtures, for tests with real etcds. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { S3 } from "@aws-sdk/client-s3";
import { bundleAndLoad, type AgentLibrary, type RecoveredSnapshot } from "./agentLibrary.ts";
import type { EtcdProcesses, Member } from "../etcd/etcdProcesses.ts";
import type { FakeS3 } from "./fakeS3.ts";

/** How new a copy is. */
export interface Rank {
  readonly generation: number;
  readonly term: number;
  readonly index: number;
}

/** A backup, by its key. */
export interface Backup {
  readonly key: string;
  readonly member: string;
  readonly rank: Rank;
  readonly revision: number;
  readonly takenAt: number;
  readonly sha256: string;
}

/** A piece of the log, by its key. */
export interface ArchiveObject {
  readonly key: string;
  readonly member: string;
  readonly rank: Rank;
  readonly first: number;
  readonly committedAt: number;
  readonly sha256: string;
  readonly isRecent?: boolean;
}

/** What the log in the bucket follows: a backup, or a generation's source. */
export interface Base {
  readonly key: string;
  readonly sha256: string;
  readonly rank: Rank;
  readonly journal?: readonly ArchiveObject[];
}

/** A member's report about itself. */
export interface Status {
  readonly id: string;
  readonly leader: string | undefined;
  readonly raftTerm: bigint;
  readonly raftAppliedIndex: bigint;
}

interface Library extends Pick<AgentLibrary, "readDatabase" | "readWal" | "snapshotSurvivorData"> {
  readonly Bucket: new (
    clients: { readonly s3: () => Promise<S3> },
    name: string,
  ) => { readonly isBucket: never; within(folder: string): object };
  encodeWalFrame(
    type: number,
    data: Buffer,
    crc: number,
  ): { readonly bytes: Buffer; readonly crc: number };
  encodeVarintFields(...values: readonly bigint[]): Buffer;
  encodeVarint(value: bigint): Buffer;
  buildArchiveKey(object: Omit<ArchiveObject, "key">): string;
  buildBackupKey(backup: Omit<Backup, "key">): string;
  parseBackupKey(key: string): Backup | undefined;
  parseArchiveKey(key: string): ArchiveObject | undefined;
  buildLeaderReportKey(word: {
    readonly member: string;
    readonly generation: number;
    readonly term: number;
    readonly leader: string;
  }): string;
  uploadLogArchive(task: {
    readonly member: string;
    readonly generation: number;
    readonly roster: readonly string[];
    readonly logFolder: string;
    readonly bucket: InstanceType<Library["Bucket"]>;
    readonly status: () => Promise<Status | undefined>;
    readonly seconds: number;
    readonly say: (line: string) => void;
    readonly reached?: (at: number) => Promise<void>;
    readonly gap?: (since: number | undefined) => Promise<void>;
    readonly signal: AbortSignal;
  }): Promise<void>;
  attachArchivedLog(
    bucket: InstanceType<Library["Bucket"]>,
    backups: readonly Base[],
    unreadable: ReadonlySet<string>,
    record: object,
  ): Promise<Base[]>;
  recoverFromArchive(
    bucket: InstanceType<Library["Bucket"]>,
    backup: Base,
    upTo: Rank,
    workshop: {
      readonly folder: string;
      readonly etcdFolder: string;
      readonly log: (line: string) => void;
    },
    part?: { readonly portionBytes: number },
  ): Promise<{
    readonly end: Rank;
    readonly problems: string[];
    readonly recovered?: RecoveredSnapshot;
  }>;
}

/** The parts of the agent that write the log archive and read it. */
export const agent = bundleAndLoad([
  "scripts/agent/adapters/aws/s3",
  "scripts/agent/adapters/datadir/database",
  "scripts/agent/adapters/datadir/wal/frame",
  "scripts/agent/adapters/datadir/wal/log",
  "scripts/agent/adapters/datadir/wal/protobuf",
  "scripts/agent/archive/upload",
  "scripts/agent/archive/list",
  "scripts/agent/cluster/backupKey",
  "scripts/agent/cluster/archiveKey",
  "scripts/agent/cluster/leaderReports",
  "scripts/agent/archive/replay",
  "scripts/agent/backup/snapshotFromWal",
]) as Library;

/** Asks a member. */
export async function queryStatus(etcd: EtcdProcesses, member: Member): Promise<Status> {
  // One that is on its way up or down may never answer.
  const late = AbortSignal.timeout(1000);
  const answer = (await etcd.call(member, "maintenance/status", {}, late)) as {
    readonly header: { readonly member_id: string };
    readonly leader?: string;
    readonly raftTerm: string;
    readonly raftAppliedIndex: string;
  };
  return {
    id: answer.header.member_id,
    leader: answer.leader,
    raftTerm: BigInt(answer.raftTerm),
    raftAppliedIndex: BigInt(answer.raftAppliedIndex),
  };
}

/** Asks a member with retries: on a busy host one call may time out. */
export async function queryStatusWithRetry(etcd: EtcdProcesses, member: Member): Promise<Status> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await queryStatus(etcd, member);
    } catch (error) {
      if (attempt === 30) throw error;
    }
  }
}

/** Puts a backup of a member into the bucket, under the key that its agent would give it. */
export async function putBackup(
  etcd: EtcdProcesses,
  member: Member,
  generation: number,
  s3: FakeS3,
): Promise<Backup> {
  const file = join(etcd.folder, "backup.db");
  await etcd.etcdctl(member, "snapshot", "save", file);
  return putBackupFile(file, { member: member.name, generation, takenAt: Date.now() }, s3);
}

/** Puts a snapshot file into the bucket, as a member's backup. */
export async function putBackupFile(
  file: string,
  { member, generation, takenAt }: { member: string; generation: number; takenAt: number },
  s3: FakeS3,
): Promise<Backup> {
  const bytes = readFileSync(file);
  const { term, consistentIndex, revision = 1n } = await agent.readDatabase(file);
  const key = agent.buildBackupKey({
    member,
    rank: { generation, term: Number(term), index: Number(consistentIndex) },
    revision: Number(revision),
    takenAt,
    sha256: createHash("sha256").update(bytes).digest("hex"),
  });
  s3.objects.set(key, bytes);
  const backup = agent.parseBackupKey(key);
  assert.ok(backup !== undefined);
  return backup;
}

const field = (number: number, value: Buffer): Buffer =>
  Buffer.concat([
    Buffer.from([(number << 3) | 2]),
    agent.encodeVarint(BigInt(value.length)),
    value,
  ]);

/** An entry that puts one of so many keys. */
function encodePutEntry(term: number, index: number, value: Buffer, keys = 1000): Buffer {
  const put = Buffer.concat([field(1, Buffer.from(`key-${index % keys}`)), field(2, value)]);
  const request = Buffer.concat([agent.encodeVarintFields(BigInt(index)), field(4, put)]);
  return Buffer.concat([
    agent.encodeVarintFields(0n, BigInt(term), BigInt(index)),
    field(4, request),
  ]);
}

/** An object of the log with some puts. */
export function puts(term: number, first: number, count: number, value: Buffer): Buffer {
  let crc = 0;
  const frames = Array.from({ length: count }, (_, place) => {
    const frame = agent.encodeWalFrame(2, encodePutEntry(term, first + place, value), crc);
    ({ crc } = frame);
    return frame.bytes;
  });
  return Buffer.concat(frames);
}

/** An object of the log with one put. */
export const encodeOnePut = (term: number, index: number): Buffer =>
  puts(term, index, 1, Buffer.from("value"));

/** An entry that removes what is older than a revision. */
function encodeCompactionEntry(term: number, index: number, revision: number): Buffer {
  const request = Buffer.concat([
    agent.encodeVarintFields(BigInt(index)),
    field(7, agent.encodeVarintFields(BigInt(revision))),
  ]);
  return Buffer.concat([
    agent.encodeVarintFields(0n, BigInt(term), BigInt(index)),
    field(4, request),
  ]);
}

/**
 * A log after a backup, as m1 would have uploaded it: this many puts, in objects of 4 MiB, of which
 * every `compactEvery`th ends with a compaction.
 */
export function* generateLongLog(
  { rank: { generation, term, index: before }, revision }: Backup,
  puts: number,
  valueBytes: number,
  compactEvery = Infinity,
  keys = 1000,
): Generator<ArchiveObject & { readonly bytes: Buffer }> {
  const value = Buffer.alloc(valueBytes, "value");
  const perPiece = Math.ceil((4 * 2 ** 20) / valueBytes);
  let last = before;
  for (let done = 0; done < puts; done += perPiece) {
    const first = last + 1;
    const count = Math.min(perPiece, puts - done);
    const entries = Array.from({ length: count }, (_, place) =>
      encodePutEntry(term, first + place, value, keys),
    );
    if ((done / perPiece + 1) % compactEvery === 0) {
      entries.push(encodeCompactionEntry(term, first + count, revision + done));
    }
    last += entries.length;
    let crc = 0;
    const frames = entries.map((entry) => {
      const frame = agent.encodeWalFrame(2, entry, crc);
      crc = frame.crc;
      return frame.bytes;
    });
    const bytes = Buffer.concat(frames);
    const object = {
      member: "m1",
      first,
      rank: { generation, term, index: last },
      committedAt: 0,
      sha256: createHash("sha256").update(bytes).digest("hex"),
    };
    yield { ...object, key: agent.buildArchiveKey(object), bytes };
  }
}
