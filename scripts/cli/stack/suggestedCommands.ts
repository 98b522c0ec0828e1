/** Formats the commands that messages suggest, so that they work on the selected cluster. */

import { quoteShellWords } from "../terminal/shellWords.ts";
import { getClusterSelection } from "./selection.ts";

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

/** A line for the refusals that a destroyed cluster can cause. */
export function describeFromOption(bucket = "CLUSTER-ACCOUNT-REGION"): string {
  return `\nIf the cluster was destroyed and its bucket kept, \`backup list\`, \`backup download\`, \`logs\` and \`events\` work with --from ${bucket}`;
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
