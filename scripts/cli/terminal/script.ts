/** Runs the scripts of scripts/operator, which have flags and exit codes of their own. */

import type { parseArgs, ParseArgsConfig } from "node:util";
import { main, options } from "./errors.ts";
import { exitCodes, print } from "./output.ts";

type Flags = NonNullable<ParseArgsConfig["options"]>;

type Values<T extends Flags> = ReturnType<typeof parseArgs<{ options: T; strict: true }>>["values"];

/** Parses the flags and runs the command. A report of trouble and a dry run are successes here. */
export async function script<const T extends Flags>(
  name: string,
  usage: string,
  flags: T,
  run: (values: Values<T>) => Promise<number>,
  args: readonly string[] = process.argv.slice(2),
): Promise<void> {
  const isOwnCode = ["etcdctl", "logs", "ssh"].includes(name);
  await main(name, async () => {
    const { values } = options(usage, { ...flags, help: { type: "boolean" } }, args);
    if ("help" in values) {
      print(usage);
      return exitCodes.ok;
    }
    const code = await run(values);
    const isReport = code === exitCodes.unhealthy || code === exitCodes.notConfirmed;
    return isReport && !isOwnCode ? exitCodes.ok : code;
  });
}
