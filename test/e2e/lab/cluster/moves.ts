/** Tests `etcd-cluster migrate in` and `migrate out`. */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { labStateFolder } from "../../../../lab/paths.ts";
import { EtcdProcesses } from "../../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import { etcdctl, runCli } from "./shared.ts";

/** Adds this test. A move out raises etcd's CORRUPT alarm, and with it the alarm `corrupt`. */
export function movesTests(): void {
  test("an etcd that serves moves in, and out again", async () => {
    const programs = await ensureDefaultEtcd();
    const etcd = new EtcdProcesses(join(labStateFolder, "moving"), programs);
    try {
      const [other] = await etcd.form(["other"]);
      assert.ok(other);
      await etcd.put(other, "lab/moved", "in");
      // A move needs an empty cluster, and earlier tests have written these keys.
      for (const key of ["greeting", "lab/balanced"]) {
        assert.equal((await etcdctl("del", key)).stdout.trim(), "1");
      }
      // Raising the revisions would begin another generation; the Kubernetes example tests that.
      const words = [other.clientUrl, "--switch", "--revisions-go-back"];
      const moved = await runCli(["migrate", "in", ...words]);
      assert.equal(moved.code, 0, moved.stderr);
      assert.equal((await etcdctl("get", "lab/moved", "--print-value-only")).stdout.trim(), "in");

      await etcdctl("put", "lab/moved", "out");
      await etcd.etcdctl(other, "alarm", "disarm");
      await etcd.etcdctl(other, "del", "lab/moved");
      const back = await runCli(["migrate", "out", ...words, "--confirm", "etcd-dev"]);
      assert.equal(back.code, 0, back.stderr);
      assert.equal(await etcd.etcdctl(other, "get", "lab/moved", "--print-value-only"), "out");
      assert.match((await etcdctl("put", "lab/moved", "late")).stderr, /corrupt cluster/);
      await etcdctl("alarm", "disarm");
      assert.equal((await etcdctl("del", "lab/moved")).stdout.trim(), "1");
    } finally {
      await etcd.end();
      rmSync(etcd.folder, { recursive: true, force: true });
    }
  });
}
