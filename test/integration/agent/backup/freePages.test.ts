/** Tests that a backup has no deleted value in its free pages, and that etcd finds it whole. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { drillResultSchema } from "../../../../scripts/agent/decisions/backup/drill.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { connectToFirstMember } from "../../../support/agent/usageCommand.ts";
import { eventually } from "../../../support/poll.ts";

test("deleted values are in etcd's file, but not in its backup", async (context) => {
  const cluster = new UpkeepCluster(1, 2 ** 28);
  await cluster.start();
  const client = connectToFirstMember(cluster);
  context.after(async () => {
    client.close();
    await cluster.stop();
  });
  // Some values take several pages, and the keys that stay fill a tree of three levels.
  const buildValue = (word: string, at: number) => word.repeat(at % 50 === 0 ? 5000 : 300);
  for (let at = 0; at < 1000; at += 1) {
    await Promise.all([
      client.put(`kept/${at}`).value(buildValue("public", at)),
      client.put(`deleted/${at}`).value(buildValue("SECRET", at)),
    ]);
  }
  await client.delete().prefix("deleted/");
  const { revision } = (await client.put("last").value("write")).header;
  await client.kv.compact({ revision, physical: true });

  assert.deepEqual((await cluster.upkeep("m1")).problems, {});
  const file = readFileSync(join(cluster.root("m1"), "var/lib/etcd/data/member/snap/db"));
  const [key = ""] = cluster.cloud.backups();
  assert.deepEqual(
    [file.includes("SECRET"), cluster.cloud.objects.get(key)?.includes("SECRET")],
    [true, false],
  );
  assert.partialDeepStrictEqual(drillResultSchema.parse(cluster.remembered("m1").drilled), {
    proven: key,
    against: "live",
    corrupt: [],
  });
});

test("a backup of a file that is mostly free pages is as small as its data", async (context) => {
  const cluster = new UpkeepCluster(1, 2 ** 28);
  await cluster.start();
  const client = connectToFirstMember(cluster);
  context.after(async () => {
    client.close();
    await cluster.stop();
  });
  for (let at = 0; at < 40; at += 1) await client.put(`deleted/${at}`).value(Buffer.alloc(1e6));
  await client.delete().prefix("deleted/");
  const { revision } = (await client.put("kept").value("first")).header;
  await client.kv.compact({ revision, physical: true });
  // bbolt frees the pages with its next commit.
  await eventually(async () => {
    await client.put("kept").value("later");
    assert.ok(Number((await client.maintenance.status()).dbSizeInUse) < 1e6);
  });

  await cluster.agent("m1", "backup", "--reason", "asked");
  const [key = ""] = cluster.cloud.backups();
  assert.ok((cluster.cloud.objects.get(key)?.length ?? Infinity) < 1e6);
  // Without a running agent to preload it, a large file is not hashed.
  await client.maintenance.defragment();
  assert.deepEqual((await cluster.upkeep("m1")).problems, {});
  assert.partialDeepStrictEqual(drillResultSchema.parse(cluster.remembered("m1").drilled), {
    proven: key,
    against: "live",
    corrupt: [],
  });
});
