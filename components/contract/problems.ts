/** Problems with the user's settings, and the message that lists them. */

/** One problem with the user's settings. */
export interface Problem {
  /** The setting, for instance `size` or `existingNetwork.subnets[1].zone`. */
  readonly path: string;
  /** Its value; left out if it may be secret. */
  readonly value?: unknown;
  /** The rule that it breaks. */
  readonly rule: string;
  /** Lines that explain the rule. */
  readonly table?: readonly string[];
  /** What to do. */
  readonly remedy: string;
  /** The value that ends the remedy's sentence. It is apart, because it may be derived from a secret. */
  readonly instead?: string;
  /** How a stack's setting is corrected, if not by setting it. */
  readonly command?: "rm";
}

/** The setting that a path begins with. */
export function rootOf(path: string): string {
  return path.replace(/[.[].*$/s, "");
}

/** A value on one line. It is not shortened, because Pulumi would not recognise, and mask, the beginning of a secret. */
function show(value: unknown): string {
  const text = value === undefined ? "nothing" : (JSON.stringify(value) as string | undefined);
  const shown = text ?? String(value);
  return shown.length > 250 ? `${shown.length} characters long` : shown;
}

/** The same for a text that has the user's names in it. */
function bounded(text: string): string {
  return text.length > 1500 ? `(a text of ${text.length} characters)` : text;
}

/** A problem's remedy, with the value that it proposes. */
export function remedyOf({ remedy, instead }: Problem): string {
  return bounded(instead === undefined ? remedy : `${remedy} ${instead}`);
}

/** One problem as a paragraph. */
export function describeProblem(problem: Problem): string {
  const table = (problem.table ?? []).map((line) => `\n      ${line}`).join("");
  const what = "value" in problem ? ` is ${show(problem.value)}` : "";
  const path = problem.path.length > 250 ? "a name of over 250 characters" : problem.path;
  return `${path}${what}: ${bounded(problem.rule)}.${table}\n    Remedy: ${remedyOf(problem)}.`;
}

/** The problems that a message shows: five of each setting, and twenty in all. */
export function firstProblems(problems: readonly Problem[]): Problem[] {
  const counts = new Map<string, number>();
  const isEarly = ({ path }: Problem): boolean => {
    const before = counts.get(rootOf(path)) ?? 0;
    counts.set(rootOf(path), before + 1);
    return before < 5;
  };
  return problems.filter(isEarly).slice(0, 20);
}

/** The first problems as one message, and the number of the others. */
export function describeProblems(
  problems: readonly Problem[],
  describe: (problem: Problem) => string = describeProblem,
): string {
  const count = problems.length === 1 ? "1 problem" : `${problems.length} problems`;
  const shown = firstProblems(problems).map(describe);
  const more = problems.length - shown.length;
  return [
    `The etcd cluster cannot be built as configured (${count}); nothing was changed.`,
    ...shown,
    ...(more === 0 ? [] : [`and ${more} more.`]),
  ].join("\n  - ");
}
