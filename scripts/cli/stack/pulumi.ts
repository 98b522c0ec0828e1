/** Runs Pulumi on the selected stack. */

import { resolve } from "node:path";
import { execa } from "execa";
import { progressReporter } from "../terminal/progress.ts";
import { commandContext } from "./context.ts";
import { getClusterSelection } from "./selection.ts";
import { describeFromOption } from "./suggestedCommands.ts";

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
  const withoutState = `\nMost commands also work without the state, with --cluster NAME --region R.${describeFromOption()}`;
  if (result.code === "ENOENT")
    throw new Error(`the Pulumi CLI is not on this machine's PATH${withoutState}`);
  // `refresh` prints its diagnostics on standard output, where other commands print secrets.
  const diagnostics = args[0] === "refresh" ? `${result.stdout}\n` : "";
  const output = `${diagnostics}${result.stderr}`.trim() || String(result.shortMessage);
  const { stack } = getClusterSelection();
  // Pulumi also reports "no stack selected" when PULUMI_STACK names a stack that does not exist.
  if (stack !== undefined && output.includes("no stack selected")) {
    throw new Error(
      `${name}: ${output}\nThere is no stack ${stack}: \`pulumi stack ls\` lists this project's stacks${describeFromOption()}`,
    );
  }
  const hint = /no Pulumi\.yaml|no stack (named|selected)|no project file/i.test(output)
    ? `\nRun this in the folder of the cluster's Pulumi program, or name it with --cwd, and the stack with --stack.${withoutState}`
    : "";
  throw new Error(`${name}: ${output}${hint}`);
}
