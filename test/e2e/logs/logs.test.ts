/** Tests that a member's logs outlive its machine, and that they hold no written value. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { tmpdir } from "node:os";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { gunzipSync } from "node:zlib";
import { IAM } from "@aws-sdk/client-iam";
import { S3 } from "@aws-sdk/client-s3";
import { STS } from "@aws-sdk/client-sts";
import { maxLogUploadBytes, parseLogKey } from "../../../components/contract/stored/memberLogs.ts";
import * as faults from "../../../lab/cli/fault/actions.ts";
import { requireMachine } from "../../../lab/cli/fault/members.ts";
import { labAdminCredentials, labApiEndpoint } from "../../../lab/paths.ts";
import { waitFor } from "../../support/poll.ts";
import { Cluster, faultsStack, type TestStack } from "../faults/harness/cluster.ts";
import { memberNow, on } from "../faults/harness/machine.ts";
import { must, run } from "../lab/support.ts";

const stack: TestStack = {
  name: "logs",
  settings: {
    "etcd-cluster:clusterName": "etcd-logs",
    "etcd-cluster:logLevel": "debug",
    "etcd-cluster:objectTags": { team: "platform" },
  },
  keep: faultsStack.keep,
};

let cluster: Cluster;
const secret = randomBytes(8).toString("hex");
const asAdmin = () => ({
  endpoint: labApiEndpoint,
  region: cluster.region,
  credentials: labAdminCredentials,
});

async function readOutput(name: string) {
  const place = { env: cluster.environment, timeoutSeconds: 120 };
  return (await must("pulumi", ["stack", "output", name], place)).stdout.trim();
}

async function readUploads(member: string) {
  const s3 = new S3({ ...asAdmin(), forcePathStyle: true });
  const Bucket = await readOutput("backupBucket");
  const { Contents = [] } = await s3.listObjectsV2({ Bucket, Prefix: `logs/${member}/` });
  return Promise.all(
    Contents.map(async ({ Key = "" }) => {
      const body = await (await s3.getObject({ Bucket, Key })).Body?.transformToByteArray();
      const { TagSet } = await s3.getObjectTagging({ Bucket, Key });
      return { ...(parseLogKey(Key) ?? assert.fail(Key)), bytes: gunzipSync(body ?? ""), TagSet };
    }),
  );
}

/** Returns the id of the machine that follows `oldId`, once its member is healthy. */
async function waitForNextMachine(name: string, oldId: string) {
  const { value } = await waitFor(`${name}'s next machine`, 480, async () => {
    await sleep(2000);
    const id = (await memberNow(cluster, name)).machine?.instanceId;
    return id === oldId ? undefined : id;
  });
  await cluster.runCli("verify", "--timeout-seconds", "180");
  return value;
}

/** Runs the command without the state or an SSH key, with one of the cluster's policies alone. */
async function runWithPolicy(policy: string, ...words: string[]) {
  const [iam, RoleName] = [new IAM(asAdmin()), `${policy}-${randomBytes(4).toString("hex")}`];
  const { Account } = await new STS(asAdmin()).getCallerIdentity({});
  const Principal = { AWS: `arn:aws:iam::${Account}:root` };
  const Statement = [{ Effect: "Allow", Principal, Action: "sts:AssumeRole" }];
  const AssumeRolePolicyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
  const { Role } = await iam.createRole({ RoleName, AssumeRolePolicyDocument });
  await iam.putRolePolicy({
    RoleName,
    PolicyName: policy,
    PolicyDocument: await readOutput(policy),
  });
  const request = { RoleArn: Role?.Arn, RoleSessionName: "ada" };
  const { Credentials: got } = await new STS(asAdmin()).assumeRole(request);
  const env = {
    ...cluster.environment,
    AWS_ACCESS_KEY_ID: got?.AccessKeyId ?? "",
    AWS_SECRET_ACCESS_KEY: got?.SecretAccessKey ?? "",
    AWS_SESSION_TOKEN: got?.SessionToken ?? "",
  };
  const target = ["--cluster", cluster.name, "--region", cluster.region];
  return run("etcd-cluster", [...target, ...words], { env, cwd: tmpdir(), timeoutSeconds: 120 });
}

before(async () => {
  cluster = await Cluster.up(stack);
  await faults.setApiFaultSeed(undefined);
  // journald splits the line of the long value.
  for (const value of [secret, `panic: ${secret} `.repeat(5000)])
    await cluster.runCli("etcdctl", "put", "/key", value);
  assert.ok(
    (await cluster.runCli("logs", "m1", "--unit", "etcd", "--lines", "all")).includes(secret),
  );
});

