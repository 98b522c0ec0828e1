/** Validation errors in the user's settings, and how they are formatted. */

/** A validation error in one setting, with its remedy. */
export interface SettingProblem {
  /** Path of the setting, for instance `size` or `existingNetwork.subnets[1].zone`. */
  readonly path: string;
  /** The invalid value; omitted if it may be a secret. */
  readonly value?: unknown;
  /** The rule that the value breaks. */
  readonly rule: string;
  /** Extra lines printed below the rule to explain it. */
  readonly table?: readonly string[];
  /** What the user should do to fix the setting. */
  readonly remedy: string;
  /**
   * A suggested value, appended to the remedy. It is a separate field so that it can be redacted if
   * it derives from a secret.
   */
  readonly instead?: string;
  /** `rm` if the fix is `pulumi config rm` rather than `pulumi config set`. */
  readonly command?: "rm";
}

/** The top-level setting of a path: `backup` for `backup.keepDays`. */
export function getTopLevelSetting(path: string): string {
  return path.replace(/[.[].*$/s, "");
}

/**
 * Formats a value on one line. A long value is omitted rather than truncated, because Pulumi would
 * not mask part of a secret.
 */
function formatSettingValue(value: unknown): string {
  const text = value === undefined ? "nothing" : (JSON.stringify(value) as string | undefined);
  const shown = text ?? String(value);
  return shown.length > 250 ? `${shown.length} characters long` : shown;
}

/** Replaces an overlong text with its length. Truncating could leave part of a secret unmasked. */
function omitIfTooLong(text: string): string {
  return text.length > 1500 ? `(a text of ${text.length} characters)` : text;
}

/** Formats a problem's remedy, followed by the suggested value if there is one. */
export function formatRemedy({ remedy, instead }: SettingProblem): string {
  return omitIfTooLong(instead === undefined ? remedy : `${remedy} ${instead}`);
}

export function formatProblem(problem: SettingProblem): string {
  const table = (problem.table ?? []).map((line) => `\n      ${line}`).join("");
  const what = "value" in problem ? ` is ${formatSettingValue(problem.value)}` : "";
  const path = problem.path.length > 250 ? "a name of over 250 characters" : problem.path;
  return `${path}${what}: ${omitIfTooLong(problem.rule)}.${table}\n    Remedy: ${formatRemedy(problem)}.`;
}

/** Limits the problems to show in a message to five per setting and twenty in total. */
export function limitProblems(problems: readonly SettingProblem[]): SettingProblem[] {
  const counts = new Map<string, number>();
  const isEarly = ({ path }: SettingProblem): boolean => {
    const before = counts.get(getTopLevelSetting(path)) ?? 0;
    counts.set(getTopLevelSetting(path), before + 1);
    return before < 5;
  };
  return problems.filter(isEarly).slice(0, 20);
}

/** Formats the first problems as one message, with a count of the omitted ones. */
export function formatProblems(
  problems: readonly SettingProblem[],
  describe: (problem: SettingProblem) => string = formatProblem,
  outcome = "nothing was changed",
): string {
  const count = problems.length === 1 ? "1 problem" : `${problems.length} problems`;
  const shown = limitProblems(problems).map(describe);
  const more = problems.length - shown.length;
  return [
    `The etcd cluster cannot be built as configured (${count}); ${outcome}.`,
    ...shown,
    ...(more === 0 ? [] : [`and ${more} more.`]),
  ].join("\n  - ");
}
