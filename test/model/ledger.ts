/** The invariants, checked at every step, and the writes that the cluster has promised to keep. */

import type {
  RollCallAttestation,
  MemberReport,
} from "../../scripts/agent/cluster/memberReports.ts";
import type { ClusterRecord } from "../../scripts/agent/cluster/record.ts";
import { bucketKeys } from "../../components/contract/names/storage.ts";
import type { Etcd } from "./etcd.ts";
import type { HonestCopy } from "./eviction.ts";
import { idOf } from "./firstLog.ts";
import { assembled } from "./logArchive.ts";
import { changed, nameOf, type Configuration, type Entry, type Wal } from "./log.ts";
import type { World } from "./world.ts";

/** A promise that was broken. */
export class Violation extends Error {
  readonly invariant: number;
  constructor(invariant: number, message: string) {
    super(`invariant ${invariant}: ${message}`);
    this.invariant = invariant;
  }
}

export class Ledger {
  /** Writes that the current generation has to have. */
  readonly promised = new Set<number>();
  /** Writes of which no copy was left when a generation began. */
  lost = 0;
  acknowledged = 0;
  generations = 0;
  /** The hashes of the sources that were prepared early, and the generations that began with one. */
  readonly earlySources = new Set<string>();
  earlyGenerations = 0;
  rollCalls = 0;
  /** Restores that an operator began while there was a quorum, and completed. */
  restoresWhileServing = 0;
  /** Volumes that hung, and were given up. */
  abandoned = 0;
  /** Whether any volume was lost or damaged. */
  disksWereLost = false;
  readonly #world: World;
  readonly #clusterIds = new Map<number, string>();
  readonly #firstStarts = new Map<string, Wal>();
  #record: ClusterRecord | undefined;
  /** The last record in which an operator would find nothing wrong. */
  right: ClusterRecord | undefined;
  /** As the first record had it. */
  clusterUid = "";
  /** The highest of any record. */
  epoch = 0;
  generation = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** A leader's commit index has moved on. */
  committed(leader: Etcd, from: number, before: Configuration): void {
    const { committed } = this.#world.group(leader.wal.clusterId);
    const record = this.#record;
    let configuration = before;
    for (let at = from; at < leader.commit; at += 1) {
      const entry = leader.wal.entries[at];
      if (entry === undefined) {
        continue;
      }
      configuration = changed(configuration, entry);
      if (at < committed.length) {
        if (committed[at] !== entry) {
          throw new Violation(6, `${leader.id} commits another entry ${at + 1} than was committed`);
        }
        continue;
      }
      committed.push(entry);
      if (this.#isStrange(leader, configuration)) {
        continue;
      }
      if (
        record !== undefined &&
        record.generation > leader.generation &&
        this.#world.hostile?.wrote(record) !== true
      ) {
        throw new Violation(
          1,
          `${leader.id} commits in generation ${leader.generation}, the record has ${record.generation}`,
        );
      }
      if (entry.write !== undefined && configuration.alarms.length === 0) {
        this.promised.add(entry.write);
        this.acknowledged += 1;
      }
      const name = nameOf(entry.id ?? ".");
      if (
        entry.kind === "promote" &&
        record?.generation === leader.generation &&
        this.#world.hostile?.wrote(record) !== true &&
        !record.roster.some((each) => each.name === name)
      ) {
        throw new Violation(5, `${entry.id ?? ""} gets a vote, and is not in the roster`);
      }
    }
  }

  /** A leader must have everything that was committed before. */
  elected(leader: Etcd): void {
    const { committed } = this.#world.group(leader.wal.clusterId);
    const last = committed.at(-1);
    if (last !== undefined && leader.wal.entries[committed.length - 1] !== last) {
      throw new Violation(6, `${leader.id} leads without entry ${committed.length}, committed`);
    }
  }

  /** Etcd starts on a log. */
  starts(name: string, wal: Wal): void {
    const { generation, id, token } = this.#world.group(wal.clusterId);
    if (this.#world.hostile?.tokens.has(token) === true) {
      return;
    }
    const before = this.#clusterIds.get(generation);
    if (before !== undefined && before !== id) {
      throw new Violation(2, `generation ${generation} is ${before}, and ${id} on ${name}`);
    }
    this.#clusterIds.set(generation, id);
    const first = this.#firstStarts.get(wal.id);
    if (first !== undefined && first !== wal) {
      throw new Violation(3, `${wal.id} starts anew with another log`);
    }
    this.#firstStarts.set(wal.id, wal);
  }

