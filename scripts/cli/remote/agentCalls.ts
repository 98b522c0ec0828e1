/** Runs long agent commands on a member, such as backups and replays of the log archive. */

import {
  buildAgentArgv,
  agentCommands,
  lowPriorityNodeOption,
  progressLinePrefix,
  type AgentResponse,
  type AgentCommandOptions,
} from "../../../components/contract/agentApi.ts";
import {
  agentBinaryPath,
  dataVolumeMountPoint,
} from "../../../components/contract/machinePaths.ts";
import {
  sanitizeToOneLine,
  parseSanitizedJson,
  parseUnsanitizedJson,
} from "../terminal/untrustedText.ts";
import { exitCodes, printProgress } from "../terminal/output.ts";
import {
  agentProgressLabels,
  parseAgentAnswer,
  encodeRemoteCommand,
  type SshSession,
  type RemoteCommandResult,
} from "./sshSession.ts";
import { backupResponseSchema } from "../../../components/contract/agentResponses.ts";
import { verboseLinePrefix } from "../../../components/contract/events.ts";
import { bucketKeys } from "../../../components/contract/storage.ts";
import { progressReporter } from "../terminal/progress.ts";

/** Long enough to replay several hours of the log archive; the agent's own timeout is shorter. */
const logReplayTimeoutSeconds = 3600;

/**
 * systemd limits like those of etcd-upkeep.service: lower CPU priority than etcd, half the smallest
 * volume's write bandwidth, throttled above half of the memory, and killed first when out of
 * memory.
 */
const lowPrioritySystemdFlags = [
  "Nice=15",
  "CPUWeight=10",
  "OOMScoreAdjust=500",
  "MemoryHigh=50%",
  `Environment=NODE_OPTIONS=${lowPriorityNodeOption}`,
  `IOWriteBandwidthMax=${dataVolumeMountPoint} 60M`,
  `RuntimeMaxSec=${logReplayTimeoutSeconds}`,
].flatMap((property) => ["--property", property]);

/**
 * Runs an agent command on a member with resource limits, so that it does not disturb etcd.
 *
 * @param newerOptions are dropped, and the command retried, if an older agent rejects them
 */
export async function callAgentAtLowPriority<
  Name extends "history" | "moment" | "keys" | "usage" | "import" | "prepare" | "move-in",
>(
  session: SshSession,
  member: string,
  name: Name,
  options: AgentCommandOptions<Name, string | number>,
  newerOptions?: AgentCommandOptions<Name, string | number>,
): Promise<AgentResponse<Name>> {
  const command = [
    "systemd-run",
    "--quiet",
    "--pipe",
    "--wait",
    "--collect",
    ...lowPrioritySystemdFlags,
    // Escape `$`, because systemd-run would expand variables.
    ...[agentBinaryPath, ...buildAgentArgv(name, { ...options, ...newerOptions })].map((word) =>
      word.replaceAll("$", () => "$$"),
    ),
  ];
  const onStderr = (text: string): void => {
    const line = text.split("\n").findLast((each) => each.startsWith(progressLinePrefix));
    if (line !== undefined)
      printProgress(`${member}: ${sanitizeToOneLine(line.slice(progressLinePrefix.length))}`);
  };
  const outcome = await progressReporter.during(
    `${member}: ${agentProgressLabels[name] ?? name}`,
    async () =>
      session.run(
        member,
        encodeRemoteCommand(command, { root: true }),
        logReplayTimeoutSeconds,
        onStderr,
      ),
  );
  if (outcome.code === exitCodes.usage && newerOptions !== undefined) {
    return callAgentAtLowPriority(session, member, name, options);
  }
  if (outcome.stderr.includes(`${name} is not a command`)) {
    throw new Error(`${member}: its agent is of an earlier release: run \`pulumi up\` first`);
  }
  const schema = agentCommands[name].answer;
  const hasKeys = ["keys", "history", "moment", "usage"].includes(name);
  const answer = parseAgentAnswer<object>(
    outcome,
    schema,
    hasKeys ? parseUnsanitizedJson : parseSanitizedJson,
  );
  if (typeof answer === "string") throw new Error(`${member}: ${answer}`);
  // Show the agent's messages, which name damaged and missing parts of the log archive.
  for (const line of filterAgentMessages(outcome.stderr, progressReporter.isVerbose)) {
    process.stderr.write(`${member}: ${sanitizeToOneLine(line)}\n`);
  }
  return answer as AgentResponse<Name>;
}

/** The lines of an agent's standard error that the operator sees once its command has ended. */
export function filterAgentMessages(stderr: string, isVerbose: boolean): string[] {
  const hidden = isVerbose ? [progressLinePrefix] : [progressLinePrefix, verboseLinePrefix];
  return stderr
    .split("\n")
    .filter((line) => line !== "" && !hidden.some((mark) => line.startsWith(mark)));
}

/** Long enough to back up the largest database; the agent's own timeout is shorter. */
const backupTimeoutSeconds = 1900;

/** Parses the result of a backup; throws if the member reports another member's backup. */
export function parseBackupResult(
  member: string,
  outcome: RemoteCommandResult,
): AgentResponse<"backup"> {
  const taken = parseAgentAnswer(outcome, backupResponseSchema);
  if (typeof taken === "string") throw new Error(`${member}: ${taken}`);
  if (taken.member === member && taken.key.startsWith(bucketKeys.backups(member))) return taken;
  throw new Error(`${member} reports a backup that is not its own: ${taken.key}`);
}

export async function takeBackupOnMember(
  session: SshSession,
  member: string,
  reason: string,
): Promise<AgentResponse<"backup">> {
  return parseBackupResult(
    member,
    await session.agent(member, "backup", { reason }, backupTimeoutSeconds),
  );
}