after(async () => {
  await Cluster.down(stack);
});

test("etcd crashes in a flood of warnings, and two minutes later its machine is killed", async (t) => {
  const member = await memberNow(cluster, "m3");
  const { instanceId } = requireMachine(member);
  // etcd warns of each connection that does not speak TLS.
  const flood = `
import socket, time
end = time.time() + 130
while time.time() < end:
    time.sleep(0.002)
    for port in 2379, 2380:
        try:
            with socket.create_connection(("${member.address}", port), 1) as s: s.send(b"not TLS\\n")
        except OSError: pass`;
  const flooding = on(member, ["python3", "-c", flood], 180);
  await sleep(10_000);
  process.kill(faults.requireEtcdPid(member), "SIGABRT");
  await flooding;
  await faults.killMachines([member]);
  const nextId = await waitForNextMachine("m3", instanceId);

  const logs = await cluster.runCli("logs", "m3", "--since", "30m", "--lines", "all");
  const story = [
    `^-- Machine ${instanceId} --`,
    String.raw` etcd\[\d+\]: SIGABRT: abort`,
    String.raw` etcd\[\d+\]: goroutine \d+ `,
    String.raw` systemd\[1\]: etcd.service: Main process exited`,
    String.raw`^-- No logs are stored from \S+ to \S+ --\n-- Machine ${nextId} --`,
  ];
  assert.match(logs, new RegExp(story.join("[^]*"), "m"));
  assert.match(logs, /^-- \S+ to \S+: too many lines, so some were left out: \d+ of etcd --/m);
  const largest = Math.max(...(await readUploads("m3")).map(({ bytes }) => bytes.length));
  t.diagnostic(`the largest upload has ${largest} bytes`);
  assert.ok(largest > 1_000_000 && largest <= maxLogUploadBytes);
  assert.match(
    await cluster.runCli("events"),
    new RegExp(`m3 +machine +Auto Scaling removes ${instanceId}: .* an EC2 health check`),
  );
});

test("after a hung volume, the logs and the events say why the agent gave up its machine", async (t) => {
  const member = await memberNow(cluster, "m2");
  const { instanceId } = requireMachine(member);
  const heal = await faults.hangVolumes([member], cluster.region, "machine");
  const nextId = await waitForNextMachine("m2", instanceId);
  await heal();
  const reason = String.raw`its agent terminates ${instanceId}: volume vol-\w+ hangs`;
  const logs = await cluster.runCli("logs", "m2", "--unit", "agent");
  t.diagnostic(logs);
  assert.match(
    logs,
    new RegExp(`in case the host is at fault\n[^]*${reason}\n[^]*-- Machine ${nextId} --`),
  );
  assert.match(await cluster.runCli("events"), new RegExp(`m2 +machine +${reason}`));
});

test("with the bastion stopped, operatorPolicy reads a line of two minutes ago, and viewerPolicy none", async () => {
  const member = await memberNow(cluster, "m1");
  const InstanceIds = [await faults.findBastionInstanceId()];
  const ec2 = faults.createLabEc2Client(cluster.region);
  await ec2.stopInstances({ InstanceIds });
  try {
    await on(member, ["systemctl", "restart", "agent-boot.service"]);
    await sleep(120_000);
    const words = ["logs", "m1", "--since", "3m"];
    const { code, stdout, stderr } = await runWithPolicy("operatorPolicy", ...words);
    assert.equal(code, 0, stderr);
    assert.match(stdout, /systemd\[1\]: Stopped agent-boot.service/);
    assert.match(stderr, /these are the stored logs; they end [01] min ago$/m);
    assert.match(await cluster.runCli(...words), /Stopped agent-boot.service/);
    const viewer = await runWithPolicy("viewerPolicy", ...words);
    assert.deepEqual([viewer.code, viewer.stdout], [2, ""]);
    assert.match(viewer.stderr, /AccessDenied/);
  } finally {
    await ec2.startInstances({ InstanceIds });
  }
});

test("uploads are tagged, a minute apart, leave no gap, and hold no written value", async () => {
  for (const name of ["m1", "m2", "m3"]) {
    for (const { bytes, TagSet } of await readUploads(name)) {
      assert.equal(bytes.includes(secret), false);
      assert.deepEqual(TagSet, [{ Key: "team", Value: "platform" }]);
    }
  }
  const uploads = await readUploads("m1");
  assert.ok(uploads.length >= 5);
  for (const [at, { since, until }] of uploads.slice(1).entries()) {
    assert.equal(since, uploads[at]?.until);
    assert.ok(until - since >= 60_000, `${until - since} ms`);
  }
});
