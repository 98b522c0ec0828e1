/** Generates docs/reference/cli.md from the commands' definitions. */

import { join } from "node:path";
import type { Command, Option } from "commander";
import { format } from "prettier";
import { examplesByCommand, clusterOptionsHeading } from "../cli/main/define.ts";
import { createCliProgram, exitCodeDescriptions } from "../cli/main/program.ts";

export const cliReferencePath: string = join(
  import.meta.dirname,
  "..",
  "..",
  "docs",
  "reference",
  "cli.md",
);

const escapeTableCell = (text: string): string => text.replaceAll("<", "&lt;");

function formatOptionTable(options: readonly Option[]): string[] {
  const rows = options.map(({ flags, description, ...option }) => {
    const value: unknown = option.defaultValue;
    const isShown = typeof value === "number" || (typeof value === "string" && value !== "");
    return `| \`${flags}\` | ${escapeTableCell(description)}${isShown ? ` (default: ${value})` : ""} |`;
  });
  return rows.length === 0 ? [] : [["| option | meaning |", "| - | - |", ...rows].join("\n")];
}

const isStackSelectionOption = ({ helpGroupHeading }: Option): boolean =>
  helpGroupHeading === clusterOptionsHeading;

function formatCommandSections(command: Command, path: string): string[] {
  if (command.commands.length > 0) {
    return command.commands.flatMap((each) =>
      formatCommandSections(each, `${path} ${each.name()}`.trim()),
    );
  }
  return [
    `## ${path}`,
    `\`etcd-cluster ${path} ${command.usage()}\``,
    command.description(),
    ...formatOptionTable(command.options.filter((option) => !isStackSelectionOption(option))),
    ["```console", ...(examplesByCommand.get(command) ?? []), "```"].join("\n"),
  ];
}

export async function renderCliReference(): Promise<string> {
  const program = createCliProgram();
  const parts = [
    "# The command etcd-cluster",
    "<!-- Written by npm run generate, from scripts/build/cliReference.ts. -->",
    `${program.description()} [How to get it on your PATH](../operations.md#set-up-your-shell).`,
    "Results go to standard output, progress to standard error. A destructive command shows its plan and asks for the cluster's name. `--confirm` skips that prompt; without a terminal and without `--confirm`, the command changes nothing. Every command on a cluster takes these options; [Commands without the state](../without-the-state.md) explains the last four:",
    ...formatOptionTable(program.options.filter(isStackSelectionOption)),
    [
      "| exit code | meaning |",
      "| - | - |",
      ...exitCodeDescriptions.map((row) => `| ${row.join(" | ")} |`),
    ].join("\n"),
    "`ssh`, `logs`, `etcdctl` and `connect` exit with the code of the program that they run.",
    ...formatCommandSections(program, ""),
  ];
  return format(parts.join("\n\n"), { parser: "markdown", printWidth: 100 });
}
