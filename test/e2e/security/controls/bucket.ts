/** Security controls for the bucket. */

import { isDeepStrictEqual } from "node:util";
import {
  withInput,
  getAtPath,
  checkEachResource,
  filterByType,
  withoutResource,
  type Control,
  type Findings,
  type Resource,
} from "./control.ts";
import {
  findMissingBucketSettings,
  getInputText,
  primaryBucketPattern,
  resourceTypes,
  type DeclaredResources,
} from "./declared.ts";
import { listOf, type PolicyDocument } from "../simulator.ts";

type Statement = PolicyDocument["Statement"][number];

/** A mutant that changes a statement of the bucket's policy, or without `change` removes it. */
function withStatement(sid: string, change?: Partial<Statement>) {
  return (resources: DeclaredResources): DeclaredResources => {
    const policy = filterByType(resources, resourceTypes.bucketPolicy).find(({ name }) =>
      primaryBucketPattern.test(name),
    );
    const document = JSON.parse(String(policy?.inputs["policy"])) as PolicyDocument;
    const Statement = document.Statement.flatMap((statement) => {
      if (statement.Sid !== sid) return [statement];
      return change === undefined ? [] : [{ ...statement, ...change }];
    });
    return withInput(
      resourceTypes.bucketPolicy,
      "policy",
      JSON.stringify({ ...document, Statement }),
      primaryBucketPattern,
    )(resources);
  };
}

/** A statement that denies everyone. `paths` follow the bucket's ARN. */
interface Denial {
  readonly actions: readonly string[];
  readonly paths: readonly string[];
  readonly condition: object | undefined;
}

const denials = {
  "requests without TLS": {
    actions: ["s3:*"],
    paths: ["", "/*"],
    condition: { Bool: { "aws:SecureTransport": "false" } },
  },
  "deletions under control/": {
    actions: ["s3:DeleteObject", "s3:DeleteObjectVersion"],
    paths: ["/control/*"],
    condition: undefined,
  },
  "unconditional writes under control/": {
    actions: ["s3:PutObject"],
    paths: ["/control/*"],
    condition: {
      Null: { "s3:if-match": "true", "s3:if-none-match": "true" },
      Bool: { "s3:ObjectCreationOperation": "true" },
    },
  },
} satisfies Record<string, Denial>;

function listDenials({ inputs }: Resource): Denial[] {
  return (JSON.parse(String(inputs["policy"])) as PolicyDocument).Statement.filter(
    ({ Effect, Principal }) => Effect === "Deny" && Principal === "*",
  ).map(({ Action, Resource: arns, Condition }) => ({
    actions: listOf(Action),
    paths: listOf(arns).map((arn) => arn.replace(/^[^/]*/, "")),
    condition: Condition,
  }));
}

function checkBucketDenies(
  resources: DeclaredResources,
  what: keyof typeof denials,
  named = /./,
): Findings {
  const policies = filterByType(resources, resourceTypes.bucketPolicy).filter(({ name }) =>
    named.test(name),
  );
  const hasDenial = (policy: Resource): boolean =>
    listDenials(policy).some((denial) => isDeepStrictEqual(denial, denials[what]));
  return policies.length > 0 && policies.every(hasDenial) ? [] : [`the bucket allows ${what}`];
}

