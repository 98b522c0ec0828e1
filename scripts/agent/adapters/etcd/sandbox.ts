/**
 * Runs a separate etcd on a copy of the data. It has no network, its sockets are files in its
 * folder, and it ends with the process that started it.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { totalmem } from "node:os";
import { join } from "node:path";

import { lowPriorityPrefix, type ProgramResult } from "../os/process.ts";
import { extractErrorOutput } from "../../cluster/etcdOutput.ts";
import { findFatalLine, type FatalLine } from "../../cluster/fatalLine.ts";
import { withReadAhead } from "../datadir/preload.ts";

/** Advertised URLs need ports, but nothing listens on them. */
export const sandboxPeerUrl = "http://127.0.0.1:2380";

/** Enough for a fatal line that quotes the largest request. */
const keptOutputLength = 2 ** 22;

const isolationPrefix = ["unshare", "--net", "--", "setpriv", "--pdeathsig", "KILL", "--"];

/** etcd's garbage must leave room for the member's own etcd, and for the page cache. */
function computeGoMemoryLimit(): string {
  const bytes = Math.min(process.constrainedMemory() || Infinity, totalmem());
  return String(Math.floor(0.4 * bytes));
}

export interface SandboxFolders {
  readonly dataDirectory: string;
  /** Folder for the sockets, and the process's working directory. */
  readonly folder: string;
  /** The folder with the etcd program. */
  readonly etcdFolder: string;
}

interface SandboxOptions extends SandboxFolders {
  readonly name: string;
  readonly flags: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** For a test whose data is discarded: etcd has the lowest priority, and is killed at the end. */
  readonly isDrill?: boolean;
}

/** etcd exited by itself. Quotes its error, or the first line of a panic without the stack. */
export class SandboxExitError extends Error {
  readonly ran: Pick<ProgramResult, "code" | "stderr">;
  readonly fatal: FatalLine | undefined;

  constructor(code: number | null, signal: string | null, stderr: string) {
    const lines = stderr.trim().split("\n");
    const fatal = findFatalLine(lines);
    // etcd's other log lines may quote clients' data, and this message reaches viewers.
    const plain = lines.filter((line) => !line.includes('":'));
    const reason = fatal?.text ?? plain.slice(-2).map(extractErrorOutput).join("; ").slice(0, 1000);
    super(`etcd ended with ${code ?? signal ?? "?"}: ${reason}`);
    this.fatal = fatal;
    // Lines before the fatal one may say "permission denied" of a client's request.
    this.ran = { code: code ?? -1, stderr: fatal?.unquoted ?? extractErrorOutput(stderr) };
  }
}

/** Runs etcd during `use`. If etcd exits, the signal aborts, and the exit is thrown as the cause. */
export async function withSandboxedEtcd<T>(
  options: SandboxOptions,
  use: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const [program = "", ...args] = [
    ...(options.isDrill === true ? lowPriorityPrefix : []),
    ...isolationPrefix,
    join(options.etcdFolder, "etcd"),
    `--name=${options.name}`,
    `--data-dir=${options.dataDirectory}`,
    "--log-level=warn",
    "--advertise-client-urls=http://127.0.0.1:2379",
    "--listen-peer-urls=unix://peer.sock",
    `--initial-advertise-peer-urls=${sandboxPeerUrl}`,
    `--initial-cluster=${options.name}=${sandboxPeerUrl}`,
    // Disable the quota, because a NOSPACE alarm would stop a replay.
    "--quota-backend-bytes=-1",
    // No fsync is needed: after a power failure the copy is made again.
    "--unsafe-no-fsync",
    ...options.flags,
  ];
  const child = spawn(program, args, {
    cwd: options.folder,
    env: { PATH: process.env["PATH"], GOMEMLIMIT: computeGoMemoryLimit(), ...options.env },
    stdio: ["ignore", "ignore", "pipe"],
  });
  let output = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    output += text;
    // Keep only the last lines, which say why etcd exited. Half a line may begin inside a value.
    if (output.length > 2 * keptOutputLength)
      output = output.slice(output.lastIndexOf("\n", output.length - keptOutputLength) + 1);
  });
  const exit = new AbortController();
  const abort = exit.abort.bind(exit);
  const ended = once(child, "close").then(() => {
    abort(new SandboxExitError(child.exitCode, child.signalCode, output));
  }, abort);
  try {
    return await withReadAhead(
      join(options.dataDirectory, "member", "snap", "db"),
      use(exit.signal),
    );
  } catch (error) {
    throw exit.signal.reason ?? error;
  } finally {
    if (child.pid !== undefined) child.kill(options.isDrill === true ? "SIGKILL" : "SIGTERM");
    const late = setTimeout(() => child.kill("SIGKILL"), 60_000);
    await ended;
    clearTimeout(late);
  }
}
