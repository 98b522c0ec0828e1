/**
 * Real etcds on loopback with mutual TLS, each in a folder that looks like a machine, and the
 * delivered agent.
 */

import { createHash, randomUUID } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import {
  defaultLabEtcdVersion,
  ensureEtcdBuilt,
  getEtcdBinFolder,
  type EtcdVersion,
} from "../../../lab/toolchain/artifacts.ts";
import { computeCacheKey, ensureCacheEntry } from "../../../lab/toolchain/cacheEntry.ts";
import { buildRevocationList } from "../../../scripts/agent/adapters/machine/revocationList.ts";
import type { ClusterRecord } from "../../../scripts/agent/cluster/record.ts";
import { config } from "../../unit/agent/config.ts";
import { scaleDeadline } from "../deadline.ts";
import { EtcdProcesses, type Member } from "../etcd/etcdProcesses.ts";
import {
  buildServerFlags,
  type TlsFiles,
  buildClientFlags,
  writeTlsFiles,
} from "../etcd/tlsFlags.ts";
import { callAgent } from "../inProcess/programs.ts";
import { eventually } from "../poll.ts";
import { createTestCa, type TestCa } from "./testCertificates.ts";
import { UpkeepCloud } from "./upkeepCloud.ts";

const repository = join(dirname(fileURLToPath(import.meta.url)), "../../..");

/** An etcd version, and the folder of its programs. */
interface EtcdRelease {
  readonly version: EtcdVersion;
  readonly programs: string;
}

/** Builds a version's programs if they are missing. */
export async function ensureEtcdRelease(version: EtcdVersion): Promise<EtcdRelease> {
  const entry = await ensureEtcdBuilt(version, () => undefined);
  return { version, programs: getEtcdBinFolder(entry, version) };
}

const defaultRelease = await ensureEtcdRelease(defaultLabEtcdVersion);

/** What `etcd-agent upkeep` prints. */
export interface Upkeep {
  readonly member: string;
  readonly done: readonly string[];
  readonly problems: Readonly<Record<string, string>>;
}

/** The desired state's part about access control. */
export interface Access {
  readonly enabled: boolean;
  readonly passwordKeys?: readonly string[];
  readonly users: readonly {
    readonly revokedKeys?: number;
    readonly name: string;
    readonly permissions: readonly { readonly prefix: string; readonly access: string }[];
  }[];
}

type RosterEntry = ClusterRecord["roster"][number];

/** A cluster under test. */
export class UpkeepCluster {
  readonly cloud = new UpkeepCloud();
  readonly members: readonly RosterEntry[];
  /** Further variables of etcd in the desired state; set them before `start`. */
  readonly desiredEnvironment: Record<string, string> = {};
  /** How far the clock is ahead in the agent processes that start from now on. */
  clockAheadHours = 0;
  readonly clusterUid = randomUUID();
  readonly #base = mkdtempSync(join(tmpdir(), "etcd-upkeep-"));
  readonly #etcd: EtcdProcesses;
  readonly #version: EtcdVersion;
  readonly #processes: readonly Member[];
  readonly #quotaBytes: number;
  readonly #keepDays: number | undefined;
  #settings: object;
  #authority: TestCa | undefined;
  #window: object | undefined;
  #access: Access = { enabled: false, users: [] };

