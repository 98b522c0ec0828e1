/**
 * Connects to the machines with the system's ssh, through the bastion if there is one. Every host
 * key is pinned, and all temporary files are removed at the end.
 */

import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { text as readText } from "node:stream/consumers";
import { execa as execaAsIs, type Options } from "execa";
import { agentBinaryPath } from "../../../components/contract/names/machinePaths.ts";
import { sanitizeToOneLine, createEscapingTransform } from "../terminal/untrustedText.ts";
import { CommandRefusedError, UsageError } from "../terminal/errors.ts";
import { hasSshAccess, requireMember, type ClusterStackOutputs } from "../stack/outputs.ts";
import { commandContext } from "../stack/context.ts";
import { buildJumpHostArguments } from "../stack/jumpHost.ts";
import { exitCodes, printProgress } from "../terminal/output.ts";
import { describeInterruption } from "../terminal/interruption.ts";
import type { OutputRewriter } from "./etcdctlTrace.ts";
import { RefusedLogins } from "./refusedLogins.ts";
import {
  findDisconnectCause,
  findProgramCause,
  findSshCause,
  type SshOutcome,
} from "./sshErrors.ts";
import { bastionHostAlias, writeSshFiles } from "./sshFiles.ts";
import {
  buildFollowStatusCommand,
  encodeRemoteCommand,
} from "../../../components/contract/api/agentWire.ts";
import { withRetries } from "../../../components/contract/util/retry.ts";

// ssh starts the jump through the bastion with $SHELL, which may be `nologin`.
const execaWithPosixShell = execaAsIs({ env: { SHELL: "/bin/sh" } });

/** The result of a remote program. Its output is untrusted: sanitize it before printing. */
export interface RemoteCommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly timedOut: boolean;
  /** Why the login was refused or could not be tried, with the remedy. */
  readonly loginProblem?: string | undefined;
  /** Whether ssh failed after the login, so that the program may have run in part or in full. */
  readonly isConnectionLost?: boolean;
}

/** Lets the caller of `interactive` exchange messages with the remote command. */
export interface InteractiveSshOptions {
  /** Replaces the terminal's standard input. Ctrl-C then does not reach ssh: use `cancel`. */
  readonly input?: Readable;
  readonly cancel?: AbortSignal;
  /** Gets each line of standard error, and yields those that are to be shown. */
  readonly filter?: (line: unknown) => Generator<string>;
  readonly rewrite?: OutputRewriter | undefined;
  /** The command is the user's, so exit code 255 may be its own. */
  readonly mayExitWith255?: boolean;
}

type OutputListener = (stream: "stdout" | "stderr", chunk: Buffer | string) => void;

/** The exit code of ssh when ssh itself failed. */
export const sshFailureExitCode = 255;

/** Length limit for one line of an agent's output; valid lines are far shorter. */
const maxAgentLineLength = 64 * 1024;

/** How long the other connections wait for the first login to the bastion or the jump host. */
const firstLoginWaitMs = 3000;

/** Makes ssh create the file in `$ETCD_LOGGED_IN` once it has logged in. */
const loginMarkerOptions = ["-oPermitLocalCommand=yes", `-oLocalCommand=: >"$ETCD_LOGGED_IN"`];

/** Whether sshd closed the connection before the login, as it does under too many connections. */
function wasDroppedBeforeLogin({ code, stderr }: RemoteCommandResult): boolean {
  // When ssh itself rejects the bastion, the connection to the member is closed in the same way.
  if (stderr.includes("Host key verification failed")) return false;
  return code === sshFailureExitCode && stderr.includes("kex_exchange_identification");
}

function buildRefusedResult(loginProblem: string): RemoteCommandResult {
  return {
    code: sshFailureExitCode,
    stdout: "",
    stderr: loginProblem,
    timedOut: false,
    loginProblem,
  };
}

/**
 * SSH access to a cluster's machines. Its folder holds the private key, and is removed when the
 * process exits, even if it is killed.
 */
export class SshSession {
  readonly folder: string;
  readonly jumpHost: string | undefined = commandContext.selection.jumpHost;
  readonly refusals: RefusedLogins;
  private firstLogin: Promise<void> | undefined;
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
    this.folder = writeSshFiles(stack, this.jumpHost);
    this.refusals = new RefusedLogins(stack, this.folder);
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

  /** Returns why no login to this host may be tried now, if so. */
  private async findRefusal(host: string): Promise<string | undefined> {
    await (this.firstLogin ??= this.tryFirstHop());
    return this.refusals.findReason(host);
  }

