/** `etcdctl`: runs etcdctl on a member, forwarding local input, signals, files and programs. */

import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync, renameSync } from "node:fs";
import { constants } from "node:os";
import { PassThrough } from "node:stream";
import { execa } from "execa";
import { z } from "zod";
import {
  pkiFiles,
  backupLockPath,
  getEtcdInstallDir,
  snapshotSaveMarker,
  dataVolumeMountPoint,
} from "../../../components/contract/names/machinePaths.ts";
import { tcpPorts } from "../../../components/contract/names/ports.ts";
import {
  buildLockOwnerKey,
  updateLockKey,
  updateLockTtlSeconds,
} from "../../../components/contract/names/updateLock.ts";
import {
  packCommandIntoVariables,
  parseEtcdctlArguments,
  type EtcdctlInvocation,
} from "../remote/etcdctlArguments.ts";
import { buildEtcdctlReport } from "../remote/etcdctlReport.ts";
import { buildTracedCommand, createTraceRewriter, planWriteTrace } from "../remote/etcdctlTrace.ts";
import {
  buildLockArguments,
  LockedProgram,
  warnIfLockTtlIsRaised,
} from "../remote/lockedProgram.ts";
import { verifySavedSnapshot } from "../remote/savedSnapshot.ts";
import { SshSession, sshFailureExitCode } from "../remote/sshSession.ts";
import { commandContext } from "../stack/context.ts";
import { requireMember, findClientTls, type ClusterStackOutputs } from "../stack/outputs.ts";
import { addStackFlagsToCommands } from "../stack/suggestedCommands.ts";
import { decodeText } from "../terminal/decodeText.ts";
import { describeInterruption, setInterruptionReport } from "../terminal/interruption.ts";
import { ignoreClosedStdout, UsageError } from "../terminal/errors.ts";
import { printResult, printProgress } from "../terminal/output.ts";
import { withPartialFile } from "../terminal/partialFile.ts";
import { parseUnsanitizedJson, escapeControlCharacters } from "../terminal/untrustedText.ts";
import { encodeRemoteCommand } from "../../../components/contract/api/agentWire.ts";
import { readRemoteProgram } from "../terminal/installation.ts";
import { openCluster } from "../remote/openCluster.ts";

const formatEndpoint = (address: string): string => `https://${address}:${tcpPorts.client}`;

/**
 * Returns the endpoint and TLS flags that the user did not give. They cannot be ETCDCTL_ variables,
 * because etcdctl refuses a setting given both ways, and cannot always be added, because a repeated
 * `--endpoints` adds to the list.
 */
export function buildDefaultEtcdctlFlags(
  { flags }: EtcdctlInvocation,
  addresses: readonly string[],
): string[] {
  const defaults = {
    "--endpoints=": addresses.map(formatEndpoint).join(","),
    "--cacert=": pkiFiles.clientCa,
    "--cert=": pkiFiles.agentCertificate,
    "--key=": pkiFiles.agentKey,
  };
  return Object.entries(defaults)
    .filter(([name]) => !flags.some((flag) => flag.startsWith(name)))
    .map(([name, value]) => name + value);
}

/** The programs in scripts/machine/remote prefix the lines that are meant for this process. */
const controlLinePrefix = "etcd-cluster-message:";

/** A download that makes no progress for this long is given up, to free its space on the volume. */
const maxStallSeconds = 45;

const heartbeatIntervalMs = 10_000;

/** run-etcdctl.py stops etcdctl after this long without a heartbeat. */
const heartbeatTimeoutSeconds = 40;

/** Wraps `etcdctl snapshot save`, given without a file name, so that it writes to stdout. */
export function buildSnapshotCommand(
  runEtcdctlCommand: readonly string[],
  member: string,
  { volume = dataVolumeMountPoint, lock = backupLockPath, stallSeconds = maxStallSeconds } = {},
): string[] {
  const program = ["python3", "-c", readRemoteProgram("save-snapshot.py"), snapshotSaveMarker];
  return [...program, member, lock, volume, `${stallSeconds}`, ...runEtcdctlCommand];
}

