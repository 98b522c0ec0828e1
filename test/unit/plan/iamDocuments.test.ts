/** Tests the generated policies. */

import { toCanonicalJson } from "../../../components/contract/util/canonicalJson.ts";
import {
  buildReplicationRolePolicy,
  buildReplicationTrustPolicy,
} from "../../../components/plan/policies/replicationPolicies.ts";
import {
  buildBastionRolePolicy,
  buildEc2TrustPolicy,
  buildMemberRolePolicy,
} from "../../../components/plan/policies/iamDocuments.ts";
import {
  buildBackupBucketPolicy,
  buildReplicaBucketPolicy,
  buildKmsKeyPolicy,
} from "../../../components/plan/policies/resourcePolicies.ts";
import type {
  PolicyDocument,
  PolicyStatement,
} from "../../../components/plan/policies/policyDocument.ts";
import { expectGolden } from "../../support/golden.ts";

const scope = {
  partition: "aws",
  region: "eu-central-1",
  accountId: "123456789012",
  cluster: "etcd-dev",
  keyArn: "arn:aws:kms:eu-central-1:123456789012:key/0000",
};
const member = {
  ...scope,
  member: "m1",
  zone: "eu-central-1a",
  bucketArn: "arn:aws:s3:::etcd-dev-bucket",
  volumeSizeGiB: 20,
  journal: true,
};
const copied = {
  ...member,
  destinations: [
    {
      bucketArn: "arn:aws:s3:::etcd-dev-copy",
      kmsKeyArn: "arn:aws:kms:eu-west-1:123456789012:key/1111",
    },
  ],
};
const pretty = (value: unknown) =>
  `${JSON.stringify(JSON.parse(toCanonicalJson(value)), null, 2)}\n`;
const list = (value: string | readonly string[] | undefined): readonly string[] =>
  value === undefined ? [] : typeof value === "string" ? [value] : value;

describe("IAM documents", () => {
  const documents: [string, PolicyDocument][] = [
    ["member-role", buildMemberRolePolicy(member)],
    ["bastion-role", buildBastionRolePolicy(scope)],
    ["bucket", buildBackupBucketPolicy(member.bucketArn, scope)],
    ["key", buildKmsKeyPolicy(scope)],
    ["machine-trust", buildEc2TrustPolicy()],
    ["copy-role", buildReplicationRolePolicy(copied)],
    ["copy-trust", buildReplicationTrustPolicy()],
    ["copy-bucket", buildReplicaBucketPolicy("arn:aws:s3:::etcd-dev-copy")],
  ];

  test("the key admits spot requests only where there are spot machines", () => {
    const named = (spot: boolean): string =>
      JSON.stringify(buildKmsKeyPolicy(scope, undefined, spot));
    expect(named(true)).toContain("/spot.amazonaws.com/AWSServiceRoleForEC2Spot");
    expect(named(false)).not.toContain("spot");
  });

  test.each(documents)("%s", (name, document) => {
    expectGolden(import.meta.dirname, `${name}.json`, pretty(document));
    const sids = document.Statement.map(({ Sid }) => Sid);
    expect(new Set(sids).size).toBe(sids.length);
    for (const sid of sids) {
      expect(sid).toMatch(/^[A-Za-z0-9]+$/);
    }
  });

  const roles: [string, readonly PolicyStatement[]][] = [
    ["member", buildMemberRolePolicy(member).Statement],
    ["bastion", buildBastionRolePolicy(scope).Statement],
    ["copy", buildReplicationRolePolicy(copied).Statement],
  ];

  test.each(roles)(
    "role of the %s: no wildcard action, no deletion, no passing of roles",
    (_, statements) => {
      for (const action of statements.flatMap((statement) => list(statement.Action))) {
        expect(action).toMatch(/^[a-z0-9]+:[A-Za-z]+$/);
        expect(action).not.toMatch(/Delete|PassRole|PutBucket|PutKey/);
      }
    },
  );

  test.each(roles)(
    "role of the %s: all resources only where AWS supports nothing narrower",
    (_, statements) => {
      const allowing = statements.filter(({ Effect }) => Effect === "Allow");
      for (const statement of allowing.filter(({ Resource }) => list(Resource).includes("*"))) {
        const harmless = (action: string): boolean =>
          /^(ec2|autoscaling):Describe/.test(action) ||
          (action === "cloudwatch:PutMetricData" &&
            statement.Condition?.["StringEquals"]?.["cloudwatch:namespace"] === "EtcdCluster");
        expect(list(statement.Action).filter((action) => !harmless(action))).toEqual([]);
      }
    },
  );

  test("a member writes only to its own places, and to the record only with a condition", () => {
    const writes = buildMemberRolePolicy(member).Statement.filter(({ Action }) =>
      list(Action).includes("s3:PutObject"),
    );
    for (const { Resource, Condition } of writes) {
      for (const place of list(Resource)) {
        const key = place.replace(`${member.bucketArn}/`, "");
        expect(key).toMatch(/m1|^control\/cluster\.json$|^control\/sources\//);
        if (!/^config\/m1\/approved$|^control\/reports\/m1/.test(key)) {
          // Parts of an upload, which are no object yet, are the only thing that is put without
          // one.
          const parts = { Bool: { "s3:ObjectCreationOperation": "false" } };
          const conditions = Object.keys(Condition?.["Null"] ?? {}).length;
          expect([conditions, Condition]).toEqual(conditions === 1 ? [1, Condition] : [0, parts]);
        }
      }
    }
  });

  test("the bucket refuses unconditional writes and all deletions under control/, for all callers", () => {
    const [tls, deletion, conditional] = buildBackupBucketPolicy(member.bucketArn, scope).Statement;
    for (const statement of [tls, deletion, conditional]) {
      expect(statement?.Effect).toBe("Deny");
      expect(statement?.Principal).toBe("*");
    }
    expect(deletion?.Action).toEqual(["s3:DeleteObject", "s3:DeleteObjectVersion"]);
    expect(conditional?.Condition).toEqual({
      Null: { "s3:if-match": "true", "s3:if-none-match": "true" },
      Bool: { "s3:ObjectCreationOperation": "true" },
    });
  });

  test("China has its own partition, but services call KMS under the same names as elsewhere", () => {
    const text = toCanonicalJson(
      buildMemberRolePolicy({ ...member, partition: "aws-cn", region: "cn-north-1" }),
    );
    expect(text).toContain("arn:aws-cn:ssm:cn-north-1:");
    expect([...new Set(text.match(/\w+\.cn-north-1\.amazonaws[\w.]*/g))].sort()).toEqual([
      "ec2.cn-north-1.amazonaws.com",
      "s3.cn-north-1.amazonaws.com",
      "ssm.cn-north-1.amazonaws.com",
    ]);
  });
});
