/** Tests the program of docs/security-review.md, and what that page says of the machines. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EC2 } from "@aws-sdk/client-ec2";
import { ElasticLoadBalancingV2 } from "@aws-sdk/client-elastic-load-balancing-v2";
import { S3 } from "@aws-sdk/client-s3";
import { z } from "zod";
import { listLabMachines } from "../../../lab/cli/fault/members.ts";
import { eventually } from "../../support/poll.ts";
import { readBlock } from "../../support/renewals.ts";
import { inside, repository } from "../lab/support.ts";
import { example } from "./harness/example.ts";
import { programFolder } from "./harness/project.ts";
import type { ExampleStack } from "./harness/stack.ts";

const page = "docs/security-review.md";
const logBucket = "security-review-logs";
const labSettings = `adminCidrs: ["198.18.0.0/15"],
  artifacts: new Config().getObject("artifacts"),
  deletionProtection: false`;
const program = `${readBlock("import", page).replace('adminCidrs: ["203.0.113.7/32"]', labSettings)}
export const { vpcId, backupBucket } = cluster;
`;

const connectS3 = (): S3 => new S3({ forcePathStyle: true });

async function assertAwsFindingsClosed(stack: ExampleStack): Promise<void> {
  const { vpcId, backupBucket } = z
    .object({ vpcId: z.string(), backupBucket: z.string() })
    .parse(await stack.outputs());
  const ec2 = new EC2();
  const { SecurityGroups = [] } = await ec2.describeSecurityGroups({
    Filters: [
      { Name: "vpc-id", Values: [vpcId] },
      { Name: "group-name", Values: ["default"] },
    ],
  });
  assert.deepEqual(
    SecurityGroups.map(({ IpPermissions, IpPermissionsEgress }) => [
      IpPermissions,
      IpPermissionsEgress,
    ]),
    [[[], []]],
  );
  const { FlowLogs = [] } = await ec2.describeFlowLogs({});
  assert.deepEqual(
    FlowLogs.map(({ ResourceId, TrafficType }) => [ResourceId, TrafficType]),
    [[vpcId, "REJECT"]],
  );
  const { LoggingEnabled } = await connectS3().getBucketLogging({ Bucket: backupBucket });
  assert.equal(LoggingEnabled?.TargetBucket, logBucket);
  const elb = new ElasticLoadBalancingV2();
  const { LoadBalancers: [balancer] = [] } = await elb.describeLoadBalancers({});
  await assert.rejects(
    elb.deleteLoadBalancer({ LoadBalancerArn: balancer?.LoadBalancerArn }),
    /deletion protection/,
  );
}

/** Asks the running sshd, on a connection that does not log in, what it offers. */
async function assertSshFindingsClosed(machine: number): Promise<void> {
  const options = ["BatchMode=yes", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null"];
  const ssh = ["ssh", "-vv", ...options.map((option) => `-o${option}`), "nobody@127.0.0.1"];
  await eventually(async () => {
    const { stderr } = await inside(machine, ssh);
    const offer = /peer server KEXINIT proposal(.*?)first_kex_follows/s.exec(stderr)?.[1] ?? stderr;
    assert.match(offer, /curve25519-sha256.*hmac-sha2-256/s);
    assert.doesNotMatch(offer, /nistp|sha1/);
  });
}

async function assertExposureAsStated(member: number): Promise<void> {
  const text = readFileSync(join(repository, page), "utf8");
  const rows = [...text.matchAll(/`([\w-]+\.service)`: ([\d.]+), (\w+)/g)];
  assert.equal(rows.length, 3);
  for (const [, unit = "", exposure, verdict] of rows) {
    const { stdout } = await inside(member, ["systemd-analyze", "security", "--no-pager", unit]);
    assert.equal(/level for \S+ (\S+ \w+)/.exec(stdout)?.[1], `${exposure} ${verdict}`, unit);
  }
}

example(
  "security-review",
  async (stack) => {
    await assertAwsFindingsClosed(stack);
    const machines = (await listLabMachines()).filter(({ leaderPid }) => leaderPid !== undefined);
    assert.equal(machines.length, 4);
    for (const { leaderPid = 0, publicAddress } of machines) {
      await assertSshFindingsClosed(leaderPid);
      if (publicAddress === undefined) await assertExposureAsStated(leaderPid);
    }
    await stack.upWithoutChange();
    // The page's step before `pulumi destroy`.
    writeFileSync(join(stack.folder, "index.ts"), program.replace("[protectLoadBalancer]", "[]"));
    await stack.up();
  },
  {
    project: join(programFolder, "security-review"),
    prepare: async (stack) => {
      const s3 = connectS3();
      await s3.createBucket({
        Bucket: logBucket,
        CreateBucketConfiguration: { LocationConstraint: "eu-central-1" },
      });
      const Statement = ["delivery.logs", "logging.s3"].map((service) => ({
        Effect: "Allow",
        Principal: { Service: `${service}.amazonaws.com` },
        Action: "s3:PutObject",
        Resource: `arn:aws:s3:::${logBucket}/*`,
      }));
      await s3.putBucketPolicy({
        Bucket: logBucket,
        Policy: JSON.stringify({ Version: "2012-10-17", Statement }),
      });
      await stack.set("logBucket", logBucket);
      writeFileSync(join(stack.folder, "index.ts"), program);
    },
    finish: async () => {
      const s3 = connectS3();
      for (;;) {
        const { Contents = [] } = await s3.listObjectsV2({ Bucket: logBucket });
        if (Contents.length === 0) break;
        const Objects = Contents.map(({ Key }) => ({ Key }));
        await s3.deleteObjects({ Bucket: logBucket, Delete: { Objects } });
      }
      await s3.deleteBucket({ Bucket: logBucket });
    },
  },
);
