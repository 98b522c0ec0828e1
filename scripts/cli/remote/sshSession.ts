/**
 * Connects to the machines with the system's ssh, through the bastion if there is one. Every host
 * key is pinned, and all temporary files are removed at the end.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { execa as execaAsIs, type Options } from "execa";
import type { z } from "zod";
import { agentBinaryPath } from "../../../components/contract/machinePaths.ts";
import {
  sanitizeToOneLine,
  parseSanitizedJson,
  escapeControlCharacters,
} from "../terminal/untrustedText.ts";
import { CommandRefusedError, UsageError } from "../terminal/errors.ts";
import { hasSshAccess, requireMember, type ClusterStackOutputs } from "../stack/outputs.ts";
import { bastionHostAlias, writeSshFiles } from "./sshFiles.ts";
import { encodeRemoteCommand, repeatArgv } from "../../../components/contract/agentWire.ts";
import { withRetries } from "../../../components/contract/retry.ts";

// ssh starts the jump through the bastion with $SHELL, which may be `nologin`.
const execaWithPosixShell = execaAsIs({ env: { SHELL: "/bin/sh" } });

/** The result of a remote program. Its output is untrusted: sanitize it before printing. */
export interface RemoteCommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly timedOut: boolean;
}

/** Lets the caller of `interactive` exchange messages with the remote command. */
export interface InteractiveSshOptions {
  /** Replaces the terminal's standard input. Ctrl-C then does not reach ssh: use `cancel`. */
  readonly input?: Readable;
  readonly cancel?: AbortSignal;
  /** Gets each line of standard error, and yields those that are to be shown. */
  readonly filter?: (line: unknown) => Generator<string>;
}

/** The exit code of ssh when ssh itself failed. */
export const sshFailureExitCode = 255;

/** Length limit for one line of an agent's output; valid lines are far shorter. */
const maxAgentLineLength = 64 * 1024;

/** Whether sshd closed the connection before the login, as it does under too many connections. */
function wasDroppedBeforeLogin({ code, stderr }: RemoteCommandResult): boolean {
  return code === sshFailureExitCode && stderr.includes("kex_exchange_identification");
}

/**
 * SSH access to a cluster's machines. Its folder holds the private key, and is removed when the
 * process exits, even if it is killed.
 */
export class SshSession {
  readonly folder: string;
  private readonly stack: ClusterStackOutputs;
  private readonly config: string;

  /** @param role the least role of a named operator that the command works with */
  constructor(stack: ClusterStackOutputs, role: "viewer" | "admin" = "admin") {
    if (!hasSshAccess(stack))
      throw new UsageError("this needs SSH: add --operator NAME, with your name in `operators`");
    if (role === "admin" && stack.operator !== undefined && stack.operator.role !== "admin") {
      throw new CommandRefusedError(
        `this needs the role admin, and ${stack.operator.name} is a ${stack.operator.role}`,
      );
    }
    this.stack = stack;
    this.folder = writeSshFiles(stack);
    this.config = join(this.folder, "config");
  }

  /** Builds ssh's arguments. Throws unless the host is the bastion or a member of the stack. */
  buildSshArguments(host: string, ...options: readonly string[]): string[] {
    if (host === bastionHostAlias && this.stack.bastionHost === "") {
      throw new Error("there is no bastion: members are reached directly");
    }
    const name =
      host === bastionHostAlias ? bastionHostAlias : requireMember(this.stack, host).name;
    return ["-F", this.config, ...options, "--", name];
  }

  /**
   * Lets the connections that `work` opens share one login to the bastion. If that login fails or
   * takes over a second, they log in by themselves and report their own errors.
   */
  async withSharedBastion<T>(work: () => Promise<T>): Promise<T> {
    if (this.stack.bastionHost === "") return work();
    const options = ["-MN", "-oPermitLocalCommand=yes", "-oLocalCommand=echo"];
    // The shell ends its own process group when its input closes, even if this process is killed.
    const script = 'ssh "$@" & exec >&-; read -r _; kill 0';
    const master = spawn(
      "/bin/sh",
      ["-c", script, "sh", ...this.buildSshArguments(bastionHostAlias, ...options)],
      {
        detached: true,
        stdio: ["pipe", "pipe", "ignore"],
        env: { ...process.env, SHELL: "/bin/sh" },
      },
    );
    const signal = AbortSignal.timeout(1000);
    await once(master.stdout, "readable", { signal }).catch(() => undefined);
    return work().finally(() => master.stdin.destroy());
  }

