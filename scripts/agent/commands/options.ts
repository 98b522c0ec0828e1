/** Parses the options of the agent's commands. */

import {
  type AgentCommandSpec,
  agentCommands,
  type AgentCommandName,
  type AgentCommandOptions,
} from "../../../components/contract/api/agentApi.ts";

export class UsageError extends Error {}

/** Parses a command's options. Each may appear once, with a value that matches its pattern. */
export function parseCommandOptions<Name extends AgentCommandName>(
  command: Name,
  args: readonly string[],
): AgentCommandOptions<Name> {
  const { required = {}, optional }: AgentCommandSpec = agentCommands[command];
  const rules = new Map<string, RegExp>(Object.entries({ ...required, ...optional }));
  const values: Record<string, string> = {};
  for (let at = 0; at < args.length; at += 2) {
    const name = args[at]?.replace(/^--/, "") ?? "";
    const value = args[at + 1];
    if (value === undefined || rules.get(name)?.test(value) !== true || name in values) {
      throw new UsageError(`${args[at] ?? ""} ${value ?? ""} is not an option of this command`);
    }
    values[name] = value;
  }
  const missing = Object.keys(required).find((name) => !(name in values));
  if (missing !== undefined) throw new UsageError(`--${missing} is missing`);
  return values as AgentCommandOptions<Name>;
}

export function formatAgentUsage(): string {
  const rows = Object.entries<AgentCommandSpec>(agentCommands).map(([name, spec]) => [
    name,
    ...Object.keys(spec.required ?? {}).map((option) => `--${option} VALUE`),
    ...Object.keys(spec.optional ?? {}).map((option) => `[--${option} VALUE]`),
  ]);
  return [["boot"], ["view SSH-COMMAND"], ...rows]
    .map((row) => `etcd-agent ${row.join(" ")}\n`)
    .join("");
}
