/** Backups and log objects for the tests of the log archive. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { buildBackupKey } from "../../../components/contract/stored/backupKey.ts";
import { readDatabase } from "../../../scripts/agent/adapters/datadir/database.ts";
import { encodeWalFrame } from "../../../scripts/agent/adapters/datadir/wal/frame.ts";
import {
  encodeVarint,
  encodeVarintFields,
} from "../../../scripts/agent/adapters/datadir/wal/wireFormat.ts";
import type { ArchiveUploadOptions } from "../../../scripts/agent/archive/upload.ts";
import {
  type LogArchiveObject,
  buildArchiveKey,
} from "../../../scripts/agent/cluster/archiveKey.ts";
import { type BackupInfo, parseBackupKey } from "../../../scripts/agent/cluster/backupKey.ts";
import { scaleDeadline } from "../deadline.ts";
import { eventually, until } from "../poll.ts";
import type { EtcdProcesses, Member } from "../etcd/etcdProcesses.ts";
import type { FakeS3 } from "./fakeS3.ts";

/** A member's report about itself. */
type Status = NonNullable<Awaited<ReturnType<ArchiveUploadOptions["status"]>>>;

/** Asks a member. */
export async function queryStatus(etcd: EtcdProcesses, member: Member): Promise<Status> {
  // One that is on its way up or down may never answer.
  const late = AbortSignal.timeout(scaleDeadline(1000));
  const answer = (await etcd.call(member, "maintenance/status", {}, late)) as {
    readonly header: { readonly member_id: string; readonly revision: string };
    readonly leader?: string;
    readonly raftTerm: string;
    readonly raftIndex: string;
    readonly raftAppliedIndex: string;
  };
  return {
    id: answer.header.member_id,
    leader: answer.leader,
    raftTerm: BigInt(answer.raftTerm),
    raftIndex: BigInt(answer.raftIndex),
    raftAppliedIndex: BigInt(answer.raftAppliedIndex),
    revision: BigInt(answer.header.revision),
  };
}

/**
 * Asks a member until its applied index covers every write that it has acknowledged: etcd answers
 * a write before it counts it as applied. On a busy host, a call may also time out.
 */
export async function queryStatusWithRetry(etcd: EtcdProcesses, member: Member): Promise<Status> {
  let committed: bigint | undefined;
  return eventually(async () => {
    const status = await queryStatus(etcd, member);
    committed ??= status.raftIndex;
    if (status.raftAppliedIndex < committed) throw new Error(`entry ${committed} is not applied`);
    return status;
  });
}

/** A backup's key has whole seconds. This asks the clock, because a timer can fire 1 ms early. */
export async function waitUntilAfterBackup({ takenAt }: BackupInfo): Promise<void> {
  await until("the backup's second is over", () => Date.now() > takenAt + 1000);
}

/** Puts a backup of a member into the bucket, under the key that its agent would give it. */
export async function putBackup(
  etcd: EtcdProcesses,
  member: Member,
  generation: number,
  s3: FakeS3,
): Promise<BackupInfo> {
  const file = join(etcd.folder, "backup.db");
  await etcd.etcdctl(member, "snapshot", "save", file);
  return putBackupFile(file, { member: member.name, generation, takenAt: Date.now() }, s3);
}

/** Puts a snapshot file into the bucket, as a member's backup. */
export async function putBackupFile(
  file: string,
  { member, generation, takenAt }: { member: string; generation: number; takenAt: number },
  s3: FakeS3,
): Promise<BackupInfo> {
  const bytes = readFileSync(file);
  const { term, consistentIndex, revision = 1n } = await readDatabase(file);
  const key = buildBackupKey({
    member,
    rank: { generation, term: Number(term), index: Number(consistentIndex) },
    revision: Number(revision),
    takenAt,
    sha256: createHash("sha256").update(bytes).digest("hex"),
  });
  s3.objects.set(key, bytes);
  const backup = parseBackupKey(key);
  assert.ok(backup !== undefined);
  return backup;
}

