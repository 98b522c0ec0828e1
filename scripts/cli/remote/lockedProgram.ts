/**
 * Runs the local program of `etcdctl lock` only while its lock is sure to be held. The member
 * answers each probe with the time that the lease has left. Counted from when the probe was sent,
 * that time holds whatever happens to the connection or the member's machine afterwards.
 */

import { spawn, type ChildProcess, type ChildProcessByStdio } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { closeSync, openSync, unlinkSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { text as readText } from "node:stream/consumers";
import { z } from "zod";
import { readRemoteProgram } from "../terminal/installation.ts";
import { describeInterruption } from "../terminal/interruption.ts";
import { exitCodes, printProgress } from "../terminal/output.ts";
import { parseUnsanitizedJson } from "../terminal/untrustedText.ts";
import type { EtcdctlInvocation } from "./etcdctlArguments.ts";
import { sshFailureExitCode } from "./sshSession.ts";

/**
 * etcdctl renews a lease after a third of its TTL, so 26 s are always left: enough to sit out an
 * election or a short outage of the link, and then to end the program.
 */
const minLockTtlSeconds = 40;

/** After this long without a probe, the member stops renewing. With the TTL, under a minute. */
const probeTimeoutSeconds = 15;

const probeIntervalMs = 2000;

/** The time between SIGTERM and SIGKILL. */
const graceMs = 5000;

/** The time between SIGKILL and the lease's earliest end. */
const safetyMarginMs = 2000;

/** A program that still runs this long after Ctrl-C is named. */
const interruptNoticeMs = 1000;

/** The program's descriptor of the marker file, above those that scripts and shells choose. */
const markerDescriptor = 100;

const lockMessageSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("acquired"), key: z.string(), revision: z.string() }),
  z.object({ kind: z.literal("held"), sentAt: z.number(), seconds: z.number() }),
  z.object({ kind: z.enum(["unconfirmed", "lost", "etcdctlEnded"]) }),
]);

/** NaN if there is none. etcdctl accepts 1_000, and refuses what is no number. */
function parseTypedTtl({ flags }: EtcdctlInvocation): number {
  const flag = flags.findLast((each) => each.startsWith("--ttl="));
  return Number(flag?.slice("--ttl=".length).replaceAll("_", ""));
}

/** The TTL of the lease of `lock` with a program. */
export function chooseLockTtlSeconds(call: EtcdctlInvocation): number {
  const typed = parseTypedTtl(call);
  return typed > minLockTtlSeconds ? typed : minLockTtlSeconds;
}

export function warnIfLockTtlIsRaised(call: EtcdctlInvocation): void {
  const typed = parseTypedTtl(call);
  if (!call.locksForProgram || !(typed < minLockTtlSeconds)) return;
  printProgress(
    `using --ttl=${minLockTtlSeconds}, not ${typed}: a lock's lease needs at least ${minLockTtlSeconds} s, so that its program can be ended before it expires`,
  );
}

/** The arguments of the member's `etcdctl lock`, with the stand-in for the local program. */
export function buildLockArguments(call: EtcdctlInvocation): string[] {
  const ttl = `--ttl=${chooseLockTtlSeconds(call)}`;
  const standIn = ["python3", "-c", readRemoteProgram("hold-lock.py"), `${probeTimeoutSeconds}`];
  return [...call.args.toSpliced(call.args.indexOf("--"), 0, ttl), ...standIn];
}

/** Opens a nameless file. The program's children inherit it, and the guard finds them by it. */
function openMarkerFile(): number {
  const path = join(tmpdir(), `etcd-lock-${randomUUID()}`);
  const descriptor = openSync(path, "wx", 0o600);
  unlinkSync(path);
  return descriptor;
}

/** The connection to hold-lock.py. */
export interface LockChannel {
  readonly host: string;
  readonly send: (line: string) => void;
  /** Closes the connection without unlocking. */
  readonly close: (exitCode: number) => void;
  /** Called when the program and its children have ended under the lock. */
  readonly onChange: () => void;
}

export type LockedProgramState = "waiting" | "running" | { readonly exitCode: number };

