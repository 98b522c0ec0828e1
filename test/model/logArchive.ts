/** The log in the bucket: how a leader uploads it, and what a restore gets back. */

import { bucketKeys } from "../../components/contract/names/storage.ts";
import { findGaplessLog } from "../../scripts/agent/cluster/logArchive.ts";
import { buildArchiveKey, type LogArchiveObject } from "../../scripts/agent/cluster/archiveKey.ts";
import { compareLogPositions, type LogPosition } from "../../scripts/agent/cluster/logPosition.ts";
import type { BackupCandidate } from "../../scripts/agent/decisions/facts.ts";
import { Abandoned, type Etcd } from "./etcd.ts";
import { positionAt, writesOf } from "./log.ts";
import { mayUpload, put, read } from "./store.ts";
import type { Machine, Process, Program, World } from "./world.ts";

/** The writes in one object, by entry. */
export type Piece = ReadonlyMap<number, readonly number[]>;

/**
 * A leader uploads what was committed since the newest backup. While it does, its machine attests
 * nothing.
 */
export function* journal(world: World, machine: Machine, self: { process?: Process }): Program {
  if (machine.upload !== undefined) {
    return;
  }
  machine.upload = self.process;
  try {
    // Looks up where the uploaded log ends.
    yield* read(world, machine.member, bucketKeys.journal(machine.member.name));
    const { etcd } = machine;
    if (etcd?.leads !== true || !mayUpload(world, machine, etcd.generation)) {
      return;
    }
    const { generation } = etcd;
    const ours = world.backups.filter(({ rank }) => rank.generation === generation);
    const [start] = ours.map(({ rank }) => rank).sort((a, b) => compareLogPositions(b, a));
    if (start === undefined) {
      return;
    }
    const last = positionAt(etcd.wal, etcd.commit).index;
    let first = findGaplessLog(start, world.journal).end.index + 1;
    while (first <= last) {
      const { object, piece } = pieceAt(world, machine.member.name, etcd, first, last);
      world.pieces.set(object.sha256, piece);
      yield `puts entries ${first} to ${object.rank.index}`;
      yield* put(world, machine.member, object.key, object, "absent");
      first = object.rank.index + 1;
    }
  } catch (error) {
    if (!(error instanceof Abandoned)) {
      throw error;
    }
  } finally {
    if (machine.upload === self.process) {
      machine.upload = undefined;
    }
  }
}

/**
 * The next entries of one term. The first entry has index 2: index 1 is what a group begins with.
 */
function pieceAt(
  world: World,
  member: string,
  { wal, generation }: Etcd,
  first: number,
  most: number,
): { readonly object: LogArchiveObject; readonly piece: Piece } {
  const term = wal.entries[first - 2]?.term ?? 0;
  const piece = new Map<number, readonly number[]>();
  let index = first;
  for (; index <= most && wal.entries[index - 2]?.term === term; index += 1) {
    const before = writesOf(wal, index - 2);
    piece.set(
      index,
      [...writesOf(wal, index - 1)].filter((write) => !before.has(write)),
    );
  }
  const rank = { generation, term, index: index - 1 };
  const sha256 = world.number().toString(16).padStart(64, "0");
  const object = { member, rank, first, committedAt: 0, sha256 };
  return { object: { key: buildArchiveKey(object), ...object }, piece };
}

/** The backups as the agent sees them: the newest readable one with the log after it. */
export function withLog(world: World, unreadable: readonly string[]): BackupCandidate[] {
  const [newest] = world.backups
    .filter(({ sha256 }) => !unreadable.includes(sha256))
    .sort((a, b) => compareLogPositions(b.rank, a.rank));
  return world.backups.map((backup) =>
    backup === newest && world.journal.length > 0
      ? { ...backup, journal: [...world.journal] }
      : backup,
  );
}

/** What a backup and the log after it hold together. */
export function assembled(
  world: World,
  { sha256, rank, journal: objects = [] }: BackupCandidate,
): { readonly end: LogPosition; readonly writes: ReadonlySet<number> } {
  const writes = new Set(world.contents.get(sha256)?.writes);
  const plan = findGaplessLog(rank, objects);
  let { index } = rank;
  for (const object of plan.objects) {
    for (const [at, more] of world.pieces.get(object.sha256) ?? []) {
      if (at > index) {
        for (const write of more) writes.add(write);
        index = at;
      }
    }
  }
  return { end: plan.end, writes };
}
