/**
 * A machine's agent in its own root folder. Its decisions and effects are real; the programs that
 * would change this host are replaced.
 */

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, statSync, writeFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import type { S3 } from "@aws-sdk/client-s3";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { defaultLabEtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { Bucket } from "../../../scripts/agent/adapters/aws/s3.ts";
import type { ClusterRecord } from "../../../scripts/agent/cluster/record.ts";
import type { VolumeContents } from "../../../scripts/agent/cluster/volumeMarker.ts";
import type {
  LiveEtcdFacts,
  AgentAction,
  OwnMemberFacts,
} from "../../../scripts/agent/decisions/facts.ts";
import { nextAction } from "../../../scripts/agent/decisions/member/nextAction.ts";
import type { ActionContext, RecoveryCache } from "../../../scripts/agent/recovery/context.ts";
import { config } from "../../unit/agent/config.ts";
import { allocateRoster } from "../etcd/addresses.ts";
import { buildMachineIdentity } from "./agentClients.ts";
import { type RootedAgent, loadAgentAtRoot } from "./agentLibrary.ts";

/** The cluster of the tests. */
export const clusterUid = "3f6f2f0e-6d7c-4d55-9a55-0d3c3a1f7b11";

const roster = allocateRoster("m1", "m2", "m3");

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
  readonly agent: RootedAgent;
  readonly processState: RecoveryCache;
  readonly bucket: Bucket;
  readonly #identity: ActionContext["machine"];
  readonly #etcdFolder: string;
  /** What the last round acted with. */
  #context: ActionContext | undefined;

  constructor(base: string, name: string, s3: S3, etcdFolder: string) {
    const member = roster.find((each) => each.name === name);
    if (member === undefined) throw new Error(`no ${name}`);
    this.name = name;
    this.root = mkdtempSync(join(base, `${name}-`));
    this.address = member.address;
    this.volumeId = member.volumeId;
    this.agent = loadAgentAtRoot(this.root);
    this.processState = new this.agent.RecoveryCache();
    this.#identity = buildMachineIdentity(this.agent, name, s3);
    this.bucket = this.#identity.bucket;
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
      symlinkSync(join(this.#etcdFolder, program), store);
    }
    symlinkSync(
      this.at(`opt/etcd-cluster/store/${artifacts.etcd.sha256}`),
      this.at("opt/etcd-cluster/etcd/current"),
    );
    fakeMountedVolume(this.root, this.volumeId);
  }

  /** The desired state. */
  config(): MemberConfig {
    const { artifacts } = config();
    return config({
      member: this.name,
      address: this.address,
      artifacts: { ...artifacts, etcd: { ...artifacts.etcd, version: defaultLabEtcdVersion } },
      etcd: { environment: { ETCD_NAME: this.name } },
    });
  }

  /**
   * Gathers facts like the agent, as far as a bucket and a folder allow; decides, unless the test
   * has decided; acts.
   */
  async round(
    changes: {
      live?: Partial<LiveEtcdFacts>;
      disk?: VolumeContents;
      action?: AgentAction;
      lastGood?: ClusterRecord;
    } = {},
  ): Promise<AgentAction> {
    const { agent, bucket, processState, name, volumeId } = this;
    const record = await agent.readClusterRecord(bucket);
    const present = record.kind === "present" ? record.record : undefined;
    const attestations =
      present?.phase === "rollCall"
        ? await agent.readAttestations(bucket, present, present.epoch)
        : [];
    const self: OwnMemberFacts = {
      member: name,
      volumeId,
      instanceId: `i-0000000${name.slice(1)}`,
      firstMember: true,
      recovery: "automatic",
      quorumLossSeconds: 10,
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
        wrongReplay: processState.wrongReplay,
      },
    };
    const action = changes.action ?? nextAction(facts);
    this.#context = {
      machine: this.#identity,
      desired: { config: this.config(), sha256: "3".repeat(64) },
      facts,
      processState,
      status: undefined,
    };
    await agent.runAction(action, this.#context);
    return action;
  }

  /** Proposes a copy as an operator's `restore --copy` does, which accepts damage. */
  async chooseDamaged({
    record,
    source,
  }: Extract<AgentAction, { kind: "propose" }>): Promise<void> {
    if (this.#context === undefined) throw new Error("no round has run");
    await this.agent.proposeNextGeneration(this.#context, record, source, true);
  }
}
