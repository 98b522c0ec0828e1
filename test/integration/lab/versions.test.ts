/** Tests the versions of the lab's tools. */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { selectLabEtcdVersion } from "../../../lab/cli/stackConfig.ts";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { isVersionAtLeast } from "../../../lab/toolchain/versions.ts";

const scratch = mkdtempSync(join(tmpdir(), "etcd-cli-"));
after(() => {
  rmSync(scratch, { recursive: true });
});

test("the lab's default etcd is the program's", () => {
  const plan = readFileSync(
    join(repositoryRoot, "components/contract/limits/etcdVersions.ts"),
    "utf8",
  );
  assert.match(
    plan,
    new RegExp(`^export const defaultEtcdVersion = "${selectLabEtcdVersion("", "any")}";$`, "m"),
  );
  assert.equal(selectLabEtcdVersion("config:\n  other:etcdVersion: 3.6.17\n", "other"), "3.6.17");
});

describe("atLeast", () => {
  const cases: readonly [string, string, boolean][] = [
    ["3.259.0", "3.259.0", true],
    ["3.260.0", "3.259.0", true],
    ["4.0", "3.259.0", true],
    ["3.258.9", "3.259.0", false],
    ["3.9.0", "3.259.0", false],
    ["3.260.0-alpha.1", "3.259.0", true],
    ["not a version", "1.0", false],
  ];
  for (const [version, wanted, expected] of cases) {
    test(`${version} against ${wanted}`, () => {
      assert.equal(isVersionAtLeast(version, wanted), expected);
    });
  }
});
