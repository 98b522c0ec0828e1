/** Selects the cases that a test target runs. */

import assert from "node:assert/strict";

/** An argument or a variable names no test that this run can start. */
export class TestSelectionError extends Error {}

/**
 * The names that match a filter: a comma-separated list of case names, or of their first words. An
 * empty filter matches all.
 *
 * @throws when an item matches nothing; the message lists all names
 */
export function chosen(names: readonly string[], filter: string): string[] {
  if (filter === "") return [...names];
  const meant = filter.split(",").flatMap((word) => {
    const found = names.includes(word)
      ? [word]
      : names.filter((name) => name.startsWith(`${word}-`) || name.startsWith(`${word}.`));
    assert.ok(found.length > 0, `there is no ${word}; there are ${names.join(", ")}`);
    return found;
  });
  return names.filter((name) => meant.includes(name));
}
