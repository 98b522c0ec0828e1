/** Tests tables for the terminal. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { formatByteSize, formatTable } from "../../../../scripts/cli/terminal/table.ts";

test("a table's columns line up, and sizes are readable", () => {
  assert.equal(
    formatTable(
      ["A", "LONG"],
      [
        ["xyz", "1"],
        ["", "2"],
      ],
    ),
    "A    LONG\nxyz  1\n     2",
  );
  assert.deepEqual([512, 20480, 5 * 1024 * 1024, 3 * 1024 ** 3].map(formatByteSize), [
    "512 B",
    "20 KiB",
    "5.0 MiB",
    "3.0 GiB",
  ]);
});