  /** The record was changed. */
  recordChanged(next: ClusterRecord): void {
    const before = this.#record;
    this.#record = next;
    this.clusterUid ||= next.clusterUid;
    this.right = this.#looksRight(next) ? next : this.right;
    this.epoch = Math.max(this.epoch, next.epoch);
    this.generation = Math.max(this.generation, next.generation);
    const { hostile, byOperator } = this.#world;
    if (before === undefined || (hostile !== undefined && byOperator.has(next))) {
      return;
    }
    if (hostile?.leads(before, next, (record) => this.#isWhole(record)) === true) {
      return;
    }
    if (next.epoch > before.epoch && next.phase === "rollCall") {
      this.rollCalls += 1;
      this.#rollCalled(before, next);
    }
    if (next.epoch < before.epoch || next.generation < before.generation) {
      throw new Violation(1, `the record goes back from epoch ${before.epoch} to ${next.epoch}`);
    }
    if (next.generation > before.generation) {
      this.#begins(before, next);
      return;
    }
    const dropped = before.roster.find(
      ({ name }) => !next.roster.some((entry) => entry.name === name),
    );
    if (dropped !== undefined) {
      this.#dropped(dropped.name, before.generation);
    }
  }

  /**
   * No invariant covers a generation that a compromised member began, or in which it is the only
   * voter.
   */
  #isStrange({ wal }: Etcd, { voters }: Configuration): boolean {
    const { hostile } = this.#world;
    const { token } = this.#world.group(wal.clusterId);
    return (
      hostile !== undefined &&
      (hostile.tokens.has(token) || voters.every((id) => nameOf(id) === hostile.member))
    );
  }

