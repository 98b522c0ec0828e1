/** Tests an upload of the log that starts only after later backups were taken. */

import assert from "node:assert/strict";
import { it } from "node:test";
import { parseArchiveKey } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { parseBackupKey } from "../../../../scripts/agent/cluster/backupKey.ts";
import { findGaplessLog } from "../../../../scripts/agent/cluster/logArchive.ts";
import { startArchivedCluster } from "../../../support/etcd/archivedCluster.ts";
import { until } from "../../../support/poll.ts";

it("both copies get the entries between the archive's end and the newest backup", async (t) => {
  const cluster = await startArchivedCluster();
  t.after(() => cluster.stop());
  await cluster.put("/key", "archived");
  await cluster.uploaded();
  await cluster.stopArchive();
  const revision = await cluster.put("/key", "skipped");
  for (const value of ["first", "second"]) {
    await cluster.put("/key", value);
    await cluster.backUp();
  }
  await cluster.restart();

  const listKeys = () => [...cluster.s3.objects.keys()];
  const [first, , last] = listKeys().flatMap((key) => parseBackupKey(key)?.rank ?? []);
  assert.ok(first !== undefined && last !== undefined);
  const isWhole = (ofRecent: boolean): boolean => {
    const objects = listKeys().flatMap((key) => parseArchiveKey(key) ?? []);
    const copy = objects.filter(({ isRecent = false }) => isRecent === ofRecent);
    return findGaplessLog(first, copy).end.index >= last.index;
  };
  await until("both copies reach the newest backup", () => isWhole(true) && isWhole(false), 15);
  const past = await cluster.run(["get", "--prefix", "/", "--before-revision", revision + 1]);
  assert.match(past.stdout, /skipped/, past.stderr);
});
