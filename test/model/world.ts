/** The state of a run: bucket, members, machines, volumes and processes. */

import type { EarlySource } from "../../scripts/agent/adapters/volume/earlySource.ts";
import type { EtcdAlarm } from "../../scripts/agent/cluster/memberList.ts";
import type { RollCallAttestation } from "../../scripts/agent/cluster/memberReports.ts";
import type {
  AgentAction,
  BackupCandidate,
  OwnMemberFacts,
} from "../../scripts/agent/decisions/facts.ts";
import type { QuorumLossTimer } from "../../scripts/agent/decisions/member/liveFacts.ts";
import type { KeyMismatchTracker } from "../../scripts/agent/decisions/member/keyMismatch.ts";
import type { LogArchiveObject } from "../../scripts/agent/cluster/archiveKey.ts";
import type { ClusterRecord } from "../../scripts/agent/cluster/record.ts";
import type { RecoveryCache } from "../../scripts/agent/recovery/context.ts";
import { bucketKeys } from "../../components/contract/names/storage.ts";
import { Bucket } from "./bucket.ts";
import { freshVolume, type Folder, type Volume } from "./disk.ts";
import { Etcd, lastWords, type Network } from "./etcd.ts";
import { firstLog } from "./firstLog.ts";
import type { Hostile } from "./hostile.ts";
import type { Piece } from "./logArchive.ts";
import { Ledger } from "./ledger.ts";
import { configurationAt, tear, type Configuration, type Entry, type Wal } from "./log.ts";
import { Random } from "./random.ts";
import type { Rules } from "./rules.ts";
import type { Scenario } from "./scenario.ts";
import { hangs, isBarred, type Hang } from "./volumeTrouble.ts";
import { failsInitialCheck } from "./wrongKeys.ts";

/** A step by step program: what it yields says what it is about to do. */
export type Program = Generator<string, void, void>;

/** An agent process. */
export interface Process {
  readonly kind: "boot" | "bootstrap" | "backup" | "journal" | "earlySource";
  readonly program: Program;
}

/** What etcd's unit starts with, on the machine's own disk. */
export interface Settings {
  /** The file as the agent wrote it. */
  readonly text?: string;
  readonly startAs: "new" | "existing";
  readonly token: string;
  /** Peer addresses of `--initial-cluster`. */
  readonly initial: readonly string[];
  readonly generation: number;
}

/** What an agent process of a machine remembers. */
export interface ProcessState extends RecoveryCache {
  readonly quorumLoss: QuorumLossTimer;
  readonly mismatch: KeyMismatchTracker;
  /** The etcd process whose keys were found to equal a majority's. */
  compared?: Etcd;
  volumeMissing: number | undefined;
}

/** A machine. */
export interface Machine {
  readonly instanceId: string;
  readonly member: Member;
  permit: boolean;
  service: "stopped" | "starting" | "running";
  restarts: number;
  /** Whether etcd's last start failed its check against a peer. */
  failedCheck?: boolean;
  settings: Settings | undefined;
  etcd: Etcd | undefined;
  readonly processes: Process[];
  lock: Process | undefined;
  /** Hashes of the files that its agent has made or fetched. */
  readonly files: Map<string, string>;
  /** Writes that are in the logs which its agent reads for an attestation. */
  readonly read: Set<number>;
  /** What its agent decided last. */
  decision: AgentAction | undefined;
  /** An operator's request to stop; it stands while that command is among the world's operators. */
  restoreRequest?: { readonly generation: number; readonly command: Program | undefined };
  /** Null while a source is being prepared before the roll call, or if that has failed. */
  earlySource?: EarlySource | null;
  hang?: Hang;
  abandoning?: { readonly wasTagged: boolean; readonly requestedAt: number };
  /** A process that is putting a backup into the bucket. */
  upload: Process | undefined;
}

/** A member: what outlives machines. */
export interface Member {
  readonly name: string;
  readonly address: string;
  /** The volume that the configuration knows. */
  readonly configured: string;
  volumeId: string;
  machine: Machine | undefined;
  /** The group is at zero: nothing is launched. */
  fenced: boolean;
  readonly index: number;
  /** Bits of the members that cannot be reached from here. */
  cut: number;
  s3: boolean;
  attachable: boolean;
  abandonedAt?: number;
}

/** What a file in the bucket holds. */
export interface Content {
  readonly writes: ReadonlySet<number>;
  readonly readable: boolean;
}

/** A group of members that were started as one. */
export interface Group {
  readonly id: string;
  readonly generation: number;
  readonly token: string;
  readonly initial: readonly string[];
  /** What was committed, as the leaders saw it. */
  readonly committed: Entry[];
}

