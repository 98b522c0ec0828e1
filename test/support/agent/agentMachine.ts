/**
 * A machine's agent in its own root folder. Its decisions and effects are real; the programs that
 * would change this host are replaced. Every bundle is an agent of its own, with its own root
 * folder; the functions that the tests use are declared here.
 */

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import type { S3 } from "@aws-sdk/client-s3";
import { allocateAddress } from "../etcd/addresses.ts";
import { compileLibrary } from "./agentLibrary.ts";

const repository = join(dirname(fileURLToPath(import.meta.url)), "../../..");

/** An action that was decided on. */
export interface Action {
  readonly kind: string;
  readonly [field: string]: unknown;
}

/** What an agent remembers. */
export interface ProcessState {
  readonly unreadable: Set<string>;
  readonly notRecoverable: Map<number, string>;
}

/** The result of reading the record. */
export type RecordView =
  | { readonly kind: "present"; readonly record: ClusterRecord; readonly etag: string }
  | { readonly kind: "absent" | "unreachable" };

/** The parts of the record that the tests read. */
export interface ClusterRecord {
  readonly clusterUid: string;
  readonly generation: number;
  readonly epoch: number;
  readonly phase: string;
  readonly joined: readonly string[];
  readonly [field: string]: unknown;
}

/** The cluster of the tests. */
export const clusterUid = "3f6f2f0e-6d7c-4d55-9a55-0d3c3a1f7b11";

const roster = [1, 2, 3].map((number) => ({
  name: `m${number}`,
  address: allocateAddress(),
  volumeId: `vol-0000000${number}`,
}));

/** The record of a cluster in a roll call. */
export function buildRollCallRecord(changes: Partial<ClusterRecord> = {}): ClusterRecord {
  return {
    clusterUid,
    generation: 1,
    token: "test-1",
    epoch: 2,
    phase: "rollCall",
    initial: ["m1", "m2", "m3"],
    roster,
    joined: ["m1", "m2", "m3"],
    formed: true,
    source: { kind: "new" },
    earlierSources: [],
    nonce: "11111111-2222-4333-8444-555555555555",
    ...changes,
  };
}

interface Library {
  nextAction(facts: unknown): Action;
  runAction(action: Action, context: unknown): Promise<void>;
  proposeNextGeneration(
    context: unknown,
    record: unknown,
    source: unknown,
    damaged: true,
  ): Promise<string>;
  readClusterRecord(bucket: unknown): Promise<RecordView>;
  readAttestations(bucket: unknown, record: ClusterRecord, epoch: number): Promise<unknown[]>;
  readMemberReports(bucket: unknown, record: ClusterRecord): Promise<unknown[]>;
  listBackupFacts(bucket: unknown, generation: number): Promise<unknown[]>;
  attachArchivedLog(
    bucket: unknown,
    backups: unknown[],
    unreadable: ReadonlySet<string>,
    record: ClusterRecord,
  ): Promise<unknown[]>;
  classifyVolumeContent(): Promise<{ kind: string; [field: string]: unknown }>;
  readDatabase(file: string): Promise<{ revision?: bigint }>;
  readWal(folder: string): Promise<{
    memberId: string;
    term: bigint;
    index: bigint;
    commit: bigint;
    votersAtCommit: string[];
    votersAtLast: string[];
  }>;
  RecoveryCache: new () => ProcessState;
  Bucket: new (clients: unknown, name: string) => unknown;
}

const moduleByExport = {
  nextAction: "decisions/nextAction",
  runAction: "member/runAction",
  proposeNextGeneration: "recovery/newGeneration",
  readClusterRecord: "adapters/aws/recordStore",
  readAttestations: "adapters/aws/reportStore",
  readMemberReports: "adapters/aws/reportStore",
  listBackupFacts: "backup/store",
  attachArchivedLog: "archive/list",
  classifyVolumeContent: "adapters/volume/filesystem",
  readDatabase: "adapters/datadir/database",
  readWal: "adapters/datadir/wal/log",
  RecoveryCache: "recovery/context",
  Bucket: "adapters/aws/s3",
} as const satisfies Record<keyof Library, string>;

let loadLibrary: ((root: string) => unknown) | undefined;

/** Builds once; every machine loads its own, because paths are fixed when it is loaded. */
function loadAgentAtRoot(root: string): Library {
  loadLibrary ??= compileLibrary(
    Object.entries(moduleByExport)
      .map(([name, file]) => `export { ${name} } from "./scripts/agent/${file}";`)
      .join("\n"),
    // etcd3 is slow to load, and nothing here asks etcd.
    { etcd3: join(repository, "test/support/agent/noEtcd3.cjs") },
  );
  return loadLibrary(root) as Library;
}

/** Commands that would change this host, recorded instead. */
const stubbedCommands: Readonly<Record<string, string>> = {
  systemctl: `case "$1" in show) printf 'ActiveState=inactive\\nNRestarts=0\\nMainPID=0\\n';; esac`,
  mountpoint: "",
  getent: `echo "etcd:x:$(id -u):$(id -g)::/:/bin/false"`,
  chown: "",
};

/** Puts the stubs ahead of the host's programs. Returns how to remove them. */
export function installStubs(base: string): () => void {
  const folder = join(base, "bin");
  mkdirSync(folder, { recursive: true });
  for (const [name, body] of Object.entries(stubbedCommands)) {
    const text = `#!/bin/sh\necho "${name} $*" >> "${base}/calls.log"\n${body}\n`;
    writeFileSync(join(folder, name), text, { mode: 0o755 });
  }
  const before = process.env["PATH"];
  process.env["PATH"] = `${folder}:${before ?? ""}`;
  return () => {
    process.env["PATH"] = before;
  };
}

