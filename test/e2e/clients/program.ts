/** Runs a client program. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { poll } from "../../support/poll.ts";

/** A client's program while it runs: it prints every key that etcd has acknowledged. */
export class Program {
  readonly #process: ChildProcess;
  readonly #acknowledged: { readonly key: string; readonly at: number }[] = [];
  #problems = "";

  constructor(folder: string, command: readonly [string, ...string[]], env: NodeJS.ProcessEnv) {
    const [file, ...args] = command;
    this.#process = spawn(file, args, {
      cwd: folder,
      env: { ...process.env, ...env },
      stdio: ["ignore", "pipe", "pipe"],
    });
    const { stdout, stderr } = this.#process;
    if (stdout === null || stderr === null) throw new Error("no pipes");
    createInterface(stdout).on("line", (key) => {
      this.#acknowledged.push({ key, at: performance.now() });
    });
    stderr.on("data", (text: Buffer) => {
      this.#problems += text.toString();
    });
  }

  /** The lines that it has printed: keys. */
  get said(): readonly string[] {
    return this.#acknowledged.map(({ key }) => key);
  }

  /** Its messages about problems. */
  get problems(): string {
    return this.#problems;
  }

  /** Throws if it has ended by itself. */
  mustRun(): void {
    const ended = this.#process.exitCode ?? this.#process.signalCode;
    if (ended !== null) throw new Error(`it has ended (${ended}): ${this.#problems}`);
  }

  /** Waits until it has written some more, for `seconds` each. */
  async writes(more: number, seconds = 180): Promise<void> {
    const goal = this.#acknowledged.length + more;
    for (let at = goal - more; at < goal; at += 1) {
      const findWrite = () => {
        this.mustRun();
        return this.#acknowledged[at];
      };
      await poll(findWrite, seconds, 20, () => new Error(`it does not write: ${this.#problems}`));
    }
  }

  /** The longest gap between two acknowledged writes that ends after a given time, in seconds. */
  longestGap(since: number): number {
    const gaps = this.#acknowledged.map(({ at }, index) =>
      at < since ? 0 : at - (this.#acknowledged[index - 1]?.at ?? at),
    );
    return Math.max(...gaps) / 1000;
  }

  /** Ends it; what it has printed until then counts. */
  async stop(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    const closed = once(this.#process, "close");
    this.#process.kill("SIGKILL");
    await closed;
  }
}
