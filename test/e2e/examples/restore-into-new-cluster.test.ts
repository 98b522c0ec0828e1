/** Tests examples/restore-into-new-cluster and examples/locked-copy. */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { S3 } from "@aws-sdk/client-s3";
import { labAccountId } from "../../../lab/paths.ts";
import { until, waitFor } from "../../support/poll.ts";
import { control, must, run } from "../lab/support.ts";
import { account } from "./harness/account.ts";
import { example } from "./harness/example.ts";
import { copyOut, exampleFolder } from "./harness/project.ts";
import { ExampleStack } from "./harness/stack.ts";
import { assertOnlyToleratedAlarms } from "../../support/toleratedAlarms.ts";

const [firstRegion, secondRegion] = ["eu-central-1", "eu-west-1"];

const s3 = (): S3 => new S3({ region: secondRegion, followRegionRedirects: true });

/** Keys that the first cluster has when the backup is taken. */
const count = 12;

/** Runs `etcd-cluster`, which must succeed, and returns its stdout. */
async function runCli(stack: ExampleStack, ...args: readonly string[]): Promise<string> {
  const { stdout } = await must("etcd-cluster", args, place(stack));
  return stdout.trim();
}

const place = ({ folder, environment }: ExampleStack) => ({
  cwd: folder,
  env: environment,
  timeoutSeconds: 600,
});

async function recordOf(bucket: string): Promise<{ clusterUid: string; generation: number }> {
  const { Body } = await s3().getObject({ Bucket: bucket, Key: "control/cluster.json" });
  return JSON.parse((await Body?.transformToString()) ?? "") as never;
}

async function objects(bucket: string, prefix: string): Promise<string[]> {
  const { Contents } = await s3().listObjectsV2({ Bucket: bucket, Prefix: prefix });
  return (Contents ?? []).map(({ Key = "" }) => Key);
}

/** All keys below a prefix, with their values, as etcdctl prints them. */
const all = async (stack: ExampleStack): Promise<string> =>
  stack.etcdctl("get", "/orders/", "--prefix");

/** Waits until a bucket's copy in another region has the end of the log. */
async function copied(bucket: string, copy: string): Promise<void> {
  const last = (await objects(bucket, "journal/m1/recent/")).at(-1) ?? "";
  await waitFor(`S3 to copy ${last}`, 120, async () =>
    (await objects(copy, last)).find((key) => key === last),
  );
}

/** The lab has one account, so the copy is in the cluster's. */
async function createLockedCopy({ environment }: ExampleStack): Promise<ExampleStack> {
  const locked = new ExampleStack(await copyOut(join(exampleFolder, "locked-copy")), environment);
  await locked.pulumi(["stack", "init", "dev"]);
  await locked.set("aws:region", secondRegion);
  await locked.set(
    "sourceRoleArn",
    `arn:aws:iam::${labAccountId}:role/orders-backup-copy-${firstRegion}`,
  );
  await locked.up();
  return locked;
}

/** docs/runbooks/restore.md, "When the account is lost". Leaves a new cluster in the stack. */
async function restoreFromLockedCopy(
  stack: ExampleStack,
  locked: ExampleStack,
  bucket: string,
): Promise<void> {
  await stack.destroy();
  const { buckets, keys } = await account();
  assert.deepEqual({ buckets, keys }, { buckets: [bucket], keys: [] });
  await locked.pulumi(["config", "rm", "sourceRoleArn"]);
  await locked.up();
  for (const setting of ["secondRegion", "copyTo"]) await stack.pulumi(["config", "rm", setting]);
  await stack.set("clusterName", "orders-again");
  await stack.up();
  await stack.shell(
    `npx --no -- etcd-cluster restore --from ${bucket} --confirm orders-again`,
    600,
  );
}

/**
 * docs/runbooks/restore.md, "When a region is down". The new cluster has every key of the first
 * one, also those after its newest backup. The first one is unchanged when its region is back.
 */