/**
 * Wraps `etcdctl defrag` so that it waits for each member, and only then goes on to the next.
 *
 * @param members the members' names by endpoint
 * @param host the member in whose name the turn is taken for any other endpoint
 */
export function buildDefragCommand(
  etcdctl: readonly string[],
  defaults: readonly string[],
  { flags: typed, readsInput }: EtcdctlInvocation,
  members: Readonly<Record<string, string>>,
  host: string,
): string[] {
  const hasTimeout = [...etcdctl, ...typed].some((word) =>
    /^(--command-timeout|ETCDCTL_COMMAND_TIMEOUT)=/.test(word),
  );
  const flags = [...defaults, ...typed, ...(hasTimeout ? [] : ["--command-timeout=1h"])];
  const named = flags.flatMap((flag) => /^--endpoints=(.+)/s.exec(flag)?.[1]?.split(",") ?? []);
  const isForAll = flags.some((flag) => /^--cluster(=(true|t|1))?$/i.test(flag));
  const others = flags.filter((flag) => !/^--(endpoints|cluster)(=|$)/.test(flag));
  const endpoints = isForAll ? Object.keys(members) : named;
  const turn = {
    key: updateLockKey,
    ownerKey: buildLockOwnerKey(updateLockKey),
    ttlSeconds: updateLockTtlSeconds,
  };
  const plan = JSON.stringify({ endpoints, members, host, turn, readsPassword: readsInput });
  return ["python3", "-c", readRemoteProgram("defragment.py"), plan, ...etcdctl, ...others];
}

const relayedVariablesSchema = z.record(z.string().regex(/^ETCD_WATCH_[A-Z_]+$/), z.string());

/** Runs the program of `watch` on this machine; returns its exit code. */
async function runLocalProgram(
  [file = "", ...args]: readonly string[],
  env: Record<string, string>,
): Promise<number> {
  const stdio = ["ignore", "inherit", "inherit"] as const;
  const { exitCode, signal, code } = await execa(file, args, { env, stdio, reject: false });
  if (exitCode !== undefined || signal !== undefined) return exitCode ?? 255;
  printProgress(`${file} cannot be started on this machine: ${code}`);
  return 1;
}

/**
 * Reads the local files that TLS flags name; a path that does not exist here is left to the member.
 * The operators' certificate replaces the agent's while valid, so etcd's log names the operator.
 */
function collectTlsFiles(
  { flags }: EtcdctlInvocation,
  stack: ClusterStackOutputs,
): Record<string, string> {
  const files: Record<string, string> = {};
  for (const flag of flags) {
    const path = /^--(?:dest-)?(?:cacert|cert|key)=(.+)/s.exec(flag)?.[1];
    if (path !== undefined && existsSync(path)) files[flag] = decodeText(readFileSync(path));
  }
  const tls = findClientTls(stack);
  if (tls === undefined || flags.some((flag) => /^--(cert|key)=/.test(flag))) return files;
  if (Date.parse(new X509Certificate(tls.certificate).validTo) < Date.now()) {
    printProgress(
      "the operators' certificate has expired, and `pulumi up` renews it: using the agent's",
    );
    return files;
  }
  const [certificate, key] = [`--cert=${pkiFiles.agentCertificate}`, `--key=${pkiFiles.agentKey}`];
  return { ...files, [certificate]: tls.certificate, [key]: tls.key };
}

/** The ETCDCTL_ variables to forward. Endpoints and logins are not: they are for another etcd. */
const forwardedEnvPattern = /^ETCDCTL_(WRITE_OUT|HEX|DEBUG|\w+_TIME(OUT)?|MAX_\w+|WATCH_\w+)$/;

/**
 * Runs etcdctl on one member. Returns its exit code, or undefined if the member was not reached.
 *
 * @param file receives the download of `snapshot save`
 */
