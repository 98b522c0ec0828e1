/** Tests that a golden list only grows. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { assertOnlyGrows, linesOf } from "./goldenList.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-golden-"));
const path = join(folder, "list.txt");
beforeEach(() => {
  writeFileSync(path, "a: string\nc: number\n");
});
afterAll(() => {
  rmSync(folder, { recursive: true });
});

test.each([
  ["disappears", ["a: string"]],
  ["changes", ["a: string", "c: Output<number>"]],
])("a line that %s fails, also during an update", (_, lines) => {
  for (const update of [false, true]) {
    expect(() => {
      assertOnlyGrows(path, lines, update);
    }).toThrow("\n- c: number");
  }
  expect(linesOf(path)).toEqual(["a: string", "c: number"]);
});

test("a new line fails until an update has added it", () => {
  const lines = ["c: number", "b: boolean", "a: string"];
  expect(() => {
    assertOnlyGrows(path, lines, false);
  }).toThrow("\n+ b: boolean");
  assertOnlyGrows(path, lines, true);
  expect(linesOf(path)).toEqual(["a: string", "b: boolean", "c: number"]);
  assertOnlyGrows(path, lines, false);
});
