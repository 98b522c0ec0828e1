/** Tests the versions of the lab's tools. */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";
import { goModuleByEtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { selectLabEtcdVersion } from "../../../lab/cli/stackConfig.ts";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { isVersionAtLeast } from "../../../lab/toolchain/versions.ts";

const scratch = mkdtempSync(join(tmpdir(), "etcd-cli-"));
after(() => {
  rmSync(scratch, { recursive: true });
});

test("the lab's default etcd is the program's", () => {
  assert.equal(selectLabEtcdVersion("", "any"), defaultEtcdVersion);
  assert.equal(selectLabEtcdVersion("config:\n  other:etcdVersion: 3.6.17\n", "other"), "3.6.17");
});

test("the lab builds each etcd version from a Go module that pins it", () => {
  for (const [version, module] of Object.entries(goModuleByEtcdVersion)) {
    const pins = readFileSync(join(repositoryRoot, "tools", module, "go.mod"), "utf8");
    const pinned = pins.match(/(?<=etcd\/(server|etcdctl|etcdutl)\/v3 v)\S+/g);
    assert.deepEqual([module, pinned], [module, [version, version, version]]);
  }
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
