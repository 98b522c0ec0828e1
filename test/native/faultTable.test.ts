/** Tests how docs/reference/faults.md is updated. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { withTable } from "../faults/harness/operations.ts";

const table = (...rows: string[]): string => ["| s | line |", "| - | - |", ...rows].join("\n");
const page = (figures: string): string =>
  `<!-- figures: written by test/faults/harness/operations.ts -->\n\n${figures}\n\n<!-- /figures -->\n`;

test("the figures of a few fault lines leave the rows of the others in place", () => {
  assert.equal(
    withTable(page(table("| 1 | a    |", "| 2 | b    |")), table("| 4 | c |", "| 3 | a |")),
    page(table("| 3 | a |", "| 2 | b    |", "| 4 | c |")),
  );
});
