/** Builds the command tree of `etcd-cluster`. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { packageFolder } from "../terminal/installation.ts";
import { addClusterOptions } from "./define.ts";
import { addAccessCommands } from "./definitions/access.ts";
import { addDataCommands } from "./definitions/data.ts";
import { addHelpCommands } from "./definitions/help.ts";
import { addInspectCommands } from "./definitions/inspect.ts";
import { addMachineCommands } from "./definitions/machines.ts";
import { addStackCommands } from "./definitions/stack.ts";

export const exitCodeDescriptions: readonly (readonly [number, string])[] = [
  [0, "success"],
  [1, "the command failed"],
  [2, "invalid arguments"],
  [3, "the cluster is not healthy, or an alarm is raised (status, verify, alarms, restore)"],
  [4, "not confirmed, so nothing was changed"],
];

/** Builds the argument parser, without importing any command's implementation. */
export function createCliProgram(): Command {
  const manifest = readFileSync(join(packageFolder, "package.json"), "utf8");
  const codes = exitCodeDescriptions.map(([code, text]) => `  ${code}  ${text}`).join("\n");
  const program = new Command("etcd-cluster")
    .description(
      "Operates an EtcdCluster. It needs AWS credentials, and either --cluster and --region, or the folder of the cluster's Pulumi program and access to the stack.",
    )
    .version((JSON.parse(manifest) as { version: string }).version)
    .enablePositionalOptions()
    .exitOverride()
    .showHelpAfterError("(--help shows the options and an example)")
    .addHelpText(
      "after",
      `\nExit codes:\n${codes}\n  ssh, logs, etcdctl and connect exit with the code of the program that they run.\n\nPaged? Start with:\n  etcd-cluster status`,
    );
  addClusterOptions(program);
  const groups = {
    "Inspect:": addInspectCommands,
    "Connect:": addAccessCommands,
    "Machines:": addMachineCommands,
    "Data:": addDataCommands,
    "Stack and account:": addStackCommands,
    "Help:": addHelpCommands,
  };
  for (const [heading, add] of Object.entries(groups)) add(program.commandsGroup(heading));
  return program.helpCommand("help [command]", "show a command's options and examples");
}
