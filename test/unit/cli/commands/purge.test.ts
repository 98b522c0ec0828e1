/** Tests what `purge` may delete. */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { execa } from "execa";
import { buildPhysicalNames } from "../../../../components/contract/names/names.ts";
import { ownerTagKeys } from "../../../../components/contract/names/tags.ts";
import {
  filterActiveResources,
  filterClusterBuckets,
  filterRegionalCopies,
} from "../../../../scripts/cli/commands/purge.ts";
import { shippedCommand } from "../../../support/shippedCommand.ts";
import { staging, startShell } from "../twoAccounts.ts";

const shell = await startShell();
after(() => {
  shell.stop();
});

/** Runs `purge` while these ids have the cluster's tag, and EC2 still has these snapshots and images. */
async function runPurge(
  tagged: readonly string[],
  snapshots: string[] = [],
  images: string[] = [],
) {
  shell.reset([]);
  const reply = (action: string, set: string, items: readonly string[]): void => {
    const body = items.map((item) => `<item>${item}</item>`).join("");
    shell.replies.set(action, () => [200, `<R><${set}>${body}</${set}></R>`]);
  };
  const tag = `<key>${ownerTagKeys.cluster}</key><value>dev</value>`;
  reply(
    "DescribeTags",
    "tagSet",
    tagged.map((id) => `<resourceId>${id}</resourceId>${tag}`),
  );
  reply(
    "DescribeSnapshots",
    "snapshotSet",
    snapshots.map((id) => `<snapshotId>${id}</snapshotId>`),
  );
  reply(
    "DescribeImages",
    "imagesSet",
    images.map((id) => `<imageId>${id}</imageId>`),
  );
  const line = `purge dev --region eu-central-1 --account ${staging} --confirm dev`;
  const { exitCode, stdout, stderr } = await execa(
    process.execPath,
    [shippedCommand, ...line.split(" ")],
    { env: { ...shell.variables, AWS_PROFILE: "staging" }, extendEnv: false, reject: false },
  );
  return [exitCode, stdout || stderr.split("\n").at(-1)];
}

test("tags that only linger after `pulumi destroy` are skipped", async () => {
  assert.deepEqual(
    await runPurge([
      "sir-k7d2m4qh",
      "lt-0a1b2c3d4e5f60718",
      "snap-0a1b2c3d4e5f60718",
      "ami-0a1b2c3d",
    ]),
    [0, "nothing is left of cluster dev in this account and eu-central-1"],
  );
});

test("a snapshot and an image are named with what to do, because they may need the key", async () => {
  const [image, snapshot] = ["ami-0a1b2c3d4e5f60718", "snap-0a1b2c3d4e5f60718"];
  assert.deepEqual(await runPurge([image, snapshot], [snapshot], [image]), [
    1,
    `etcd-cluster: the tag of dev is also on ${image}, ${snapshot}, which Pulumi did not create. A snapshot of the cluster's volumes cannot be read once the key is deleted: copy what you need with another key. Then delete each, or remove its tag etcd-cluster:cluster, and run this again`,
  ]);
});

test("volumes that no machine has are all that a destroyed cluster leaves in EC2", () => {
  assert.deepEqual(filterActiveResources(["vol-1", "vol-2"], []), []);
  assert.deepEqual(filterActiveResources(["vol-1", "vol-2"], ["vol-2"]), ["vol-2"]);
  assert.deepEqual(filterActiveResources(["eni-1", "vol-1"], []), ["eni-1"]);
});

test("a cluster's bucket is recognised by its whole name, not by its prefix", () => {
  const names = [
    "orders-123456789012-eu-central-1",
    "orders-eu-123456789012-eu-central-1",
    "orders-123456789012-eu-central-1-logs",
    "orders-123456789012-eu-west-1",
    "orders-invoices-eu-central-1",
  ];
  assert.deepEqual(filterClusterBuckets("orders", "eu-central-1", names), [names[0]]);
});

test("a copy in a second region is told from those of clusters with similar names", () => {
  const nameCopy = (cluster: string, region: string) =>
    buildPhysicalNames(cluster, region).bucketCopy("123456789012", "eu-west-1");
  const names = [
    nameCopy("orders", "eu-central-1"),
    nameCopy("orders", "eu-north-1"),
    nameCopy("orders-eu", "eu-central-1"),
    "orders-123456789012-eu-west-1",
  ];
  assert.deepEqual(filterRegionalCopies("orders", "eu-central-1", names), [names[0]]);
});
