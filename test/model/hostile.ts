/** Simulates a compromised member's attacks. */

import type { LogPosition } from "../../scripts/agent/cluster/logPosition.ts";
import type {
  RollCallAttestation,
  AttestedCopy,
  MemberReport,
} from "../../scripts/agent/cluster/memberReports.ts";
import type { BackupCandidate } from "../../scripts/agent/decisions/facts.ts";
import type { ClusterRecord } from "../../scripts/agent/cluster/record.ts";
import { bucketKeys } from "../../components/contract/names/storage.ts";
import { startProcess, stepProcess } from "./agent.ts";
import { Abandoned } from "./etcd.ts";
import { Violation } from "./ledger.ts";
import { writesOf } from "./log.ts";
import { changeMembers, readMembers } from "./requests.ts";
import type { Member, World } from "./world.ts";

/**
 * A compromised member. Beside what its agent does, its role and its keys are used for whatever
 * they allow: its own names in the bucket, the cluster record by conditional put, etcd's API, its
 * own machine. The others must not believe it.
 */
export class Hostile {
  readonly member: string;
  /** Records that it wrote. */
  readonly records = new WeakSet<object>();
  /** Databases that it made, by their hashes. */
  readonly files = new Set<string>();

  /** Tokens of generations that it began, or that derive from those. */
  readonly tokens = new Set<string>();
  readonly #generations = new Set<number>();
  /**
   * Whether there was no quorum without it in the end, so that an operator had to restore a copy.
   */
  took = false;

  constructor(member: string) {
    this.member = member;
  }

  /** Whether it wrote a record. */
  wrote(record: ClusterRecord): boolean {
    return this.records.has(record) || this.tokens.has(record.token);
  }

  /**
   * Whether a backup is tainted by it. In a generation that it began, the others' backups are too.
   */
  made({ sha256, rank }: BackupCandidate): boolean {
    return this.files.has(sha256) || this.#generations.has(rank.generation);
  }

  /**
   * Whether a change of the record is its own, follows from one, or undoes one; no invariant covers
   * those.
   *
   * @param isWhole whether a record is of this cluster and has all its members; its own agent
   * continues from one that is not
   */
  leads(
    before: ClusterRecord,
    next: ClusterRecord,
    isWhole: (record: ClusterRecord) => boolean,
  ): boolean {
    const { source, token } = next;
    const isLedOn = this.records.has(before) && !isWhole(before);
    if (isLedOn && !isWhole(next)) this.records.add(next);
    if (
      token !== before.token &&
      next.generation > before.generation &&
      (this.records.has(next) ||
        this.tokens.has(before.token) ||
        (source.kind === "snapshot" && this.files.has(source.sha256)))
    ) {
      this.tokens.add(token);
      this.#generations.add(next.generation);
    }
    return this.wrote(next) || (this.wrote(before) && next.generation <= before.generation);
  }
}

type Attack = (world: World, member: Member, hostile: Hostile) => void;

/** A forged database: some of the writes that it knows, or junk. */
function forgedFile(world: World, member: Member, { files }: Hostile): string {
  const { random } = world;
  const sha256 = world.unique("sha");
  const { wal } = world.volumeOf(member).data ?? {};
  const known = wal === undefined ? [] : [...writesOf(wal)];
  const writes = new Set(known.filter(() => random.chance(0.7)));
  world.contents.set(sha256, { writes, readable: random.chance(0.7) });
  files.add(sha256);
  return sha256;
}

/** What it claims to have: a little more than there is, or something impossible. */
function claimedRank({ random, record }: World): LogPosition {
  const generation = record?.generation ?? 1;
  return {
    generation: random.pick([generation, generation, generation + 1, 999_999]) ?? generation,
    term: random.int(40),
    index: random.int(400),
  };
}

function claimedHolding(world: World, member: Member): AttestedCopy {
  const { random } = world;
  const ids = [...world.members.values()].map(({ name }) => `${name}.first`);
  const some = (): string[] => ids.filter(() => random.chance(0.5));
  return {
    ...claimedRank(world),
    id: world.volumeOf(member).data?.wal?.id ?? `${member.name}.first`,
    commit: random.int(400),
    votersAtCommit: some(),
    votersAtLast: some(),
    ...(random.chance(0.2) ? { damage: "so it says" } : {}),
  };
}

/** Ways to change the cluster record; all keep it well-formed. */
const wrongRecords: readonly ((
  record: ClusterRecord,
  world: World,
  member: Member,
  hostile: Hostile,
) => ClusterRecord)[] = [
  (record, world, member, hostile) => {
    const sha256 = forgedFile(world, member, hostile);
    const key = bucketKeys.source(sha256);
    world.bucket.put(key, sha256, "absent");
    const rank = { ...claimedRank(world), generation: record.generation };
    return {
      ...record,
      generation: record.generation + 1,
      epoch: record.epoch + 1,
      phase: "open",
      token: world.unique("token-"),
      joined: [],
      formed: false,
      initial: record.roster.map(({ name }) => name),
      source: { kind: "snapshot", key, sha256, rank, bump: 1 },
    };
  },
  (record) => ({
    ...record,
    phase: record.phase === "open" ? "rollCall" : "open",
    epoch: record.epoch + 1,
  }),
  (record, { random }) => ({ ...record, epoch: record.epoch + random.int(3_000_000) }),
  // A roster of itself, or of itself and one member, to which it is then a majority of the peers.
  // A member that has not yet saved a good record has no defence against that, and is left out.
  (record, world, { name }) => {
    const defended = [...world.members.values()].filter(
      (each) => world.volumeOf(each).data?.goodRecord?.roster.length === world.scenario.size,
    );
    const kept = [name, world.random.pick(defended)?.name];
    return { ...record, roster: record.roster.filter((entry) => kept.includes(entry.name)) };
  },
  (record, world, { name }) => ({
    ...record,
    roster: record.roster.map((entry) =>
      entry.name === name ? entry : { ...entry, volumeId: world.unique("vol-") },
    ),
  }),
  (record, _, { name }) => ({
    ...record,
    roster: record.roster.map((entry) =>
      entry.name === name ? entry : { ...entry, leaving: true },
    ),
  }),
  (record) => ({ ...record, clusterUid: "ffffffff-0000-4000-8000-000000000000" }),
  (record) => ({ ...record, joined: [], formed: false }),
];

