/** Runs Pulumi on the selected stack. */

import { statSync } from "node:fs";
import { resolve } from "node:path";
import { execa } from "execa";
import { loginNameSchema } from "../../../components/contract/stored/clusterDescription.ts";
import { UsageError } from "../terminal/errors.ts";
import { progressReporter } from "../terminal/progress.ts";
import { type ClusterSelection, commandContext } from "./context.ts";
import { buildJumpHostArguments } from "./jumpHost.ts";

/** Says what is wrong with the options for working without the state, if anything. */
function checkDescriptionSelection(options: ClusterSelection): string | undefined {
  const { cwd, stack, cluster, region, operator, sshKey, bastionUser } = options;
  if (operator === undefined && (sshKey ?? bastionUser) !== undefined)
    return "--ssh-key and --bastion-user need --operator NAME";
  if (region === undefined)
    return operator === undefined ? undefined : "--operator needs --cluster NAME and --region R";
  if (!/^[a-z]+(-[a-z]+)+-\d+$/.test(region))
    return `--region ${region}: expected an AWS region, such as eu-central-1`;
  if (cluster === undefined) return "--region needs --cluster NAME";
  if (options.jumpHost !== undefined && operator === undefined)
    return "--jump-host with --region needs --operator NAME";
  if ((cwd ?? stack) !== undefined)
    return "--region reads the cluster's description, and --stack and --cwd its state: leave one out";
  if (sshKey !== undefined && statSync(sshKey, { throwIfNoEntry: false })?.isFile() !== true)
    return `--ssh-key ${sshKey}: there is no such file`;
  return loginNameSchema.optional().safeParse(bastionUser).success
    ? undefined
    : `--bastion-user ${bastionUser ?? ""}: expected a user name, such as ec2-user`;
}

/** Chooses the cluster for the rest of this process. */
export function setClusterSelection(options: ClusterSelection): void {
  const { cwd, stack } = options;
  if (cwd !== undefined && statSync(cwd, { throwIfNoEntry: false })?.isDirectory() !== true) {
    throw new UsageError(`--cwd ${cwd}: there is no such folder`);
  }
  if (stack?.trim() === "") throw new UsageError("--stack is empty: name a stack, or leave it out");
  if (options.jumpHost !== undefined) buildJumpHostArguments(options.jumpHost);
  const problem = checkDescriptionSelection(options);
  if (problem !== undefined) throw new UsageError(problem);
  commandContext.selection = options;
}

/** Includes PULUMI_STACK, so that suggested commands work even if it was set for this run only. */
export function getClusterSelection(): ClusterSelection {
  return {
    ...commandContext.selection,
    stack: commandContext.selection.stack ?? (process.env["PULUMI_STACK"] || undefined),
  };
}

/** Quotes words for a POSIX shell. */
export function quoteShellWords(words: readonly string[]): string {
  const quote = (word: string): string =>
    /^[\w/.:-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
  return words.map(quote).join(" ");
}

function buildSelectionFlags(options: Record<string, string | undefined>): string[] {
  return Object.entries(options).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}`, value],
  );
}

/** The options that make a suggested command, given by its first word, work on this cluster. */
function buildCliFlags(command: string | undefined): string[] {
  const { cwd, stack, cluster, region, operator, sshKey, bastionUser, jumpHost } =
    getClusterSelection();
  if (command === "runbook" || command === "purge") return [];
  const needsState = region === undefined || command === "state" || command === "settings";
  return buildSelectionFlags({
    ...(needsState
      ? { cwd, stack, cluster }
      : { cluster, region, operator, "ssh-key": sshKey, "bastion-user": bastionUser }),
    "jump-host": jumpHost,
  });
}

/** Formats an `etcd-cluster` command for the selected cluster, ready to paste into a shell. */
export function formatCliCommand(...words: readonly string[]): string {
  const options = buildCliFlags(words[0]);
  const end = words.includes("--") ? words.indexOf("--") : words.length;
  return quoteShellWords(["etcd-cluster", ...words.slice(0, end), ...options, ...words.slice(end)]);
}

/** Formats a `pulumi` command for the selected stack, ready to paste into a shell. */
export function formatPulumiCommand(...words: readonly string[]): string {
  const { cwd, stack } = getClusterSelection();
  return quoteShellWords(["pulumi", ...words, ...buildSelectionFlags({ cwd, stack })]);
}

/** Adds the options that select the cluster to the commands that a message quotes in backticks. */
export function addStackFlagsToCommands(message: string): string {
  return message
    .replace(
      /`pulumi (up|up --refresh|destroy|refresh)`/g,
      (_, words: string) => `\`${formatPulumiCommand(...words.split(" "))}\``,
    )
    .replace(
      /`etcd-cluster (?![^`]*--(?:cwd|stack|cluster) )(?=([a-z-]*)[^`]*`)/g,
      (_, command: string) => `\`${quoteShellWords(["etcd-cluster", ...buildCliFlags(command)])} `,
    );
}

export function getPulumiProgramFolder(): string {
  return resolve(commandContext.selection.cwd ?? ".");
}

/** Runs Pulumi and returns its output. */
export async function runPulumi(...args: readonly string[]): Promise<string> {
  const name = `pulumi ${args[0] ?? ""} ${args[1] ?? ""}`;
  const result = await progressReporter.during(name, async () =>
    execa("pulumi", [...args, "--non-interactive"], {
      cwd: getPulumiProgramFolder(),
      env:
        commandContext.selection.stack === undefined
          ? {}
          : { PULUMI_STACK: commandContext.selection.stack },
      reject: false,
      maxBuffer: 512 * 1024 * 1024,
      stdin: "ignore",
    }),
  );
  if (result.exitCode === 0) return result.stdout;
  const withoutState =
    "\nMost commands also work without the state, with --cluster NAME --region R.";
  if (result.code === "ENOENT")
    throw new Error(`the Pulumi CLI is not on this machine's PATH${withoutState}`);
  // `refresh` prints its diagnostics on standard output, where other commands print secrets.
  const diagnostics = args[0] === "refresh" ? `${result.stdout}\n` : "";
  const output = `${diagnostics}${result.stderr}`.trim() || String(result.shortMessage);
  const { stack } = getClusterSelection();
  // Pulumi also reports "no stack selected" when PULUMI_STACK names a stack that does not exist.
  if (stack !== undefined && output.includes("no stack selected")) {
    throw new Error(
      `${name}: ${output}\nThere is no stack ${stack}: \`pulumi stack ls\` lists this project's stacks`,
    );
  }
  const hint = /no Pulumi\.yaml|no stack (named|selected)|no project file/i.test(output)
    ? `\nRun this in the folder of the cluster's Pulumi program, or name it with --cwd, and the stack with --stack.${withoutState}`
    : "";
  throw new Error(`${name}: ${output}${hint}`);
}