example("restore-into-new-cluster", async (first) => {
  const keys = Array.from({ length: count }, (_, at) => `/orders/${String(at).padStart(2, "0")}`);
  for (const key of keys) await first.etcdctl("put", key, `value of ${key}`);
  const locked = await createLockedCopy(first);
  const { copyTo } = (await locked.outputs()) as { copyTo: { bucketArn: string } };
  const lockedBucket = copyTo.bucketArn.replace("arn:aws:s3:::", "");
  await first.set("copyTo", JSON.stringify(copyTo));
  await first.set("secondRegion", secondRegion);
  await first.up();
  // S3 copies only what is stored from now on.
  await runCli(first, "backup", "create");
  await first.etcdctl("put", "/orders/late", "after the backup");
  const expected = await all(first);
  assert.equal(expected.split("\n").length, 2 * (count + 1));

  const { backupBucket, backupCopy } = (await first.outputs()) as Record<string, string>;
  const [old = "", copy = ""] = [backupBucket, backupCopy];
  const before = await recordOf(old);
  await copied(old, copy);
  await copied(old, lockedBucket);
  const showsCopyAge = async () => {
    const { stdout } = await first.shell("npx --no -- etcd-cluster status || [ $? = 3 ]");
    assertOnlyToleratedAlarms(stdout);
    return /^backup copy: its newest backup was taken /m.test(stdout);
  };
  await until("status shows the copy's age", showsCopyAge, 180, 300);
  await control("POST", `region/${secondRegion}`);
  await assert.rejects(recordOf(old), { message: `The region ${firstRegion} is down.` });

  const second = new ExampleStack(first.folder, {
    ...first.environment,
    PULUMI_STACK: "second",
  });
  await second.pulumi(["stack", "init", "second"]);
  await second.set("aws:region", secondRegion);
  await second.up();
  try {
    const bucket = (await second.outputs())["backupBucket"] as string;
    const born = await recordOf(bucket);
    assert.notEqual(born.clusterUid, before.clusterUid);
    const request = ["backup", "import", "--from", copy];
    const confirmed = ["--confirm", "orders-new"];

    // While it serves, nothing is put.
    const refused = await run("etcd-cluster", [...request, ...confirmed], place(second));
    assert.equal(refused.code, 1);
    assert.match(refused.stderr, /0 of 3 members are fenced/);
    assert.deepEqual(await objects(bucket, "backups/imported/"), []);

    await runCli(second, "fence", "m2", "m3", ...confirmed);
    const dryRun = await run("etcd-cluster", request, place(second));
    assert.equal(dryRun.code, 4, dryRun.stderr);
    assert.match(dryRun.stderr, /to import it: --confirm orders-new$/m);
    const put = await runCli(second, ...request, ...confirmed);
    assert.notDeepEqual(await objects(bucket, `backups/imported/${before.clusterUid}/`), []);
    const key = put.split("\n").at(-1) ?? "";
    // The restore gives m2 and m3 new machines, because the cluster has no quorum without them.
    await runCli(second, "restore", "--copy", key, ...confirmed);
    await runCli(second, "verify", "--timeout-seconds", "300");

    assert.equal(await all(second), expected);
    const now = await recordOf(bucket);
    assert.equal(now.clusterUid, born.clusterUid);
    assert.equal(now.generation, 2);
    await second.etcdctl("put", "/orders/00", "of the new cluster");
    await second.upWithoutChange();
  } finally {
    await second.destroy();
    await second.pulumi(["stack", "rm", "--yes", "second"]);
  }
  await control("POST", `region/${firstRegion}`);
  const { value: kept } = await waitFor("the first cluster", 300, () => all(first));
  assert.equal(kept, expected);
  assert.deepEqual(await recordOf(old), before);

  await restoreFromLockedCopy(first, locked, lockedBucket);
  assert.equal(await all(first), expected);
  // The lab does not lock replicas.
  await locked.destroy();
  await locked.pulumi(["stack", "rm", "--yes", "dev"]);
  rmSync(locked.folder, { recursive: true });
});
