/**
 * Three etcds that admit every client certificate, each behind a wire that can be cut, and clients
 * of the recipe.
 */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EtcdClient, type ClientOptions } from "../../../examples/client/etcdClient.ts";
import {
  ensureEtcdBuilt,
  getEtcdBinFolder,
  defaultLabEtcdVersion,
} from "../../../lab/toolchain/artifacts.ts";
import type { TestCa } from "../agent/testCertificates.ts";
import { EtcdProcesses, type Member } from "./etcdProcesses.ts";
import { FaultProxy } from "./faultProxy.ts";

const recipeNetwork = "127.85";
const port = 2379;

/** A spare address for a test's own wire to any member. */
export const spareProxyAddress = `${recipeNetwork}.2.11`;

/** Short attempts and frequent file reloads, for tests. */
export const fastTiming = { attempt: 700, call: 8000, reload: 100 } as const;

/** What a client's files are called. */
export type Files = ClientOptions["tls"];

/** A member and its wire. */
export interface ProxiedMember extends Member {
  readonly wire: FaultProxy;
  /** Where etcd itself is. */
  readonly address: string;
  /** Where clients find it. */
  readonly endpoint: string;
}

/** The cluster of a test. */
export class ClientCluster {
  readonly #folder = mkdtempSync(join(tmpdir(), "etcd-client-"));
  readonly #network: string;
  readonly #options: readonly string[];
  #processes: EtcdProcesses | undefined;
  #members: ProxiedMember[] = [];
  #clients: EtcdClient[] = [];
  #made = 0;

  /**
   * @param network the first two numbers of the members' addresses
   * @param options of every etcd, beside those of the tests
   */
  constructor(network = recipeNetwork, options: readonly string[] = []) {
    this.#network = network;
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
    const entry = await ensureEtcdBuilt(defaultLabEtcdVersion, (line) => {
      process.stderr.write(`${line}\n`);
    });
    const programs = getEtcdBinFolder(entry, defaultLabEtcdVersion);
    const network = this.#network;
    this.#processes = new EtcdProcesses(this.#folder, programs, `${network}.0.1`);
    for (const at of [11, 12, 13]) {
      const address = `${network}.0.${at}`;
      const wire = new FaultProxy(`${network}.1.${at}`, { host: address, port });
      await wire.start();
      const endpoint = `https://${network}.1.${at}:${port}`;
      this.#members.push({ ...(await this.etcd.member(`m${at - 10}`)), wire, address, endpoint });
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
    const { address, clientUrl, name } = member;
    const addresses = [address, new URL(member.endpoint).hostname, spareProxyAddress];
    const { ca, certificate, key } = this.files(
      await authority.sign(name, addresses),
      authority.certificate,
    );
    // The test's own calls use a listener without TLS.
    this.etcd.start(member, this.members, state, [
      "--listen-client-urls",
      `${clientUrl},https://${address}:${port}`,
      "--listen-metrics-urls",
      `http://${address}:2381`,
      "--client-cert-auth",
      "--trusted-ca-file",
      ca,
      "--cert-file",
      certificate,
      "--key-file",
      key,
      ...this.#options,
    ]);
  }

  /** Writes a certificate, its key and authorities into files. */
  files(pem: { readonly certificate: string; readonly key: string }, ca: string): Files {
    const folder = join(this.#folder, `files${(this.#made += 1)}`);
    mkdirSync(folder);
    const write = (name: string, text: string): string => {
      writeFileSync(join(folder, name), text, { mode: 0o600 });
      return join(folder, name);
    };
    return {
      ca: write("ca.crt", ca),
      certificate: write("client.crt", pem.certificate),
      key: write("client.key", pem.key),
    };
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
