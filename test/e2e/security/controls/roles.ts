/** Security controls for IAM roles. */

import {
  withInput,
  withResource,
  checkEachResource,
  filterByType,
  type Control,
} from "./control.ts";
import { resourceTypes, type DeclaredResources } from "./declared.ts";
import { listOf, type PolicyDocument } from "../simulator.ts";

/** Policies that the program gives to roles, with the roles' names. */
function listRolePolicies(
  resources: DeclaredResources,
): { name: string; document: PolicyDocument }[] {
  return filterByType(resources, resourceTypes.rolePolicy).map(({ name, inputs }) => ({
    name,
    document: JSON.parse(String(inputs["policy"])) as PolicyDocument,
  }));
}

function listRoleActions(resources: DeclaredResources): { name: string; action: string }[] {
  return listRolePolicies(resources).flatMap(({ name, document }) =>
    document.Statement.flatMap((statement) =>
      listOf(statement.Action).map((action) => ({ name, action })),
    ),
  );
}

/** A mutant that adds an Allow statement to the first role policy. */
function withAllowedAction(action: string, resource: string) {
  return (resources: DeclaredResources): DeclaredResources => {
    const policy = filterByType(resources, resourceTypes.rolePolicy)[0];
    if (policy === undefined) throw new Error("there is no role's policy");
    const document = JSON.parse(String(policy.inputs["policy"])) as PolicyDocument;
    const more = { Sid: "More", Effect: "Allow" as const, Action: action, Resource: resource };
    const text = JSON.stringify({ ...document, Statement: [...document.Statement, more] });
    return withInput(
      resourceTypes.rolePolicy,
      "policy",
      text,
      new RegExp(`^${policy.name}$`),
    )(resources);
  };
}

/** These controls check the policies' text; the policy tests check requests with a simulator. */
export const roleControls: readonly Control<DeclaredResources>[] = [
  {
    id: "no-wildcard-action",
    what: "no role has an action with a wildcard, or a managed policy other than your `machines.policyArns`",
    sources: ["IAM.21", "this project"],
    check: (resources) => [
      ...listRoleActions(resources)
        .filter(({ action }) => !/^[a-z0-9-]+:[A-Za-z]+$/.test(action))
        .map(({ name, action }) => `${name}: ${action}`),
      ...filterByType(resources, resourceTypes.attachment).map(
        ({ name }) => `${name} attaches a policy`,
      ),
    ],
    mutants: {
      "a managed policy": withResource({
        type: resourceTypes.attachment,
        name: "etcd-m1",
        inputs: { policyArn: "arn:aws:iam::aws:policy/AdministratorAccess" },
      }),
      "all actions of a service": withAllowedAction("s3:*", "arn:aws:s3:::etcd/*"),
      "a partial wildcard": withAllowedAction("ec2:Describe*", "*"),
      "all actions": withAllowedAction("*", "*"),
    },
  },
  {
    id: "no-deletion-in-the-bucket",
    what: "no role may delete in the bucket, or change the bucket's configuration",
    sources: ["this project"],
    check: (resources) =>
      listRoleActions(resources)
        .filter(({ action }) =>
          /^s3:(?!(PutObject|PutObjectTagging|ReplicateObject|ReplicateTags)$|Get|List)/.test(
            action,
          ),
        )
        .map(({ name, action }) => `${name}: ${action}`),
    mutants: {
      "deleting a backup": withAllowedAction("s3:DeleteObject", "arn:aws:s3:::etcd/backups/m1/*"),
      "deleting a version": withAllowedAction(
        "s3:DeleteObjectVersion",
        "arn:aws:s3:::etcd/backups/m1/*",
      ),
      "changing the lifecycle": withAllowedAction(
        "s3:PutLifecycleConfiguration",
        "arn:aws:s3:::etcd",
      ),
    },
  },
  {
    id: "machines-only",
    what: "only EC2 instances assume the machines' roles, and only S3 the replication role; no role may pass or assume another",
    sources: ["this project"],
    check: (resources) => [
      ...checkEachResource(resources, [resourceTypes.role], {
        "for machines": (one) => {
          const { Statement } = JSON.parse(String(one.inputs["assumeRolePolicy"])) as {
            Statement: { Principal?: unknown }[];
          };
          const service = one.name.endsWith("-backup-copy") ? "s3" : "ec2";
          return Statement.every(
            ({ Principal }) =>
              JSON.stringify(Principal) === `{"Service":"${service}.amazonaws.com"}`,
          );
        },
      }),
      ...listRoleActions(resources)
        .filter(({ action }) => /^(iam|sts):/.test(action))
        .map(({ name, action }) => `${name}: ${action}`),
    ],
    mutants: {
      "another principal": withInput(
        resourceTypes.role,
        "assumeRolePolicy",
        JSON.stringify({
          Statement: [{ Effect: "Allow", Principal: { AWS: "*" }, Action: "sts:AssumeRole" }],
        }),
      ),
      "another role": withAllowedAction("iam:PassRole", "*"),
    },
  },
];
