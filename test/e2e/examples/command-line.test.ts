/**
 * Runs the commands of `etcd-cluster` from the packed package, outside the checkout, as a user who
 * is not root.
 */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { EC2 } from "@aws-sdk/client-ec2";
import { S3 } from "@aws-sdk/client-s3";
import { waitFor } from "../../support/poll.ts";
import { example } from "./harness/example.ts";
import { programFolder } from "./harness/project.ts";
import type { ExampleStack } from "./harness/stack.ts";
import { userOf, type AsUser } from "./harness/user.ts";
import { assertOnlyToleratedAlarms } from "../../support/toleratedAlarms.ts";

let asUser: AsUser;

/** Runs a command, which must end with this code; returns both outputs. */
async function ends(code: number, ...args: string[]): Promise<string> {
  const { stdout, stderr, ...outcome } = await asUser("etcd-cluster", ...args);
  assert.equal(outcome.code, code, `${args.join(" ")}\n${stdout}\n${stderr}`);
  return code === 0 ? stdout : `${stdout}\n${stderr}`;
}

const shop = async (...args: string[]) => ends(0, "--cluster", "shop", ...args);
const solo = async (...args: string[]) => ends(0, "--cluster", "solo", ...args);
const value = ["--print-value-only"];

async function bucketOf(cluster: typeof shop): Promise<string> {
  return (JSON.parse(await cluster("backup", "list", "--json")) as { bucket: string }).bucket;
}

