/** A viewer's forced command: of the CLI's remote commands, it runs only status and logs. */

import { spawnSync } from "node:child_process";

import { z } from "zod";

import { agentBinaryPath } from "../../../components/contract/machinePaths.ts";
import { viewerRefusalExitCode } from "../../../components/contract/operators.ts";

const statusArgv = [agentBinaryPath, "status"];
const repeatArgv = ["sh", "-c", 'while "$@" 2>&1 | tail -n 1; do sleep 2; done', "sh"];
const journalArgv = ["env", "SYSTEMD_COLORS=0", "journalctl", "--no-pager", "--output=short-iso"];

/** The cluster's own units. The rest of the journal has admins' command lines, with values. */
const unitFlagPattern =
  /^--unit=((etcd|agent-boot|etcd-upkeep|cloud-final|boot-script)\.service|var-lib-etcd\.mount)$/;
const rangeFlagPattern = /^--(follow|lines=(\d+|all)|(since|until)=[\w@:.+ -]+)$/;

/**
 * Drops etcd's debug lines, which have every value that is written. It also drops etcd's lines that
 * begin with no level, because journald splits a long line. grep exits with 1 if nothing is left.
 */
const debugFilterScript = String.raw`"$@" | {
  LC_ALL=C grep --line-buffered -avP '^\S+ \S+ etcd\[\d+\]: (?!\{"level":"(?!debug))' || [ $? = 1 ]
}`;

/** Decodes the arguments that the CLI sends in base64 as a command's last word. */
function decodeRemoteArgv(command: string): string[] {
  const packed = /^sudo -n python3 -c '[^']*' ([A-Za-z0-9+/=]+)$/.exec(command)?.[1] ?? "";
  try {
    return z.array(z.string()).parse(JSON.parse(Buffer.from(packed, "base64").toString()));
  } catch {
    return [];
  }
}

/** The arguments to run for the command that a viewer has sent; undefined if it is not allowed. */
export function resolveViewerCommand(command: string): string[] | undefined {
  if (command === "true") return ["true"];
  const argv = decodeRemoteArgv(command);
  const startsWith = (words: string[]): boolean => words.every((word, at) => argv[at] === word);
  const isStatus = [statusArgv, [...repeatArgv, ...statusArgv]].some(
    (words) => words.length === argv.length && startsWith(words),
  );
  const flags = argv.slice(journalArgv.length);
  const isLogs =
    startsWith(journalArgv) &&
    flags.some((flag) => unitFlagPattern.test(flag)) &&
    flags.every((flag) => unitFlagPattern.test(flag) || rangeFlagPattern.test(flag));
  if (isLogs) return ["bash", "--norc", "-o", "pipefail", "-c", debugFilterScript, "bash", ...argv];
  return isStatus ? argv : undefined;
}

/** Runs the command that a viewer has sent, and returns its exit code. */
export function runViewerCommand(command: string): number {
  const [program, ...args] = resolveViewerCommand(command) ?? [];
  if (program === undefined) {
    process.stderr.write("a viewer may only run `etcd-cluster status` and `etcd-cluster logs`\n");
    return viewerRefusalExitCode;
  }
  return spawnSync(program, args, { stdio: ["ignore", "inherit", "inherit"] }).status ?? 1;
}
