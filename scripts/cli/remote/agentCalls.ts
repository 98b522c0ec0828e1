/** Runs commands of a member's agent that read the log in the bucket. */

import {
  agentArguments,
  agentCommands,
  type AgentAnswer,
  type AgentOptions,
} from "../../../components/contract/agentApi.ts";
import { agentProgram, volumeMount } from "../../../components/contract/machinePaths.ts";
import { oneLine } from "../terminal/untrustedText.ts";
import { UsageError } from "../terminal/errors.ts";
import { answerOf, remoteCommand, type SshSession } from "./sshSession.ts";

/** Seconds for replaying the log of several hours; the agent's own limit is lower. */
const timeoutSeconds = 3600;

/**
 * Like etcd-upkeep.service: after etcd in priority, at half of what the smallest volume can write, and the first to be killed when memory
 * is short.
 */
const behindEtcd = [
  "Nice=15",
  "CPUWeight=10",
  "OOMScoreAdjust=500",
  `IOWriteBandwidthMax=${volumeMount} 60M`,
  `RuntimeMaxSec=${timeoutSeconds}`,
].flatMap((property) => ["--property", property]);

/** Runs a command of a member's agent beside etcd, without disturbing etcd. */
export async function askBesideEtcd<Name extends "history" | "moment" | "import">(
  session: SshSession,
  member: string,
  name: Name,
  options: AgentOptions<Name, string | number>,
): Promise<AgentAnswer<Name>> {
  const command = [
    "systemd-run",
    "--quiet",
    "--pipe",
    "--wait",
    "--collect",
    ...behindEtcd,
    // systemd would expand variables.
    ...[agentProgram, ...agentArguments(name, options)].map((word) =>
      word.replaceAll("$", () => "$$"),
    ),
  ];
  const outcome = await session.run(member, remoteCommand(command, { root: true }), timeoutSeconds);
  const answer = answerOf<object>(outcome, agentCommands[name].answer);
  if (typeof answer === "string") throw new Error(`${member}: ${answer}`);
  // The messages name damaged and missing parts of the log.
  for (const line of outcome.stderr.split("\n").filter((each) => each !== "")) {
    process.stderr.write(`${member}: ${oneLine(line)}\n`);
  }
  return answer as AgentAnswer<Name>;
}

/** Reads a time such as 2026-12-17T15:03:10Z, in milliseconds since 1970. */
export function timeOf(text: string): number {
  const time = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,3})?Z$/.test(text) ? Date.parse(text) : NaN;
  if (Number.isNaN(time)) {
    throw new UsageError(`--at ${text}: expected a time in UTC, such as 2026-12-17T15:03:10Z`);
  }
  return time;
}

const unitSeconds: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400 };

/** Reads a duration such as 90s, 15m, 1h or 2d, in seconds. */
export function durationOf(text: string): number {
  const [, count, unit = ""] = /^([1-9]\d{0,5})([smhd])$/.exec(text) ?? [];
  const seconds = Number(count) * (unitSeconds[unit] ?? NaN);
  if (Number.isNaN(seconds)) {
    throw new UsageError(`--since ${text}: expected a duration, such as 90s, 15m, 1h or 2d`);
  }
  return seconds;
}
