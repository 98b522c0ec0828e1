/** Runs Pulumi and `etcd-cluster` on a run's stack. */

import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parse, stringify } from "yaml";
import { parseChangedResources, extractFailureOutput } from "../pulumiOutput.ts";
import { getStackFileName, type StackConfigValues } from "../settings.ts";
import { runDetachedProcess, type ChildProcessResult } from "./childProcess.ts";
import { getPulumiProgramFolder } from "../../cli/stack/pulumi.ts";
import { cliEntryPath } from "../../cli/terminal/installation.ts";
import { exitCodes } from "../../cli/terminal/output.ts";

/** Pulumi commands are retried, because some AWS failures are transient. */
const pulumiRetryPolicy = { maxAttempts: 3, delayMs: 20_000 } as const;

export interface PulumiCommandResult {
  /** Whether the Pulumi command succeeded at the first attempt. */
  readonly atOnce: boolean;
  /** Resources that were changed, by type and name. */
  readonly changed: readonly string[];
}

/** The stack of a run: Pulumi and `etcd-cluster`, as an operator would use them. */
export class AcceptanceStack {
  readonly cluster: string;
  readonly #file: string;
  readonly #environment: Readonly<Record<string, string>>;
  readonly #log: string;
  #signal: AbortSignal;

  constructor(cluster: string, region: string, log: string, signal: AbortSignal) {
    this.cluster = cluster;
    this.#file = join(getPulumiProgramFolder(), getStackFileName(cluster));
    this.#log = log;
    this.#signal = signal;
    this.#environment = {
      PULUMI_STACK: cluster,
      AWS_REGION: region,
      // Match the retry default of Pulumi's AWS provider; the SDK's default is 3 attempts.
      AWS_MAX_ATTEMPTS: "25",
      PULUMI_SKIP_UPDATE_CHECK: "true",
      NODE_NO_WARNINGS: "1",
    };
  }

  /** Sets the signal that aborts later commands. */
  setAbortSignal(signal: AbortSignal): void {
    this.#signal = signal;
  }

  /** Creates the Pulumi stack, and writes its stack file next to the program. */
  async create(settings: StackConfigValues): Promise<void> {
    this.set(settings);
    await this.#runChecked([
      "pulumi",
      "stack",
      "init",
      this.cluster,
      "--no-select",
      "--non-interactive",
    ]);
    this.set({ "accept:stack": "used" });
  }

  /**
   * Merges values into the stack file, keeping what Pulumi has added, such as the secrets' salt.
   */
  set(change: StackConfigValues): void {
    const before = existsSync(this.#file)
      ? (parse(readFileSync(this.#file, "utf8")) as { config?: StackConfigValues })
      : {};
    // Write atomically: `--clean` cannot tell who owns a half-written stack file.
    const next = join(getPulumiProgramFolder(), getStackFileName(`${this.cluster}.new`));
    const text = stringify({ ...before, config: { ...before.config, ...change } });
    writeFileSync(next, text, { mode: 0o600 });
    renameSync(next, this.#file);
  }

  up(): Promise<PulumiCommandResult> {
    return this.#apply("up");
  }

  refresh(): Promise<PulumiCommandResult> {
    return this.#apply("refresh");
  }

  destroy(): Promise<PulumiCommandResult> {
    return this.#apply("destroy");
  }

  async #apply(command: "up" | "refresh" | "destroy"): Promise<PulumiCommandResult> {
    const argv = ["pulumi", command, "--yes", "--skip-preview", "--non-interactive"];
    const changed: string[] = [];
    for (let attempt = 1; ; attempt += 1) {
      const result = await this.#run([...argv, "--color", "never", "--suppress-progress"], 5400);
      changed.push(...parseChangedResources(result.all));
      if (result.code === 0) return { atOnce: attempt === 1, changed };
      if (attempt === pulumiRetryPolicy.maxAttempts)
        throw new Error(`pulumi ${command}:\n${extractFailureOutput(result.all)}`);
      await sleep(pulumiRetryPolicy.delayMs, undefined, { signal: this.#signal });
    }
  }

  /** Removes the empty Pulumi stack and its stack file. */
  async remove(): Promise<void> {
    this.set({ "accept:stack": "empty" });
    await this.#runChecked(["pulumi", "stack", "rm", this.cluster, "--yes", "--non-interactive"]);
    rmSync(this.#file, { force: true });
  }

  /** Removes the stack file, and the Pulumi stack too if it exists. */
  async drop(): Promise<void> {
    await this.remove().catch(() => undefined);
    rmSync(this.#file, { force: true });
  }

  /** The stack's outputs, without the secret ones' values. */
  async outputs(): Promise<unknown> {
    return JSON.parse((await this.#runChecked(["pulumi", "stack", "output", "--json"])).stdout);
  }

  /** Runs a command of `etcd-cluster`; returns its output. */
  async operator(...args: readonly string[]): Promise<string> {
    // `status` exits non-zero for an unhealthy cluster, but its output is still valid.
    const allowedExitCode = args[0] === "status" ? exitCodes.unhealthy : 0;
    return (await this.#runChecked([process.execPath, cliEntryPath, ...args], allowedExitCode))
      .stdout;
  }

  /** Runs a command on a member's machine, or on the `bastion`, as root; returns its output. */
  async on(host: string, ...argv: readonly string[]): Promise<string> {
    return (await this.operator("ssh", host, "--", "sudo", "-n", ...argv)).trim();
  }

  /** Runs etcdctl against all members; returns its output. */
  async etcdctl(...args: readonly string[]): Promise<string> {
    return (await this.operator("etcdctl", "--", ...args)).trim();
  }

  async #runChecked(argv: readonly string[], allowedExitCode = 0): Promise<ChildProcessResult> {
    const result = await this.#run(argv, 2400);
    if (result.code === 0 || result.code === allowedExitCode) return result;
    const words = argv[0] === process.execPath ? ["etcd-cluster", ...argv.slice(2)] : argv;
    throw new Error(`${words.join(" ").slice(0, 200)}:\n${extractFailureOutput(result.all)}`);
  }

  #run(argv: readonly string[], timeoutSeconds: number): Promise<ChildProcessResult> {
    return runDetachedProcess(argv, {
      folder: getPulumiProgramFolder(),
      environment: this.#environment,
      signal: this.#signal,
      log: this.#log,
      timeoutSeconds,
    });
  }
}
