/** Changes the settings of the stack under test. */

import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { Cluster, configFile, writeConfig, type TestStack } from "../../faults/harness/cluster.ts";
import { must, repairState, repository, run, uninterrupted } from "../../lab/support.ts";
import { changesOf, type Change } from "./preview.ts";
import { PulumiUp, type UpEnding } from "./pulumiUp.ts";

/**
 * Settings of the stack by their full keys, `etcd-cluster:size`; undefined takes one back to the
 * program's default.
 */
export type Settings = Readonly<Record<string, unknown>>;

/**
 * The stack of the rolls: the cheap one. Recovery is quick, so that a roll which loses a quorum
 * shows it by a new generation.
 */
export const rollsStack: TestStack = {
  // Labs side by side each need a file of their own.
  name: `rolls${process.env["ETCD_LAB_NAME"] ?? ""}`,
  settings: {
    "etcd-cluster:clusterName": "etcd-rolls",
    "etcd-cluster:size": 3,
    "etcd-cluster:backendQuotaGiB": 1,
    "etcd-cluster:recovery": { quorumLossSeconds: 10, volumeLossSeconds: 30 },
  },
  keep: process.env["ROLL_KEEP"] === "1",
};

/** Where its config is. */
export const rollsConfig = configFile(rollsStack);

/** The lab's stack that all rolls share, and what a person does with it. */
export class RollStack {
  readonly cluster: Cluster;
  readonly #stack: TestStack;
  #settings: Settings;
  #program = repository;

  private constructor(cluster: Cluster, stack: TestStack) {
    this.cluster = cluster;
    this.#stack = stack;
    this.#settings = stack.settings;
  }

  /** Brings the lab up. `ROLL_KEEP=1` takes one that runs already, and leaves it. */
  static async up(stack = rollsStack): Promise<RollStack> {
    return new RollStack(await Cluster.up(stack), stack);
  }

  /** Takes the lab down, and makes sure that nothing is left of it. */
  static async down(): Promise<void> {
    await Cluster.down(rollsStack);
  }

  /** The settings that differ from the tracked dev stack. */
  get settings(): Settings {
    return this.#settings;
  }

  /** Whether the stack has these settings. */
  has(settings: Settings): boolean {
    return Object.entries(settings).every(([key, value]) =>
      isDeepStrictEqual(this.#settings[key], value),
    );
  }

  /** Changes settings; nothing happens before an `up`. */
  set(change: Settings): void {
    const all = { ...this.#settings, ...change };
    this.#settings = Object.fromEntries(
      Object.entries(all).filter(([, value]) => value !== undefined),
    );
    writeConfig(this.#stack, this.#settings);
  }

  /** Switches to the release of the program in a folder; undefined goes back to this checkout. */
  useProgram(folder: string | undefined): void {
    this.#program = folder ?? repository;
  }

  /** Where, and for how long, Pulumi runs. */
  get #place() {
    return { cwd: this.#program, env: this.cluster.environment, timeoutSeconds: 300 };
  }

  /** What an `up` would change. */
  async preview(): Promise<Change[]> {
    const words = ["preview", "--json", "--non-interactive", "--color", "never"];
    return changesOf((await must("pulumi", words, this.#place)).stdout);
  }

  /**
   * What a preview still wants to change after a change. AWS may have answered the last reads with
   * stale data, especially tags; then a refresh settles it.
   */
  async left(): Promise<Change[]> {
    const changes = await this.preview();
    if (changes.length === 0) return changes;
    const words = ["refresh", "--yes", "--skip-preview", "--color", "never"];
    await must("pulumi", words, this.#place);
    return this.preview();
  }

  /** The message with which a preview is refused; a preview that is not refused is an error. */
  async refusedPreview(): Promise<string> {
    const words = ["preview", "--non-interactive", "--color", "never"];
    const outcome = await run("pulumi", words, this.#place);
    assert.notEqual(outcome.code, 0, `not refused:\n${outcome.stdout}`);
    return outcome.stdout + outcome.stderr;
  }

  /** Starts `pulumi up`. */
  start(variables: Readonly<Record<string, string>> = {}, flags: readonly string[] = []): PulumiUp {
    return new PulumiUp(this.#program, { ...this.cluster.environment, ...variables }, flags);
  }

  /** `pulumi up`, which must succeed. */
  async apply(): Promise<UpEnding> {
    const ending = await this.start(uninterrupted).end();
    assert.equal(ending.code, 0, ending.output);
    await this.cluster.reload();
    return ending;
  }

  /** `pulumi up`, which must fail and say so. */
  async refusedUp(message: RegExp): Promise<UpEnding> {
    const ending = await this.start().end();
    assert.notEqual(ending.code, 0, `not refused:\n${ending.output}`);
    assert.match(ending.output, message);
    return ending;
  }

  /** Hands leadership to a member, as an operator would. */
  async leadBy(name: string): Promise<void> {
    const etcdctl = (...args: string[]) =>
      must("etcd-cluster", ["etcdctl", "--", ...args], {
        env: this.cluster.environment,
        timeoutSeconds: 60,
      });
    const { stdout } = await etcdctl("member", "list");
    const id = stdout
      .split("\n")
      .map((line) => line.split(", "))
      .find((fields) => fields[2] === name)?.[0];
    assert.ok(id, `${name} is not in the list:\n${stdout}`);
    if ((await this.cluster.roles()).leader.name !== name) await etcdctl("move-leader", id);
  }

  /** What an operator does after a `pulumi up` that was killed. */
  recover(): Promise<string> {
    return repairState(this.cluster.name, { env: this.cluster.environment, timeoutSeconds: 300 });
  }
}
