/** Tests every policy against AWS's limit for its kind, with the longest names of each partition. */

import { buildPhysicalNames, checkClusterName } from "../../../components/contract/names/names.ts";
import { getAwsPartition, knownRegions } from "../../../components/plan/network/regions.ts";
import { buildAlarmTopicPolicy } from "../../../components/plan/policies/alarmPolicies.ts";
import * as deploy from "../../../components/plan/policies/deployPolicies.ts";
import * as machines from "../../../components/plan/policies/iamDocuments.ts";
import * as people from "../../../components/plan/policies/peoplePolicies.ts";
import {
  countPolicyChars,
  shortenInlinePolicy,
} from "../../../components/plan/policies/policyDocument.ts";
import * as replication from "../../../components/plan/policies/replicationPolicies.ts";
import * as resources from "../../../components/plan/policies/resourcePolicies.ts";
import { revocationPolicyChars } from "../../../components/plan/settings/validateObjectTags.ts";
import * as lockedCopy from "../../../examples/locked-copy/policies.ts";
import { parseIamPolicy } from "../../../lab/front/iam/evaluate.ts";

const maxChars = {
  trust: 2048,
  managed: 6144,
  inline: 10_240,
  // The runbooks add an inline policy to a machine's role.
  machine: 10_240 - revocationPolicyChars,
  bucket: 20_480,
  topic: 30_720,
  key: 32_768,
};

const [cluster, accountId] = ["a".repeat(24), "123456789012"];

/** Has every option, each as long as AWS allows; those of `policy deploy` have ordinary lengths. */
function buildLongestScope(region: string) {
  const partition = getAwsPartition(region);
  const names = buildPhysicalNames(cluster, region);
  const keyArn = `arn:${partition}:kms:${region}:${accountId}:key/${"0".repeat(36)}`;
  const copies = [names.bucketCopy(accountId, region), "b".repeat(63)];
  const networkKinds = ["vpc", "sg", "sg", ...Array<string>(6).fill("subnet")];
  return {
    partition,
    region,
    accountId,
    cluster,
    keyArn,
    member: "m7",
    zone: `${region}a`,
    volumeSizeGiB: 65_536,
    bucketArn: `arn:${partition}:s3:::${names.bucket(accountId)}`,
    topicArn: `arn:${partition}:sns:${region}:${accountId}:${"t".repeat(256)}`,
    destinations: copies.map((name) => ({
      bucketArn: `arn:${partition}:s3:::${name}`,
      kmsKeyArn: keyArn,
    })),
    copyRoleArn: `arn:${partition}:iam::${accountId}:role/${"p".repeat(510)}/${names.role("backup-copy")}`,
    kmsKeyArn: keyArn,
    iamPath: "/platform/",
    permissionsBoundary: `arn:${partition}:iam::${accountId}:policy/etcd-machines`,
    domain: "etcd.prod.example.internal",
    networkIds: networkKinds.map((kind, at) => `${kind}-${String(at).repeat(17)}`),
    parameterNames: ["/app/etcd/*"],
  };
}

type Scope = ReturnType<typeof buildLongestScope>;

const parse = (text: string) => JSON.parse(text) as object;

const policies: [name: string, kind: keyof typeof maxChars, build: (scope: Scope) => object][] = [
  ["viewerPolicy", "managed", people.buildViewerPolicy],
  ["operatorPolicy", "managed", people.buildOperatorPolicy],
  ["policy preview", "managed", deploy.buildPreviewPolicy],
  ["policy deploy", "inline", (scope) => shortenInlinePolicy(deploy.buildDeployPolicy(scope))],
  ["a member", "machine", (scope) => machines.buildMemberRolePolicy({ ...scope, journal: true })],
  ["a member without the log archive", "machine", machines.buildMemberRolePolicy],
  ["the bastion", "machine", machines.buildBastionRolePolicy],
  ["a machine", "trust", machines.buildEc2TrustPolicy],
  ["replication", "inline", replication.buildReplicationRolePolicy],
  ["replication", "trust", replication.buildReplicationTrustPolicy],
  ["the cluster", "bucket", (scope) => resources.buildBackupBucketPolicy(scope.bucketArn, scope)],
  [
    "the copy",
    "bucket",
    ({ bucketArn }) => resources.buildReplicaBucketPolicy(`${bucketArn}-hash00`),
  ],
  ["the cluster", "key", (scope) => resources.buildKmsKeyPolicy(scope, scope, true)],
  ["the alarms", "topic", buildAlarmTopicPolicy],
  [
    "locked-copy",
    "bucket",
    ({ bucketArn, keyArn, copyRoleArn }) =>
      parse(lockedCopy.buildBucketPolicy(bucketArn, keyArn, copyRoleArn)),
  ],
  [
    "locked-copy",
    "key",
    ({ region, copyRoleArn }) => parse(lockedCopy.buildKeyPolicy(copyRoleArn, region, copyRoleArn)),
  ],
];

test("no cluster has a longer name", () => {
  expect(checkClusterName(cluster)).toBeUndefined();
  expect(checkClusterName(`${cluster}a`)).toMatch(/at most 24 characters/);
});

test.each(policies)("%s: its %s policy fits in every region", (_name, kind, build) => {
  const tooLong = knownRegions
    .map((region) => ({ region, chars: countPolicyChars(build(buildLongestScope(region))) }))
    .filter(({ chars }) => chars > maxChars[kind]);
  expect(tooLong).toEqual([]);
});

test("the evaluator reads the same rules from a shortened policy", () => {
  const policy = deploy.buildDeployPolicy(buildLongestScope("us-gov-west-1"));
  expect(parseIamPolicy(JSON.stringify(shortenInlinePolicy(policy)))).toEqual(
    parseIamPolicy(JSON.stringify(policy)).map((statement) => ({ ...statement, sid: "" })),
  );
});