export const bucketControls: readonly Control<DeclaredResources>[] = [
  {
    id: "bucket-tls-only",
    what: "the bucket refuses requests without TLS",
    sources: ["S3.5", "CT.S3.PR.8"],
    check: (resources) => [
      ...checkBucketDenies(resources, "requests without TLS"),
      ...findMissingBucketSettings(resources, resourceTypes.bucketPolicy),
    ],
    mutants: {
      "a policy that allows HTTP": withStatement("TlsOnly"),
      "HTTP denied only for reads": withStatement("TlsOnly", { Action: "s3:GetObject" }),
      "no policy": withoutResource(resourceTypes.bucketPolicy),
    },
  },
  {
    id: "bucket-no-public-access",
    what: "public access to the bucket is blocked in all four ways, and ACLs are disabled",
    sources: ["S3.1", "S3.8", "CT.S3.PR.1"],
    check: (resources) => [
      ...findMissingBucketSettings(
        resources,
        resourceTypes.bucketAccess,
        resourceTypes.bucketOwnership,
      ),
      ...checkEachResource(
        resources,
        [resourceTypes.bucketAccess],
        Object.fromEntries(
          ["blockPublicAcls", "blockPublicPolicy", "ignorePublicAcls", "restrictPublicBuckets"].map(
            (name) => [name, (one: Resource) => one.inputs[name] === true],
          ),
        ),
      ),
      ...checkEachResource(resources, [resourceTypes.bucketOwnership], {
        "the owner's": (one) => getInputText(one, "rule.objectOwnership") === "BucketOwnerEnforced",
      }),
    ],
    mutants: {
      "one block switched off": withInput(
        resourceTypes.bucketAccess,
        "restrictPublicBuckets",
        false,
      ),
      "ACLs enabled": withInput(
        resourceTypes.bucketOwnership,
        "rule.objectOwnership",
        "ObjectWriter",
      ),
      "no public access block": withoutResource(resourceTypes.bucketAccess),
    },
  },
  {
    id: "bucket-versioned",
    what: "the bucket is versioned",
    sources: ["S3.14", "CT.S3.PR.3"],
    check: (resources) => [
      ...findMissingBucketSettings(resources, resourceTypes.bucketVersioning),
      ...checkEachResource(resources, [resourceTypes.bucketVersioning], {
        enabled: (one) => getInputText(one, "versioningConfiguration.status") === "Enabled",
      }),
    ],
    mutants: {
      "one bucket without versioning": withoutResource(resourceTypes.bucketVersioning),
      suspended: withInput(
        resourceTypes.bucketVersioning,
        "versioningConfiguration.status",
        "Suspended",
      ),
    },
  },
  {
    id: "control-never-deleted",
    what: "the bucket's policy lets no one delete under control/, or write there without a condition",
    sources: ["this project"],
    check: (resources) => [
      ...checkBucketDenies(resources, "deletions under control/"),
      // Only S3 writes to the copy.
      ...checkBucketDenies(resources, "unconditional writes under control/", primaryBucketPattern),
      ...checkEachResource(resources, [resourceTypes.lifecycle], {
        "for backups, etcd's log, events, members' logs, tagged sources, and reports that were replaced, only":
          (one) =>
            ((one.inputs["rules"] ?? []) as unknown[]).every((rule) => {
              const prefix =
                getAtPath(rule, "filter.prefix") ?? getAtPath(rule, "filter.and.prefix");
              const replaced = getAtPath(rule, "noncurrentVersionExpiration");
              return (
                prefix === "events/" ||
                prefix === "logs/" ||
                String(prefix).startsWith("backups/") ||
                (prefix === "control/sources/" &&
                  (getAtPath(rule, "filter.and.tags") !== undefined ||
                    getAtPath(rule, "expiration.days") === undefined)) ||
                String(prefix).startsWith("journal/") ||
                (getAtPath(rule, "expiration") === undefined &&
                  (replaced === undefined || prefix === "control/reports/"))
              );
            }),
      }),
    ],
    mutants: {
      "deletions allowed": withStatement("NothingUnderControlIsDeleted"),
      "versions may be deleted": withStatement("NothingUnderControlIsDeleted", {
        Action: "s3:DeleteObject",
      }),
      "unconditional writes allowed": withStatement("WritesUnderControlAreConditional"),
      "expiry of every object": withInput(resourceTypes.lifecycle, "rules.0.filter", {}),
      "expiry of reports": withInput(
        resourceTypes.lifecycle,
        "rules.3.expiration",
        { days: 1 },
        primaryBucketPattern,
      ),
      "expiry of sources by age": withInput(
        resourceTypes.lifecycle,
        "rules.4.expiration",
        { days: 30 },
        primaryBucketPattern,
      ),
      "expiry of the record's old versions": withInput(
        resourceTypes.lifecycle,
        "rules.3.filter.prefix",
        "control/",
        primaryBucketPattern,
      ),
    },
  },
];
