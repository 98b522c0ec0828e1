/** Helpers and shared options for defining the commands of `etcd-cluster`. */

import { InvalidArgumentError, Option, type Command } from "commander";
import { UsageError } from "../terminal/errors.ts";
import { printProgress } from "../terminal/output.ts";
import type { CommandSpec } from "../run/runCommand.ts";
import type { ClusterSelection } from "../stack/context.ts";

/** A command's help texts, and how it is logged. */
export interface CommandHelp {
  /** One line, for the list of commands. */
  readonly summary: string;
  readonly description: string;
  /** Example command lines, without the leading `etcd-cluster`. */
  readonly examples: readonly string[];
  /** A read-only command is not recorded in the cluster's events, unless it is given `--values`. */
  readonly readOnly?: true;
  /** Print the target cluster and account first, although the command has no `--confirm`. */
  readonly printsTarget?: true;
  /** The command reads or changes Pulumi's state, so the cluster's description is not enough. */
  readonly needsState?: true;
  /** With `--from`, the command reads only that bucket, needs no cluster, and is not recorded. */
  readonly readsBucketAlone?: true;
}

/** The examples of each command, for the reference page. */
export const examplesByCommand = new WeakMap<Command, readonly string[]>();

/** Adds a command that needs no cluster. `name` may be followed by its arguments. */
export function defineCommand(parent: Command, name: string, texts: CommandHelp): Command {
  const examples = texts.examples.map((example) => `etcd-cluster ${example}`);
  const command = parent.command(name).summary(texts.summary).description(texts.description);
  examplesByCommand.set(command, examples);
  const title = examples.length === 1 ? "Example" : "Examples";
  return command.addHelpText("after", `\n${title}:\n  ${examples.join("\n  ")}`);
}

/** The heading in `--help` above the options that select the cluster. */
export const clusterOptionsHeading = "Cluster selection:";

export function addClusterOptions(command: Command): Command {
  const options = [
    new Option("-s, --stack <name>", "the Pulumi stack (default: the selected one)"),
    new Option("-C, --cwd <folder>", "the folder of the Pulumi program (default: the current one)"),
    new Option("--cluster <name>", "the cluster, with --region or if the stack has several"),
    new Option(
      "--region <region>",
      "the cluster's region; then neither Pulumi nor a stack is used",
    ),
    new Option("--operator <name>", "with --region: your name in `operators`, to log in by SSH"),
    new Option("--ssh-key <file>", "your private key (default: ssh-agent, or ~/.ssh/id_*)"),
    new Option("--bastion-user <name>", "your user on `bastion.host` (default: `bastion.user`)"),
    new Option("--jump-host <host>", "use this [user@]host[:port] in place of the bastion"),
  ];
  for (const option of options) command.addOption(option.helpGroup(clusterOptionsHeading));
  return command;
}

/** Merges the options that select the cluster. The last one wins, so an alias can be overridden. */
function readClusterOptions(command: Command | null): ClusterSelection {
  return command === null
    ? {}
    : { ...readClusterOptions(command.parent), ...command.opts<ClusterSelection>() };
}

/**
 * The command's name and member arguments. Other arguments are omitted: they may be client data.
 */
function formatCommandForEvent(command: Command): string {
  const group = command.parent?.parent ? [command.parent.name()] : [];
  const [first] = command.registeredArguments;
  const named = first?.name().startsWith("member")
    ? command.args.slice(0, first.variadic ? undefined : 1)
    : [];
  const members = named.filter((word) => /^(m\d,?)+$|^bastion$/.test(word));
  return [...group, command.name(), ...members].join(" ");
}

const clusterCommands = new WeakMap<Command, CommandHelp>();

/** Adds a command that works on the selected cluster. */
export function defineClusterCommand(parent: Command, name: string, texts: CommandHelp): Command {
  const command = addClusterOptions(defineCommand(parent, name, texts));
  clusterCommands.set(command, texts);
  return command;
}

/** Options that select a cluster are not refused: an alias may add them to every command. */
function selectBucketAlone(bucket: string, given: ClusterSelection): ClusterSelection {
  if ((given.stack ?? given.cwd ?? given.cluster ?? given.operator ?? given.jumpHost) !== undefined)
    printProgress(
      "--from reads only that bucket, with this shell's credentials: no cluster is used",
    );
  return { bucket, region: given.region };
}

function buildCommandSpec(command: Command, texts: CommandHelp): CommandSpec {
  const [given, words] = [readClusterOptions(command), formatCommandForEvent(command)];
  const bucket = texts.readsBucketAlone && command.opts<{ from?: string }>().from;
  const selection = bucket === undefined ? given : selectBucketAlone(bucket, given);
  if (texts.needsState && selection.region !== undefined) {
    throw new UsageError(
      `${words} needs Pulumi's state: run it without --region, in the folder of the cluster's Pulumi program`,
    );
  }
  const { values = false, check = false } = command.opts<{ values?: boolean; check?: boolean }>();
  const asks = command.options.some(({ long }) => long === "--confirm");
  return {
    selection,
    words: values ? `${words} --values` : words,
    asks,
    isCheck: check,
    isReadOnly: bucket !== undefined || (texts.readOnly === true && !values),
    printsTarget: texts.printsTarget ?? asks,
  };
}

/** Wraps a function as a commander action that sets the process's exit code to its result. */
export function withExitCode<Args extends unknown[]>(
  run: (...args: Args) => Promise<number>,
): (this: Command, ...args: Args) => Promise<void> {
  return async function (...args) {
    const texts = clusterCommands.get(this);
    if (texts === undefined) process.exitCode = await run(...args);
    else {
      const { runCommand } = await import("../run/runCommand.ts");
      process.exitCode = await runCommand(buildCommandSpec(this, texts), () => run(...args));
    }
  };
}

export const createJsonOption = (): Option => new Option("--json", "print the result as JSON");

/** For a command with `readsBucketAlone`. */
export const createFromOption = (what: string): Option =>
  new Option("--from <bucket>", `read only this bucket, with your shell's credentials: ${what}`);

export const createTimeOption = (flag: string, meaning: string): Option =>
  new Option(`${flag} <time>`, `${meaning}, such as 2026-12-17T15:03Z, 1h30m or '10 minutes ago'`);

export const createConfirmOption = (): Option =>
  new Option("--confirm <cluster>", "skip the confirmation prompt; must match the cluster's name");

export function createTimeoutOption(what: string, seconds: number): Option {
  return new Option("--timeout-seconds <n>", what).default(seconds).argParser((text) => {
    if (/^[1-9]\d{0,3}$/.test(text)) return Number(text);
    throw new InvalidArgumentError("Expected a whole number from 1 to 9999.");
  });
}

export interface CommonCliOptions {
  readonly json?: true;
  readonly confirm?: string;
  readonly timeoutSeconds: number;
}
