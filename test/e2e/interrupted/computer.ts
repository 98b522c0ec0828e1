/** An operator's computer that runs one command, and can lose its network or its terminal. */

import { execFileSync, spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import type { LinkShape, TcpAddress } from "../../support/networkLink.ts";
import { poll } from "../../support/poll.ts";
import { now } from "../faults/writer/clock.ts";
import { Laptop } from "../lab/laptop.ts";
import { repository } from "../lab/support.ts";

/** `closed` ends every connection and refuses new ones. `silent` discards packets. */
export type Drop = "closed" | "silent";

export interface ComputerOptions {
  readonly shape: LinkShape;
  readonly targets: readonly TcpAddress[];
  readonly environment: Readonly<Record<string, string>>;
}

/** Shares no file with another computer: it has its own HOME and TMPDIR. */
export class Computer {
  readonly home: string = mkdtempSync(join(tmpdir(), "etcd-home-"));
  /** Standard output and standard error of the command, so far. */
  output = "";
  /** Set once the command has ended. */
  end: { readonly code: number | null; readonly at: number } | undefined;
  readonly #laptop: Laptop;
  readonly #options: ComputerOptions;
  #child: ChildProcessWithoutNullStreams | undefined;

  private constructor(laptop: Laptop, options: ComputerOptions) {
    this.#laptop = laptop;
    this.#options = options;
  }

  static async start(options: ComputerOptions): Promise<Computer> {
    return new Computer(await Laptop.start(options.shape, options.targets), options);
  }

  /** Starts `etcd-cluster` without a terminal. */
  type(words: readonly string[]): this {
    return this.#spawn(["etcd-cluster", ...words]);
  }

  /** Starts `etcd-cluster` in a pseudo-terminal. The words must need no quoting. */
  typeInTerminal(words: readonly string[]): this {
    const line = `echo $$ >"$HOME/pid"; stty columns 400; exec etcd-cluster ${words.join(" ")}`;
    return this.#spawn(["script", "-qec", line, "/dev/null"]);
  }

  #spawn(argv: readonly string[]): this {
    const own = { HOME: this.home, TMPDIR: this.home, TERM: "xterm", SHELL: "/bin/sh" };
    const env = { ...this.#options.environment, ...own };
    const child = spawn(...this.#laptop.wrapCommand(...argv), { cwd: repository, env });
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        this.output += stripVTControlCharacters(text).replaceAll("\r", "");
      });
    }
    child.once("exit", (code) => {
      const at = now();
      // A program that outlives the command keeps its output open.
      const drained = once(child, "close", { signal: AbortSignal.timeout(1000) });
      void Promise.allSettled([drained]).then(() => (this.end = { code, at }));
    });
    this.#child = child;
    return this;
  }

  /** Waits for a condition. Fails at once if the command ends first. */
  async runUntil(what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
    const explain = (): Error =>
      new Error(`the command did not run until ${what}:\n${this.output}`);
    const probe = async (): Promise<true | undefined> => {
      if (await holds()) return true;
      if (this.end !== undefined) throw explain();
      return undefined;
    };
    await poll(probe, 90, 10, explain);
  }

  /** Waits for the command's end, and returns its exit code. */
  async waitForExit(): Promise<number | null> {
    const explain = (): Error => new Error(`the command has not ended:\n${this.output}`);
    return (await poll(() => this.end, 90, 50, explain)).code;
  }

  /** Blocks this process, and with it the link, so that nothing more arrives once it is called. */
  dropNetwork(drop: Drop, targets: readonly TcpAddress[] = this.#options.targets): void {
    if (drop === "closed") {
      this.#laptop.link.close();
      return;
    }
    // The output hook would tell the sender that its packet was dropped.
    const rules = targets.flatMap(({ host, port }) => [
      `ip daddr ${host} tcp dport ${port} drop;`,
      `ip saddr ${host} tcp sport ${port} drop;`,
    ]);
    const chain = `chain input { type filter hook input priority 0; ${rules.join(" ")} }`;
    execFileSync(...this.#laptop.wrapCommand("nft", `table ip lid { ${chain}; }`));
  }

  kill(): void {
    this.#child?.kill("SIGKILL");
  }

  pressCtrlC(): void {
    this.#child?.stdin.write("\x03");
  }

  /** Closes the terminal's master side, and waits until the hangup has ended the command. */
  async closeTerminal(): Promise<void> {
    const pid = readFileSync(join(this.home, "pid"), "utf8").trim();
    this.#child?.kill("SIGKILL");
    const hasEnded = (): true | undefined => {
      try {
        return /^State:\tZ/m.test(readFileSync(`/proc/${pid}/status`, "utf8")) || undefined;
      } catch {
        return true;
      }
    };
    await poll(hasEnded);
  }

  close(): void {
    this.#child?.kill("SIGKILL");
    this.#laptop.close();
    rmSync(this.home, { recursive: true, force: true });
  }
}
