/** The message about a stack's wrong settings: with the command for each, and without secrets. */

import {
  describeProblem,
  describeProblems,
  rootOf,
  type Problem,
} from "../../components/contract/problems.ts";

/**
 * The message about all problems, without anything of the settings that are encrypted. Pulumi itself blots these out only as a whole.
 * @param given values by key
 * @param encrypted the keys whose values are encrypted
 */
export function configMessage(
  problems: readonly Problem[],
  given: Readonly<Record<string, unknown>>,
  encrypted: readonly string[],
): string {
  const describe = (problem: Problem): string => {
    const isSecret = encrypted.includes(rootOf(problem.path));
    const hidden = { value: "[secret]", ...("instead" in problem && { instead: "[secret]" }) };
    const shown = isSecret ? { ...problem, ...hidden } : problem;
    const command = commandFor(problem, Object.hasOwn(given, problem.path), isSecret);
    return describeProblem(shown) + (command.length > 400 ? "" : `\n      ${command}`);
  };
  return encrypted
    .flatMap((key) => textsIn(given[key] ?? ""))
    .flatMap((text) => [text, JSON.stringify(text).slice(1, -1), text.trim().toLowerCase()])
    .reduce((all, text) => all.replaceAll(text, "[secret]"), describeProblems(problems, describe));
}

/** A secret's value is asked for, so that it is in no shell's history. */
function commandFor(
  { path, command, instead }: Problem,
  isKey: boolean,
  isSecret: boolean,
): string {
  const key = `${!isKey && /[.[]/.test(path) ? "--path " : ""}${quoted(path)}`;
  if (command === "rm") return `pulumi config rm ${key}`;
  if (path.endsWith(".privateKey")) return `pulumi config set --secret ${key} < FILE`;
  if (isSecret) return `pulumi config set --secret ${key}`;
  return `pulumi config set ${key} ${instead === undefined ? "VALUE" : quoted(instead)}`;
}

function quoted(text: string): string {
  return /^[\w:./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

/** All texts in a value, and the entries of those that are lists, but the shortest, which would be found everywhere. */
function textsIn(value: unknown): string[] {
  if (typeof value === "object" && value !== null) return Object.values(value).flatMap(textsIn);
  const text = String(value);
  const entries = text.includes("\n") ? [] : text.split(/[\s,[\]"']+/);
  return [text, ...entries].filter((each) => each.trim().length > 2);
}