async function runEtcdctlOnMember(
  session: SshSession,
  stack: ClusterStackOutputs,
  host: string,
  call: EtcdctlInvocation,
  file?: string,
): Promise<number | undefined> {
  const { snapshotFile, program } = call;
  const members = snapshotFile === undefined ? stack.members : [requireMember(stack, host)];
  const etcdctl = [
    "env",
    ...Object.entries(process.env).flatMap((pair) =>
      forwardedEnvPattern.test(pair[0]) ? pair.join("=") : [],
    ),
    ...(call.readsMetrics ? [`SSL_CERT_FILE=${pkiFiles.clientCa}`] : []),
    `${getEtcdInstallDir("current")}/etcdctl`,
  ];
  const defaults = buildDefaultEtcdctlFlags(
    call,
    members.map(({ address }) => address),
  );
  const names = Object.fromEntries(
    stack.members.map(({ name, address }) => [formatEndpoint(address), name]),
  );
  const standIn = program.length > 0 ? ["python3", "-c", readRemoteProgram("ask-program.py")] : [];
  const args = call.locksForProgram ? buildLockArguments(call) : [...call.args, ...standIn];
  const trace = planWriteTrace(call, Object.keys(names), process.env);
  const words = call.defragments
    ? buildDefragCommand(etcdctl, defaults, call, names, host)
    : trace === undefined
      ? [...etcdctl, ...defaults, ...args]
      : buildTracedCommand([...etcdctl, ...defaults], call, trace);
  const variables = packCommandIntoVariables(words, collectTlsFiles(call, stack));
  const mode = call.readsInput ? "input" : "control";
  const runner = readRemoteProgram("run-etcdctl.py");
  const command = ["python3", "-c", runner, mode, `${heartbeatTimeoutSeconds}`];
  const [input, cancel, messages] = [new PassThrough(), new AbortController(), [] as string[]];
  const send = (line: string): void => void input.write(`${line}\n`);
  const close = (code: number): void => {
    cancel.abort(code);
  };
  const locked = call.locksForProgram
    ? new LockedProgram(program, {
        host,
        send,
        close,
        onChange: () => {
          updateReport();
        },
      })
    : undefined;
  const updateReport = (): void => {
    const begun = call.defragments ? messages : [];
    const lock = locked?.state ?? "waiting";
    setInterruptionReport(buildEtcdctlReport(call, { host, names, begun, lock }));
  };
  const receive = (message: string): void => {
    if (locked !== undefined) locked.receive(message);
    else if (program.length > 0) {
      const env = parseUnsanitizedJson(relayedVariablesSchema, message);
      void runLocalProgram(program, env).then((code) => input.write(`${code}\n`));
    } else messages.push(message);
    // defragment.py names each endpoint, and begins only when it has an answer.
    if (call.defragments) send("0");
    updateReport();
  };
  const hasTerminal = call.readsInput && process.stdin.isTTY && process.stdout.isTTY;
  const recordRevision = (revision: number): void => {
    commandContext.revisions.push(revision);
    ignoreClosedStdout();
  };
  const control = {
    ...(call.readsInput ? {} : { input }),
    cancel: cancel.signal,
    rewrite: trace && createTraceRewriter(trace, hasTerminal, recordRevision),
    *filter(line: unknown): Generator<string> {
      const [text = "", message] = String(line).split(RegExp(`${controlLinePrefix}(.*)`, "s"));
      if (message !== undefined) receive(message);
      else yield addStackFlagsToCommands(text);
    },
  };
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.once(name, () => {
      const hasBegun = session.hasLoggedIn(host);
      if (call.handlesSignals && !call.readsInput && hasBegun && name !== "SIGHUP") {
        locked?.interrupt(name);
        send(`-${constants.signals[name]}`);
        return;
      }
      void locked?.end("the terminal has closed");
      close(128 + constants.signals[name]);
      const isRoutine = call.runsUntilStopped || (call.isReadOnly && snapshotFile === undefined);
      if (hasBegun && !isRoutine) printProgress(describeInterruption("interrupted"));
    });
  }
  const argv = file === undefined ? command : buildSnapshotCommand(command, host);
  const remote = encodeRemoteCommand(argv, { root: true });
  const output = file === undefined ? (process.stdout.isTTY ? "printable" : "raw") : { file };
  let heartbeat: NodeJS.Timeout | undefined;
  let sentAt = performance.now();
  const sendHeartbeat = (): void => {
    const isOverdue = performance.now() - sentAt > 1000 * heartbeatTimeoutSeconds;
    sentAt = performance.now();
    send("");
    // `elect` and `lock` exit with 0 when the member stops them. A locked program has its own report.
    if (!isOverdue || locked !== undefined || call.readsInput || !session.hasLoggedIn(host)) return;
    const cause = `this command was suspended for over ${heartbeatTimeoutSeconds} s, which ${host} takes for a lost connection`;
    printProgress(describeInterruption(cause));
    close(sshFailureExitCode);
  };
  // Other commands hold nothing, and may be suspended for long, as in `watch | less`.
  if ((call.runsUntilStopped && !call.isReadOnly) || call.defragments) {
    heartbeat = setInterval(sendHeartbeat, heartbeatIntervalMs).unref();
    send("");
  }
  updateReport();
  const code = await session.interactive(host, remote, output, variables, control);
  clearInterval(heartbeat);
  await locked?.end(`the connection to ${host} was lost`);
  const isDownloaded = file !== undefined && snapshotFile !== undefined && code === 0;
  if (isDownloaded) await verifySavedSnapshot(file, snapshotFile);
  // Ctrl-C during the check has reported that nothing was saved.
  if (isDownloaded && !cancel.signal.aborted) {
    renameSync(file, snapshotFile);
    printProgress(`snapshot of ${host} saved at ${snapshotFile}`);
    printResult(
      escapeControlCharacters([`Snapshot saved at ${snapshotFile}`, ...messages].join("\n")),
    );
  }
  setInterruptionReport(undefined);
  if (cancel.signal.aborted) return Number(cancel.signal.reason);
  if (code === 0 && locked?.exitCode !== undefined) return locked.exitCode;
  return code === sshFailureExitCode && !session.hasLoggedIn(host) ? undefined : code;
}