export class World implements Network {
  readonly random: Random;
  readonly scenario: Scenario;
  readonly rules: Rules;
  readonly bucket = new Bucket();
  readonly members = new Map<string, Member>();
  readonly volumes = new Map<string, Volume>();
  readonly groups = new Map<string, Group>();
  readonly contents = new Map<string, Content>();
  readonly backups: BackupCandidate[] = [];
  /** The log in the bucket, and what its objects hold, by their hashes. */
  readonly journal: LogArchiveObject[] = [];
  readonly pieces = new Map<string, Piece>();
  /** Those that arrived after their sender was gone: no agent can wait for them. */
  readonly lateBackups = new Set<string>();
  /** How far members have said that their logs had come, by name. */
  readonly reached = new Map<string, { readonly id: string; readonly index: number }>();
  /** Copies that were made of volumes, by the volume's id. */
  readonly copies = new Map<string, Folder>();
  readonly evidence = new WeakMap<RollCallAttestation, ReadonlySet<number>>();
  /**
   * Records that an operator put, with the fenced members, and whether the operator chose the
   * source.
   */
  readonly byOperator = new WeakMap<
    ClusterRecord,
    { readonly fenced: ReadonlySet<string>; readonly chosen: boolean }
  >();
  readonly operators: Program[] = [];
  /** The compromised member, once there is one. */
  hostile: Hostile | undefined;
  /** Names of the waits that agents came to. */
  readonly waits = new Set<string>();
  readonly ledger: Ledger;
  readonly trace: string[] | undefined;
  /** The logs that ever had a wrong value, and whether an agent has raised CORRUPT for it. */
  readonly rot = { logs: new Set<Wal>(), alarms: new Array<EtcdAlarm>() };
  /** Whether faults happen; when off, everything heals. */
  chaos = true;
  launchesFailUntil = 0;
  now = 0;
  steps = 0;
  #count = 0;
  #running: Etcd[] | undefined;

  constructor(scenario: Scenario, rules: Rules, traced: boolean) {
    this.scenario = scenario;
    this.rules = rules;
    this.random = new Random(scenario.seed);
    this.trace = traced ? [] : undefined;
    this.ledger = new Ledger(this);
    this.bucket.onPut = (key, value, late) => {
      if (key === bucketKeys.record && typeof value !== "string") {
        this.ledger.recordChanged(value as ClusterRecord);
      } else if (key.startsWith("backups/")) {
        const backup = value as BackupCandidate;
        this.backups.push(backup);
        if (late) {
          this.lateBackups.add(backup.sha256);
        }
      } else if (key.startsWith("journal/")) {
        this.journal.push(value as LogArchiveObject);
        if (late) {
          this.lateBackups.add((value as LogArchiveObject).sha256);
        }
      }
    };
    for (let at = 1; at <= scenario.size; at += 1) {
      this.addMember(`m${at}`);
    }
  }

  say(who: string, what: string): void {
    this.trace?.push(`${this.steps} ${who}: ${what}`);
  }

  unique(prefix: string): string {
    this.#count += 1;
    return `${prefix}${this.#count}`;
  }

  number(): number {
    this.#count += 1;
    return this.#count;
  }

  addMember(name: string): Member {
    const volume = this.addVolume();
    const member: Member = {
      name,
      address: `10.0.0.${this.members.size + 1}`,
      configured: volume.id,
      volumeId: volume.id,
      machine: undefined,
      fenced: false,
      index: this.members.size,
      cut: 0,
      s3: true,
      attachable: true,
    };
    this.members.set(name, member);
    return member;
  }

  addVolume(): Volume {
    const volume = freshVolume(this.unique("vol-"));
    this.volumes.set(volume.id, volume);
    return volume;
  }

  volumeOf(member: Member): Volume {
    const volume = this.volumes.get(member.volumeId);
    if (volume === undefined) {
      throw new Error(`there never was ${member.volumeId}`);
    }
    return volume;
  }

  get record(): ClusterRecord | undefined {
    const value = this.bucket.get(bucketKeys.record)?.value;
    return typeof value === "string" ? undefined : (value as ClusterRecord | undefined);
  }

  /**
   * The group that static bootstrap, or a restore, makes: etcd derives its ids from the token and
   * the first members.
   */
  groupOf(token: string, initial: readonly string[], generation: number): Group {
    const key = `${token} ${[...initial].sort().join(" ")}`;
    let group = this.groups.get(key);
    if (group === undefined) {
      const id = `c${this.groups.size + 1}`;
      group = { id, generation, token, initial: [...initial], committed: [] };
      this.groups.set(key, group);
    }
    return group;
  }

  group(id: string): Group {
    const group = [...this.groups.values()].find((each) => each.id === id);
    if (group === undefined) {
      throw new Error(`there is no group ${id}`);
    }
    return group;
  }

  /** A machine that boots; nothing runs on it. */
  addMachine(member: Member): Machine {
    member.machine = {
      instanceId: this.unique("i-"),
      member,
      permit: false,
      service: "stopped",
      restarts: 0,
      settings: undefined,
      etcd: undefined,
      processes: [],
      lock: undefined,
      upload: undefined,
      files: new Map(),
      read: new Set(),
      decision: undefined,
    };
    return member.machine;
  }