  /**
   * Runs an agent command every two seconds over one connection, and passes on the last line of
   * each run. Returns why the connection ended.
   */
  async repeat(
    member: string,
    args: readonly string[],
    onOutput: (line: string) => void,
  ): Promise<string> {
    const command = encodeRemoteCommand([...repeatArgv, agentBinaryPath, ...args], { root: true });
    const child = execaWithPosixShell("ssh", [...this.buildSshArguments(member), command], {
      reject: false,
      stdin: "ignore",
      buffer: { stdout: false },
      maxBuffer: 64 * 1024,
    });
    let rest = "";
    child.stdout.setEncoding("utf8").on("data", (chunk: string) => {
      const lines = `${rest}${chunk}`.split("\n");
      rest = lines.pop() ?? "";
      if (rest.length > maxAgentLineLength) child.kill();
      const last = lines.at(-1);
      if (last !== undefined) onOutput(last);
    });
    const { exitCode = sshFailureExitCode, stderr } = await child;
    return explainRemoteFailure({ code: exitCode, stdout: "", stderr, timedOut: false });
  }

  /**
   * Starts an agent command that runs as long as it gets heartbeats, and returns after its first
   * line of output. The command stops when the signal is aborted or this process exits.
   */
  async keep(member: string, args: readonly string[], signal: AbortSignal): Promise<void> {
    const command = encodeRemoteCommand([agentBinaryPath, ...args], { root: true });
    // Detach ssh, so that it outlives this process long enough to forward the end of input.
    const options = {
      reject: false,
      cleanup: false,
      detached: true,
      maxBuffer: maxAgentLineLength,
    };
    const child = execaWithPosixShell("ssh", [...this.buildSshArguments(member), command], options);
    const heartbeat = setInterval(() => child.stdin.write("\n"), 4000);
    const end = (): void => {
      clearInterval(heartbeat);
      child.stdin.end();
    };
    signal.addEventListener("abort", end);
    const failure = child.then(({ exitCode = sshFailureExitCode, stderr }) => {
      end();
      return explainRemoteFailure({ code: exitCode, stdout: "", stderr, timedOut: false });
    });
    const reason = await Promise.race([once(child.stdout, "data").then(() => undefined), failure]);
    if (reason !== undefined) throw new Error(`${member}: ${reason}`);
  }

  /**
   * Runs a command on a host with a timeout, and collects its output. Retries when sshd has too
   * many connections. The callback gets standard error as it arrives.
   */
  async run(
    host: string,
    command: string,
    timeoutSeconds: number,
    onOutput?: (text: string) => void,
  ): Promise<RemoteCommandResult> {
    const pausesMs = [500, 1000, 1500, 2000].map((ms) => ms * (1 + Math.random()));
    return withRetries({ pausesMs, isPending: wasDroppedBeforeLogin }, () =>
      this.runOnce(host, command, timeoutSeconds, onOutput),
    );
  }

  private async runOnce(
    host: string,
    command: string,
    timeoutSeconds: number,
    onOutput?: (text: string) => void,
  ) {
    const options = {
      reject: false,
      stdin: "ignore",
      timeout: timeoutSeconds * 1000,
      maxBuffer: 64 * 1024 * 1024,
    } satisfies Options;
    const child = execaWithPosixShell("ssh", [...this.buildSshArguments(host), command], options);
    child.stderr.on("data", (chunk: Buffer | string) => onOutput?.(chunk.toString()));
    const result = await child;
    if (result.code === "ENOENT") {
      return {
        code: sshFailureExitCode,
        stdout: "",
        stderr: "ssh is not on the PATH",
        timedOut: false,
      };
    }
    return {
      code: result.exitCode ?? -1,
      stdout: result.stdout,
      stderr: result.stderr,
      timedOut: result.timedOut,
    };
  }

