/** Runs programs. */

import { spawn } from "node:child_process";

export interface ProgramResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs a program without a shell, with a time limit. A non-zero exit code does not throw; a program
 * that was killed has -1.
 */
export async function runProgram(
  file: string,
  args: readonly string[],
  options: { readonly timeoutSeconds?: number; readonly signal?: AbortSignal | undefined } = {},
): Promise<ProgramResult> {
  const child = spawn(file, args, {
    stdio: ["ignore", "pipe", "pipe"],
    timeout: (options.timeoutSeconds ?? 30) * 1000,
    killSignal: "SIGKILL",
    signal: options.signal,
  });
  const stdout: Buffer[] = [];
  const stderr: Buffer[] = [];
  child.stdout.on("data", (chunk: Buffer) => stdout.push(chunk));
  child.stderr.on("data", (chunk: Buffer) => stderr.push(chunk));
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (code) => {
      resolve({
        code: code ?? -1,
        stdout: Buffer.concat(stdout).toString(),
        stderr: Buffer.concat(stderr).toString(),
      });
    });
  });
}

/** Messages that show that the machine has failed, not the program's input. */
const machineFailurePatterns = [
  /no space left on device|disk quota exceeded|read-only file system|input\/output error/i,
  /out of memory|cannot allocate memory|resource temporarily unavailable|too many open files/i,
  /no such file or directory|permission denied|operation not permitted/i,
];

/** A program that failed, with all its output. */
export class ProgramFailed extends Error {
  readonly ran: ProgramResult;

  constructor(what: string, ran: ProgramResult) {
    const output = ran.stderr.trim().slice(0, 500);
    // Search all of stderr, because the cause may follow a long stack trace.
    const cause = machineFailurePatterns
      .map((each) => each.exec(ran.stderr)?.[0])
      .find((each) => each !== undefined);
    const why = cause === undefined || output.includes(cause) ? "" : ` (${cause})`;
    super(`${what} ended with ${ran.code}${why}${output === "" ? "" : `: ${output}`}`);
    this.ran = ran;
  }
}

/**
 * Whether a program failed because of its input, and not because it was killed, timed out, or the
 * machine failed.
 */
export function isInputFailure({ code, stderr }: Pick<ProgramResult, "code" | "stderr">): boolean {
  return code > 0 && code < 126 && !machineFailurePatterns.some((cause) => cause.test(stderr));
}

/** Runs a program and returns its stdout. A non-zero exit code throws an error with its stderr. */
export async function runOrThrow(
  file: string,
  args: readonly string[],
  options: Parameters<typeof runProgram>[2] = {},
): Promise<string> {
  const ran = await runProgram(file, args, options);
  if (ran.code !== 0) {
    throw new ProgramFailed(`${file} ${args[0] ?? ""}`.trim(), ran);
  }
  return ran.stdout;
}

/**
 * The lowest CPU priority, because a backup is never urgent. Its systemd unit limits its write
 * rate.
 */
export const lowPriorityPrefix = ["nice", "-n", "19"] as const;

export async function runAtLowPriority(
  program: string,
  args: readonly string[],
  timeoutSeconds: number,
  signal?: AbortSignal,
): Promise<string> {
  const [first, ...rest] = lowPriorityPrefix;
  return runOrThrow(first, [...rest, program, ...args], { timeoutSeconds, signal });
}
