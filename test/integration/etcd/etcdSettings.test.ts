/**
 * Tests that every minor version of etcd accepts all settings that the program generates for it.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";
import { retentionVariables } from "../../../components/contract/stored/memberConfig.ts";
import { buildEtcdEnvironment } from "../../../components/plan/machine/etcdEnvironment.ts";
import {
  ensureEtcdBuilt,
  etcdGoModules,
  getEtcdBinFolder,
  type EtcdVersion,
} from "../../../lab/toolchain/artifacts.ts";
import { scaleDeadline } from "../../support/deadline.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-settings-"));
process.on("exit", () => {
  rmSync(folder, { recursive: true, force: true });
});

/**
 * What etcd says until it misses the certificates, which are not there: by then it has read all of
 * its settings.
 */
async function output(version: EtcdVersion, settings: Record<string, string>): Promise<string> {
  const programs = getEtcdBinFolder(await ensureEtcdBuilt(version, () => undefined), version);
  const outcome = await execa(join(programs, "etcd"), [], {
    env: {
      ...settings,
      // The agent keeps this variable to itself when it writes etcd's file.
      [retentionVariables.minutes]: undefined,
      ETCD_DATA_DIR: join(folder, version),
      ETCD_INITIAL_CLUSTER: "m1=https://127.0.0.1:2380",
    },
    extendEnv: false,
    reject: false,
    timeout: scaleDeadline(60_000),
    all: true,
  });
  return outcome.all;
}

const rendered = (version: string): Record<string, string> =>
  buildEtcdEnvironment({
    version,
    member: "m1",
    address: "127.0.0.1",
    backendQuotaGiB: 2,
    grpcGateway: false,
  });

const missing = /creating peer listener failed.*no such file or directory/;

for (const version of Object.keys(etcdGoModules) as EtcdVersion[]) {
  test(`etcd ${version} knows all of its settings`, async () => {
    const text = await output(version, rendered(version));
    assert.match(text, missing);
    assert.doesNotMatch(text, /unrecognized environment variable/);
  });
}

test("another minor version's settings are detected", async () => {
  const text = await output(defaultEtcdVersion, rendered("3.5.36"));
  assert.match(text, /unrecognized environment variable.*ETCD_EXPERIMENTAL/);
});
