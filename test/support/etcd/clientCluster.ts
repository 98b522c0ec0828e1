/**
 * Three etcds that admit every client certificate, each behind a wire that can be cut, and clients
 * of the recipe.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EtcdClient, type ClientOptions } from "../../../examples/client/etcdClient.ts";
import type { TestCa } from "../agent/testCertificates.ts";
import { scaleDeadline } from "../deadline.ts";
import { allocateAddress } from "./addresses.ts";
import { EtcdProcesses, type Member } from "./etcdProcesses.ts";
import { ensureDefaultEtcd } from "./etcdPrograms.ts";
import { FaultProxy } from "./faultProxy.ts";
import { prepareTlsListener, writeTlsFiles } from "./tlsFlags.ts";

const port = 2379;

/** A spare address for a test's own wire to any member. */
export const spareProxyAddress = allocateAddress();

/** Short attempts and frequent file reloads, for tests. */
export const fastTiming = {
  attempt: scaleDeadline(700),
  call: scaleDeadline(8000),
  reload: 100,
} as const;

/** What a client's files are called. */
export type Files = ClientOptions["tls"];

/** A member and its wire. */
export interface ProxiedMember extends Member {
  readonly wire: FaultProxy;
  /** Where etcd itself listens with TLS. */
  readonly address: string;
  /** Where clients find it. */
  readonly endpoint: string;
}

/** The cluster of a test. */
export class ClientCluster {
  readonly #folder = mkdtempSync(join(tmpdir(), "etcd-client-"));
  readonly #options: readonly string[];
  #processes: EtcdProcesses | undefined;
  #members: ProxiedMember[] = [];
  #clients: EtcdClient[] = [];
  #made = 0;

  /** @param options of every etcd, beside those of the tests */
  constructor(options: readonly string[] = []) {
    this.#options = options;
  }

  /** The processes. */
  get etcd(): EtcdProcesses {
    if (this.#processes === undefined) throw new Error("not started");
    return this.#processes;
  }

  /** The members, in the order of their names. */
  get members(): readonly ProxiedMember[] {
    return this.#members;
  }

  /** Starts all of it. */
  async start(authority: TestCa): Promise<void> {
    this.#processes = new EtcdProcesses(this.#folder, await ensureDefaultEtcd());
    for (const name of ["m1", "m2", "m3"]) {
      const [address, proxyAddress] = [allocateAddress(), allocateAddress()];
      const wire = new FaultProxy(proxyAddress, { host: address, port });
      await wire.start();
      const endpoint = `https://${proxyAddress}:${port}`;
      this.#members.push({ ...this.etcd.member(name), wire, address, endpoint });
    }
    for (const member of this.members) await this.startMember(member, "new", authority);
    for (const member of this.members) await this.etcd.serving(member);
  }

  /** Starts a member; the given authority signs its certificate and its clients'. */
  async startMember(
    member: ProxiedMember,
    state: "new" | "existing",
    authority: TestCa,
  ): Promise<void> {
    const { address, name } = member;
    const addresses = [address, new URL(member.endpoint).hostname, spareProxyAddress];
    const server = await authority.sign(name, addresses);
    this.etcd.start(member, this.members, state, [
      ...prepareTlsListener(member, { address, server, ca: authority.certificate }),
      `--listen-metrics-urls=http://${address}:2381`,
      ...this.#options,
    ]);
  }

  /** Writes a certificate, its key and authorities into files. */
  files(pem: { readonly certificate: string; readonly key: string }, ca: string): Files {
    return writeTlsFiles(join(this.#folder, `files${(this.#made += 1)}`), pem, ca);
  }

  /** A client of the recipe. */
  async client(options: Omit<ClientOptions, "endpoints" | "receipts">, of = this.members) {
    const endpoints = of.map(({ endpoint }) => endpoint);
    const client = await EtcdClient.create({ endpoints, receipts: "receipts/", ...options });
    this.#clients.push(client);
    return client;
  }

  /** Ends everything. */
  async stop(): Promise<void> {
    for (const client of this.#clients) client.close();
    for (const { wire } of this.members) await wire.stop();
    await this.etcd.end();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
