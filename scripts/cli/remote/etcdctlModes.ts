/**
 * One handler for each way to run etcdctl on a member: with a lock's program, with a watch's
 * program, for a defragmentation, for a snapshot, and for any other command.
 */

import { renameSync } from "node:fs";
import { execa } from "execa";
import { z } from "zod";
import { commandContext } from "../stack/context.ts";
import { requireMember } from "../stack/outputs.ts";
import { ignoreClosedStdout } from "../terminal/errors.ts";
import { readRemoteProgram } from "../terminal/installation.ts";
import { setInterruptionReport } from "../terminal/interruption.ts";
import { printResult, printProgress } from "../terminal/output.ts";
import { withPartialFile } from "../terminal/partialFile.ts";
import { parseUnsanitizedJson, escapeControlCharacters } from "../terminal/untrustedText.ts";
import {
  buildDefaultEtcdctlFlags,
  buildDefragCommand,
  buildEtcdctlProgram,
  mapEndpointsToNames,
} from "./etcdctlCommand.ts";
import { EtcdctlConnection, type EtcdctlTarget } from "./etcdctlConnection.ts";
import { buildEtcdctlReport, type EtcdctlProgress } from "./etcdctlReport.ts";
import { buildTracedCommand, createTraceRewriter, planWriteTrace } from "./etcdctlTrace.ts";
import { buildLockArguments, LockedProgram } from "./lockedProgram.ts";
import { verifySavedSnapshot } from "./savedSnapshot.ts";

/** Runs etcdctl on one member. Returns its exit code, or undefined if that was not reached. */
export async function runEtcdctlOnMember(target: EtcdctlTarget): Promise<number | undefined> {
  const connection = new EtcdctlConnection(target);
  updateReport(target);
  const code = await runInMode(connection);
  setInterruptionReport(undefined);
  return connection.closeCode ?? code;
}

async function runInMode(connection: EtcdctlConnection): Promise<number | undefined> {
  const { call } = connection.target;
  if (call.locksForProgram) return runLockWithProgram(connection);
  if (call.program.length > 0) return runWatchWithProgram(connection);
  if (call.defragments) return runDefragmentation(connection);
  if (call.snapshotFile !== undefined) return downloadSnapshot(connection, call.snapshotFile);
  return runPlainCommand(connection);
}

/** Sets what the command says if it is interrupted from now on. */
function updateReport(
  { stack, host, call }: EtcdctlTarget,
  { begun = [], lock = "waiting" }: Partial<Pick<EtcdctlProgress, "begun" | "lock">> = {},
): void {
  const names = mapEndpointsToNames(stack);
  setInterruptionReport(buildEtcdctlReport(call, { host, names, begun, lock }));
}

function buildClusterFlags({ stack, call }: EtcdctlTarget): string[] {
  const addresses = stack.members.map(({ address }) => address);
  return buildDefaultEtcdctlFlags(call, addresses);
}

/** The words that precede the typed ones, for a command that any member's etcd may answer. */
function buildClusterEtcdctl(target: EtcdctlTarget): string[] {
  return [...buildEtcdctlProgram(target.call), ...buildClusterFlags(target)];
}

/** Runs the command as it was typed, but records the revision if it writes keys. */
async function runPlainCommand(connection: EtcdctlConnection): Promise<number | undefined> {
  const { stack, call } = connection.target;
  const etcdctl = buildClusterEtcdctl(connection.target);
  const trace = planWriteTrace(call, Object.keys(mapEndpointsToNames(stack)), process.env);
  if (trace === undefined) return connection.run([...etcdctl, ...call.args], {});

  const hasTerminal = call.readsInput && process.stdin.isTTY && process.stdout.isTTY;
  const rewrite = createTraceRewriter(trace, hasTerminal, (revision) => {
    commandContext.revisions.push(revision);
    ignoreClosedStdout();
  });
  return connection.run(buildTracedCommand(etcdctl, call, trace), { rewrite });
}

/** hold-lock.py stands in for the program on the member, while the program runs here. */
async function runLockWithProgram(connection: EtcdctlConnection): Promise<number | undefined> {
  const { target } = connection;
  const { host, call } = target;
  const lockedProgram: LockedProgram = new LockedProgram(call.program, {
    host,
    send: (line) => {
      connection.send(line);
    },
    close: (exitCode) => {
      connection.close(exitCode);
    },
    onChange: () => {
      updateReport(target, { lock: lockedProgram.state });
    },
  });
  const onMessage = (message: string): void => {
    lockedProgram.receive(message);
    updateReport(target, { lock: lockedProgram.state });
  };
  const words = [...buildClusterEtcdctl(target), ...buildLockArguments(call)];
  const code = await connection.run(words, { onMessage, lockedProgram });
  await lockedProgram.end(`the connection to ${host} was lost`);
  // The member reports a program's 255 as 0, because ssh uses 255 for a lost connection.
  return code === 0 ? (lockedProgram.exitCode ?? 0) : code;
}

const relayedVariablesSchema = z.record(z.string().regex(/^ETCD_WATCH_[A-Z_]+$/), z.string());

/** For each event, ask-program.py sends etcdctl's variables, and waits for the program's code. */
async function runWatchWithProgram(connection: EtcdctlConnection): Promise<number | undefined> {
  const { call } = connection.target;
  const onMessage = (message: string): void => {
    const env = parseUnsanitizedJson(relayedVariablesSchema, message);
    void runLocalProgram(call.program, env).then((code) => {
      connection.send(`${code}`);
    });
  };
  const standIn = ["python3", "-c", readRemoteProgram("ask-program.py")];
  const words = [...buildClusterEtcdctl(connection.target), ...call.args, ...standIn];
  return connection.run(words, { onMessage });
}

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

/** defragment.py names each endpoint, and begins with it only when it has an answer. */
async function runDefragmentation(connection: EtcdctlConnection): Promise<number | undefined> {
  const { target } = connection;
  const { stack, host, call } = target;
  const begun: string[] = [];
  const onMessage = (endpoint: string): void => {
    begun.push(endpoint);
    connection.send("0");
    updateReport(target, { begun });
  };
  const etcdctl = buildEtcdctlProgram(call);
  const names = mapEndpointsToNames(stack);
  const words = buildDefragCommand(etcdctl, buildClusterFlags(target), call, names, host);
  return connection.run(words, { onMessage });
}

/** Downloads the host's own snapshot, and gives the file its name only once its hash is right. */
async function downloadSnapshot(
  connection: EtcdctlConnection,
  snapshotFile: string,
): Promise<number | undefined> {
  const { stack, host, call } = connection.target;
  const flags = buildDefaultEtcdctlFlags(call, [requireMember(stack, host).address]);
  const words = [...buildEtcdctlProgram(call), ...flags, ...call.args];
  const outputLines = [`Snapshot saved at ${snapshotFile}`];
  const onMessage = (line: string): void => {
    outputLines.push(line);
  };
  return withPartialFile(snapshotFile, async (downloadFile) => {
    const code = await connection.run(words, { onMessage, downloadFile });
    if (code !== 0) return code;
    await verifySavedSnapshot(downloadFile, snapshotFile);
    // Ctrl-C during the check has reported that nothing was saved.
    if (connection.closeCode !== undefined) return connection.closeCode;
    renameSync(downloadFile, snapshotFile);
    printProgress(`snapshot of ${host} saved at ${snapshotFile}`);
    printResult(escapeControlCharacters(outputLines.join("\n")));
    return code;
  });
}
