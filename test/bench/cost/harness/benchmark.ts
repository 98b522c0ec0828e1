/** Measures etcd's throughput. */

import { spawn, type ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findBastionInstanceId } from "../../../../lab/cli/fault/actions.ts";
import { getMachineNamespace } from "../../../../lab/machines/machines.ts";
import { ensureEtcdBenchmarkTool } from "../../../../lab/toolchain/artifacts.ts";
import type { Cluster } from "../../../e2e/faults/harness/cluster.ts";
import { must } from "../../../e2e/lab/support.ts";
import { requestsPerSecond } from "./figures.ts";

/** Closed loops: each client writes as soon as its last write was acknowledged. */
const load = ["--conns=8", "--clients=32"];
const put = ["--key-space-size=10000", "--key-size=16", "--val-size=256"];

/** etcd's own benchmark program, in the network of the lab's clients. */
export class Benchmark {
  readonly #program: string;
  readonly #namespace: string;
  readonly #cluster: Cluster;
  /** Holds the client's key; removed at the end. */
  readonly #folder = mkdtempSync(join(tmpdir(), "etcd-cost-"));
  #writer: ChildProcess | undefined;

  private constructor(program: string, namespace: string, cluster: Cluster) {
    this.#program = program;
    this.#namespace = namespace;
    this.#cluster = cluster;
    for (const [name, text] of Object.entries(cluster.tls)) {
      writeFileSync(join(this.#folder, name), String(text), { mode: 0o600 });
    }
  }

  /** Builds it if it has not been built yet. */
  static async of(cluster: Cluster): Promise<Benchmark> {
    const program = await ensureEtcdBenchmarkTool((line) => {
      process.stderr.write(`${line}\n`);
    });
    return new Benchmark(
      program,
      `/run/netns/${getMachineNamespace(await findBastionInstanceId())}`,
      cluster,
    );
  }

  /** Makes this many writes as fast as possible; returns writes per second. */
  async writes(total: number): Promise<number> {
    const args = this.#buildArguments("--target-leader", `--total=${total}`);
    return requestsPerSecond((await must("nsenter", args, { timeoutSeconds: 300 })).stdout);
  }

  /** Writes through all members at a steady rate, until `end` or for an hour. */
  startWriting(perSecond: number): void {
    // The program never catches up, so it gets enough clients for half a second's latency.
    const args = this.#buildArguments(
      `--clients=${Math.ceil(perSecond / 2)}`,
      `--rate=${perSecond}`,
      `--total=${3600 * perSecond}`,
    );
    this.#writer = spawn("nsenter", args, { stdio: "ignore" });
  }

  #buildArguments(...options: string[]): string[] {
    const endpoints = this.#cluster.declared.map(({ address }) => `https://${address}:2379`);
    const file = (name: string): string => join(this.#folder, name);
    return [
      `--net=${this.#namespace}`,
      this.#program,
      `--endpoints=${endpoints.join(",")}`,
      `--cacert=${file("ca")}`,
      `--cert=${file("certificate")}`,
      `--key=${file("key")}`,
      ...load,
      "put",
      ...options,
      ...put,
    ];
  }

  /** Stops writing, and removes the key. */
  end(): void {
    this.#writer?.kill("SIGKILL");
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