/** Uses the first reachable member unless one is named. Returns etcdctl's exit code. */
export async function runEtcdctlCommand(
  rest: readonly string[],
  member: string | undefined,
): Promise<number> {
  // Node replaces invalid UTF-8 with U+FFFD, so etcd would get another key or value than was typed.
  const damaged = rest.findIndex((word) => word.includes("\uFFFD"));
  if (damaged >= 0) {
    throw new UsageError(
      `argument ${damaged + 1} is not UTF-8, or contains U+FFFD: give a binary value on standard input (put KEY < FILE), and use a binary key from a shell on a member (etcd-cluster ssh)`,
    );
  }
  const call = parseEtcdctlArguments(rest);
  if (call.offlinePath !== undefined && existsSync(call.offlinePath)) {
    throw new UsageError(`a member's etcdctl cannot read ${call.offlinePath}: run etcdutl here`);
  }
  warnIfLockTtlIsRaised(call);
  commandContext.verb = call.verb;
  const { stack, session } = await openCluster();
  const candidates =
    member === undefined
      ? stack.members.map(({ name }) => name)
      : [requireMember(stack, member).name];
  for (const host of candidates) {
    const run = async (file?: string) => runEtcdctlOnMember(session, stack, host, call, file);
    const { snapshotFile } = call;
    const code = await (snapshotFile === undefined ? run() : withPartialFile(snapshotFile, run));
    if (code === 0 && call.enablesAuth && stack.hasAccessControl !== true) {
      printProgress(
        "warning: the leader's agent turns authentication off again within about a minute, unless accessControl.enabled is true: set it in the program, and run `pulumi up`",
      );
    }
    if (code !== undefined) return code;
    if (session.refusals.findReasonForAll() !== undefined) break;
  }
  // `interactive` has printed why no login is tried, and `status` could only repeat it.
  if (candidates.every((host) => session.refusals.findReason(host) !== undefined))
    throw new Error("etcdctl was not run");
  throw new Error(
    `no machine can be reached by SSH (${candidates.join(", ")}); \`etcd-cluster status\` says more`,
  );
}