/**
 * The device that the data's folder is on, under the volume's name: to the agent the volume is
 * mounted.
 */
export function fakeMountedVolume(root: string, volumeId: string): void {
  const { dev } = statSync(join(root, "var/lib/etcd"));
  const folder = join(root, "dev/disk/by-id");
  mkdirSync(folder, { recursive: true });
  execFileSync("mknod", [
    join(folder, `nvme-Amazon_Elastic_Block_Store_${volumeId.replace("-", "")}`),
    "b",
    String((dev >> 8) & 0xfff),
    String((dev & 0xff) | ((dev >> 12) & 0xfff00)),
  ]);
}

/** A member's machine. */
export class AgentMachine {
  readonly name: string;
  readonly root: string;
  readonly address: string;
  readonly volumeId: string;
  readonly agent: Library;
  readonly processState: ProcessState;
  readonly bucket: unknown;
  readonly #etcdFolder: string;
  /** What the last round acted with. */
  #context: unknown;

  constructor(base: string, name: string, s3: S3, etcdFolder: string) {
    const member = roster.find((each) => each.name === name);
    if (member === undefined) throw new Error(`no ${name}`);
    this.name = name;
    this.root = mkdtempSync(join(base, `${name}-`));
    this.address = member.address;
    this.volumeId = member.volumeId;
    this.agent = loadAgentAtRoot(this.root);
    this.processState = new this.agent.RecoveryCache();
    this.bucket = new this.agent.Bucket({ s3: () => Promise.resolve(s3) }, "test-bucket");
    this.#etcdFolder = etcdFolder;
    this.#install();
  }

  /** A path on this machine. */
  at(path: string): string {
    return join(this.root, path);
  }

  #install(): void {
    for (const folder of ["var/lib/etcd", "run/etcd-cluster", "opt/etcd-cluster/etcd"]) {
      mkdirSync(this.at(folder), { recursive: true });
    }
    const { artifacts } = this.config();
    for (const { sha256 } of Object.values(artifacts)) {
      mkdirSync(this.at(`opt/etcd-cluster/store/${sha256}/systemd`), { recursive: true });
    }
    for (const program of ["etcd", "etcdctl", "etcdutl"]) {
      const store = this.at(`opt/etcd-cluster/store/${artifacts.etcd.sha256}/${program}`);
      execFileSync("ln", ["-s", join(this.#etcdFolder, program), store]);
    }
    execFileSync("ln", [
      "-s",
      this.at(`opt/etcd-cluster/store/${artifacts.etcd.sha256}`),
      this.at("opt/etcd-cluster/etcd/current"),
    ]);
    fakeMountedVolume(this.root, this.volumeId);
  }

  /** The parts of the desired state that effects read. */
  config() {
    return {
      cluster: "test",
      member: this.name,
      address: this.address,
      artifacts: {
        node: { sha256: "0".repeat(64) },
        agent: { sha256: "1".repeat(64) },
        etcd: { sha256: "2".repeat(64), version: "3.6.17" },
      },
      etcd: { environment: { ETCD_NAME: this.name } },
    };
  }

  /**
   * Gathers facts like the agent, as far as a bucket and a folder allow; decides, unless the test
   * has decided; acts.
   */
  async round(
    changes: {
      live?: object;
      self?: object;
      disk?: object;
      action?: Action;
      lastGood?: ClusterRecord;
    } = {},
  ): Promise<Action> {
    const { agent, bucket, processState, name, volumeId } = this;
    const record = await agent.readClusterRecord(bucket);
    const present = record.kind === "present" ? record.record : undefined;
    const attestations =
      present?.phase === "rollCall"
        ? await agent.readAttestations(bucket, present, present.epoch)
        : [];
    const self = {
      member: name,
      volumeId,
      instanceId: `i-0000000${name.slice(1)}`,
      firstMember: true,
      recovery: "automatic",
      quorumLossSeconds: 10,
      ...changes.self,
    };
    const backups = await agent.listBackupFacts(bucket, present?.generation ?? 0);
    const notRecoverable = present && processState.notRecoverable.get(present.epoch);
    const facts = {
      self,
      disk: changes.disk ?? (await agent.classifyVolumeContent()),
      record,
      ...(changes.lastGood === undefined ? {} : { lastGood: changes.lastGood }),
      live: {
        running: false,
        quorum: false,
        withoutQuorumSeconds: 0,
        someoneAnswers: false,
        learner: false,
        removed: false,
        othersAgree: false,
        ...changes.live,
      },
      roll: {
        reports:
          present?.phase === "rollCall" ? await agent.readMemberReports(bucket, present) : [],
        attestations,
        previous: [],
        stalledSeconds: 0,
        backups:
          present === undefined
            ? []
            : await agent.attachArchivedLog(bucket, backups, processState.unreadable, present),
        unreadable: [...processState.unreadable],
        ...(notRecoverable === undefined ? {} : { notRecoverable }),
      },
    };
    const action = changes.action ?? agent.nextAction(facts);
    this.#context = {
      machine: { bucket, cluster: "test", member: name },
      desired: { config: this.config(), sha256: "3".repeat(64) },
      facts,
      processState,
      status: undefined,
    };
    await agent.runAction(action, this.#context);
    return action;
  }

  /** Proposes a copy as an operator's `restore --copy` does, which accepts damage. */
  async chooseDamaged({ record, source }: Action): Promise<void> {
    await this.agent.proposeNextGeneration(this.#context, record, source, true);
  }
}
