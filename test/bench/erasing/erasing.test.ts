/** Measures what erasing its free pages adds to a survivor's snapshot of `MIB=920`. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import { snapshotSurvivorData } from "../../../scripts/agent/backup/snapshotFromWal.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";

const targetBytes = Number(process.env["MIB"] || 920) * 2 ** 20;

test("a survivor's snapshot, with and without erasing", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-erasing-"));
  const etcd = new EtcdProcesses(folder, await ensureDefaultEtcd());
  t.after(async () => {
    await etcd.end();
    rmSync(folder, { recursive: true, force: true });
  });
  const flags = ["--quota-backend-bytes=-1", "--snapshot-count=100"];
  const [member = assert.fail()] = await etcd.form(["m1"], flags);
  const database = join(member.data, "member", "snap", "db");
  // Every fifth batch is deleted afterwards, which leaves free pages all over the file.
  for (let batch = 0; statSync(database).size < targetBytes; batch += 1) {
    const success = Array.from({ length: 50 }, (_, at) => ({
      request_put: {
        key: btoa(`${batch % 5 === 0 ? "gone" : "kept"}/${batch}/${at}`),
        value: randomBytes(10_000).toString("base64"),
      },
    }));
    await etcd.call(member, "kv/txn", { success });
  }
  await etcd.etcdctl(member, "del", "--prefix", "gone/");
  const revision = await etcd.put(member, "last", "1");
  await etcd.etcdctl(member, "compact", `${revision}`, "--physical", "--command-timeout=5m");
  await etcd.stop(member, "SIGKILL");

  for (const erasesFreePages of [false, true, true, false]) {
    await execa("sync", ["--file-system", folder]);
    const started = performance.now();
    const snapshot = await snapshotSurvivorData({
      dataDirectory: member.data,
      workFolder: join(folder, "work"),
      etcdFolder: etcd.programs,
      erasesFreePages,
      log: (line) => {
        assert.doesNotMatch(line, /keeps its free pages/);
      },
    });
    const seconds = (performance.now() - started) / 1000;
    t.diagnostic(`${erasesFreePages ? "erased" : "not erased"}: ${seconds.toFixed(1)} s`);
    assert.equal(snapshot.revision, revision);
    rmSync(snapshot.file);
  }
});
