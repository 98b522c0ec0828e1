/** The cluster's KMS key awaits deletion, so that S3 neither stores nor returns an object. */

import assert from "node:assert/strict";
import { KMS } from "@aws-sdk/client-kms";
import { S3 } from "@aws-sdk/client-s3";
import { labAdminCredentials, labApiEndpoint } from "../../../lab/paths.ts";
import { poll, until } from "../../support/poll.ts";
import type { Cluster } from "../faults/harness/cluster.ts";
import { journals } from "../faults/harness/machine.ts";
import type { Scenario } from "../faults/harness/scenario.ts";
import { now } from "../faults/writer/clock.ts";
import { must, run } from "../lab/support.ts";
import { untilAllIsWell } from "./wellness.ts";

const configureClient = ({ region }: Cluster) => ({
  region,
  endpoint: labApiEndpoint,
  credentials: labAdminCredentials,
  forcePathStyle: true,
});

async function findBucketKey(cluster: Cluster): Promise<string> {
  const output = ["stack", "output", "backupBucket"];
  const Bucket = (await must("pulumi", output, { env: cluster.environment })).stdout.trim();
  const found = await new S3(configureClient(cluster)).getBucketEncryption({ Bucket });
  const [rule] = found.ServerSideEncryptionConfiguration?.Rules ?? [];
  return rule?.ApplyServerSideEncryptionByDefault?.KMSMasterKeyID ?? assert.fail("no key");
}

/** Needs a stack that takes a backup every minute. */
export const keyAwaitsDeletion: Scenario = {
  name: "key-deletion",
  what: "the bucket's KMS key awaits deletion until a backup has failed, and then comes back",
  then: "etcd serves, `status` names the key, no backup is called corrupt, and backups resume",
  served: true,
  withinSeconds: 60,
  act: async ({ cluster, context, note }) => {
    const [kms, KeyId] = [new KMS(configureClient(cluster)), await findBucketKey(cluster)];
    const runCli = async (...args: string[]) => {
      const { stdout, stderr } = await run("etcd-cluster", args, { env: cluster.environment });
      return stdout + stderr;
    };
    const countBackups = async () => (await cluster.bucketView().backups()).length;
    await until("there is a backup", async () => (await countBackups()) > 0, 180, 5000);
    const at = now();
    await kms.scheduleKeyDeletion({ KeyId, PendingWindowInDays: 7 });
    let backups: number;
    try {
      const lookAtStatus = async () => {
        const text = await runCli("status");
        assert.ok(text.includes(KeyId), text);
        const details = await runCli("status", "--verbose");
        const hasFailed = details.includes(`: backup failed: ${KeyId} is pending deletion`);
        return hasFailed ? `${text}\n${details}` : undefined;
      };
      const said = [
        await poll(lookAtStatus, 240, 20_000),
        await runCli("backup", "list"),
        await runCli("backup", "create"),
        await runCli("events"),
        await journals(cluster),
      ].join("\n");
      context.diagnostic(said);
      assert.doesNotMatch(said, /\b(corrupt|damaged|FAILED|distrusted)\b/);
      backups = await countBackups();
    } finally {
      await kms.cancelKeyDeletion({ KeyId });
      await kms.enableKey({ KeyId });
    }
    const back = now();
    await until("backups resume", async () => (await countBackups()) > backups, 180, 2000);
    note("next backup after, s", Math.round((now() - back) / 1000));
    return { at };
  },
  check: async ({ cluster }, { before, back }) => {
    assert.deepEqual(back.ids, before.ids);
    await untilAllIsWell(cluster);
  },
};
