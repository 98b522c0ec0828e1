/** Runs etcdctl on a member under run-etcdctl.py, and forwards signals, heartbeats and messages. */

import { constants } from "node:os";
import { PassThrough } from "node:stream";
import { encodeRemoteCommand } from "../../../components/contract/api/agentWire.ts";
import type { ClusterStackOutputs } from "../stack/outputs.ts";
import { addStackFlagsToCommands } from "../stack/suggestedCommands.ts";
import { readRemoteProgram } from "../terminal/installation.ts";
import { describeInterruption } from "../terminal/interruption.ts";
import { printProgress } from "../terminal/output.ts";
import { packCommandIntoVariables, type EtcdctlInvocation } from "./etcdctlArguments.ts";
import { buildSnapshotCommand, collectTlsFiles } from "./etcdctlCommand.ts";
import type { OutputRewriter } from "./etcdctlTrace.ts";
import type { LockedProgram } from "./lockedProgram.ts";
import { sshFailureExitCode, type SshSession } from "./sshSession.ts";

/** The programs in scripts/machine/remote prefix the lines that are meant for this process. */
const controlLinePrefix = "etcd-cluster-message:";

const heartbeatIntervalMs = 10_000;

/** run-etcdctl.py stops etcdctl after this long without a heartbeat. */
const heartbeatTimeoutSeconds = 40;

const handledSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** One call of etcdctl, and the member that is to run it. */
export interface EtcdctlTarget {
  readonly session: SshSession;
  readonly stack: ClusterStackOutputs;
  readonly host: string;
  readonly call: EtcdctlInvocation;
}

export interface EtcdctlRunOptions {
  /** Gets each message of the member's programs. */
  readonly onMessage?: (message: string) => void;
  readonly rewrite?: OutputRewriter;
  /** The local file that receives the download of `snapshot save`. */
  readonly downloadFile?: string;
  /** The local program of `lock`, which has to learn of signals. */
  readonly lockedProgram?: LockedProgram;
}

export class EtcdctlConnection {
  readonly target: EtcdctlTarget;
  readonly #controlLines = new PassThrough();
  readonly #cancel = new AbortController();
  #closeCode: number | undefined;

  constructor(target: EtcdctlTarget) {
    this.target = target;
  }

  /** The exit code that the first `close` was given; undefined if there was none. */
  get closeCode(): number | undefined {
    return this.#closeCode;
  }

  /** Sends a line to run-etcdctl.py, unless etcdctl reads the terminal's input instead. */
  send(line: string): void {
    this.#controlLines.write(`${line}\n`);
  }

  /** Ends ssh, without waiting for etcdctl. */
  close(exitCode: number): void {
    this.#closeCode ??= exitCode;
    this.#cancel.abort(exitCode);
  }

  /** Runs the words on the member. Returns ssh's exit code, or undefined if it could not log in. */
  async run(words: readonly string[], options: EtcdctlRunOptions): Promise<number | undefined> {
    const { session, stack, host, call } = this.target;
    const { onMessage, rewrite, downloadFile, lockedProgram } = options;
    const variables = packCommandIntoVariables(words, collectTlsFiles(call, stack));
    const command = this.#buildRemoteCommand(downloadFile);
    const terminalOutput = process.stdout.isTTY ? "printable" : "raw";
    const output = downloadFile === undefined ? terminalOutput : { file: downloadFile };
    function* filter(line: unknown): Generator<string> {
      const [text = "", message] = String(line).split(RegExp(`${controlLinePrefix}(.*)`, "s"));
      if (message === undefined) yield addStackFlagsToCommands(text);
      else onMessage?.(message);
    }

    for (const signal of handledSignals) {
      process.once(signal, () => {
        this.#handleSignal(signal, lockedProgram);
      });
    }
    // Other commands hold nothing, and may be suspended for long, as in `watch | less`.
    const needsHeartbeats = (call.runsUntilStopped && !call.isReadOnly) || call.defragments;
    const heartbeats = needsHeartbeats ? this.#startHeartbeats() : undefined;
    const code = await session.interactive(host, command, output, variables, {
      ...(call.readsInput ? {} : { input: this.#controlLines }),
      cancel: this.#cancel.signal,
      rewrite,
      filter,
    });
    clearInterval(heartbeats);
    return code === sshFailureExitCode && !session.hasLoggedIn(host) ? undefined : code;
  }

  #buildRemoteCommand(downloadFile: string | undefined): string {
    const { host, call } = this.target;
    const mode = call.readsInput ? "input" : "control";
    const program = readRemoteProgram("run-etcdctl.py");
    const runEtcdctl = ["python3", "-c", program, mode, `${heartbeatTimeoutSeconds}`];
    const argv = downloadFile === undefined ? runEtcdctl : buildSnapshotCommand(runEtcdctl, host);
    return encodeRemoteCommand(argv, { root: true });
  }

  /** Passes the signal on if etcdctl would release a lock or resign, and otherwise closes. */
  #handleSignal(
    signal: (typeof handledSignals)[number],
    lockedProgram: LockedProgram | undefined,
  ): void {
    const { session, host, call } = this.target;
    const hasBegun = session.hasLoggedIn(host);
    if (call.handlesSignals && !call.readsInput && hasBegun && signal !== "SIGHUP") {
      lockedProgram?.interrupt(signal);
      this.send(`-${constants.signals[signal]}`);
      return;
    }
    void lockedProgram?.end("the terminal has closed");
    this.close(128 + constants.signals[signal]);
    const isRoutine = call.runsUntilStopped || (call.isReadOnly && call.snapshotFile === undefined);
    if (hasBegun && !isRoutine) printProgress(describeInterruption("interrupted"));
  }

  #startHeartbeats(): NodeJS.Timeout {
    let sentAt = performance.now();
    const sendHeartbeat = (): void => {
      const isOverdue = performance.now() - sentAt > 1000 * heartbeatTimeoutSeconds;
      sentAt = performance.now();
      this.send("");
      if (isOverdue) this.#closeAfterSuspension();
    };
    this.send("");
    return setInterval(sendHeartbeat, heartbeatIntervalMs).unref();
  }

  /** `elect` and `lock` exit with 0 when the member stops them, which would look like success. */
  #closeAfterSuspension(): void {
    const { session, host, call } = this.target;
    // A locked program has its own report, and with the terminal's input no heartbeat is expected.
    if (call.locksForProgram || call.readsInput || !session.hasLoggedIn(host)) return;
    const cause = `this command was suspended for over ${heartbeatTimeoutSeconds} s, which ${host} takes for a lost connection`;
    printProgress(describeInterruption(cause));
    this.close(sshFailureExitCode);
  }
}
