/** Collects the policies of a test cluster. */

import {
  buildBastionRolePolicy,
  buildMemberRolePolicy,
} from "../../components/plan/policies/iamDocuments.ts";
import { buildPhysicalNames } from "../../components/contract/names/names.ts";
import type { PolicyDocument } from "../../components/plan/policies/policyDocument.ts";
import {
  buildBackupBucketPolicy,
  buildKmsKeyPolicy,
} from "../../components/plan/policies/resourcePolicies.ts";
import { Asker } from "../e2e/security/questions/question.ts";
import type { CallScope, Names } from "../e2e/security/recording.ts";
import type { PoliciesInForce } from "../e2e/security/simulator.ts";

/** The cluster whose policies are tested. */
export const scope: CallScope = {
  accountId: "123456789012",
  region: "eu-central-1",
  cluster: "etcd-dev",
  bucket: "etcd-dev-123456789012-eu-central-1",
  keyId: "11111111-2222-4333-8444-555555555555",
};

/** The member that asks, and another one. */
export const names: Names = { self: "m1", other: "m2", zone: "eu-central-1a" };

/** Documents as plain data, to be tested as they are or with one clause broken. */
export interface Documents {
  readonly member: PolicyDocument;
  readonly bastion: PolicyDocument;
  readonly bucket: PolicyDocument;
  readonly key: PolicyDocument;
}

/** What the program renders for that cluster. */
export function renderPolicyDocuments(): Documents {
  const { accountId, region, cluster, bucket, keyId } = scope;
  const common = {
    partition: "aws",
    accountId,
    region,
    cluster,
    keyArn: `arn:aws:kms:${region}:${accountId}:key/${keyId}`,
  };
  const bucketArn = `arn:aws:s3:::${bucket}`;
  return {
    member: buildMemberRolePolicy({
      ...common,
      bucketArn,
      member: names.self,
      zone: names.zone,
      volumeSizeGiB: 20,
      journal: true,
    }),
    bastion: buildBastionRolePolicy(common),
    bucket: buildBackupBucketPolicy(bucketArn, common),
    key: buildKmsKeyPolicy(common, { region, cluster }),
  };
}

const allowAllPolicy: PolicyDocument = {
  Version: "2012-10-17",
  Statement: [{ Sid: "Everything", Effect: "Allow", Action: "*", Resource: "*" }],
};

const emptyPolicy: PolicyDocument = { Version: "2012-10-17", Statement: [] };

/** A caller's principal, and the policies that apply to it. */
export function getPoliciesInForce(asker: Asker, documents: Documents): PoliciesInForce {
  const { accountId, region, cluster } = scope;
  const { bucket, key } = documents;
  const of = (principal: string, role: PolicyDocument | undefined): PoliciesInForce => ({
    accountId,
    principal,
    role,
    bucket,
    key,
  });
  const roleArn = (owner: string): string =>
    `arn:aws:iam::${accountId}:role/${buildPhysicalNames(cluster, region).role(owner)}`;
  switch (asker) {
    case Asker.member:
      return of(roleArn(names.self), documents.member);
    case Asker.memberAlone:
      return { ...of(roleArn(names.self), documents.member), bucket: emptyPolicy };
    case Asker.bastion:
      return of(roleArn("bastion"), documents.bastion);
    case Asker.administrator:
      return of(`arn:aws:iam::${accountId}:role/administrator`, allowAllPolicy);
    case Asker.scaling:
      return of(
        `arn:aws:iam::${accountId}:role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling`,
        undefined,
      );
    case Asker.alarms:
      return of("cloudwatch.amazonaws.com", undefined);
    case Asker.stranger:
      return of("arn:aws:iam::999999999999:role/administrator", allowAllPolicy);
  }
}
