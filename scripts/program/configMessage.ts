/** Formats invalid stack settings as one message, with a fix command for each and no secrets. */

import {
  formatProblem,
  formatProblems,
  getTopLevelSetting,
  type SettingProblem,
} from "../../components/contract/util/problems.ts";
import { splitListText } from "../../components/plan/settings/schemas.ts";

/**
 * Formats all config problems and redacts every part of a secret value. Pulumi only masks secrets
 * that appear whole.
 * @param given values by key
 * @param encrypted the keys whose values are secrets
 */
export function formatConfigProblems(
  problems: readonly SettingProblem[],
  given: Readonly<Record<string, unknown>>,
  encrypted: readonly string[],
): string {
  const describe = (problem: SettingProblem): string => {
    const isSecret = encrypted.includes(getTopLevelSetting(problem.path));
    const hidden = { value: "[secret]", ...("instead" in problem && { instead: "[secret]" }) };
    const shown = isSecret ? { ...problem, ...hidden } : problem;
    const command = formatFixCommand(problem, given, isSecret);
    // A rule's text may quote other entries of a secret list, so redact those too.
    const entries = isSecret
      ? collectNestedStrings(splitListText(given[getTopLevelSetting(problem.path)]))
      : [];
    const described = formatProblem({ ...shown, rule: redactSecrets(shown.rule, entries) });
    return described + (command.length > 400 ? "" : `\n      ${command}`);
  };
  const secrets = encrypted.flatMap((key) => collectNestedStrings(given[key] ?? ""));
  return redactSecrets(formatProblems(problems, describe), secrets);
}

function redactSecrets(message: string, secrets: readonly string[]): string {
  return secrets
    .flatMap((text) => [text, JSON.stringify(text).slice(1, -1), text.trim().toLowerCase()])
    .reduce((all, text) => all.replaceAll(text, "[secret]"), message);
}

/**
 * Builds the `pulumi config` command that fixes a problem. For a secret the command prompts for the
 * value, which keeps it out of the shell history.
 */
function formatFixCommand(
  problem: SettingProblem,
  given: Readonly<Record<string, unknown>>,
  isSecret: boolean,
): string {
  const { path, instead } = toWholeListFix(problem, given[getTopLevelSetting(problem.path)]);
  const key = `${!Object.hasOwn(given, path) && /[.[]/.test(path) ? "--path " : ""}${quoteShellArgument(path)}`;
  if (problem.command === "rm") return `pulumi config rm ${key}`;
  if (path.endsWith(".privateKey")) return `pulumi config set --secret ${key} < FILE`;
  if (isSecret) return `pulumi config set --secret ${key}`;
  return `pulumi config set ${key} ${instead === undefined ? "VALUE" : quoteShellArgument(instead)}`;
}

/**
 * Rewrites a fix for one list entry as a fix for the whole list if the list was set as a
 * comma-separated string, which `--path` cannot index.
 */
function toWholeListFix(
  problem: SettingProblem,
  typed: unknown,
): Pick<SettingProblem, "path" | "instead"> {
  const [, path, index] = /^([^.[]+)\[(\d+)\]$/.exec(problem.path) ?? [];
  const entries = splitListText(typed);
  const hasIndex =
    Array.isArray(typed) && Array.isArray(entries) && typed.length === entries.length;
  if (path === undefined || hasIndex || !Array.isArray(entries)) return problem;
  const { instead } = problem;
  return instead === undefined
    ? { path }
    : { path, instead: entries.with(Number(index), instead).join(",") };
}

function quoteShellArgument(text: string): string {
  return /^[\w:.,/-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

/** All strings nested in a value, except very short ones, which would match all over a message. */
function collectNestedStrings(value: unknown): string[] {
  return typeof value === "object" && value !== null
    ? Object.values(value).flatMap(collectNestedStrings)
    : [String(value)].filter((text) => text.trim().length > 2);
}
