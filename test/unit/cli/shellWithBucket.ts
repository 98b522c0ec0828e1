/** A shell whose cluster has one member, and a bucket that lists and serves `stored`. */

import { buildStateWithOutputs, hostKey, outputs } from "../../support/operatorStack.ts";
import { member } from "./outcomes.ts";
import { staging, startShell } from "./twoAccounts.ts";

export const currentMachine = "i-0000000b";

export async function startShellWithBucket() {
  const shell = await startShell();
  const bucket = `dev-${staging}-eu-central-1`;
  const stored = new Map<string, Buffer>();
  const reset = () => {
    stored.clear();
    const members = [{ ...member, name: "m1", groupName: "dev-m1" }];
    const stack = {
      ...outputs,
      members,
      memberHostKeys: { m1: hostKey("m1") },
      backupBucket: bucket,
    };
    shell.reset(buildStateWithOutputs(stack).deployment.resources);
    shell.results.set(
      "DescribeAutoScalingGroups",
      `<AutoScalingGroups><member><Instances><member><InstanceId>${currentMachine}</InstanceId></member></Instances></member></AutoScalingGroups>`,
    );
    shell.replies.set("GET", ({ url = "" }) => {
      const { pathname, searchParams: query } = new URL(url, "http://bucket");
      const key = decodeURIComponent(pathname.slice(bucket.length + 2));
      if (key !== "") return [200, stored.get(key) ?? ""];
      const listed = [...stored.keys()]
        .filter(
          (each) =>
            each.startsWith(query.get("prefix") ?? "") && each > (query.get("start-after") ?? ""),
        )
        .sort()
        .map((each) => `<Contents><Key>${each}</Key></Contents>`);
      return [200, `<ListBucketResult>${listed.join("")}</ListBucketResult>`];
    });
  };
  return { ...shell, stored, reset, variables: { ...shell.variables, AWS_PROFILE: "staging" } };
}
