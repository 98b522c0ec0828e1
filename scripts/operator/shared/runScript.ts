/** Runs the older scripts, which keep the flags and exit codes that they were released with. */

import { parseArgs, type ParseArgsConfig } from "node:util";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { runCliMain, UsageError } from "../../cli/terminal/errors.ts";
import { exitCodes, printResult } from "../../cli/terminal/output.ts";
import { runCommand, type CommandSpec } from "../../cli/run/runCommand.ts";

type FlagDefinitions = NonNullable<ParseArgsConfig["options"]>;

type ParsedFlagValues<T extends FlagDefinitions> = ReturnType<
  typeof parseArgs<{ options: T; strict: true }>
>["values"];

function parseFlags<T extends FlagDefinitions>(
  usage: string,
  flags: T,
  args: readonly string[],
): ParsedFlagValues<T> {
  try {
    return parseArgs({ args: [...args], options: flags, strict: true }).values;
  } catch (error) {
    throw new UsageError(`${errorMessage(error)}\nusage: ${usage}`, { cause: error });
  }
}

/** The scripts that are recorded in the cluster's events, with their names in `etcd-cluster`. */
const recordedScripts: Readonly<Record<string, string>> = {
  "adopt-volumes": "state adopt-volumes",
  backup: "backup create",
  etcdctl: "etcdctl",
  fence: "fence",
  "import-backup": "backup import",
  move: "migrate",
  "recover-state": "state repair",
  replace: "replace",
  restore: "restore",
  ssh: "ssh",
};

function buildScriptSpec(
  name: string,
  flags: FlagDefinitions,
  values: Readonly<Record<string, unknown>>,
): CommandSpec {
  const isGiven = (...names: string[]): boolean => names.some((flag) => Boolean(values[flag]));
  const hasPlan = "confirm" in flags || "apply" in flags;
  const usual = isGiven("values") ? `${name} --values` : recordedScripts[name];
  const members = String(values["members"] ?? values["member"]).match(/\b(m\d|bastion)\b/gi) ?? [];
  return {
    words: [isGiven("release") ? "unfence" : usual, ...members].join(" "),
    asks: false,
    isCheck: isGiven("check", "dry-run") || (hasPlan && !isGiven("confirm", "apply", "release")),
    isReadOnly: usual === undefined,
    printsTarget: hasPlan || name === "replace",
    allowsOtherAccount: true,
  };
}

/** Parses the flags and runs a script. An unhealthy cluster and a dry run both exit with 0. */
export async function runLegacyScript<const T extends FlagDefinitions>(
  name: string,
  usage: string,
  flags: T,
  run: (values: ParsedFlagValues<T>) => Promise<number>,
  args: readonly string[] = process.argv.slice(2),
): Promise<void> {
  const passesExitCodeOn = ["etcdctl", "logs", "ssh"].includes(name);
  await runCliMain(name, async () => {
    const values = parseFlags(usage, { ...flags, help: { type: "boolean" } }, args);
    if ("help" in values) {
      printResult(usage);
      return exitCodes.ok;
    }
    const code = await runCommand(buildScriptSpec(name, flags, values), () => run(values));
    const isReport = code === exitCodes.unhealthy || code === exitCodes.notConfirmed;
    return isReport && !passesExitCodeOn ? exitCodes.ok : code;
  });
}
