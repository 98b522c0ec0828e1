/** The AWS calls that a lab's machines make only in some runs, so that a recording may lack them. */

import { RoleKind, type CallKind } from "./recording.ts";

const occasionalCalls: readonly CallKind[] = [
  // A restore drill has passed, and its backup covers a part of the member's log archive.
  {
    role: RoleKind.member,
    action: "s3:PutObjectTagging",
    resource: "arn:aws:s3:::{bucket}/journal/{self}/{name}",
    context: {
      "s3:requestobjecttag/etcd-cluster:expire": ["thinned"],
      "s3:requestobjecttagkeys": ["etcd-cluster:expire"],
    },
  },
  {
    role: RoleKind.member,
    action: "s3:PutObject",
    resource: "arn:aws:s3:::{bucket}/journal/{self}/marked/{name}",
    context: {
      "s3:if-none-match": ["*"],
      "s3:objectcreationoperation": ["true"],
      "s3:x-amz-server-side-encryption": ["aws:kms"],
    },
  },
  // A drill has proven a backup, so the agent looks for sources that it makes obsolete.
  {
    role: RoleKind.member,
    action: "s3:ListBucket",
    resource: "arn:aws:s3:::{bucket}",
    context: { "s3:prefix": ["control/sources/"] },
  },
  // A drill has proven a backup that is over a day newer than a source.
  {
    role: RoleKind.member,
    action: "s3:PutObjectTagging",
    resource: "arn:aws:s3:::{bucket}/control/sources/{sha256}",
    context: {
      "s3:requestobjecttag/etcd-cluster:expire": ["yes"],
      "s3:requestobjecttagkeys": ["etcd-cluster:expire"],
    },
  },
  // An upload is large enough to go in parts.
  ...["backups/{self}/{name}", "control/sources/{sha256}"].map((key) => ({
    role: RoleKind.member,
    action: "s3:PutObject",
    resource: `arn:aws:s3:::{bucket}/${key}`,
    context: {
      "s3:objectcreationoperation": ["false"],
      "s3:x-amz-server-side-encryption": ["aws:kms"],
    },
  })),
  // A member is about to give up its machine.
  { role: RoleKind.member, action: "ec2:DescribeImages", resource: "*", context: {} },
  // The leader is about to defragment another member.
  {
    role: RoleKind.member,
    action: "s3:GetObject",
    resource: "arn:aws:s3:::{bucket}/control/reports/{other}.space",
    context: {},
  },
];

/** Any read may get a 404, which the agent confirms by listing that key. */
function toConfirmingListing({ role, resource }: CallKind): CallKind {
  const bucket = "arn:aws:s3:::{bucket}";
  const key = resource.slice(bucket.length + 1);
  return { role, action: "s3:ListBucket", resource: bucket, context: { "s3:prefix": [key] } };
}

export function addOccasionalCalls(recorded: readonly CallKind[]): CallKind[] {
  const calls = [...recorded, ...occasionalCalls];
  const reads = calls.filter(({ action }) => action === "s3:GetObject");
  return [...calls, ...reads.map(toConfirmingListing)];
}