  /** The request on a machine, as its agent sees it. */
  requestOn({ restoreRequest: request }: Machine): OwnMemberFacts["restoreRequest"] {
    return (
      request && {
        generation: request.generation,
        isAbandoned: this.operators[0] !== request.command,
      }
    );
  }

  // Raft's surroundings.

  running(): readonly Etcd[] {
    this.#running ??= [...this.members.values()].flatMap(({ machine }) => machine?.etcd ?? []);
    return this.#running;
  }

  reaches(from: Etcd, to: Etcd): boolean {
    const a = this.members.get(from.name);
    const b = this.members.get(to.name);
    return a !== undefined && b !== undefined && (a.cut & (1 << b.index)) === 0;
  }

  committed(leader: Etcd, from: number, configuration: Configuration): void {
    this.ledger.committed(leader, from, configuration);
  }

  elected(leader: Etcd): void {
    this.say(leader.name, `leads ${leader.wal.clusterId} in term ${leader.wal.term}`);
    this.ledger.elected(leader);
  }

  ends(etcd: Etcd, because: string): void {
    const machine = this.members.get(etcd.name)?.machine;
    if (machine?.etcd === etcd) {
      this.say(etcd.name, `etcd ends: ${because}`);
      this.kill(machine, true);
    }
  }

  // Processes.

  /**
   * Ends etcd's process; systemd starts it again while it may. If the machine dies too, unsynced
   * data is lost.
   */
  kill(machine: Machine, clean = false): void {
    const { etcd } = machine;
    if (etcd !== undefined) {
      const { wal } = etcd;
      if (!clean) {
        const span = wal.entries.length - wal.synced;
        tear(wal, wal.synced + this.random.int(span + 1));
      } else {
        tear(wal, wal.entries.length);
      }
      machine.etcd = undefined;
      this.#running = undefined;
    }
    machine.service = machine.permit ? "starting" : "stopped";
  }

  /** systemd tries to start etcd; returns its fatal message if it exits at once. */
  startService(machine: Machine): string | undefined {
    if (machine.service !== "starting" || machine.etcd !== undefined) {
      return undefined;
    }
    const { member } = machine;
    const volume = this.volumeOf(member);
    const isUsable = volume.exists && !hangs(volume, machine) && !isBarred(this, machine);
    const folder = isUsable ? volume.data : undefined;
    // Etcd itself does not start on a log that does not decode, nor its unit on data that is held.
    const { secondGuards } = this.rules.order;
    const held = folder?.held !== undefined && secondGuards;
    const { settings, permit } = machine;
    const isSet = settings !== undefined || !secondGuards;
    if (folder === undefined || folder.damage !== undefined || held || !permit || !isSet) {
      machine.restarts += 1;
      return "its unit does not start it";
    }
    const wal = folder.wal ?? (settings && firstLog(this, member, settings)) ?? "no settings";
    if (typeof wal === "string") {
      machine.restarts += 1;
      return wal;
    }
    folder.wal = wal;
    if (configurationAt(wal, wal.commit).removed.includes(wal.id)) {
      machine.restarts += 1;
      return lastWords.removed;
    }
    machine.failedCheck = failsInitialCheck(this, machine, wal);
    if (machine.failedCheck) {
      machine.restarts += 1;
      return "found data inconsistency with peers";
    }
    const { generation } = this.group(wal.clusterId);
    this.ledger.starts(member.name, wal);
    machine.etcd = new Etcd(member.name, generation, folder, wal, this.now);
    machine.service = "running";
    this.#running = undefined;
    this.say(member.name, `etcd runs as ${wal.id}, generation ${generation}`);
    return undefined;
  }

  /** The etcd of another member, if it can be asked who is in its cluster. */
  answering(member: Member, name: string): Etcd | undefined {
    const there = this.members.get(name);
    const etcd = there?.machine?.etcd;
    return there !== undefined && (member.cut & (1 << there.index)) === 0 && etcd?.wal.base
      ? etcd
      : undefined;
  }

  /** Destroys a machine and its local state. */
  destroy(machine: Machine): void {
    machine.permit = false;
    this.kill(machine);
    machine.processes.length = 0;
    machine.lock = undefined;
    machine.upload = undefined;
    if (machine.member.machine === machine) {
      machine.member.machine = undefined;
      this.#running = undefined;
    }
  }

  /** Ends an agent process and releases its locks. */
  end(machine: Machine, process: Process): void {
    const at = machine.processes.indexOf(process);
    if (at >= 0) {
      machine.processes.splice(at, 1);
    }
    if (machine.lock === process) {
      machine.lock = undefined;
    }
    if (machine.upload === process) {
      machine.upload = undefined;
    }
  }
}