  /**
   * Runs a command, or a shell, on a host with this terminal's input and output. Returns its exit
   * code.
   *
   * @param output `printable` escapes control characters; `raw` passes bytes unchanged; or a file
   * @param variables for the command's environment; sshd and sudo pass on names that begin with
   * `LC_`
   */
  async interactive(
    host: string,
    command: string | undefined,
    output: "printable" | "raw" | { readonly file: string },
    variables: Readonly<Record<string, string>> = {},
    { input, cancel, filter }: InteractiveSshOptions = {},
  ): Promise<number> {
    const isFile = typeof output === "object";
    // sshd gives a viewer no terminal.
    const wantsTerminal = !isFile && !input && this.stack.operator?.role !== "viewer";
    const isTerminal = process.stdin.isTTY && process.stdout.isTTY && wantsTerminal;
    const options = [
      isTerminal ? "-t" : "-T",
      ...Object.keys(variables).map((name) => `-oSendEnv=${name}`),
      "-oPermitLocalCommand=yes",
      `-oLocalCommand=touch "$ETCD_LOGGED_IN"`,
    ];
    const words = command === undefined ? [] : [command];
    const child = execaWithPosixShell(
      "ssh",
      [...this.buildSshArguments(host, ...options), ...words],
      {
        env: { ...variables, ETCD_LOGGED_IN: join(this.folder, `logged-in-${host}`) },
        reject: false,
        // Without this, execa would also keep the whole output in memory, and cut it off at 100 MB.
        buffer: false,
        detached: input !== undefined,
        ...(cancel && { cancelSignal: cancel }),
        stdin: input === undefined ? "inherit" : "pipe",
        stdout: isFile
          ? output
          : output === "raw"
            ? "inherit"
            : [createEscapingTransform(isTerminal), "inherit"],
        stderr: [...(filter ? [filter] : []), createEscapingTransform(isTerminal), "inherit"],
      },
    );
    if (child.stdin) input?.pipe(child.stdin);
    return (await child).exitCode ?? sshFailureExitCode;
  }

  /** Whether `interactive` has logged in to a host. If not, its command has certainly not run. */
  hasLoggedIn(host: string): boolean {
    return existsSync(join(this.folder, `logged-in-${host}`));
  }

  /** Returns the first host that accepts an SSH login; otherwise throws with every host's error. */
  async reachable(hosts: readonly string[]): Promise<string> {
    const answers: string[] = [];
    for (const host of hosts) {
      const outcome = await this.run(host, "true", 15);
      if (outcome.code === 0) return host;
      answers.push(`${host}: ${explainRemoteFailure(outcome)}`);
    }
    throw new Error(`no machine can be reached by SSH:\n  ${answers.join("\n  ")}`);
  }
}

/** Escapes control characters in a stream. A terminal that ssh has put in raw mode needs CRLF. */
function createEscapingTransform(isTerminal: boolean) {
  const decoder = new TextDecoder();
  const lineEnd = isTerminal ? "\r\n" : "\n";
  return {
    *transform(chunk: unknown) {
      const text = decoder.decode(chunk as Uint8Array, { stream: true });
      yield escapeControlCharacters(text).replaceAll("\n", lineEnd);
    },
    binary: true,
  };
}

/** Returns the agent's parsed JSON output, or a one-line error message. */
export function parseAgentAnswer<T extends object>(
  outcome: RemoteCommandResult,
  schema: z.ZodType<T>,
  parse: typeof parseSanitizedJson = parseSanitizedJson,
): T | string {
  if (outcome.code !== 0 || outcome.timedOut) return explainRemoteFailure(outcome);
  try {
    return parse(schema, outcome.stdout);
  } catch {
    return `the agent's output cannot be read: ${sanitizeToOneLine(outcome.stdout.slice(0, 200))}`;
  }
}

/** Why a remote program failed, in one line. */
export function explainRemoteFailure(outcome: RemoteCommandResult): string {
  if (outcome.timedOut) return "no answer in time";
  const lines = outcome.stderr.trim().split("\n");
  // When the connection to the bastion fails, ssh's last line only says that the connection was
  // closed.
  const cause = lines.find((line) => /^Host key verification failed|Permission denied/.test(line));
  const last = (outcome.code === sshFailureExitCode ? cause : undefined) ?? lines.at(-1) ?? "";
  return last === "" ? `ended with ${outcome.code}` : sanitizeToOneLine(last);
}
