/** Tests `make up`, and what later runs change or refuse. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { CloudWatch } from "@aws-sdk/client-cloudwatch";
import { EC2 } from "@aws-sdk/client-ec2";
import { labAdminCredentials, labApiEndpoint } from "../../../../lab/paths.ts";
import { beforeRelease } from "../../../support/repetitions.ts";
import { make, memberNamed, must, run, source, stateLines } from "../support.ts";
import {
  environment,
  first,
  members,
  others,
  paste,
  readEnvironment,
  readMembers,
} from "./shared.ts";

/** Adds these tests, in their order. */
export function upTests(): void {
  let firstOutput = "";

  test("make up brings three members to health", async (t) => {
    assert.equal(first.trim(), "make up");
    const { seconds, stdout, stderr } = await paste([first], 1800);
    t.diagnostic(`make up: ${seconds.toFixed(1)} s`);
    firstOutput = stdout + stderr;
    await readEnvironment();
    await readMembers();
    assert.deepEqual(
      members.map(({ name, zone, role, health }) => ({
        name,
        zone,
        voter: ["leader", "follower"].includes(role),
        health,
      })),
      ["a", "b", "c"].map((letter, index) => ({
        name: `m${index + 1}`,
        zone: `eu-central-1${letter}`,
        voter: true,
        health: "healthy",
      })),
    );
    assert.equal(members.filter(({ role }) => role === "leader").length, 1);
  });

  test("make up prints little, and ends with the status, the log's name and the next steps", () => {
    assert.ok(firstOutput.split("\n").length <= 150, firstOutput);
    assert.doesNotMatch(firstOutput, /^warning: (?!.*monitoring\.email is not set)/m);
    const end = firstOutput.slice(firstOutput.lastIndexOf("== status"));
    assert.match(end, /^quorum: needs 2 of 3 voters/m);
    assert.match(end, /^ {2}etcd-cluster etcdctl -- put greeting hello /m);
    const [, log = ""] = /^Pulumi's whole output: (.+)$/m.exec(end) ?? [];
    assert.match(readFileSync(log, "utf8"), /^Outputs:$/m);
  });

  test("the README's commands work in the order in which they stand; preview shows no change", async () => {
    assert.match(
      others.join("\n"),
      /^etcd-cluster verify$[^]*^pulumi preview --expect-no-changes$/m,
    );
    await paste(others, 300);
  });

  // This comes early, because the alarm that it creates again needs five minutes to be evaluated.
  test("changes made in AWS's console are undone by refresh and up", beforeRelease, async () => {
    const options = {
      region: "eu-central-1",
      endpoint: labApiEndpoint,
      credentials: labAdminCredentials,
    };
    const [ec2, cloudWatch] = [new EC2(options), new CloudWatch(options)];
    const volume = memberNamed(members, "m1").volumeId;
    const look = async () => {
      const { SecurityGroupRules = [] } = await ec2.describeSecurityGroupRules({});
      const { Tags = [] } = await ec2.describeTags({
        Filters: [{ Name: "resource-id", Values: [volume] }],
      });
      const { MetricAlarms = [] } = await cloudWatch.describeAlarms({});
      const rules = SecurityGroupRules.map((rule) =>
        [rule.GroupId, rule.FromPort, rule.CidrIpv4, rule.ReferencedGroupInfo?.GroupId].join(" "),
      );
      return {
        rules: rules.sort(),
        tags: Tags.map(({ Key, Value }) => `${Key}=${Value}`).sort(),
        alarms: MetricAlarms.map(({ AlarmName, Threshold }) => `${AlarmName} ${Threshold}`).sort(),
      };
    };
    const was = await look();
    const { SecurityGroupRules = [] } = await ec2.describeSecurityGroupRules({});
    const peers = SecurityGroupRules.find(
      ({ FromPort, IsEgress }) => FromPort === 2380 && IsEgress !== true,
    );
    assert.ok(peers?.GroupId !== undefined && peers.SecurityGroupRuleId !== undefined);
    await ec2.revokeSecurityGroupIngress({
      GroupId: peers.GroupId,
      SecurityGroupRuleIds: [peers.SecurityGroupRuleId],
    });
    await ec2.createTags({ Resources: [volume], Tags: [{ Key: "Name", Value: "mine" }] });
    await cloudWatch.deleteAlarms({ AlarmNames: ["etcd-dev-no-leader"] });
    for (const command of ["refresh", "up"]) {
      const done = await run("pulumi", [command, "--yes", "--skip-preview"], {
        env: environment,
        timeoutSeconds: 300,
      });
      assert.equal(done.code, 0, done.stdout);
    }
    assert.deepEqual(await look(), was);
    await must("pulumi", ["preview", "--refresh", "--expect-no-changes"], {
      env: environment,
      timeoutSeconds: 300,
    });
  });

  test("a second up runs nothing again", beforeRelease, async () => {
    const second = await run("pulumi", ["up", "--yes", "--json"], {
      env: environment,
      timeoutSeconds: 180,
    });
    assert.equal(second.code, 0, `${second.stdout}\n${second.stderr}`);
    const changes = /"resourceChanges":\s*(\{[^}]*\})/.exec(second.stdout)?.[1];
    assert.ok(changes, second.stdout.slice(-2000));
    assert.deepEqual(Object.keys(JSON.parse(changes) as object), ["same"]);
  });

  test("changes of members' names, network or addresses are refused before anything is changed", async () => {
    const before_ = await stateLines(environment);
    const wrong = {
      clusterName: "other",
      vpcCidr: "10.50.0.0/16",
      memberAddresses: JSON.stringify({ m1: "10.50.0.77" }),
    };
    const settings = Object.entries(wrong).flatMap(([name, value]) => [
      "--config",
      `etcd-cluster:${name}=${value}`,
    ]);
    // Without a preview, in which nothing could happen anyway.
    const up = await run("pulumi", ["up", "--yes", "--skip-preview", ...settings], {
      env: environment,
      timeoutSeconds: 120,
    });
    assert.notEqual(up.code, 0, up.stdout);
    assert.match(up.stdout + up.stderr, /3 problems\); nothing was changed/);
    for (const name of Object.keys(wrong))
      assert.match(up.stdout + up.stderr, RegExp(`- ${name}\\S* is`));
    assert.deepEqual(await stateLines(environment), before_);
  });

  test(
    "a protected cluster is not destroyed, and another order of zones moves no member",
    beforeRelease,
    async () => {
      const pulumi = (...args: string[]) =>
        run("pulumi", [...args, "--yes"], { env: environment, timeoutSeconds: 180 });
      const zones = JSON.stringify(["a", "c", "b"].map((letter) => `eu-central-1${letter}`));
      const settings = ["deletionProtection=true", `zones=${zones}`];
      const up = await pulumi("up", ...settings.flatMap((each) => ["-c", `etcd-cluster:${each}`]));
      assert.equal(up.code, 0, up.stdout);
      // The bucket, which may no longer be deleted with its objects, the cluster's description, and
      // the record of the applied settings.
      assert.match(up.stdout, /Resources:\n\s+~ 3 updated\n\s+\d+ unchanged/);
      assert.doesNotMatch(up.stdout, /warning:/);
      const before_ = await stateLines(environment);
      const destroy = await pulumi("destroy", "--skip-preview");
      assert.notEqual(destroy.code, 0, destroy.stdout);
      assert.match(
        destroy.stdout + destroy.stderr,
        /pulumi state unprotect '\S+-deletion-protection'/,
      );
      assert.deepEqual(await stateLines(environment), before_);
    },
  );

  test("the working tree is unchanged", async () => {
    const tracked = await must("git", [
      "status",
      "--porcelain",
      "--",
      "Pulumi.yaml",
      "Pulumi.dev.yaml",
      "Pulumi.prod.yaml",
    ]);
    assert.equal(tracked.stdout, "");
    assert.doesNotMatch(source("Pulumi.dev.yaml"), /encryptionsalt|secretsprovider/);
  });

  test(
    "of two make up at once one works, the other says that one is running",
    beforeRelease,
    async () => {
      // The update also ends the deletion protection that an earlier test has turned on.
      const both = await Promise.all([make("up", {}, 600), make("up", {}, 600)]);
      const [worked, refused] = both.sort((one, other) => one.code - other.code);
      assert.equal(worked.code, 0, worked.stdout + worked.stderr);
      assert.notEqual(refused.code, 0, "both ran");
      assert.match(
        refused.stdout + refused.stderr,
        /make up STACK=dev is already running \(process \d+\)/,
      );
    },
  );
}
