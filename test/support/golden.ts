/** Compares generated texts with their golden files. */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Fails if a text differs from its golden file. `UPDATE_GOLDEN=1 npx jest` rewrites the files; review the diff afterwards. */
export function expectGolden(folder: string, name: string, actual: string): void {
  const path = join(folder, "golden", name);
  if (process.env["UPDATE_GOLDEN"] === "1") {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, actual);
  }
  if (!existsSync(path)) {
    throw new Error(`${path} does not exist; UPDATE_GOLDEN=1 npx jest writes it`);
  }
  expect(actual).toBe(readFileSync(path, "utf8"));
}
