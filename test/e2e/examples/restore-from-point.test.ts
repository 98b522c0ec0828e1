/** A prefix is deleted in one cluster, and the moment before is restored into another. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { paginateListObjectsV2, S3 } from "@aws-sdk/client-s3";
import { waitFor } from "../../support/poll.ts";
import { example } from "./harness/example.ts";
import { exampleFolder } from "./harness/project.ts";
import { ExampleStack } from "./harness/stack.ts";

interface StoredKey {
  readonly key: string;
  readonly mod_revision: number;
}

const createClient = (): S3 => new S3({ region: "eu-central-1" });

async function runCommand(stack: ExampleStack, words: string): Promise<string> {
  return (await stack.shell(`npx --no -- etcd-cluster ${words}`, 600)).stdout;
}

/** Every key but the agents' own, with its value, revisions, version and lease. */
async function readAllKeys(stack: ExampleStack): Promise<StoredKey[]> {
  const answer = await stack.etcdctl("get", "", "--prefix", "--write-out=json");
  const { kvs = [] } = JSON.parse(answer) as { kvs?: StoredKey[] };
  return kvs.filter(({ key }) => !atob(key).startsWith("etcd-cluster/"));
}

/** The ETag and time of each object, by key. */
async function listObjects(Bucket: string, Prefix = ""): Promise<Map<string, string>> {
  const objects = new Map<string, string>();
  for await (const page of paginateListObjectsV2({ client: createClient() }, { Bucket, Prefix })) {
    for (const { Key = "", ETag, LastModified } of page.Contents ?? [])
      objects.set(Key, `${ETag} ${LastModified?.toISOString()}`);
  }
  return objects;
}

/** Waits until the log archive has so many changes under a prefix, and returns the last. */
async function waitForChanges(stack: ExampleStack, prefix: string, count: number) {
  const { value } = await waitFor(`${count} changes under ${prefix}`, 180, async () => {
    const history = await runCommand(stack, `history --prefix ${prefix} --json`);
    return (JSON.parse(history) as { changes: { revision: number; at: number }[] }).changes[
      count - 1
    ];
  });
  return value;
}

example(
  "restore-from-point",
  async (first) => {
    const second = new ExampleStack(first.folder, { ...first.environment, PULUMI_STACK: "second" });
    await second.pulumi(["stack", "init", "second"]);
    await second.set("size", "1");
    await second.up();
    const from = (await first.outputs())["backupBucket"] as string;
    const to = (await second.outputs())["backupBucket"] as string;

    await first.etcdctl("put", "/shop/a", "in the backup");
    await first.etcdctl("put", "/other/a", "in the backup");
    await runCommand(first, "backup create");
    await first.etcdctl("put", "/shop/a", "in the log");
    await first.etcdctl("put", "/shop/b", "in the log");
    const lease = /lease (\w+) granted/.exec(await first.etcdctl("lease", "grant", "7200"))?.[1];
    await first.etcdctl("put", "/shop/leased", "in the log", `--lease=${lease}`);
    await waitForChanges(first, "/shop/leased", 1);
    const early = { at: new Date().toISOString(), keys: await readAllKeys(first) };
    await first.etcdctl("put", "/shop/c", "just before the deletion");
    await waitForChanges(first, "/shop/c", 1);
    const beforeDeletion = { at: new Date().toISOString(), keys: await readAllKeys(first) };
    assert.equal(beforeDeletion.keys.length, 5);
    assert.equal(await first.etcdctl("del", "/shop/", "--prefix"), "4");
    await first.etcdctl("put", "/other/a", "after the deletion");
    await runCommand(first, "backup create");
    const deletion = await waitForChanges(first, "/shop/c", 2);
    await second.etcdctl("put", "/own", "of the second cluster");
    const [keysOfFirst, objectsOfFirst] = [await readAllKeys(first), await listObjects(from)];

    const restore = async (words: string): Promise<string> =>
      runCommand(second, `restore --from ${from} ${words}`);
    const preview = await restore(`--at ${beforeDeletion.at} || [ $? = 4 ]`);
    assert.match(preview, /^lost: every key that this cluster has now$/m);
    assert.deepEqual([...(await listObjects(to, "backups/imported/"))], []);

    const plan = await restore(`--at ${beforeDeletion.at} --confirm orders-new`);
    assert.deepEqual(plan.match(/^lost: .*/gm), ["lost: every key that this cluster has now"]);
    assert.deepEqual(await readAllKeys(second), beforeDeletion.keys);

    // The first restore's copies reach further than this one may go.
    await restore(`--at ${early.at} --confirm orders-new`);
    assert.deepEqual(await readAllKeys(second), early.keys);

    const exact = `--before-revision ${deletion.revision} --confirm orders-new`;
    assert.match(
      await restore(exact),
      RegExp(`^first change since: revision ${deletion.revision} .*: delete 4 keys`, "m"),
    );
    assert.deepEqual(await readAllKeys(second), beforeDeletion.keys);

    await second.etcdctl("put", "/own", "after the restore");
    await restore(exact);
    assert.equal(await second.etcdctl("get", "/own"), "/own\nafter the restore");

    // The first cluster's member goes on writing under its own name, and nobody else has written.
    const changed = [...(await listObjects(from))].filter(
      ([key, state]) => objectsOfFirst.get(key) !== state,
    );
    assert.deepEqual(
      changed.filter(([key]) => !/^[a-z/]+\/m1[/.]/.test(key)),
      [],
    );
    const left = await listObjects(from);
    assert.deepEqual(
      [...objectsOfFirst.keys()].filter((key) => !left.has(key)),
      [],
    );
    assert.deepEqual(await readAllKeys(first), keysOfFirst);

    await second.destroy();
    await second.pulumi(["stack", "rm", "--yes", "second"]);
  },
  { project: join(exampleFolder, "restore-into-new-cluster") },
);
