/** Tests which answers of AWS show that a member's next machine would not launch. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { AutoScalingClient } from "@aws-sdk/client-auto-scaling";
import { EC2Client } from "@aws-sdk/client-ec2";
import { KMSClient } from "@aws-sdk/client-kms";
import { readLaunchBlockers } from "../../../../scripts/cli/aws/launches.ts";
import { activateTargetCluster } from "../../../../scripts/cli/stack/target.ts";
import { member } from "../outcomes.ts";

await activateTargetCluster({ bucket: "b", region: "eu-central-1" });

const suspend = (names: string[], DesiredCapacity = 1) => ({
  AutoScalingGroups: [
    {
      AutoScalingGroupName: member.groupName,
      DesiredCapacity,
      SuspendedProcesses: names.map((ProcessName) => ({ ProcessName })),
    },
  ],
});
const usual = {
  AutoScalingGroups: suspend([]),
  LaunchTemplateVersions: {
    LaunchTemplateVersions: [{ LaunchTemplateData: { ImageId: "ami-1" } }],
  },
  Images: { Images: [{ State: "available" }] },
  Key: { KeyMetadata: { KeyState: "Enabled" } },
};

/** The answers that differ from the usual ones; an undefined one is denied. */
const cases: [Record<string, object | undefined>, string?][] = [
  [{}],
  [{ AutoScalingGroups: suspend(["AZRebalance"]) }],
  [{ AutoScalingGroups: suspend(["Launch"], 0) }],
  [
    { AutoScalingGroups: suspend(["Terminate", "ReplaceUnhealthy", "HealthCheck"]) },
    "its group has suspended HealthCheck, ReplaceUnhealthy, Terminate",
  ],
  [{ Images: { Images: [] } }, "the image ami-1 is not available"],
  [{ Key: { KeyMetadata: { KeyState: "Disabled" } } }, "its KMS key is in the state Disabled"],
  [
    {
      LaunchTemplateVersions: Object.assign(new Error(), {
        name: "InvalidLaunchTemplateId.NotFound",
      }),
    },
    "its launch template was deleted",
  ],
  [{ AutoScalingGroups: undefined }],
  [{ Images: undefined, Key: undefined }],
  [
    { AutoScalingGroups: suspend(["Launch"]), LaunchTemplateVersions: undefined },
    "its group has suspended Launch",
  ],
];

for (const [changes, reason] of cases) {
  test(`${Object.keys(changes).join()}: ${reason ?? "no blocker"}`, async (t) => {
    const answers: typeof changes = { ...usual, ...changes };
    for (const { prototype } of [AutoScalingClient, EC2Client, KMSClient]) {
      t.mock.method(prototype, "send", (command: object) => {
        const answer = answers[command.constructor.name.replaceAll(/Describe|Command/g, "")];
        if (answer instanceof Error) return Promise.reject(answer);
        return answer ? Promise.resolve(answer) : Promise.reject(new Error("denied"));
      });
    }
    const blockers = (await readLaunchBlockers([member]))[member.name];
    assert.equal(blockers?.map((each) => each.reason).join(), reason);
  });
}
