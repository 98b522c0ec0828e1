/** Tests how docs/reference/faults.md is updated. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { withFigures } from "../../e2e/faults/harness/operations.ts";
import type { Result } from "../../e2e/faults/harness/results.ts";
import { repository } from "../../e2e/lab/support.ts";

const page = readFileSync(join(repository, "docs/reference/faults.md"), "utf8");

/** A hiccup of 0.3 s, long after the fault. */
const hiccup: Result = {
  line: "s3-refuses",
  order: 0,
  what: "S3 refuses",
  then: "nothing",
  acknowledged: 2290,
  lost: 0,
  onlyOnDestroyed: 0,
  unknown: 0,
  resumedSeconds: 108,
  silenceSeconds: 0.3,
  redundantSeconds: 0.9,
  notes: {},
};

const rowOf = (text: string, name: string): string =>
  text.split("\n").find((row) => row.includes(`| \`${name}\``)) ?? "";

test("the table has the length of the longest gap, not the time of its end", () => {
  assert.equal(
    rowOf(withFigures(page, [hiccup]), "s3-refuses"),
    "| S3 refuses | nothing | 2290 | 0 | 0.3 s | 0.9 s | `s3-refuses` |",
  );
});

test("a scenario that measures no gap shows none", () => {
  const formation = { ...hiccup, resumedSeconds: null, silenceSeconds: 0, redundantSeconds: null };
  assert.match(rowOf(withFigures(page, [formation]), "s3-refuses"), /\| 0 \| – \| – \|/);
});

test("the figures of a few scenarios leave the other rows in place, and new ones go to the end", () => {
  const parts = (text: string): string[] => text.split("<!-- figures:");
  const rows = (text: string): string[] => (parts(text)[1]?.match(/^\|.*$/gm) ?? []).slice(2);
  const updated = withFigures(page, [{ ...hiccup, line: "new" }, hiccup]);
  assert.equal(parts(updated)[0], parts(page)[0]);
  const old = rowOf(page, "s3-refuses");
  assert.deepEqual(rows(updated), [
    ...rows(page).map((row) => (row === old ? rowOf(updated, "s3-refuses") : row)),
    rowOf(updated, "new"),
  ]);
});

test("rows are not kept under a heading that they were not measured for", () => {
  const other = page.replace(/\| lost +\|/, "| found |");
  assert.throws(() => withFigures(other, [hiccup]), /has other columns/);
});