  #isWhole({ clusterUid, roster }: ClusterRecord): boolean {
    return clusterUid === this.clusterUid && roster.length === this.#world.members.size;
  }

  #looksRight(next: ClusterRecord): boolean {
    return (
      this.#world.hostile?.wrote(next) !== true &&
      this.#isWhole(next) &&
      next.joined.length > 0 &&
      next.roster.every(({ leaving }) => leaving !== true)
    );
  }

  /** An operator restores a chosen copy: it must have every write that any other copy has. */
  restored(chosen: ReadonlySet<number>, copies: readonly HonestCopy[]): void {
    for (const write of this.promised) {
      if (!chosen.has(write) && copies.some(({ writes }) => writes.has(write))) {
        throw new Violation(6, `write ${write} is in a copy, and not in the newest`);
      }
      if (!chosen.has(write)) {
        this.promised.delete(write);
        this.lost += 1;
      }
    }
  }

  /**
   * The roll is called only when all members have reported that there is no quorum; an operator may
   * call it anyway.
   */
  #rollCalled({ roster, epoch }: ClusterRecord, next: ClusterRecord): void {
    if (this.#world.byOperator.has(next)) {
      return;
    }
    for (const { name } of roster.filter(({ name }) => name !== this.#world.hostile?.member)) {
      const report = this.#world.bucket.get(bucketKeys.report(name))?.value as
        MemberReport | undefined;
      if (report?.epoch !== epoch) {
        throw new Violation(5, `the roll is called in epoch ${epoch}, and ${name} was silent`);
      }
    }
  }

  /** A member that leaves the roster must no longer be a voter in the committed configuration. */
  #dropped(name: string, generation: number): void {
    const id = this.#clusterIds.get(generation);
    if (id === undefined) {
      return;
    }
    const { committed, initial, token } = this.#world.group(id);
    const voters = new Set(initial.map((each) => idOf(each, token)));
    for (const entry of committed) {
      if (entry.kind === "promote") {
        voters.add(entry.id ?? "");
      } else if (entry.kind === "remove") {
        voters.delete(entry.id ?? "");
      }
    }
    if ([...voters].some((each) => nameOf(each) === name)) {
      throw new Violation(5, `${name} leaves the roster and is a voter`);
    }
    const removal = committed.findLast(
      (each) => each.kind === "remove" && nameOf(each.id ?? "") === name,
    );
    for (const voter of removal === undefined ? [] : voters) {
      const member = this.#world.members.get(nameOf(voter));
      const { exists, data } = member === undefined ? {} : this.#world.volumeOf(member);
      if (
        exists === true &&
        data?.damage === undefined &&
        data?.wal?.id === voter &&
        !data.wal.entries.includes(removal as Entry)
      ) {
        throw new Violation(
          6,
          `${name} leaves the roster, and ${voter} alone does not hold all that it held`,
        );
      }
    }
  }

  #begins(before: ClusterRecord, next: ClusterRecord): void {
    const world = this.#world;
    this.generations += 1;
    if (next.source.kind === "snapshot" && this.earlySources.has(next.source.sha256)) {
      this.earlyGenerations += 1;
    }
    const attested: RollCallAttestation[] = [];
    const operator = world.byOperator.get(next);
    for (const { name } of before.roster) {
      const key = bucketKeys.attestation(before.epoch, name);
      const found = world.bucket.get(key)?.value as RollCallAttestation | undefined;
      if (found !== undefined) {
        attested.push(found);
      } else if (operator?.fenced.has(name) !== true) {
        throw new Violation(
          5,
          `generation ${next.generation} begins, and ${name} did not attest in epoch ${before.epoch}`,
        );
      }
    }
    const { source } = next;
    const chosen =
      source.kind === "new"
        ? new Set<number>()
        : (world.contents.get(source.sha256)?.writes ?? new Set<number>());
    if (source.kind === "snapshot" && world.contents.get(source.sha256)?.readable !== true) {
      throw new Violation(7, `generation ${next.generation} begins from an unreadable source`);
    }
    if (world.scenario.recovery === "manual" && operator === undefined) {
      throw new Violation(5, `generation ${next.generation} begins by itself, recovery is manual`);
    }
    // Without any copy, only the record says that there were writes, and a compromised member may
    // have changed that.
    const isSaid = world.hostile === undefined || world.backups.length > 0;
    if (source.kind === "new" && this.promised.size > 0 && isSaid) {
      throw new Violation(6, "a generation begins empty after writes were acknowledged");
    }
    if (operator?.chosen !== true) {
      this.#nothingLost(before, attested, chosen);
    }
    for (const write of this.promised) {
      if (!chosen.has(write)) {
        this.promised.delete(write);
        this.lost += 1;
      }
    }
  }

  /** Every readable backup, with as much of the log after it as arrived in time. */
  #logs(): (readonly [string, ReadonlySet<number>])[] {
    const world = this.#world;
    const journal = world.journal.filter(({ sha256 }) => !world.lateBackups.has(sha256));
    return world.backups
      .filter(({ sha256 }) => !world.lateBackups.has(sha256))
      .filter(({ sha256 }) => world.contents.get(sha256)?.readable === true)
      .map((backup) => [
        `the log behind ${backup.key}`,
        assembled(world, { ...backup, journal }).writes,
      ]);
  }

  /** Whatever was acknowledged and is in any copy that was named must be in the next generation. */
  #nothingLost(
    before: ClusterRecord,
    attested: readonly RollCallAttestation[],
    chosen: ReadonlySet<number>,
  ): void {
    const world = this.#world;
    const files = [
      ...world.backups
        .map(({ sha256 }) => sha256)
        .filter((sha256) => !world.lateBackups.has(sha256)),
      ...(before.source.kind === "snapshot" ? [before.source.sha256] : []),
      ...before.earlierSources.map(({ sha256 }) => sha256),
    ];
    const copies: (readonly [string, ReadonlySet<number> | undefined])[] = [
      ...attested.map((each) => [`the log of ${each.member}`, world.evidence.get(each)] as const),
      ...files
        .filter((sha256) => world.contents.get(sha256)?.readable === true)
        .map((sha256) => [sha256, world.contents.get(sha256)?.writes] as const),
      ...this.#logs(),
    ];
    for (const [where, writes] of copies) {
      for (const write of writes ?? []) {
        if (this.promised.has(write) && !chosen.has(write)) {
          throw new Violation(6, `write ${write} is in ${where}, and not in the next generation`);
        }
      }
    }
  }
}
