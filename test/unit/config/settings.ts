/** Declares tests of stack settings that are accepted or refused. */

import { formatRemedy } from "../../../components/contract/util/problems.ts";
import { parseStackConfig, type RawStackConfig } from "../../../config.ts";

/** Pulumi hands over text; lists and objects as JSON. */
export function raw(values: Record<string, unknown>): RawStackConfig {
  return Object.fromEntries(
    Object.entries(values)
      .filter(([, value]) => value !== undefined)
      .map(([key, value]) => [
        key.includes(":") ? key : `etcd-cluster:${key}`,
        typeof value === "string" ? value : JSON.stringify(value),
      ]),
  );
}

/** The settings that every stack needs. */
export const base = {
  "aws:region": "eu-central-1",
  adminCidrs: ["198.51.100.0/24"],
};

/** Hashes a file on a host that has none. */
export const noFiles = (path: string): string => {
  throw new Error(`no such file: ${path}`);
};

/** The problems of these settings, added to the base. */
export function problemsOf(values: Record<string, unknown>) {
  return parseStackConfig(raw({ ...base, ...values }), noFiles).problems;
}

/**
 * Settings with one problem: its rule and remedy, then its path, unless it is the last setting, and
 * its value, unless it is what is there.
 */
export type Bad = [Record<string, unknown>, RegExp, RegExp, string?, unknown?];

function lastPath(values: object): string {
  const [key = "", value] = Object.entries(values).at(-1) ?? [];
  const isMap = typeof value === "object" && value !== null && !Array.isArray(value);
  return isMap ? `${key}.${lastPath(value as object)}` : key;
}

const valueAt = (values: unknown, path: string): unknown =>
  path
    .split(/[.[\]"]+/)
    .filter((key) => key !== "")
    .reduce((value, key) => (value as Record<string, unknown> | undefined)?.[key], values);

/** A test for each case: it is refused, with path, value, rule and remedy. */
export function refuses(bad: readonly Bad[]): void {
  test.each(bad)("refused: %j", (...[values, rule, remedy, path = lastPath(values), ...value]) => {
    const problems = problemsOf(values);
    expect(problems).toHaveLength(1);
    const [problem] = problems;
    expect(problem?.path).toBe(path.startsWith("aws:") ? path : `etcd-cluster:${path}`);
    expect(problem?.value).toEqual(value.length > 0 ? value[0] : valueAt(values, path));
    expect(problem?.rule).toMatch(rule);
    expect(problem && formatRemedy(problem)).toMatch(remedy);
  });
}

/** A test for each case: it has no problem. */
export function accepts(good: readonly Record<string, unknown>[]): void {
  test.each(good)("accepted: %j", (values) => {
    expect(problemsOf(values)).toEqual([]);
  });
}
