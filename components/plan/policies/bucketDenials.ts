/**
 * The bucket's denials that keep a machine to its own places, whatever policy is attached to its
 * role. The KMS key is no barrier, because a writer may choose another encryption. A member's own
 * policy has no room for them under IAM's size limit.
 */

import { cliEventWriter } from "../../contract/stored/events.ts";
import { buildPhysicalNames } from "../../contract/names/names.ts";
import { allMemberNames, bucketKeys } from "../../contract/names/storage.ts";
import { ownerTagKeys } from "../../contract/names/tags.ts";
import type { PolicyScope, PolicyStatement } from "./policyDocument.ts";

export type BucketOwner = Pick<PolicyScope, "cluster" | "region">;

/** Objects that Pulumi and operators write. Write access to logins or the agent grants root. */
const keysOfPeople = [
  bucketKeys.description,
  bucketKeys.config("*", "*"),
  bucketKeys.wanted("*"),
  bucketKeys.artifact("*"),
  `${bucketKeys.certificates}*`,
  `${bucketKeys.events(cliEventWriter)}*`,
  `${bucketKeys.imported("*")}*`,
];

export function buildMachineDenials(bucketArn: string, owner: BucketOwner): PolicyStatement[] {
  const [, partition = ""] = bucketArn.split(":");
  const matchRoles = ({ cluster, region }: BucketOwner, ...machines: string[]) => ({
    "aws:PrincipalArn": machines
      .map(buildPhysicalNames(cluster, region).role)
      .flatMap((role) => ["", "*/"].map((path) => `arn:${partition}:iam::*:role/${path}${role}`)),
  });
  const deny = { Effect: "Deny", Principal: "*" } as const;
  const [put, deleteOrReplicate] = ["s3:Put*", ["s3:Delete*", "s3:Replicate*"]] as const;
  const denyAll = {
    ...deny,
    Action: [put, ...deleteOrReplicate],
    Resource: [bucketArn, `${bucketArn}/*`],
  };
  const members = { ArnLike: matchRoles(owner, "m?") };
  return [
    {
      // These are the bastion, and the machines of other clusters.
      ...denyAll,
      Sid: "OtherMachinesChangeNothing",
      Condition: {
        ArnLike: matchRoles({ cluster: "*", region: "*" }, "m?", "bastion"),
        ArnNotLike: members.ArnLike,
        // The tag tells a machine's role from a user's own role with a similar name.
        Null: { [`aws:PrincipalTag/${ownerTagKeys.cluster}`]: "false" },
      },
    },
    { ...denyAll, Sid: "MembersDeleteNothing", Action: deleteOrReplicate, Condition: members },
    {
      ...deny,
      Sid: "MembersNeverWriteForPeople",
      Action: put,
      Resource: [bucketArn, ...keysOfPeople.map((key) => `${bucketArn}/${key}`)],
      Condition: members,
    },
    ...allMemberNames.map((member) => ({
      ...deny,
      Sid: `MembersNeverWriteFor${member.toUpperCase()}`,
      Action: put,
      Resource: `${bucketArn}/*/${member}*`,
      Condition: { ...members, ArnNotLike: matchRoles(owner, member) },
    })),
  ];
}
