/** The two ends of a move, as etcd processes, and what is in them. */

import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Etcd3, type IRequestOp } from "etcd3";
import {
  defaultLabEtcdVersion,
  etcdGoModules,
  type EtcdVersion,
} from "../../../lab/toolchain/artifacts.ts";
import { ensureCondaPackage } from "../../../lab/toolchain/conda.ts";
import { oldEtcdCondaPackage } from "../../../lab/toolchain/oldEtcd.ts";
import { FailoverEtcdClient } from "../../../scripts/cli/migration/failoverClient.ts";
import type { MigrationReporter } from "../../../scripts/cli/migration/migrate.ts";
import type { NetworkLink } from "../networkLink.ts";
import { EtcdProcesses, type Member } from "./etcdProcesses.ts";
import { allMinors, ensureEtcdVersion } from "./etcdPrograms.ts";
import { type TlsListener, prepareTlsListener } from "./tlsFlags.ts";

/** A version that can be moved in. */
export type SourceVersion = EtcdVersion | typeof oldEtcdCondaPackage.version;

/** The versions that are tested now. */
export const sourceVersions: readonly SourceVersion[] = allMinors
  ? [oldEtcdCondaPackage.version, ...(Object.keys(etcdGoModules) as EtcdVersion[])]
  : [defaultLabEtcdVersion];

/** Where the programs of one of these are. */
async function sourcePrograms(version: SourceVersion): Promise<string> {
  if (version === oldEtcdCondaPackage.version) {
    return join(await ensureCondaPackage(oldEtcdCondaPackage, () => undefined), "bin");
  }
  return ensureEtcdVersion(version);
}

/** Tests are not about the disk. */
export const noFsyncFlag = "--unsafe-no-fsync";

/** A signal that is never aborted. */
export const neverAborted: AbortSignal = new AbortController().signal;

/** An etcd of one member. */
export interface Side {
  readonly member: Member;
  readonly processes: EtcdProcesses;
  readonly client: Etcd3;
  readonly etcd: FailoverEtcdClient;
}

/** How an etcd is started. */
export interface SideOptions {
  readonly version?: SourceVersion;
  readonly flags?: readonly string[];
  readonly signal?: AbortSignal;
  readonly tls?: TlsListener;
  /** Fills the data directory first. */
  readonly prepare?: (member: Member, programs: string) => Promise<void>;
}

/** The etcds and files of one test. */
export class Ends {
  readonly folder: string = mkdtempSync(join(tmpdir(), "etcd-move-"));
  readonly #started: EtcdProcesses[] = [];
  readonly #opened: { close: () => void }[] = [];

  /** A place for the members of one cluster. */
  async processes(version: SourceVersion = defaultLabEtcdVersion): Promise<EtcdProcesses> {
    const folder = mkdtempSync(join(this.folder, "etcd-"));
    const processes = new EtcdProcesses(folder, await sourcePrograms(version));
    this.#started.push(processes);
    return processes;
  }

  /** Starts an etcd of one member. */
  async side({ version, flags = [], signal, tls, prepare }: SideOptions = {}): Promise<Side> {
    const processes = await this.processes(version);
    const member = processes.member("m1");
    await prepare?.(member, processes.programs);
    const quick = ["--heartbeat-interval=20", "--election-timeout=100", "--bcrypt-cost=4"];
    const listener = tls ? prepareTlsListener(member, tls) : [];
    processes.start(member, [member], "new", [noFsyncFlag, ...quick, ...listener, ...flags]);
    await processes.serving(member);
    const grpcOptions = { "grpc.max_receive_message_length": -1 };
    const client = this.closing(new Etcd3({ hosts: member.clientUrl, grpcOptions }));
    return { member, processes, client, etcd: this.connect([member], signal) };
  }

  /** A move's connection to members. */
  connect(members: readonly Member[], signal = neverAborted): FailoverEtcdClient {
    return this.closing(
      new FailoverEtcdClient({ endpoints: members.map(({ clientUrl }) => clientUrl) }, signal),
    );
  }

  /** A move's connection to a member that is a link away. */
  async connectOver(
    link: NetworkLink,
    { clientUrl }: Member,
    timeoutsMs?: ConstructorParameters<typeof FailoverEtcdClient>[2],
  ): Promise<FailoverEtcdClient> {
    const endpoints = [await link.forwardUrl(clientUrl)];
    return this.closing(new FailoverEtcdClient({ endpoints }, neverAborted, timeoutsMs));
  }

  /** Closes something at the end. */
  closing<T extends { close: () => void }>(thing: T): T {
    this.#opened.push(thing);
    return thing;
  }

  /** Ends all etcds. */
  async stop(): Promise<void> {
    for (const each of this.#opened.splice(0)) each.close();
    for (const each of this.#started.splice(0)) await each.end();
  }

  /** Removes the files too. */
  async end(): Promise<void> {
    await this.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** A put, for a transaction. */
export function put(key: string | Buffer, value: string | Buffer, lease = "0"): IRequestOp {
  return { request_put: { key: Buffer.from(key), value: Buffer.from(value), lease } };
}

/** Writes numbered keys with values of about 100 bytes. */
export async function fill(
  { client }: Pick<Side, "client">,
  keys: number,
  bytes = 106,
): Promise<void> {
  for (let at = 0; at < keys; at += 100) {
    const success = Array.from({ length: 100 }, (_, index) =>
      put(`/registry/pods/${String(at + index).padStart(7, "0")}`, "first ".padEnd(bytes, "x")),
    );
    await client.kv.txn({ success });
  }
}

/**
 * Writes keys of the sizes of Kubernetes' events and pods: small ones, and large ones after them.
 * A scale of 1 is 22 MB.
 */
export async function fillLikeKubernetes(
  { client }: Pick<Side, "client">,
  scale: number,
): Promise<void> {
  const kinds = [
    { kind: "events", keys: 2100 * scale, bytes: 600 },
    { kind: "pods", keys: 2500 * scale, bytes: 8200 },
  ];
  for (const { kind, keys, bytes } of kinds) {
    for (let at = 0; at < keys; at += 100) {
      const success = Array.from({ length: Math.min(100, keys - at) }, (_, index) =>
        put(`/registry/${kind}/team-${(at + index) % 40}/${at + index}`, randomBytes(bytes)),
      );
      await client.kv.txn({ success });
    }
  }
}

/** All keys but a move's receipt, and all leases, read without the code under test. */
export async function dump({
  client,
}: Pick<Side, "client">): Promise<{ keys: string[]; leases: string[] }> {
  const { kvs } = await client.kv.range({ key: Buffer.of(0), range_end: Buffer.of(0) });
  const { leases } = await client.leaseClient.leaseLeases();
  const times = await Promise.all(
    leases.map(async ({ ID }) => client.leaseClient.leaseTimeToLive({ ID })),
  );
  return {
    keys: kvs
      .filter(({ key }) => key.toString() !== "etcd-cluster/moved")
      .map(
        ({ key, value, lease }) => `${key.toString("hex")} ${value.toString("base64")} ${lease}`,
      ),
    leases: times.map(({ ID, grantedTTL }) => `${ID} ${grantedTTL}`).sort(),
  };
}

/** Collects what a move says. */
export function createReportRecorder(): MigrationReporter & {
  readonly said: string[];
  last: string;
} {
  const said: string[] = [];
  const self = {
    said,
    last: "",
    now: (text: string): void => {
      self.last = text;
    },
    say: (text: string): void => {
      said.push(text);
    },
  };
  return self;
}
