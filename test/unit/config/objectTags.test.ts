/** Tests that `objectTags` are refused if IAM would refuse the members' policy with them. */

import { readFileSync } from "node:fs";
import { join } from "node:path";

import { buildMemberRolePolicy } from "../../../components/plan/policies/iamDocuments.ts";
import { revocationPolicyChars } from "../../../components/plan/settings/validateObjectTags.ts";
import { root } from "../docs/files.ts";
import { accepts, problemsOf, refuses } from "./settings.ts";

accepts([{ objectTags: { Größe: "機密" } }, { tags: { 分類: "x" } }]);
refuses([[{ objectTags: { 分類: "x" } }, /only Latin-1/, /rename/, 'objectTags["分類"]', "分類"]]);

test("the longest keys that are accepted just leave room for the policy that evicts a member", () => {
  const [cluster, region, accountId] = ["a".repeat(24), "us-gov-west-1", "123456789012"];
  const listKeys = (chars: number) =>
    Array.from({ length: 9 }, (_, at) => `${at}`.repeat(Math.floor((chars + at) / 9)));
  const validate = (chars: number) =>
    problemsOf({
      clusterName: cluster,
      "aws:region": region,
      amiId: "ami-0123456789abcdef0",
      objectTags: Object.fromEntries(listKeys(chars).map((key) => [key, "x"])),
    });
  const [problem, ...others] = validate(900);
  expect([problem?.path, others]).toEqual(["etcd-cluster:objectTags", []]);
  const longest = 900 - Number(/shorten the keys by (\d+) /.exec(problem?.remedy ?? "")?.[1]);
  expect([validate(longest).length, validate(longest + 1).length]).toEqual([0, 1]);

  const policy = buildMemberRolePolicy({
    partition: "aws-us-gov",
    region,
    accountId,
    cluster,
    member: "m7",
    zone: "us-gov-west-1c",
    bucketArn: `arn:aws-us-gov:s3:::${cluster}-${accountId}-${region}`,
    keyArn: `arn:aws-us-gov:kms:${region}:${accountId}:key/1234abcd-12ab-34cd-56ef-1234567890ab`,
    volumeSizeGiB: 20,
    objectTags: listKeys(longest),
    journal: true,
  });
  const runbook = readFileSync(join(root, "docs/runbooks/members.md"), "utf8");
  const revoked = /revoked --policy-document '(.+)'$/m
    .exec(runbook)?.[1]
    ?.replace(/'"\$\(.+\)"'/, "2027-01-01T00:00:00Z");
  expect(revoked).toHaveLength(revocationPolicyChars);
  expect([0, 1]).toContain(10_240 - JSON.stringify(policy).length - revocationPolicyChars);
});