  /** A person's key may be locked. One login finds that out, in place of one for each member. */
  private async tryFirstHop(): Promise<void> {
    const { jumpHost, stack } = this;
    const options = { reject: false, stdin: "ignore", timeout: firstLoginWaitMs } as const;
    const logIn = async (args: string[]) => execaWithPosixShell("ssh", [...args, "true"], options);
    if (jumpHost !== undefined) {
      const { exitCode, stderr, timedOut } = await logIn(buildJumpHostArguments(jumpHost));
      if (exitCode !== sshFailureExitCode || timedOut) return;
      const cause = explainRemoteFailure({ code: exitCode, stdout: "", stderr, timedOut });
      const remedy = "plain ssh must log in there without a question; `ssh-add` unlocks a key";
      this.refusals.add(bastionHostAlias, `--jump-host ${jumpHost}: ${cause} (${remedy})`);
    } else if (stack.operator !== undefined && stack.bastionHost !== "") {
      const { exitCode, stderr } = await logIn(this.buildSshArguments(bastionHostAlias));
      this.refusals.noteExit(bastionHostAlias, exitCode, stderr);
    }
  }

  /**
   * Lets the connections that `work` opens share one login to the bastion. If that login is slow,
   * or fails for another reason than the key, they log in by themselves and report their own errors.
   */
  async withSharedBastion<T>(work: () => Promise<T>): Promise<T> {
    if (this.stack.bastionHost === "" || this.jumpHost !== undefined) return work();
    const options = ["-MN", "-oPermitLocalCommand=yes", "-oLocalCommand=echo"];
    // The shell ends its own process group when its input closes, even if this process is killed.
    const script = 'ssh "$@" & exec >&- 2>&-; read -r _; kill 0';
    const master = spawn(
      "/bin/sh",
      ["-c", script, "sh", ...this.buildSshArguments(bastionHostAlias, ...options)],
      {
        detached: true,
        stdio: "pipe",
        env: { ...process.env, SHELL: "/bin/sh" },
      },
    );
    const failure = readText(master.stderr).then((stderr) => {
      this.refusals.noteExit(bastionHostAlias, sshFailureExitCode, stderr);
    });
    const signal = AbortSignal.timeout(firstLoginWaitMs);
    await Promise.race([once(master.stdout, "data", { signal }), failure]).catch(() => undefined);
    this.firstLogin ??= Promise.resolve();
    return work().finally(() => master.stdin.destroy());
  }

  /**
   * Passes on each line of a member's status, over one connection. Returns why the connection
   * ended. Throws if every member refuses the key.
   */
  async followStatus(member: string, onOutput: (line: string) => void): Promise<string> {
    const refusal = await this.findRefusal(member);
    this.refusals.throwIfAllRefused();
    if (refusal !== undefined) return refusal;
    const command = buildFollowStatusCommand(this.stack.operator?.role === "viewer");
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
    return this.explainEnd(member, await child);
  }

  private explainEnd(member: string, result: SshOutcome): string {
    const { exitCode: code = sshFailureExitCode, stderr } = result;
    return (
      this.refusals.noteStartFailure(result) ??
      this.refusals.noteExit(member, code, stderr) ??
      explainRemoteFailure({ code, stdout: "", stderr, timedOut: false })
    );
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
    const failure = child.then((result) => {
      end();
      return this.explainEnd(member, result);
    });
    const reason = await Promise.race([once(child.stdout, "data").then(() => undefined), failure]);
    if (reason !== undefined) throw new Error(`${member}: ${reason}`);
  }

  /**
   * Runs a command on a host with a timeout, and collects its output. Retries when sshd has too
   * many connections. The callback gets the output as it arrives.
   */
  async run(
    host: string,
    command: string,
    timeoutSeconds: number,
    onOutput?: OutputListener,
  ): Promise<RemoteCommandResult> {
    const pausesMs = [500, 1000, 1500, 2000].map((ms) => ms * (1 + Math.random()));
    return withRetries({ pausesMs, isPending: wasDroppedBeforeLogin }, async () => {
      const refusal = await this.findRefusal(host);
      if (refusal !== undefined) return buildRefusedResult(refusal);
      const outcome = await this.runOnce(host, command, timeoutSeconds, onOutput);
      const newRefusal = this.refusals.noteExit(host, outcome.code, outcome.stderr);
      return newRefusal === undefined ? outcome : buildRefusedResult(newRefusal);
    });
  }

