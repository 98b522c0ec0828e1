/** Tests that every source file begins by saying what it is for. */

import { readFileSync } from "node:fs";
import { join } from "node:path";

import { filesMatching, root } from "./files.ts";

test("every source file begins with a comment", () => {
  const files = filesMatching("*.ts", "*.mjs", "*.js", "*.sh", "*.py", ":!*/golden/*");
  const without = files.filter(
    (file) => !/^(#!.*\n)?(\/\*\*|\/\/ |# |""")/.test(readFileSync(join(root, file), "utf8")),
  );
  expect(files).toContain("index.ts");
  expect(without).toEqual([]);
});