async function looking(): Promise<void> {
  assert.match(
    await ends(1, "status"),
    /several clusters \(s\w+, s\w+\): choose one with --cluster/,
  );
  const status = await asUser("etcd-cluster", "--cluster", "shop", "status");
  assertOnlyToleratedAlarms(status.stdout);
  assert.match(status.stdout, /^shop (is healthy: |serves \()3 of 3 members are up/);
  assert.match(
    (await asUser("etcd-cluster", "--cluster", "solo", "status", "--verbose")).stdout,
    /^solo (is healthy|serves).*\nstack .*\n\nMEMBER.*\nm1 .* 10\.43\./,
  );
  assert.match(await shop("verify"), /all 3 members verified$/);
  const alarms = await asUser("etcd-cluster", "alarms", "--cluster", "shop", "--json");
  assert.match(alarms.stdout, /"name": "no-leader"/);
  assert.match(
    await shop("logs", "m2", "--since", "1h", "--lines", "all"),
    /etcd-agent\[\d+\]: running/,
  );
  assert.equal(await shop("ssh", "m3", "--", "printf", "%s", "$HOME; *"), "$HOME; *");
  const watched = await asUser(
    "timeout",
    "--signal=INT",
    "25",
    "etcd-cluster",
    "status",
    "--watch",
    "--cluster",
    "solo",
  );
  assert.match(watched.stdout, /Z m1: leader, healthy$/m);
  assert.match(await ends(0, "runbook", "shop-no-leader"), /^#### no-leader\n/);
  assert.match(await ends(0, "completion", "bash"), /^complete .* etcd-cluster$/m);
  assert.match(await ends(0, "explain-denied", "/dev/null"), /^no denial was recognised/);
}

async function connecting(): Promise<void> {
  await waitFor(
    "access control",
    120,
    async () => (await shop("etcdctl", "auth", "status")).includes("Status: true") || undefined,
  );
  await shop("backup", "create");
  await shop("connect", "--user", "app", "--", "etcdctl", "put", "/app/a", "1");
  const outside = [
    "connect",
    "--cluster",
    "shop",
    "--user",
    "app",
    "--",
    "etcdctl",
    "put",
    "/b",
    "1",
  ];
  assert.match(await ends(1, ...outside), /permission denied/);
  assert.equal(existsSync(await shop("connect", "--", "printenv", "ETCDCTL_KEY")), false);
  await shop("etcdctl", "--", "del", "/app/a");
  const { value: listed } = await waitFor("the deletion in the log", 60, async () => {
    const { changes } = JSON.parse(await shop("history", "--prefix", "/app/", "--json")) as {
      changes: { kind: string; user: string }[];
    };
    return changes.length === 2 ? changes.map(({ kind, user }) => `${kind} ${user}`) : undefined;
  });
  assert.deepEqual(listed, ["put app", "delete operator"]);
  const revision = /^(\d+) .* delete /m.exec(await shop("history", "--prefix", "/app/"))?.[1] ?? "";
  const moment = ["--prefix", "/app/", "--before-revision", revision];
  assert.equal(await shop("get", ...moment), "/app/a\n1");
  assert.match(await shop("revert", ...moment, "--confirm", "shop"), /\nreverted 1 keys$/);
  assert.equal(await shop("etcdctl", "--", "del", "/app/a"), "1");
  assert.match(await shop("events"), / operator +command +ssh m3, by /);
}

/** The boot of m3's next machine lacks an object. */
async function machines(): Promise<void> {
  assert.match(
    await ends(4, "replace", "m2", "--cluster", "shop"),
    /to replace it: --confirm shop/,
  );
  assert.match(await shop("replace", "m2", "--confirm", "shop"), /^m2: verified on i-/);
  assert.match(
    await ends(1, "fence", "m3", "--cluster", "shop", "--confirm", "solo"),
    /this is the cluster shop, not solo/,
  );
  await shop("fence", "m3", "--confirm", "shop");
  const fenced = await ends(3, "status", "--cluster", "shop");
  assert.match(
    fenced,
    /^shop serves, but m3 is not healthy\.\n[^]* fenced\n[^]*Next:\n {2}etcd-cluster unfence m3 /,
  );
  const pointer = { Bucket: await bucketOf(shop), Key: "config/m3/approved" };
  const { Body: stream, ContentType } = await new S3({}).getObject(pointer);
  const Body = await stream?.transformToString();
  await new S3({}).deleteObject(pointer);
  await shop("unfence", "m3");
  await waitFor(
    "the boot's wait",
    240,
    async () =>
      (await ends(3, "status", "--cluster", "shop")).includes(
        "m3: its boot is waiting: config/m3/approved: 404",
      ) || undefined,
  );
  await new S3({}).putObject({ ...pointer, Body: Body ?? "", ContentType });
  await shop("verify", "--timeout-seconds", "300");
}

async function data({ folder }: ExampleStack): Promise<void> {
  await shop("etcdctl", "put", "/app/b", "of shop");
  // Out of one cluster through its tunnel, and into the other.
  const out = 'etcd-cluster migrate in "$ETCDCTL_ENDPOINTS" --switch --cluster solo';
  await solo("etcdctl", "put", "/k", "good");
  const key = await solo("backup", "create");
  await solo("etcdctl", "put", "/k", "bad");
  assert.match(
    await solo("restore", "--copy", key, "--confirm", "solo"),
    /as generation 2; all 1 members verified$/,
  );
  assert.equal(await solo("etcdctl", "get", "/k", ...value), "good");
  const from = ["--from", await bucketOf(shop)];
  assert.match(
    await ends(1, "backup", "import", ...from, "--cluster", "solo"),
    /`etcd-cluster .*--cluster solo restore --from` works on any/,
  );
  await solo("restore", ...from, "--confirm", "solo");
  assert.equal(await solo("etcdctl", "get", "", "--prefix", ...value), "of shop");
  await solo("etcdctl", "del", "", "--prefix");
  await waitFor(
    "solo's own access control",
    120,
    async () => (await solo("etcdctl", "auth", "status")).includes("Status: false") || undefined,
  );
  await shop("connect", "--", "sh", "-c", out);
  assert.equal(await solo("etcdctl", "get", "/app/b", ...value), "of shop");
  await shop("etcdctl", "alarm", "disarm");
  const nowhere = ["migrate", "out", "https://localhost:1", "--switch", "--cluster", "solo"];
  assert.match(await ends(4, ...nowhere), /to move out: --confirm solo/);
  await solo("etcdctl", "snapshot", "save", "home/copy.db");
  assert.ok(readFileSync(join(folder, "home", "copy.db")).length > 16_384);
}

async function stackAndAccount(stack: ExampleStack): Promise<void> {
  assert.match(
    await shop("state", "repair", "--confirm", "shop"),
    /no orphans; 0 operations had started$/,
  );
  assert.equal(await ends(0, "state", "adopt-volumes"), "there is nothing to adopt");
  assert.match(await ends(1, "purge", "shop", "--confirm", "shop"), /shop is not destroyed/);
  assert.match(await ends(0, "purge", "gone"), /^nothing is left of cluster gone/);

  assert.match(await ends(0, "accept", "--clean"), /nothing/);

  const ec2 = new EC2({});
  const Filters = [{ Name: "group-name", Values: ["shop-bastion"] }];
  const GroupId = (await ec2.describeSecurityGroups({ Filters })).SecurityGroups?.[0]?.GroupId;
  const ssh = (CidrIp: string) => ({
    GroupId,
    IpPermissions: [{ IpProtocol: "tcp", FromPort: 22, ToPort: 22, IpRanges: [{ CidrIp }] }],
  });
  const { SecurityGroupRules = [] } = await ec2.authorizeSecurityGroupIngress(
    ssh("203.0.113.7/32"),
  );
  await stack.pulumi(["config", "set", "--path", "adminCidrs[1]", "203.0.113.7/32"]);
  const remedy = `--group-id ${GroupId} --security-group-rule-ids ${SecurityGroupRules[0]?.SecurityGroupRuleId}`;
  const { stdout: preview } = await stack.pulumi(["preview", "--non-interactive"], 120);
  assert.ok(preview.includes(remedy), preview);
  await stack.pulumi(["config", "rm", "--path", "adminCidrs[1]"]);
  await ec2.revokeSecurityGroupIngress(ssh("203.0.113.7/32"));

  const BastionFilters = [{ Name: "tag:Name", Values: ["shop-bastion"] }];
  const [reservation] =
    (await ec2.describeInstances({ Filters: BastionFilters })).Reservations ?? [];
  const InstanceIds = [reservation?.Instances?.[0]?.InstanceId ?? ""];
  await ec2.stopInstances({ InstanceIds });
  const { value: blind } = await waitFor("a status without SSH", 120, async () => {
    const { stdout } = await asUser("etcd-cluster", "status", "--cluster", "shop");
    return stdout.startsWith("shop cannot be reached by SSH") ? stdout : undefined;
  });
  assert.match(blind, /^m1 .* no SSH, machine running$/m);
  assert.match(
    blind,
    /^the bucket says: generation 1; no member has reported a lost quorum; last backup/m,
  );
  await ec2.startInstances({ InstanceIds });
}

example(
  "command-line",
  async (stack, context: TestContext) => {
    asUser = await userOf(stack);
    for (const part of [looking, connecting, machines, data, stackAndAccount]) {
      await context.test(part.name, async () => part(stack));
    }
  },
  { project: join(programFolder, "command-line"), upSeconds: 1200 },
);
