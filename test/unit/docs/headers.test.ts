/** Tests that every source file begins by saying what it is for. */

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

const root = join(__dirname, "..", "..", "..");

test("every source file begins with a comment", () => {
  const files = execFileSync("git", ["ls-files", "-z", "*.ts", "*.mjs", "*.js", "*.sh", "*.py"], {
    cwd: root,
    encoding: "utf8",
  })
    .split("\0")
    .filter((file) => file !== "" && !file.includes("/golden/") && existsSync(join(root, file)));
  const without = files.filter(
    (file) => !/^(#!.*\n)?(\/\*\*|\/\/ |# |""")/.test(readFileSync(join(root, file), "utf8")),
  );
  expect(files).toContain("index.ts");
  expect(without).toEqual([]);
});