const field = (number: number, value: Buffer): Buffer =>
  Buffer.concat([Buffer.from([(number << 3) | 2]), encodeVarint(BigInt(value.length)), value]);

/** An entry that puts one of so many keys. */
function encodePutEntry(term: number, index: number, value: Buffer, keys = 1000): Buffer {
  const put = Buffer.concat([field(1, Buffer.from(`key-${index % keys}`)), field(2, value)]);
  const request = Buffer.concat([encodeVarintFields(BigInt(index)), field(4, put)]);
  return Buffer.concat([encodeVarintFields(0n, BigInt(term), BigInt(index)), field(4, request)]);
}

/**
 * An entry as Patroni and Kubernetes write them: it puts a key if that still has a revision, and
 * otherwise reads it.
 */
function encodeSwapEntry(
  term: number,
  index: number,
  { key, value, revision }: { key: string; value: Buffer; revision: number },
): Buffer {
  const name = Buffer.from(key);
  const modRevisionEquals = [Buffer.of(0x10, 2), field(3, name), Buffer.of(0x30)];
  const txn = Buffer.concat([
    field(1, Buffer.concat([...modRevisionEquals, encodeVarint(BigInt(revision))])),
    field(2, field(2, Buffer.concat([field(1, name), field(2, value)]))),
    field(3, field(1, field(1, name))),
  ]);
  const request = Buffer.concat([encodeVarintFields(BigInt(index)), field(6, txn)]);
  return Buffer.concat([encodeVarintFields(0n, BigInt(term), BigInt(index)), field(4, request)]);
}

/** What a swap adds to its value in the log, on average. */
export const swapOverheadBytes = 126;

/** An object of the log with some puts. */
export function puts(term: number, first: number, count: number, value: Buffer): Buffer {
  let crc = 0;
  const frames = Array.from({ length: count }, (_, place) => {
    const frame = encodeWalFrame(2, encodePutEntry(term, first + place, value), crc);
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
    encodeVarintFields(BigInt(index)),
    field(7, encodeVarintFields(BigInt(revision))),
  ]);
  return Buffer.concat([encodeVarintFields(0n, BigInt(term), BigInt(index)), field(4, request)]);
}

/**
 * A log after a backup, as m1 would have uploaded it: this many puts, in objects of 4 MiB, of which
 * every `compactEvery`th ends with a compaction. With `swaps`, each put is a compare-and-swap.
 */
export function* generateLongLog(
  { rank: { generation, term, index: before }, revision }: BackupInfo,
  puts: number,
  valueBytes: number,
  compactEvery = Infinity,
  keys = 1000,
  swaps = false,
): Generator<Omit<LogArchiveObject, "bytes"> & { readonly bytes: Buffer }> {
  const value = Buffer.alloc(valueBytes, "value");
  const perPiece = Math.ceil((4 * 2 ** 20) / (valueBytes + (swaps ? swapOverheadBytes : 0)));
  const encodeSwap = (index: number, count: number): Buffer =>
    encodeSwapEntry(term, index, {
      key: `/service/c${count % keys}/status`,
      value,
      revision: count < keys ? 0 : revision + count + 1 - keys,
    });
  let last = before;
  for (let done = 0; done < puts; done += perPiece) {
    const first = last + 1;
    const count = Math.min(perPiece, puts - done);
    const entries = Array.from({ length: count }, (_, place) =>
      swaps
        ? encodeSwap(first + place, done + place)
        : encodePutEntry(term, first + place, value, keys),
    );
    if ((done / perPiece + 1) % compactEvery === 0) {
      entries.push(encodeCompactionEntry(term, first + count, revision + done));
    }
    last += entries.length;
    let crc = 0;
    const frames = entries.map((entry) => {
      const frame = encodeWalFrame(2, entry, crc);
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
    yield { ...object, key: buildArchiveKey(object), bytes };
  }
}
