/** Runs the operator's scripts for the Makefile. */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { execa } from "execa";
import { builtEtcd, defaultEtcd } from "../toolchain/artifacts.ts";
import { repository } from "../toolchain/engine.ts";

/**
 * Splits a line of arguments by a POSIX shell's rules for blanks, quotes and backslashes. Nothing is expanded or executed: `ARGS` is data.
 *
 * @throws when a quote is not closed
 */
export function splitArguments(line: string): string[] {
  const words: string[] = [];
  let word: string | undefined;
  let quote: string | undefined;
  for (let index = 0; index < line.length; index += 1) {
    const character = line.charAt(index);
    const next = line.charAt(index + 1);
    const escapes = quote === undefined ? next !== "" : quote === '"' && /[$`"\\\n]/.test(next);
    if (character === "\\" && escapes) {
      index += 1;
      // Before a line's end, it joins two lines.
      if (next !== "\n") word = (word ?? "") + next;
    } else if (character === quote) {
      quote = undefined;
    } else if (quote === undefined && /['"]/.test(character)) {
      quote = character;
      word ??= "";
    } else if (quote === undefined && /[ \t\n]/.test(character)) {
      if (word !== undefined) words.push(word);
      word = undefined;
    } else {
      word = (word ?? "") + character;
    }
  }
  if (quote !== undefined) throw new Error(`ARGS: the quote ${quote} is not closed in: ${line}`);
  if (word !== undefined) words.push(word);
  return words;
}

/** Whether ARGS asks for the script's usage, which needs no lab and no other variable. */
export function wantsHelp(): boolean {
  return process.env["ARGS"]?.trim() === "--help";
}

/** Replaces this process by the acceptance run, so that signals and a closed output reach the run itself, which has to clean up. */
export function execAccept(): void {
  const script = join(repository, "scripts", "accept", "accept.ts");
  const words = [...process.execArgv, script, ...splitArguments(process.env["ARGS"] ?? "")];
  if (process.execve === undefined) throw new Error(`on this system, run: node ${script}`);
  process.execve(process.execPath, [process.execPath, ...words], process.env);
}

/**
 * Runs one of the operator's scripts with the terminal's own input and output. Returns its exit code.
 *
 * @param program the folder of the Pulumi program whose stack is meant, seen from the checkout
 */
export async function runOperator(
  args: readonly string[],
  environment: Record<string, string>,
  program = ".",
): Promise<number> {
  const [name = "", ...rest] = args;
  const given = splitArguments(process.env["ARGS"] ?? "");
  const cwd = resolve(repository, program);
  if (!existsSync(cwd)) throw new Error(`PROGRAM=${program}: there is no folder ${cwd}`);
  // A snapshot is read by etcd itself, which the lab has built.
  const path = [environment["PATH"] ?? process.env["PATH"], builtEtcd(defaultEtcd)];
  // Ctrl-C reaches the script as well. It may have a terminal to tidy up, so this process must not end before it.
  process.on("SIGINT", () => undefined);
  const result = await execa(
    process.execPath,
    [join(repository, "scripts", "operator", `${name}.ts`), ...rest, ...given],
    {
      cwd,
      env: {
        ...environment,
        PATH: path.filter((each) => each !== undefined).join(":"),
        NODE_NO_WARNINGS: "1",
      },
      stdio: "inherit",
      reject: false,
    },
  );
  return result.exitCode ?? 1;
}
