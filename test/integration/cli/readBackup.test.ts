/** Runs the manual's commands that read a downloaded backup of a cluster with access control. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import { saveVerifiedBackup } from "../../../scripts/cli/commands/backupDownload.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { forEachMinor } from "../../support/etcd/etcdPrograms.ts";
import { readPage } from "../../support/markdown.ts";

const commands = String.raw`etcdutl snapshot restore backup.db --data-dir data
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=root -addext subjectAltName=DNS:localhost -keyout root.key -out root.crt
etcd --data-dir data --listen-client-urls unixs://localhost --advertise-client-urls https://localhost:2379 \
  --listen-peer-urls unix://peer --client-cert-auth --trusted-ca-file root.crt \
  --cert-file root.crt --key-file root.key --log-level error &
server=$!
while kill -0 $server && ! test -S localhost; do sleep 1; done
etcdctl --endpoints "unixs://$PWD/localhost" --cacert root.crt --cert root.crt --key root.key get --prefix /shop/
`;

test("the page has these commands", () => {
  const { blocks } = readPage(join(import.meta.dirname, "../../.."), "docs/runbooks/restore.md");
  const tested = blocks.filter(({ comment }) => comment?.endsWith("readBackup.test.ts"));
  assert.deepEqual(
    tested.map(({ text }) => text),
    [commands],
  );
});

await forEachMinor((version, programs) => {
  test("they read a key as root", { timeout: scaleDeadline(120_000) }, async (context) => {
    const cluster = new UpkeepCluster(1, 2 ** 26, {}, { version, programs });
    const folder = mkdtempSync(join(tmpdir(), "etcd-read-"));
    context.after(async () => {
      await cluster.stop();
      rmSync(folder, { recursive: true });
    });
    await cluster.start();
    await cluster.etcdctl("m1", "put", "/shop/price", "7");
    cluster.desire({ enabled: true, users: [] });
    await cluster.upkeep("m1");
    assert.match(await cluster.etcdctl("m1", "auth", "status"), /Status: true/);
    await cluster.etcdctl("m1", "put", "/shop/stock", "2");
    const backup = await cluster.agent("m1", "backup", "--reason", "test");
    assert.equal(backup.exitCode, 0, backup.stderr);
    const key = cluster.cloud.backups().at(-1) ?? "";
    await saveVerifiedBackup(cluster.cloud.client, "test-bucket", key, join(folder, "backup.db"));

    const { stdout } = await execa("bash", ["-ec", `trap 'kill $server; wait' EXIT\n${commands}`], {
      cwd: folder,
      env: { PATH: `${programs}:${process.env["PATH"] ?? ""}` },
    });
    assert.deepEqual(stdout.split("\n").slice(-4), ["/shop/price", "7", "/shop/stock", "2"]);
  });
});
