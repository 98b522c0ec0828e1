/** Runs Pulumi on an example. */

import assert from "node:assert/strict";
import { findBuiltEtcdFolder, defaultLabEtcdVersion } from "../../../../lab/toolchain/artifacts.ts";
import { must, run, type Outcome } from "../../lab/support.ts";

const quiet = ["--yes", "--skip-preview", "--non-interactive", "--color", "never"] as const;

/**
 * A Pulumi project outside the checkout with its stack `dev` in the lab, and the commands that a
 * user runs.
 */
export class ExampleStack {
  /** Where the project is. */
  readonly folder: string;
  /** What `make env` exports. */
  readonly environment: Record<string, string>;
  /** What the last `up()` printed. */
  upOutput = "";

  constructor(folder: string, environment: Record<string, string>) {
    this.folder = folder;
    this.environment = environment;
  }

  /** Pulumi in the project's folder; it must succeed. */
  pulumi(args: readonly string[], timeoutSeconds = 60): Promise<Outcome> {
    return must("pulumi", args, { ...this.#place, timeoutSeconds });
  }

  /** `pulumi up`, which must succeed. */
  async up(timeoutSeconds = 600): Promise<Outcome> {
    const outcome = await this.pulumi(["up", ...quiet], timeoutSeconds);
    this.upOutput = outcome.stdout + outcome.stderr;
    return outcome;
  }

  /** `pulumi up` that must find nothing to do, even after a refresh. */
  async upWithoutChange(): Promise<void> {
    await this.pulumi(["up", ...quiet, "--refresh", "--expect-no-changes"], 300);
  }

  /** The output of a `pulumi preview` that must be refused. */
  async refusedPreview(): Promise<string> {
    const outcome = await run("pulumi", ["preview", "--non-interactive", "--color", "never"], {
      ...this.#place,
      timeoutSeconds: 120,
    });
    assert.notEqual(outcome.code, 0, `not refused:\n${outcome.stdout}`);
    return outcome.stdout + outcome.stderr;
  }

  /** `pulumi destroy`, which must succeed. */
  destroy(): Promise<Outcome> {
    return this.pulumi(["destroy", ...quiet], 300);
  }

  /** Sets a value of the project's config. */
  async set(key: string, value: string, secret = false): Promise<void> {
    await must("pulumi", ["config", "set", ...(secret ? ["--secret"] : []), "--", key], {
      ...this.#place,
      // Not an argument, because other users could see a secret there.
      input: value,
    });
  }

  /** The stack's outputs, secrets in clear. */
  async outputs(): Promise<Record<string, unknown>> {
    const { stdout } = await this.pulumi(["stack", "output", "--json", "--show-secrets"]);
    return JSON.parse(stdout) as Record<string, unknown>;
  }

  /** etcdctl on a member, by `etcd-cluster`, which finds a stack's only cluster in its state. */
  async etcdctl(...args: readonly string[]): Promise<string> {
    const outcome = await must("etcd-cluster", ["etcdctl", "--", ...args], this.#place);
    return outcome.stdout;
  }

  /** A shell block of the example's README, in the project's folder; it must succeed. */
  shell(block: string, timeoutSeconds = 120): Promise<Outcome> {
    // The user has etcd's programs.
    const PATH = `${this.environment["PATH"] ?? ""}:${findBuiltEtcdFolder(defaultLabEtcdVersion) ?? ""}`;
    const place = { cwd: this.folder, env: { ...this.environment, PATH }, timeoutSeconds };
    return must("bash", ["-euo", "pipefail", "-c", block], place);
  }

  get #place() {
    return { cwd: this.folder, env: this.environment };
  }
}
