/** Tests the encodings of a stack's file. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { getStack } from "@pulumi/pulumi";

import { readStackConfig } from "../../../config.ts";

const [home, folder] = [process.cwd(), mkdtempSync(join(tmpdir(), "etcd-stack-file-"))];
beforeAll(() => {
  process.chdir(folder);
});
afterAll(() => {
  process.chdir(home);
  rmSync(folder, { recursive: true });
});

test.each(["utf16le", "latin1"] as const)("a file in %s is refused", (encoding) => {
  const file = `Pulumi.${getStack()}.yaml`;
  writeFileSync(file, "config:\n  etcd-cluster:tags: { Team: Zürich }\n", encoding);
  expect(readStackConfig).toThrow(`${file} is not UTF-8: save it as UTF-8`);
});