  private async runOnce(
    host: string,
    command: string,
    timeoutSeconds: number,
    onOutput?: OutputListener,
  ) {
    const marker = join(this.folder, `logged-in-${randomUUID()}`);
    const options = {
      env: { ETCD_LOGGED_IN: marker },
      reject: false,
      stdin: "ignore",
      timeout: timeoutSeconds * 1000,
      maxBuffer: 64 * 1024 * 1024,
    } satisfies Options;
    const args = [...this.buildSshArguments(host, ...loginMarkerOptions), command];
    const child = execaWithPosixShell("ssh", args, options);
    for (const name of ["stdout", "stderr"] as const)
      child[name].on("data", (chunk: Buffer | string) => onOutput?.(name, chunk));
    const result = await child;
    const startFailure = this.refusals.noteStartFailure(result);
    if (startFailure !== undefined) return buildRefusedResult(startFailure);
    const { exitCode, stdout, stderr, timedOut, isMaxBuffer } = result;
    const hasFailed = (exitCode ?? sshFailureExitCode) === sshFailureExitCode;
    const isConnectionLost = hasFailed && !timedOut && !isMaxBuffer && existsSync(marker);
    return { code: exitCode ?? -1, stdout, stderr, timedOut, isConnectionLost };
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
    { input, cancel, filter, rewrite, mayExitWith255 = false }: InteractiveSshOptions = {},
  ): Promise<number> {
    const refusal = await this.findRefusal(host);
    if (refusal !== undefined) {
      printProgress(refusal);
      return sshFailureExitCode;
    }
    const isFile = typeof output === "object";
    // sshd gives a viewer no terminal.
    const wantsTerminal = !isFile && !input && this.stack.operator?.role !== "viewer";
    const isTerminal = process.stdin.isTTY && process.stdout.isTTY && wantsTerminal;
    const options = [
      isTerminal ? "-t" : "-T",
      ...Object.keys(variables).map((name) => `-oSendEnv=${name}`),
      ...loginMarkerOptions,
    ];
    const words = command === undefined ? [] : [command];
    const transforms = [
      ...(rewrite ? [rewrite] : []),
      ...(output === "printable" ? [createEscapingTransform(isTerminal)] : []),
    ];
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
        stdout: isFile ? output : transforms.length === 0 ? "inherit" : [...transforms, "inherit"],
        stderr: [...(filter ? [filter] : []), createEscapingTransform(isTerminal), "inherit"],
      },
    );
    if (child.stdin) input?.pipe(child.stdin);
    let stderr = "";
    child.stderr.on("data", (chunk: Uint8Array) => {
      if (!this.hasLoggedIn(host)) stderr += Buffer.from(chunk).toString();
    });
    const result = await child;
    const { exitCode = sshFailureExitCode, code, originalMessage = "" } = result;
    const problem =
      this.refusals.noteStartFailure(result) ?? this.refusals.noteExit(host, exitCode, stderr);
    if (problem !== undefined) printProgress(problem);
    else if (isFile && code !== undefined && !result.isCanceled) {
      // ssh exits with 0 if it has passed everything on before the write fails.
      printProgress(`${output.file} cannot be written on this machine: ${originalMessage}`);
      return exitCodes.failed;
    } else if (exitCode === sshFailureExitCode && !result.isCanceled && this.hasLoggedIn(host)) {
      const other = mayExitWith255 ? ", or the command itself has ended with 255" : "";
      printProgress(describeInterruption(`${host}: ${connectionLostText}${other}`));
    }
    return exitCode;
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
      this.refusals.throwIfAllRefused();
      answers.push(`${host}: ${explainRemoteFailure(outcome)}`);
    }
    throw new Error(`no machine can be reached by SSH:\n  ${answers.join("\n  ")}`);
  }
}

const connectionLostText = "the connection was lost";

/** Why a remote program failed, in one line. */
export function explainRemoteFailure(outcome: RemoteCommandResult): string {
  if (outcome.timedOut) return "no answer in time";
  if (outcome.isConnectionLost === true) {
    // A silent ssh leaves the program's own last line, which says nothing about the connection.
    const cause = sanitizeToOneLine(findDisconnectCause(outcome.stderr));
    return cause === "" ? connectionLostText : `${connectionLostText} (${cause})`;
  }
  const findCause = outcome.code === sshFailureExitCode ? findSshCause : findProgramCause;
  return sanitizeToOneLine(findCause(outcome.stderr)) || `ended with ${outcome.code}`;
}