export class LockedProgram {
  readonly #argv: readonly string[];
  readonly #channel: LockChannel;
  readonly #markerFile = openMarkerFile();
  #env: Record<string, string> | undefined;
  #probes: NodeJS.Timeout | undefined;
  #acquiredAt = 0;
  #heardAt = 0;
  #isInterrupted = false;
  /** The program's own exit code, known while its children may still run. */
  #programCode: number | undefined;
  /** Why the guard was told to end the program, or its children, before it unlocks. */
  #endReason: string | undefined;
  #guard: ChildProcess | undefined;
  /** Settles when the guard has exited, and its outcome is printed. */
  #guarded: Promise<void> = Promise.resolve();
  /** Why the program has to end, once that is so. */
  #loss: string | undefined;
  #exitCode: number | undefined;

  constructor(argv: readonly string[], channel: LockChannel) {
    this.#argv = argv;
    this.#channel = channel;
  }

  get state(): LockedProgramState {
    if (this.#exitCode !== undefined) return { exitCode: this.#exitCode };
    return this.#guard === undefined ? "waiting" : "running";
  }

  /** Undefined unless the program and its children have ended under the lock. */
  get exitCode(): number | undefined {
    return this.#exitCode;
  }

  /** Handles a message of hold-lock.py. */
  receive(text: string): void {
    const message = parseUnsanitizedJson(lockMessageSchema, text);
    if (this.#loss !== undefined || this.#exitCode !== undefined) return;
    this.#heardAt = performance.now();
    if (message.kind === "acquired" && this.#env === undefined) {
      this.#env = { ETCD_LOCK_KEY: message.key, ETCD_LOCK_REV: message.revision };
      this.#acquiredAt = performance.now();
      const probe = (): void => {
        this.#channel.send(`?${Math.floor(performance.now())}`);
      };
      this.#probes = setInterval(probe, probeIntervalMs).unref();
      probe();
    } else if (this.#isInterrupted && this.#guard === undefined) {
      this.#channel.send(`${exitCodes.failed}`);
    } else if (message.kind === "held" && this.#env !== undefined) {
      const leaseLeftMs = message.sentAt + 1000 * message.seconds - performance.now();
      const leftMs = leaseLeftMs - graceMs - safetyMarginMs;
      if (leftMs > 0) this.#runUntil(Date.now() + leftMs, this.#env);
    } else if (message.kind === "lost") {
      this.#giveUp(
        "its lock is lost: the lease has expired or was revoked, or the key was deleted",
      );
    } else if (message.kind === "etcdctlEnded") {
      this.#giveUp(`the etcdctl that held its lock on ${this.#channel.host} has ended`);
    } else if (!this.#guard && this.#heardAt - this.#acquiredAt > 1000 * probeTimeoutSeconds) {
      this.#giveUp("etcd has not confirmed its lock in time");
    }
  }

  /**
   * Keeps the program from starting, or ends it. One that runs gets Ctrl-C from the terminal, and
   * may take its time to clean up.
   */
  interrupt(signal: "SIGINT" | "SIGTERM"): void {
    this.#isInterrupted = true;
    if (this.#guard === undefined) return;
    if (signal === "SIGTERM" || this.#programCode !== undefined) {
      const code = this.#programCode ?? 128 + constants.signals[signal];
      this.#endAndUnlock(code, `this command got ${signal}`);
      return;
    }
    setTimeout(() => {
      if ((this.#programCode ?? this.#endReason ?? this.#loss) !== undefined) return;
      printProgress(
        `${this.#argv[0]} still runs, under its lock. Another Ctrl-C, or SIGTERM, ends it`,
      );
    }, interruptNoticeMs).unref();
  }

  /** Ends the program, if it still runs, and waits for that. Call it when the connection ends. */
  async end(reason: string): Promise<void> {
    this.#stop(reason);
    await this.#guarded;
  }

  #stop(reason: string): void {
    clearInterval(this.#probes);
    if (this.#exitCode !== undefined) return;
    this.#loss ??= reason;
    this.#guard?.stdin?.write("until 0\n");
  }

  #endAndUnlock(code: number, reason: string): void {
    this.#endReason ??= reason;
    this.#guard?.stdin?.write(`end ${code} ${reason}\n`);
  }

  #giveUp(reason: string, exitCode: number = exitCodes.failed): void {
    if (this.#guard === undefined)
      printProgress(`${this.#argv[0]} was not started, because ${reason}`);
    this.#stop(reason);
    this.#channel.close(exitCode);
  }

  #runUntil(time: number, env: Record<string, string>): void {
    const isFirst = this.#guard === undefined;
    const guard = (this.#guard ??= this.#startGuard(env["ETCD_LOCK_KEY"] ?? ""));
    guard.stdin?.write(`until ${time}\n`);
    if (!isFirst) return;
    const [file = "", ...args] = this.#argv;
    const unused = Array<"ignore">(markerDescriptor - 3).fill("ignore");
    const stdio = ["ignore", "inherit", "inherit", ...unused, this.#markerFile] as const;
    const reportStartFailure = (error: unknown): void => {
      const { code } = error as NodeJS.ErrnoException;
      printProgress(`${file} cannot be started on this machine: ${code}`);
      guard.stdin?.write(`done ${exitCodes.failed}\n`);
    };
    let child: ChildProcess;
    try {
      child = spawn(file, args, { env: { ...process.env, ...env }, stdio: [...stdio] });
    } catch (error) {
      // Node emits only the commonest errors, and throws the others.
      reportStartFailure(error);
      return;
    } finally {
      closeSync(this.#markerFile);
    }
    if (child.pid !== undefined) guard.stdin?.write(`pid ${child.pid}\n`);
    child.unref();
    // The guard may have been killed.
    guard.once("exit", () => child.kill("SIGKILL"));
    child.once("exit", (exitCode, signal) => {
      const code = exitCode ?? sshFailureExitCode;
      // A signal that has ended the program may be on its way to this process too.
      setImmediate(() => {
        this.#programCode = code;
        if (signal !== null || this.#isInterrupted) this.#endAndUnlock(code, "it was interrupted");
        else guard.stdin?.write(`done ${code}\n`);
      });
    });
    child.once("error", reportStartFailure);
  }

  /** The guard alone decides whether all has ended under the lock, and then prints the code. */
  #startGuard(key: string): ChildProcess {
    const [name = ""] = this.#argv;
    const guardArgs = [name, key, `${markerDescriptor}`, `${graceMs}`];
    const args = ["-e", readRemoteProgram("guard-program.cjs"), "--", ...guardArgs];
    // Node's types know which streams exist only for three descriptors.
    const guard = spawn(process.execPath, args, {
      stdio: ["pipe", "pipe", "inherit", this.#markerFile],
      detached: true,
    }) as ChildProcessByStdio<Writable, Readable, null>;
    guard.stdin.on("error", () => undefined);
    this.#guarded = Promise.all([readText(guard.stdout), once(guard, "exit")]).then(([code]) => {
      if (code === "") this.#reportEnded(guard.exitCode === 0);
      else this.#unlock(Number(code));
    });
    return guard;
  }

  #unlock(code: number): void {
    clearInterval(this.#probes);
    this.#exitCode = code;
    this.#channel.onChange();
    // etcdctl would exit with 255 too, which ssh uses for a lost connection.
    this.#channel.send(`${code === sshFailureExitCode ? 0 : code}`);
  }

  #reportEnded(hasEnded: boolean): void {
    if (this.#loss === undefined) {
      const { host } = this.#channel;
      if (this.#endReason !== undefined && !hasEnded) this.#giveUp(this.#endReason);
      else if (performance.now() - this.#heardAt < 1000 * (probeTimeoutSeconds - 5))
        this.#giveUp("etcd has not confirmed its lock in time");
      else {
        const cause = `${host}: the connection was lost, or this command was suspended`;
        printProgress(describeInterruption(cause));
        this.#giveUp(`${host} has not confirmed its lock in time`, sshFailureExitCode);
      }
    }
    const outcome = hasEnded
      ? "and its children were ended"
      : "or a child of it could not be ended, and may run on without the lock. It had to end";
    printProgress(`${this.#argv[0]} ${outcome}, because ${this.#loss}`);
  }
}
