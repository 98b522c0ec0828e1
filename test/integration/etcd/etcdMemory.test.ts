/** Tests that large writes do not make etcd outgrow its machine, while it runs or at its start. */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import {
  defaultLabEtcdVersion,
  ensureEtcdBuilt,
  getEtcdBinFolder,
} from "../../../lab/toolchain/artifacts.ts";
import { buildMemoryEnvironment } from "../../../scripts/agent/adapters/machine/etcdEnvironment.ts";
import { until } from "../../support/poll.ts";
import { config } from "../../unit/agent/config.ts";
import { allMinors } from "../../support/etcd/etcdPrograms.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const machineMiB = 640;
const budgetMiB = 256;

const largeValue = Buffer.alloc(1_500_000, 1);

for (const version of ["3.5.36", "3.6.17", defaultLabEtcdVersion] as const) {
  const isTested = version === defaultLabEtcdVersion || allMinors;
  test(
    `etcd ${version} stays within its memory under a log that is larger`,
    isTested ? beforeRelease : { skip: "in make test-etcd" },
    async (t) => {
      const programs = getEtcdBinFolder(await ensureEtcdBuilt(version, () => undefined), version);
      const cwd = mkdtempSync(join(tmpdir(), "etcd-memory-"));
      t.after(() => {
        rmSync(cwd, { recursive: true });
      });
      const desired = config();
      desired.artifacts.etcd.version = version;
      const env = buildMemoryEnvironment(desired, machineMiB);
      const flags = [
        "--listen-client-urls=unix://localhost:1",
        "--advertise-client-urls=unix://localhost:1",
        "--listen-peer-urls=unix://localhost:2",
      ];
      // The lease does not exist, so the log grows and the database does not.
      const put = [
        "--endpoints=unix://localhost:1",
        "--command-timeout=60s",
        "put",
        "--lease=1",
        "key",
      ];
      const write = async (): Promise<boolean> => {
        const options = { cwd, input: largeValue, reject: false };
        return (await execa(join(programs, "etcdctl"), put, options)).stderr.includes(
          "lease not found",
        );
      };
      const peaksMiB: number[] = [];
      for (const writes of [200, 0]) {
        const etcd = execa(join(programs, "etcd"), flags, { cwd, env, reject: false });
        try {
          await until("etcd logs a write", write, 60, 200);
          for (let n = 0; n < writes; n += 1) assert.ok(await write());
          const status = readFileSync(`/proc/${String(etcd.pid)}/status`, "utf8");
          peaksMiB.push(Math.round(Number(/^VmHWM:\s+(\d+)/m.exec(status)?.[1]) / 1024));
        } finally {
          etcd.kill("SIGKILL");
          await etcd;
        }
      }
      t.diagnostic(`peak MiB under writes, and after a kill: ${peaksMiB.join(", ")}`);
      assert.ok(Math.max(...peaksMiB) < budgetMiB, peaksMiB.join(", "));
    },
  );
}
