/** Runs Pulumi and `etcd-cluster` on a run's stack. */

import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parse, stringify } from "yaml";
import { changedBy, reasonIn } from "../pulumiOutput.ts";
import { fileOf, type Settings } from "../settings.ts";
import { run, type Ending } from "./children.ts";
import { programFolder } from "../../cli/stack/pulumi.ts";
import { binary } from "../../cli/terminal/installation.ts";
import { exitCodes } from "../../cli/terminal/output.ts";

/** Attempts for one command. Some failures on AWS are over when it runs again a little later. */
const attempts = { most: 3, apartMs: 20_000 } as const;

/** The result of an `up` or a `destroy`. */
export interface Applied {
  /** Whether the first run of the command has succeeded. */
  readonly atOnce: boolean;
  /** Resources that were changed, by type and name. */
  readonly changed: readonly string[];
}

/** The stack of a run: Pulumi and `etcd-cluster`, as an operator would use them. */
export class Stack {
  readonly cluster: string;
  readonly #file: string;
  readonly #environment: Readonly<Record<string, string>>;
  readonly #log: string;
  #signal: AbortSignal;

  constructor(cluster: string, region: string, log: string, signal: AbortSignal) {
    this.cluster = cluster;
    this.#file = join(programFolder(), fileOf(cluster));
    this.#log = log;
    this.#signal = signal;
    this.#environment = {
      PULUMI_STACK: cluster,
      AWS_REGION: region,
      // The default of Pulumi's provider; the SDK's is 3.
      AWS_MAX_ATTEMPTS: "25",
      PULUMI_SKIP_UPDATE_CHECK: "true",
      NODE_NO_WARNINGS: "1",
      // Pulumi runs the program with this same Node, whichever is installed here.
      PATH: `${dirname(process.execPath)}:${process.env["PATH"] ?? ""}`,
    };
  }

  /** Sets the signal that aborts later commands. */
  endBy(signal: AbortSignal): void {
    this.#signal = signal;
  }

  /** Creates the stack, with its settings in a file of its own beside the program. */
  async create(settings: Settings): Promise<void> {
    this.set(settings);
    await this.#must(["pulumi", "stack", "init", this.cluster, "--no-select", "--non-interactive"]);
    this.set({ "accept:stack": "used" });
  }

  /** Changes settings; nothing happens before an `up`. What Pulumi has added, the salt of the stack's secrets, stays. */
  set(change: Settings): void {
    const before = existsSync(this.#file)
      ? (parse(readFileSync(this.#file, "utf8")) as { config?: Settings })
      : {};
    // A half-written file would not name its owner.
    const next = join(programFolder(), fileOf(`${this.cluster}.new`));
    const text = stringify({ ...before, config: { ...before.config, ...change } });
    writeFileSync(next, text, { mode: 0o600 });
    renameSync(next, this.#file);
  }

  /** `pulumi up`, once more if it fails. */
  up(): Promise<Applied> {
    return this.#apply("up");
  }

  /** `pulumi refresh`. */
  refresh(): Promise<Applied> {
    return this.#apply("refresh");
  }

  /** `pulumi destroy`. */
  destroy(): Promise<Applied> {
    return this.#apply("destroy");
  }

  async #apply(command: "up" | "refresh" | "destroy"): Promise<Applied> {
    const argv = ["pulumi", command, "--yes", "--skip-preview", "--non-interactive"];
    const changed: string[] = [];
    for (let attempt = 1; ; attempt += 1) {
      const ending = await this.#run([...argv, "--color", "never", "--suppress-progress"], 5400);
      changed.push(...changedBy(ending.all));
      if (ending.code === 0) return { atOnce: attempt === 1, changed };
      if (attempt === attempts.most) throw new Error(`pulumi ${command}:\n${reasonIn(ending.all)}`);
      await sleep(attempts.apartMs, undefined, { signal: this.#signal });
    }
  }

  /** Removes the empty stack and its settings. */
  async remove(): Promise<void> {
    this.set({ "accept:stack": "empty" });
    await this.#must(["pulumi", "stack", "rm", this.cluster, "--yes", "--non-interactive"]);
    rmSync(this.#file, { force: true });
  }

  /** The same if it is not known whether there is a stack. */
  async drop(): Promise<void> {
    await this.remove().catch(() => undefined);
    rmSync(this.#file, { force: true });
  }

  /** The stack's outputs, without the secret ones' values. */
  async outputs(): Promise<unknown> {
    return JSON.parse((await this.#must(["pulumi", "stack", "output", "--json"])).stdout);
  }

  /** Runs a command of `etcd-cluster`; returns its output. */
  async operator(...args: readonly string[]): Promise<string> {
    // The status of a cluster in trouble is an answer too.
    const also = args[0] === "status" ? exitCodes.unhealthy : 0;
    return (await this.#must([process.execPath, binary, ...args], also)).stdout;
  }

  /** Runs a command on a member's machine, or on the `bastion`, as root; returns its output. */
  async on(host: string, ...argv: readonly string[]): Promise<string> {
    return (await this.operator("ssh", host, "--", "sudo", "-n", ...argv)).trim();
  }

  /** etcdctl, against all members. */
  async etcdctl(...args: readonly string[]): Promise<string> {
    return (await this.operator("etcdctl", "--", ...args)).trim();
  }

  async #must(argv: readonly string[], also = 0): Promise<Ending> {
    const ending = await this.#run(argv, 2400);
    if (ending.code === 0 || ending.code === also) return ending;
    const words = argv[0] === process.execPath ? ["etcd-cluster", ...argv.slice(2)] : argv;
    throw new Error(`${words.join(" ").slice(0, 200)}:\n${reasonIn(ending.all)}`);
  }

  #run(argv: readonly string[], timeoutSeconds: number): Promise<Ending> {
    return run(argv, {
      folder: programFolder(),
      environment: this.#environment,
      signal: this.#signal,
      log: this.#log,
      timeoutSeconds,
    });
  }
}
