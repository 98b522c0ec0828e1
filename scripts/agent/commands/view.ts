/** A viewer's forced command: of the CLI's remote commands, it runs only status and logs. */

import { spawnSync } from "node:child_process";

import { agentBinaryPath } from "../../../components/contract/names/machinePaths.ts";
import { viewerRefusalExitCode } from "../../../components/contract/access/operators.ts";
import {
  decodeRemoteArgv,
  journalArgv,
  repeatArgv,
} from "../../../components/contract/api/agentWire.ts";
import { findAgentCommand } from "../../../components/contract/api/agentApi.ts";
import { paths } from "../adapters/os/paths.ts";

/**
 * The cluster's own units. The rest of the journal has admins' command lines, with values. Commands
 * up to release 0.5.0 ask for cloud-final.
 */
const unitFlagPattern =
  /^--unit=((etcd|agent-boot|etcd-upkeep|cloud-init-main|cloud-final|boot-script)\.service|var-lib-etcd\.mount)$/;
const rangeFlagPattern = /^--(all|follow|lines=(\d+|all)|(since|until)=[\w@:.+ -]+)$/;

/** The arguments to run for the command that a viewer has sent; undefined if it is not allowed. */
export function resolveViewerCommand(command: string): string[] | undefined {
  if (command === "true") return ["true"];
  const argv = decodeRemoteArgv(command);
  const startsWith = (words: readonly string[]): boolean =>
    words.every((word, at) => argv[at] === word);
  const [program, name = "", ...options] = argv.slice(
    startsWith(repeatArgv) ? repeatArgv.length : 0,
  );
  const isAllowed =
    program === agentBinaryPath &&
    findAgentCommand(name)?.role === "viewer" &&
    options.length === 0;
  const flags = argv.slice(journalArgv.length);
  const isLogs =
    startsWith(journalArgv) &&
    flags.some((flag) => unitFlagPattern.test(flag)) &&
    flags.every((flag) => unitFlagPattern.test(flag) || rangeFlagPattern.test(flag));
  if (isLogs) return ["bash", `${paths.base}/agent/hide-debug.sh`, ...argv];
  return isAllowed ? argv : undefined;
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