  constructor(
    size: number,
    quotaBytes: number,
    settings: Record<string, number> = {},
    { version, programs } = defaultRelease,
  ) {
    this.#etcd = new EtcdProcesses(this.#base, programs);
    this.#version = version;
    this.#quotaBytes = quotaBytes;
    const { keepDays, ...backup } = settings;
    this.#settings = { everyMinutes: 15, keepLast: 96, drillEveryHours: 24, ...backup };
    this.#keepDays = keepDays;
    this.#processes = Array.from({ length: size }, (_, at) => ({
      ...this.#etcd.member(`m${at + 1}`, "https"),
      data: join(this.root(`m${at + 1}`), "var/lib/etcd/data"),
    }));
    this.members = this.#processes.map(({ name, address }, at) => ({
      name,
      address,
      volumeId: `vol-0000000${at + 1}`,
    }));
  }

  /** Starts the stand-in and the etcds, and waits until they serve. */
  async start(): Promise<void> {
    const archive = join(repository, "components", "dist", "agent.tar.gz");
    // Node's compile cache goes by a file's real path, so all tests run the same copy.
    const unpack = async (folder: string): Promise<void> => {
      await execa("tar", ["-xzf", archive, "-C", folder]);
    };
    const key = computeCacheKey([{ file: archive }]);
    const unpacked = await ensureCacheEntry("agent", key, () => undefined, unpack);
    symlinkSync(unpacked, join(this.#base, "agent"));
    this.#authority = await createTestCa("test");
    await this.cloud.start();
    this.writeRecord({});
    for (const member of this.members) await this.#install(member);
    for (const member of this.members) this.startEtcd(member.name);
    for (const { name } of this.members) await this.serving(name);
  }

  /** Ends everything. */
  async stop(): Promise<void> {
    await this.#etcd.end();
    await this.cloud.stop();
    rmSync(this.#base, { recursive: true, force: true });
  }

  /** Puts the cluster record. */
  writeRecord(changes: Record<string, unknown>): void {
    const record = {
      clusterUid: this.clusterUid,
      generation: 1,
      token: "test-1",
      epoch: 1,
      phase: "open",
      initial: this.members.map(({ name }) => name),
      roster: this.members,
      joined: this.members.map(({ name }) => name),
      formed: true,
      source: { kind: "new" },
      earlierSources: [],
      nonce: randomUUID(),
      ...changes,
    };
    this.cloud.put("control/cluster.json", JSON.stringify(record));
  }

  /** A member's folder that stands for /. */
  root(name: string): string {
    return join(this.#base, name);
  }

  /**
   * Starts a member's etcd: as one of the first, or on an empty folder among peers that it is
   * given.
   */
  startEtcd(name: string, among?: string, ...more: readonly string[]): void {
    const member = this.#member(name);
    const files = this.#tlsFiles(name, "server");
    this.#etcd.start(member, this.#processes, among === undefined ? "new" : "existing", [
      ...(among === undefined ? [] : [`--initial-cluster=${among}`]),
      "--initial-cluster-token=test-1",
      "--log-level=error",
      `--listen-metrics-urls=http://${member.address}:2381`,
      `--quota-backend-bytes=${this.#quotaBytes}`,
      ...buildServerFlags("client", files),
      ...buildServerFlags("peer", files),
      ...more,
    ]);
  }

  #tlsFiles(name: string, owner: "server" | "agent"): TlsFiles {
    const at = (file: string): string => join(this.root(name), "etc/etcd/pki", file);
    return { ca: at("client-ca.crt"), certificate: at(`${owner}.crt`), key: at(`${owner}.key`) };
  }

  addressOf(name: string): string {
    return this.#member(name).address;
  }

  /** Whether a member's etcd has ended. */
  hasEnded(name: string): boolean {
    return !this.#etcd.runs(this.#member(name));
  }

  /** Kills a member's etcd. */
  async kill(name: string): Promise<void> {
    await this.#etcd.stop({ name }, "SIGKILL");
  }

  /** Waits until a member answers a linearizable read. */
  async serving(name: string): Promise<void> {
    await eventually(async () => this.etcdctl(name, "get", "x"));
  }

  /** etcdctl against one member. */
  async etcdctl(name: string, ...args: readonly string[]): Promise<string> {
    const flags = buildClientFlags(this.#tlsFiles(name, "agent"));
    return this.#etcd.etcdctl(this.#member(name), ...flags, ...args);
  }

  /** Sends a transaction in etcdctl's notation. */
  async transact(name: string, text: string): Promise<string> {
    const flags = buildClientFlags(this.#tlsFiles(name, "agent"));
    return this.#etcd.pipeToEtcdctl(text, this.#member(name), ...flags, "txn");
  }

  /** Writes a value that may be too long for an argument. */
  async write(name: string, key: string, value: string): Promise<void> {
    const flags = buildClientFlags(this.#tlsFiles(name, "agent"));
    await this.#etcd.pipeToEtcdctl(value, this.#member(name), ...flags, "put", key);
  }

  /** Clears upkeep's state, as a reboot does. */
  forget(name: string): void {
    rmSync(join(this.root(name), "run/etcd-cluster/upkeep.json"), { force: true });
  }

  /** Name of the leader. */
  async leader(): Promise<string> {
    return eventually(async () => {
      for (const { name } of this.members) {
        // Ids have 64 bits, which JSON.parse would round; as fields they are text.
        const fields = await this.etcdctl(name, "endpoint", "status", "-w", "fields");
        if (/^"MemberID" : (\d+)$.*^"Leader" : \1$/ms.test(fields)) return name;
      }
      throw new Error("no leader");
    });
  }

  /** Id of a member's etcd process. */
  pidOf(name: string): number {
    return this.#etcd.pidOf(this.#member(name));
  }

  /** The bundled agent, for a long-running process. */
  get agentProgram(): string {
    return join(this.#base, "agent", "agent.js");
  }

  /** Where the agent finds a member's machine, and the stand-in. */
  environment(name: string): Record<string, string> {
    const shift = `const now = Date.now; Date.now = () => now() + ${Math.round(this.clockAheadHours * 3_600_000)}`;
    return {
      ...(this.clockAheadHours !== 0 && {
        NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(shift)}`,
      }),
      ETCD_AGENT_ROOT: this.root(name),
      AWS_EC2_METADATA_SERVICE_ENDPOINT: this.cloud.endpoint,
      AWS_ENDPOINT_URL: this.cloud.endpoint,
    };
  }

  /** Runs a command of the agent on a member's machine; in this process, if the clock is right. */
  async agent(name: string, ...args: string[]) {
    if (this.clockAheadHours !== 0) return this.startAgent(name, ...args);
    return callAgent(this.agentProgram, args, { env: this.environment(name) });
  }

  /** Runs the delivered agent in a process of its own, for a test that kills it or takes locks. */
  async startAgent(name: string, ...args: string[]) {
    return execa(process.execPath, [this.agentProgram, ...args], {
      reject: false,
      timeout: scaleDeadline(120_000),
      env: this.environment(name),
    });
  }

  /** Changes the desired access control on every member. */
  desire(access: Access): void {
    this.#access = access;
    for (const member of this.members) this.#approve(member);
  }

  /** Publishes access control as a `pulumi up` does in which no member gets its turn. */
  publish(access: Access, unknownFields: object = {}): void {
    for (const member of this.members) {
      const usual = this.#config(member, this.#known().certificate);
      const text = JSON.stringify({ ...usual, access, ...unknownFields });
      const sha256 = createHash("sha256").update(text).digest("hex");
      this.cloud.put(`config/${member.name}/${sha256}.json`, text);
      this.cloud.put(`config/${member.name}/wanted`, `${sha256}\n`);
    }
  }

  /** Replaces every member's data with a snapshot's, as a new etcd cluster on the same machines. */
  async restore(snapshot: string): Promise<void> {
    const peers = this.#processes.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
    const flags = [`--initial-cluster=${peers}`, `--initial-cluster-token=${randomUUID()}`];
    await this.#etcd.end();
    for (const member of this.#processes) {
      const markerFile = join(member.data, "etcd-cluster.json");
      const marker = readFileSync(markerFile);
      rmSync(member.data, { recursive: true });
      await this.#etcd.restore(snapshot, member, flags);
      writeFileSync(markerFile, marker);
    }
    for (const { name } of this.members) this.startEtcd(name);
    for (const { name } of this.members) await this.serving(name);
  }

  /** Changes the destinations of the bucket's replication on every member. */
  desireCopies(copyDestinations: readonly string[] | undefined): void {
    this.#settings = { ...this.#settings, hasCopy: true, copyDestinations };
    for (const member of this.members) this.#approve(member);
  }

  /** Sets or removes the maintenance window on every member. */
  desireWindow(window: object | undefined): void {
    this.#window = window;
    for (const member of this.members) this.#approve(member);
  }

  #approve(member: RosterEntry): void {
    const text = `${JSON.stringify(this.#config(member, this.#known().certificate))}\n`;
    const sha256 = createHash("sha256").update(text).digest("hex");
    const folder = join(this.root(member.name), "etc/etcd-cluster");
    mkdirSync(join(folder, "config"), { recursive: true, mode: 0o700 });
    writeFileSync(join(folder, `config/${sha256}.json`), text, { mode: 0o600 });
    writeFileSync(join(folder, "approved"), `${sha256}\n`, { mode: 0o600 });
    this.cloud.put(`config/${member.name}/approved`, `${sha256}\n`);
    if (this.#keepDays === undefined) return;
    const wanted = `config/${member.name}/wanted`;
    this.cloud.put(wanted, `${sha256}\n`);
    this.cloud.objectMetadata.set(wanted, { "keep-days": String(this.#keepDays) });
  }

  #known(): TestCa {
    if (this.#authority === undefined) throw new Error("not started");
    return this.#authority;
  }

  /** etcdctl with another user than the agent. */
  async etcdctlAs(user: string, ...args: readonly string[]): Promise<string> {
    const flags = buildClientFlags(await this.issueClient(user));
    return this.#etcd.etcdctl(this.#member("m1"), ...flags, ...args);
  }

  async issueClient(user: string): Promise<TlsFiles> {
    const folder = mkdtempSync(join(this.#base, "user-"));
    return writeTlsFiles(folder, await this.#known().sign(user, []), this.#known().certificate);
  }

  /** TLS options for a client whose certificate has no common name. */
  async issueNamelessClient(): Promise<{ ca: string; cert: string; key: string }> {
    const { certificate: cert, key } = await this.#known().sign("", []);
    return { ca: this.#known().certificate, cert, key };
  }

  /** One run of upkeep. */
  async upkeep(name: string): Promise<Upkeep> {
    const { exitCode, stdout, stderr } = await this.agent(name, "upkeep");
    if (exitCode !== 0) throw new Error(`upkeep ended with ${exitCode ?? "?"}: ${stderr}`);
    return JSON.parse(stdout) as Upkeep;
  }

  /** What the agent does every minute by itself; returns whether upkeep has something to do. */
  async look(name: string): Promise<boolean> {
    const { exitCode, stdout, stderr } = await this.agent(name, "look");
    if (exitCode !== 0) throw new Error(`look ended with ${exitCode ?? "?"}: ${stderr}`);
    return (JSON.parse(stdout) as { due: boolean }).due;
  }

  /** What `status` shows of upkeep. */
  remembered(name: string): {
    readonly at: number;
    readonly problems: Record<string, string>;
    readonly drilled?: object;
  } {
    const file = join(this.root(name), "run/etcd-cluster/upkeep.json");
    return JSON.parse(readFileSync(file, "utf8")) as ReturnType<UpkeepCluster["remembered"]>;
  }

  /** Desired state, keys, marker: as boot.sh and the agent leave them. */
  async #install(member: RosterEntry): Promise<void> {
    const { name, address, volumeId } = member;
    const authority = this.#known();
    const server = await authority.sign(name, [address, "127.0.0.1", "localhost"]);
    const agent = await authority.sign(`agent-${name}`, []);
    const marker = {
      clusterUid: this.clusterUid,
      member: name,
      volumeId,
      generation: 1,
      instanceId: "i-00000001",
    };
    const files = {
      "etc/etcd-cluster/boot.env": `CLUSTER=test\nMEMBER=${name}\nBUCKET=test-bucket\nREGION=eu-central-1\n`,
      "etc/etcd/pki/client-ca.crt": authority.certificate,
      "etc/etcd/pki/server.crt": server.certificate,
      "etc/etcd/pki/server.key": server.key,
      "etc/etcd/pki/agent.crt": agent.certificate,
      "etc/etcd/pki/agent.key": agent.key,
      "etc/etcd/pki/revoked.crl": buildRevocationList([]),
      "var/lib/etcd/data/etcd-cluster.json": JSON.stringify(marker),
    };
    this.#approve(member);
    for (const [path, content] of Object.entries(files)) {
      const file = join(this.root(name), path);
      mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
      writeFileSync(file, content, { mode: 0o600 });
    }
    mkdirSync(join(this.root(name), "opt/etcd-cluster/etcd"), { recursive: true });
    symlinkSync(this.#etcd.programs, join(this.root(name), "opt/etcd-cluster/etcd/current"));
  }

  #config({ name, address, volumeId }: RosterEntry, certificate: string): object {
    const usual = config();
    return {
      ...usual,
      bucket: "test-bucket",
      member: name,
      address,
      volume: { ...usual.volume, id: volumeId, sizeGiB: 1 },
      artifacts: { ...usual.artifacts, etcd: { ...usual.artifacts.etcd, version: this.#version } },
      etcd: {
        environment: {
          ETCD_NAME: name,
          ETCD_QUOTA_BACKEND_BYTES: String(this.#quotaBytes),
          ...this.desiredEnvironment,
        },
      },
      certificates: {
        authorities: "1",
        revoked: [],
        ...Object.fromEntries(
          ["clientCa", "peerCa", "server", "peer", "agent"].map((what) => [what, certificate]),
        ),
      },
      parameters: {
        serverKey: `/test/${name}/server-key`,
        peerKey: `/test/${name}/peer-key`,
        agentKey: `/test/${name}/agent-key`,
        sshHostKey: `/test/${name}/ssh-host-key`,
      },
      initialMembers: this.members,
      maintenanceWindow: this.#window,
      access: this.#access,
      backup: this.#settings,
    };
  }

  #member(name: string): Member {
    const member = this.#processes.find((each) => each.name === name);
    if (member === undefined) throw new Error(`no ${name}`);
    return member;
  }
}
