/** Tests which answers of AWS show that a member's resource was deleted. */

import assert from "node:assert/strict";
import { after, beforeEach, test } from "node:test";
import { unfenceMembers } from "../../../../scripts/cli/aws/fencing.ts";
import { activateTargetCluster } from "../../../../scripts/cli/stack/target.ts";
import { queryGroupInstance } from "../../../../scripts/cli/status/members.ts";
import { member } from "../outcomes.ts";
import { production, staging, startShell } from "../twoAccounts.ts";
import "../../../support/inheritedEnvironment.ts";

const shell = await startShell();
after(() => {
  shell.stop();
});

const target = { bucket: "b", region: "eu-central-1", account: staging };

function failAction(action: string, code: string): void {
  const error = `<Error><Code>${code}</Code><Message>raw</Message></Error>`;
  shell.replies.set(action, () => [400, `<R>${error}<Errors>${error}</Errors></R>`]);
}

beforeEach(async () => {
  process.env = { ...shell.variables, AWS_PROFILE: "staging" };
  shell.reset([]);
  await activateTargetCluster({ ...target });
  const interfaces = "<item><networkInterfaceId>eni-1</networkInterfaceId></item>";
  const data = `<launchTemplateData><networkInterfaceSet>${interfaces}</networkInterfaceSet></launchTemplateData>`;
  shell.replies.set("DescribeLaunchTemplateVersions", () => [
    200,
    `<R><launchTemplateVersionSet><item>${data}</item></launchTemplateVersionSet></R>`,
  ]);
});

for (const [action, code, deleted] of [
  ["DescribeNetworkInterfaces", "InvalidNetworkInterfaceID.NotFound", "network interface"],
  ["DescribeLaunchTemplateVersions", "InvalidLaunchTemplateId.NotFound", "launch template"],
  ["DescribeNetworkInterfaces", "UnauthorizedOperation", undefined],
] as const) {
  test(`${code}: status and unfence name ${deleted ?? "nothing"}`, async () => {
    failAction(action, code);
    failAction("UpdateAutoScalingGroup", "ValidationError");
    assert.equal((await queryGroupInstance(member.groupName)).deletedResource, deleted);
    await assert.rejects(unfenceMembers([member]), {
      message: deleted
        ? RegExp(`its ${deleted} was deleted \\(raw\\). Run .pulumi up --refresh.`)
        : "raw",
    });
  });
}

test("a missing group counts as deleted only in the cluster's account", async () => {
  shell.results.set("DescribeAutoScalingGroups", "<AutoScalingGroups/>");
  assert.deepEqual(await queryGroupInstance(member.groupName), { deletedResource: "group" });
  await activateTargetCluster({ ...target, account: production });
  assert.deepEqual(await queryGroupInstance(member.groupName), {});
});

test("the last launch is found behind short pages of activities, and no later page is read", async () => {
  const pages = [
    "",
    "<member><Description>Terminating EC2 instance: i-1</Description></member>",
    "<member><Description>Launching</Description><StatusMessage>No capacity.</StatusMessage></member>",
  ];
  shell.replies.set("DescribeScalingActivities", (_, body) => {
    const at = Number(new URLSearchParams(body).get("NextToken"));
    const page = `<Activities>${pages[at] ?? ""}</Activities><NextToken>${at + 1}</NextToken>`;
    return [
      200,
      `<R><DescribeScalingActivitiesResult>${page}</DescribeScalingActivitiesResult></R>`,
    ];
  });
  assert.equal((await queryGroupInstance(member.groupName)).health, "no machine: No capacity.");
  assert.equal(shell.calls.filter((call) => call.endsWith("DescribeScalingActivities")).length, 3);
});
