/**
 * Recovers config values that Pulumi converts when it reads the stack's YAML file: unquoted, `010`
 * reaches the program as 8, and `2026-12-26` gains a time of day.
 */

import { isMap, isScalar, isSeq, parseDocument, visit } from "yaml";

import type { SettingProblem } from "../../components/contract/util/problems.ts";
import { isPlainObject } from "../../components/plan/settings/schemas.ts";
import { toStackConfigKey } from "./configKeys.ts";

/**
 * Replaces each value that Pulumi converted with its literal text from the stack file. Values that
 * do not match the file are kept: they may come from another file or the command line.
 * @param received values by namespaced key
 */
export function recoverLiteralValues(
  received: Readonly<Record<string, unknown>>,
  stackFile: string,
  project: string,
): Record<string, unknown> {
  const findYamlNode = parseStackFile(stackFile, project);
  return Object.fromEntries(
    Object.entries(received).map(([key, value]) => [
      key,
      recoverYamlLiteral(value, findYamlNode(key)),
    ]),
  );
}

/** Returns a function that finds the YAML node of a namespaced key. */
function parseStackFile(text: string, project: string): (key: string) => unknown {
  const document = parseDocument(text, { version: "1.1" });
  visit(document, {
    Alias: (_, alias, path) => [alias.resolve(document)].find((to) => to && !path.includes(to)),
  });
  const config = document.get("config");
  return (key) =>
    isMap(config)
      ? (config.get(key, true) ?? config.get(key.replace(`${project}:`, ""), true))
      : undefined;
}

/**
 * Warns if YAML has joined lines of the boot script, or has taken its `#!` line for a comment. The
 * script that is left may look sound, so only the stack's file shows it.
 * @param received the script after parsing
 */
export function listFoldedScriptWarnings(
  stackFile: string,
  project: string,
  received: string | undefined,
): string[] {
  const key = toStackConfigKey("machines");
  const machines = parseStackFile(stackFile, project)(key);
  const node = isMap(machines) ? machines.get("bootScript", true) : undefined;
  if (!isScalar(node) || !node.range || node.source?.trim() !== received) return [];
  const countLines = (lines = ""): number => lines.match(/\S.*/g)?.length ?? 0;
  const typed = stackFile.slice(node.range[0], node.range[1]).replace(/^[|>].*/, "");
  const isFolded = countLines(typed) > countLines(received);
  if (!isFolded && !/^!/m.test(node.commentBefore ?? "")) return [];
  const damage = isFolded ? "joined its lines" : "dropped its #! line as a comment";
  return [`${key}.bootScript: YAML has ${damage}. Write \`bootScript: |\` above the script`];
}

function recoverYamlLiteral(value: unknown, node: unknown): unknown {
  if (Array.isArray(value) && isSeq(node)) {
    return value.map((each: unknown, index) => recoverYamlLiteral(each, node.items[index]));
  }
  if (isPlainObject(value) && isMap(node)) {
    const pairs = new Map(
      node.items.flatMap((pair) =>
        isScalar(pair.key)
          ? [pair.key.source, String(pair.key.value)].map((name) => [name, pair] as const)
          : [],
      ),
    );
    return Object.fromEntries(
      Object.entries(value).map(([name, each]) => {
        const pair = pairs.get(name);
        return [recoverYamlLiteral(name, pair?.key), recoverYamlLiteral(each, pair?.value)];
      }),
    );
  }
  if (!isScalar(node) || node.type !== "PLAIN" || node.source === undefined) return value;
  const isSame =
    node.value instanceof Date
      ? typeof value === "string" && /^\d{4}-\d\d-\d\d \d\d:/.test(value)
      : String(value) === String(node.value) || value === Number(node.source);
  return isSame && node.value !== null ? node.source : value;
}

/**
 * Warns about numeric tag values. `pulumi config set` and `pulumi stack init` write converted
 * values back to the stack file, so the original text cannot be recovered.
 * @param clean the tags after parsing
 */
export function listNumericTagWarnings(
  key: string,
  received: unknown,
  clean: Readonly<Record<string, unknown>> = {},
): string[] {
  return Object.entries(isPlainObject(received) ? received : {})
    .filter(([name, value]) => typeof value === "number" && clean[name] === String(value))
    .map(
      ([name, value]) =>
        `${key}: ${name} is the number ${String(value)}. Pulumi converts what has no quotes, so 010 becomes 8: check it, and put it in quotes`,
    );
}

/** Reports tag values that Pulumi has rewritten from a date to a timestamp in the stack file. */
export function findRewrittenDateTags(
  path: string,
  tags: Readonly<Record<string, unknown>> = {},
): SettingProblem[] {
  return Object.entries(tags).flatMap(([name, value]) => {
    const day = /^(\d{4}-\d\d-\d\d) 00:00:00 \+0000 UTC$/.exec(String(value))?.[1];
    const rule = "Pulumi adds a time of day to a date without quotes";
    const problem = { path: `${path}[${JSON.stringify(name)}]`, value, rule };
    return day === undefined ? [] : [{ ...problem, remedy: "put it in quotes, as", instead: day }];
  });
}
