/** Calls a member's agent, as the command's row in `agentCommands` says. */

import { z } from "zod";
import {
  computeAgentTimeout,
  type AgentCommandName,
  type AgentCommandSpec,
  buildAgentArgv,
  agentCommands,
  lowPriorityNodeOption,
  progressLinePrefix,
  type AgentResponse,
  type AgentCommandOptions,
} from "../../../components/contract/api/agentApi.ts";
import {
  agentBinaryPath,
  dataVolumeMountPoint,
} from "../../../components/contract/names/machinePaths.ts";
import {
  sanitizeToOneLine,
  parseSanitizedJson,
  parseUnsanitizedJson,
} from "../terminal/untrustedText.ts";
import { exitCodes, printProgress } from "../terminal/output.ts";
import { explainRemoteFailure, type SshSession, type RemoteCommandResult } from "./sshSession.ts";
import { verboseLinePrefix } from "../../../components/contract/stored/events.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { progressReporter } from "../terminal/progress.ts";
import { encodeRemoteCommand } from "../../../components/contract/api/agentWire.ts";
import { CommandRefusedError } from "../terminal/errors.ts";
import { formatByteSize } from "../terminal/table.ts";
import { addStackFlagsToCommands } from "../stack/suggestedCommands.ts";

/**
 * systemd limits like those of etcd-upkeep.service: lower CPU priority than etcd, half the smallest
 * volume's write bandwidth, and killed first when out of memory.
 */
const lowPrioritySystemdFlags = [
  "Nice=15",
  "CPUWeight=10",
  "OOMScoreAdjust=500",
  `Environment=NODE_OPTIONS=${lowPriorityNodeOption}`,
  `IOWriteBandwidthMax=${dataVolumeMountPoint} 60M`,
].flatMap((property) => ["--property", property]);

/** An agent's command failed, or its machine was not reached. */
export class AgentCallError extends Error {
  readonly reason: string;
  readonly exitCode: number;

  constructor(member: string, reason: string, exitCode: number) {
    super(reason.startsWith(`${member}: `) ? reason : `${member}: ${reason}`);
    this.reason = reason;
    this.exitCode = exitCode;
  }
}

/** ssh ended without the agent's answer, so the agent's command may still run, or be done. */
export class ConnectionLostError extends AgentCallError {}

/** The member's agent does not know a command, an option or a fact, and has changed nothing. */
export class AgentTooOldError extends CommandRefusedError {
  constructor(member: string, detail: string) {
    super(`${member}: its agent is of an earlier release: run \`pulumi up\` first (${detail})`);
  }
}

/** Whether the agent has answered with a refusal. That is a result, not an interruption. */
export const isAgentRefusal = (error: unknown): boolean =>
  error instanceof AgentTooOldError ||
  (error instanceof AgentCallError && error.exitCode === exitCodes.failed);

/** Waits up to 30 s longer than the agent, so that the agent's own message arrives. */
function computeCallTimeout(spec: AgentCommandSpec, options: object): number {
  const limit = computeAgentTimeout(spec, options) ?? 3600;
  return limit + Math.min(limit, 30);
}

function buildLowPriorityArgv(
  spec: AgentCommandSpec,
  argv: readonly string[],
  seconds: number,
): string[] {
  const flags = [...lowPrioritySystemdFlags, "--property", `RuntimeMaxSec=${seconds}`];
  // MemoryHigh counts the page cache too. Commands that prepare data for a restore go without it,
  // because their check of a large database would crawl.
  if (spec.readsKeys) flags.push("--property", "MemoryHigh=50%");
  // Escape `$`, because systemd-run would expand variables.
  const words = argv.map((word) => word.replaceAll("$", () => "$$"));
  return ["systemd-run", "--quiet", "--pipe", "--wait", "--collect", ...flags, ...words];
}

/** The first half of `callAgent`, for callers that report a failure as one of their results. */
export async function sendAgentCommand<Name extends AgentCommandName>(
  session: SshSession,
  member: string,
  name: Name,
  options: AgentCommandOptions<Name, string | number>,
  seconds: number = computeCallTimeout(agentCommands[name], options),
): Promise<RemoteCommandResult> {
  const spec: AgentCommandSpec = agentCommands[name];
  const { priority, label = name } = spec;
  const plain = [agentBinaryPath, ...buildAgentArgv(name, options)];
  const argv = priority === "low" ? buildLowPriorityArgv(spec, plain, seconds) : plain;
  let receivedBytes = 0;
  const onOutput = (stream: "stdout" | "stderr", chunk: Buffer | string): void => {
    if (stream === "stdout") {
      receivedBytes += Buffer.byteLength(chunk);
      return;
    }
    const lines = chunk.toString().split("\n");
    const line = lines.findLast((each) => each.startsWith(progressLinePrefix));
    if (line === undefined) return;
    const text = sanitizeToOneLine(line.slice(progressLinePrefix.length));
    printProgress(`${member}: ${addStackFlagsToCommands(text)}`);
  };
  const describeTask = (): string =>
    `${member}: ${label}${receivedBytes === 0 ? "" : `, ${formatByteSize(receivedBytes)} received`}`;
  return progressReporter.during(describeTask, async () =>
    session.run(member, encodeRemoteCommand(argv, { root: true }), seconds, onOutput),
  );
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

/** Runs a command of a member's agent. Throws `AgentCallError` or `AgentTooOldError`. */
export async function callAgent<Name extends AgentCommandName>(
  session: SshSession,
  member: string,
  name: Name,
  options: AgentCommandOptions<Name, string | number>,
  seconds?: number,
): Promise<AgentResponse<Name>> {
  const spec: AgentCommandSpec = agentCommands[name];
  const outcome = await sendAgentCommand(session, member, name, options, seconds);
  if (outcome.code === exitCodes.usage) {
    const given = Object.entries<string | number | undefined>(options);
    for (const [option, value] of given) {
      const rule = { ...spec.required, ...spec.optional }[option];
      if (value !== undefined && rule?.test(String(value)) === false)
        throw new AgentCallError(
          member,
          `--${option} ${value} must match ${rule.source}`,
          outcome.code,
        );
    }
    // The agent names what it refuses, and then prints its usage.
    const [refusal = ""] = outcome.stderr.trim().split("\n");
    throw new AgentTooOldError(member, sanitizeToOneLine(refusal) || `ended with ${outcome.code}`);
  }
  const parse = spec.readsKeys ? parseUnsanitizedJson : parseSanitizedJson;
  const answer = parseAgentAnswer<object>(outcome, spec.answer ?? z.object({}), parse);
  if (typeof answer === "string") {
    const Kind = outcome.isConnectionLost === true ? ConnectionLostError : AgentCallError;
    throw new Kind(member, answer, outcome.code);
  }
  const messages = spec.showsMessages ? outcome.stderr : "";
  for (const line of filterAgentMessages(messages, progressReporter.isVerbose)) {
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

/** Takes a backup; throws if the member reports another member's backup. */
export async function takeBackupOnMember(
  session: SshSession,
  member: string,
  reason: string,
): Promise<AgentResponse<"backup">> {
  const taken = await callAgent(session, member, "backup", { reason });
  if (taken.member === member && taken.key.startsWith(bucketKeys.backups(member))) return taken;
  throw new Error(`${member} reports a backup that is not its own: ${taken.key}`);
}
