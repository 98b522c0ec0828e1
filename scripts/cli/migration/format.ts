/** Formats counts and lists for a migration's messages. */

import type { NameSample } from "../../../components/contract/api/migrationData.ts";
import { formatKeyOrValue } from "../terminal/untrustedText.ts";

/** Formats a count with its noun, such as `1 key` or `2 keys`. */
export function formatCount(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Formats a sample of keys, such as `2 keys ("a", "\xff")`; `count` is the total. */
export function formatKeySample(keys: readonly Buffer[], count = keys.length): string {
  const some = keys.slice(0, 3).map((key) => formatKeyOrValue(key));
  return formatCountWithExamples({ count, some }, "key", (name) => `"${name}"`);
}

/** Formats a count with examples, such as `7 users ("a", "b", and 5 more)`. */
export function formatCountWithExamples(
  { count, some }: NameSample,
  noun: string,
  quote = (name: string): string => JSON.stringify(name),
): string {
  const more = count > some.length ? [`and ${count - some.length} more`] : [];
  const names = [...some.map(quote), ...more];
  return `${formatCount(count, noun)} (${names.join(", ")})`;
}