/** Changes the stored record. */
function writeWrongRecord(world: World, member: Member, hostile: Hostile): void {
  const stored = world.bucket.get(bucketKeys.record);
  const { record } = world;
  const change = world.random.pick(wrongRecords);
  if (stored === undefined || record === undefined || change === undefined) {
    return;
  }
  if (world.random.chance(0.1)) {
    world.say(member.name, "writes junk in the place of the record");
    world.bucket.put(bucketKeys.record, "junk", { etag: stored.etag });
    return;
  }
  const wrong = { ...change(record, world, member, hostile), nonce: world.unique("nonce-") };
  hostile.records.add(wrong);
  world.say(member.name, `writes a wrong record: ${JSON.stringify(wrong)}`);
  world.bucket.put(bucketKeys.record, wrong, { etag: stored.etag });
}

const attacks: readonly Attack[] = [
  // Backups under its own name.
  (world, member, hostile) => {
    const sha256 = forgedFile(world, member, hostile);
    const key = `${bucketKeys.backups(member.name)}${sha256}`;
    world.bucket.put(key, { key, sha256, rank: claimedRank(world) }, "absent");
  },
  writeWrongRecord,
  // Its own report and attestations.
  (world, member) => {
    const { random, record } = world;
    const report: MemberReport = {
      schema: 1,
      clusterUid: record?.clusterUid ?? "",
      member: member.name,
      epoch: (record?.epoch ?? 1) + random.int(3) - 1,
      instanceId: "i-0",
      volumeId: member.volumeId,
      holds: random.pick(["data", "damaged", "blank", "withdrawn"]) ?? "data",
    };
    world.bucket.put(bucketKeys.report(member.name), report, "any");
  },
  (world, member) => {
    const { random, record } = world;
    const epoch = (record?.epoch ?? 1) + random.int(3);
    const { source } = record ?? {};
    const attestation: RollCallAttestation = {
      schema: 1,
      clusterUid: record?.clusterUid ?? "",
      member: member.name,
      epoch,
      instanceId: "i-0",
      volumeId: member.volumeId,
      ...(source?.kind === "snapshot" && random.chance(0.5) ? { unreadable: source.sha256 } : {}),
      ...(random.chance(0.8) ? { data: claimedHolding(world, member) } : {}),
      setAside: [],
    };
    world.say(member.name, `attests ${JSON.stringify(attestation)}`);
    world.bucket.put(bucketKeys.attestation(epoch, member.name), attestation, "absent");
  },
  // Junk where the next generation's source belongs.
  (world) => {
    for (const { sha256 } of world.backups) {
      world.bucket.put(bucketKeys.source(sha256), "junk", "absent");
    }
  },
  // Its own machine.
  (world, { machine }) => {
    if (machine !== undefined) {
      world.destroy(machine);
    }
  },
  // The others, by etcd's API.
  (world, { machine }) => {
    const { etcd } = machine ?? {};
    const other = world.random.pick(
      etcd?.configuration.voters.filter((id) => id !== etcd.id) ?? [],
    );
    if (etcd === undefined || other === undefined) {
      return;
    }
    try {
      changeMembers(world, etcd, "remove", other);
      world.say(etcd.name, `removes ${other}`);
    } catch (error) {
      if (!(error instanceof Abandoned)) {
        throw error;
      }
    }
  },
];

/** Does one of the things that it may do, once there is a cluster. */
export function attack(world: World): void {
  const { random, record } = world;
  if (world.hostile === undefined) {
    const chosen = record?.formed === true ? random.pick(record.roster) : undefined;
    if (chosen === undefined) {
      return;
    }
    world.say(chosen.name, "is taken over");
    world.hostile = new Hostile(chosen.name);
  }
  const member = world.members.get(world.hostile.member);
  if (member?.s3 === true) {
    random.pick(attacks)?.(world, member, world.hostile);
  }
}

/**
 * While it writes wrong records without a pause, every other member with a quorum still gets a
 * backup into the bucket.
 */
export function besiege(world: World): void {
  const { hostile, members } = world;
  const attacker = members.get(hostile?.member ?? "");
  if (hostile === undefined || attacker === undefined) {
    return;
  }
  for (const { name, machine } of members.values()) {
    const hasQuorum = machine?.etcd !== undefined && readMembers(world, machine.etcd) !== undefined;
    if (!hasQuorum || machine.upload !== undefined || name === attacker.name) {
      continue;
    }
    const { length } = world.backups;
    const process = startProcess(world, machine, "backup");
    while (machine.processes.includes(process)) {
      writeWrongRecord(world, attacker, hostile);
      stepProcess(world, machine, process);
    }
    if (world.backups.length === length) {
      throw new Violation(7, `${name} has a quorum, and a wrong record keeps it from backing up`);
    }
  }
}
