/** Validates parsed settings: their limits, and the rules between them. */

import { validateAccessControl } from "../../contract/access/accessControl.ts";
import { backupExpiryTag } from "../../contract/names/storage.ts";
import { checkKmsKeyArn } from "./kmsKey.ts";
import { computeQuorumSize, validClusterSizes, countToleratedFailures } from "../network/layout.ts";
import { validateMonitoringSettings } from "./monitoring.ts";
import { checkClusterName } from "../../contract/names/names.ts";
import type { ResolvedClusterOptions } from "./options.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";
import {
  isKnownRegion,
  looksLikeRegionName,
  knownRegions,
  getAwsPartition,
} from "../network/regions.ts";
import { checkSettingRanges } from "./range.ts";
import { managedPolicyArnPattern } from "./schemas.ts";
import { settingsTable } from "./table.ts";
import { validateBastionKeys } from "./validateAccess.ts";
import { validateArtifactSources } from "./validateArtifacts.ts";
import { validateCertificateSettings } from "./validateCertificates.ts";
import { validateCopyTo } from "./validateCopyTo.ts";
import { validateEtcdSettings } from "./validateEtcd.ts";
import { validateMachineSettings } from "./validateMachines.ts";
import { validateNetworkSettings } from "./validateNetwork.ts";
import { validateObjectTagKeys } from "./validateObjectTags.ts";
import { validateOperators } from "./validateOperators.ts";

/** Returns all problems at once, without calling AWS. */
export function validateClusterSettings(
  options: ResolvedClusterOptions,
  isUnitTest = (): boolean => false,
): SettingProblem[] {
  return [
    ...validateClusterName(options),
    ...validateClusterSize(options),
    ...validateAwsRegion(options),
    ...checkSettingRanges(settingsTable, options),
    ...validateNetworkSettings(options),
    ...validateBastionKeys(options, isUnitTest),
    ...validateOperators(options),
    ...validateMachineSettings(options),
    ...validateEtcdSettings(options),
    ...validateCertificateSettings(options),
    ...validateAccessControl(options.accessControl),
    ...validateArtifactSources(options, options.etcdVersion),
    ...validateSecondRegion(options.backup.secondRegion, options.region),
    ...validateCopyTo(options),
    ...validateMonitoringSettings(options.monitoring, options),
    ...validateKmsKeySetting(options),
    ...validateIamRoleSettings(options),
    ...validateResourceTags("tags", options.tags),
    ...validateResourceTags("objectTags", options.objectTags),
    ...validateObjectTagKeys(options),
  ];
}

function validateClusterName({ clusterName: name }: ResolvedClusterOptions): SettingProblem[] {
  const rule = checkClusterName(name);
  return rule === undefined
    ? []
    : [{ path: "clusterName", value: name, rule, remedy: "choose a name like etcd-dev" }];
}

/** The quorum table that the error for an even cluster size shows. */
const quorumTableLines: readonly string[] = [
  "size  quorum  tolerated failures",
  ...[1, 2, 3, 4, 5, 6, 7].map(
    (n) =>
      `${String(n).padEnd(4)}  ${String(computeQuorumSize(n)).padEnd(6)}  ${countToleratedFailures(n)}`,
  ),
];

function validateClusterSize({ size: value }: ResolvedClusterOptions): SettingProblem[] {
  if (validClusterSizes.includes(value)) {
    return [];
  }
  const below = validClusterSizes.filter((each) => each < value).at(-1) ?? 3;
  const common = { path: "size", value, remedy: `choose ${below}, or another odd size up to 7` };
  return Number.isSafeInteger(value) && value > 0 && value % 2 === 0
    ? [
        {
          ...common,
          rule: "a cluster has 1, 3, 5 or 7 members: an even size tolerates no more failures than the odd one below it",
          table: quorumTableLines,
        },
      ]
    : [
        {
          ...common,
          rule: "a cluster has 1, 3, 5 or 7 members: more make every write slower without making it safer",
        },
      ];
}

function validateAwsRegion({ region: value, zones }: ResolvedClusterOptions): SettingProblem[] {
  return isKnownRegion(value) || (looksLikeRegionName(value) && zones.length > 0)
    ? []
    : [
        {
          path: "region",
          value,
          rule: "this program does not know this AWS region",
          remedy: `choose one of ${knownRegions.join(", ")}; if it is a newer one, list its zones in \`zones\``,
        },
      ];
}

function validateSecondRegion(value: string | undefined, region: string): SettingProblem[] {
  const rule = value === undefined ? undefined : explainInvalidSecondRegion(value, region);
  const others = knownRegions.filter(
    (each) => each !== region && getAwsPartition(each) === getAwsPartition(region),
  );
  return rule === undefined
    ? []
    : [
        {
          path: "backup.secondRegion",
          value,
          rule,
          remedy: `choose one of ${others.join(", ")}, or leave it out`,
        },
      ];
}

function explainInvalidSecondRegion(value: string, region: string): string | undefined {
  if (!isKnownRegion(value)) {
    return "this program does not know this AWS region";
  }
  if (value === region) {
    return "this is the cluster's own region, and the copy is for the day when that is down";
  }
  return getAwsPartition(value) === getAwsPartition(region)
    ? undefined
    : `S3 cannot copy from ${region} to ${value}: AWS keeps China, GovCloud and all other regions apart`;
}

function validateKmsKeySetting({ kmsKeyArn, region }: ResolvedClusterOptions): SettingProblem[] {
  const problem = looksLikeRegionName(region) ? checkKmsKeyArn(kmsKeyArn, region) : undefined;
  return problem === undefined ? [] : [problem];
}

function validateIamRoleSettings({
  iamPath,
  permissionsBoundary,
}: ResolvedClusterOptions): SettingProblem[] {
  return [
    ...(/^\/(?:[!-.0-~]+\/)*$/.test(iamPath) && iamPath.length <= 512
      ? []
      : [
          {
            path: "iamPath",
            value: iamPath,
            rule: "a path in IAM begins and ends with a slash, and has no spaces",
            remedy: "write it like /platform/",
          },
        ]),
    ...(permissionsBoundary === undefined || managedPolicyArnPattern.test(permissionsBoundary)
      ? []
      : [
          {
            path: "permissionsBoundary",
            value: permissionsBoundary,
            rule: "a permissions boundary is the ARN of a managed policy",
            remedy: "write it like arn:aws:iam::123456789012:policy/boundary",
          },
        ]),
  ];
}

function validateResourceTags(
  path: "tags" | "objectTags",
  given: Readonly<Record<string, unknown>>,
): SettingProblem[] {
  const keys = new Map([["name", "Name"]]);
  return Object.entries(given).flatMap(([key, value]): SettingProblem[] => {
    const other = keys.get(key.toLowerCase()) ?? key;
    keys.set(key.toLowerCase(), other);
    const at = `${path}[${JSON.stringify(key)}]`;
    return [
      ...(other === key || path === "objectTags"
        ? []
        : [
            {
              path: at,
              value: key,
              rule: `roles get the tags too, and IAM does not distinguish this key from ${other}`,
              remedy: "rename one of them",
            },
          ]),
      ...(path === "objectTags" && key === backupExpiryTag.key
        ? [
            {
              path: at,
              value,
              rule: "members mark old backups with this tag, and the bucket then deletes them",
              remedy: "leave it out",
            },
          ]
        : []),
      ...checkTagKey(at, key),
      ...checkTagValue(at, value).map((problem) => ({ ...problem, value })),
    ];
  });
}

/** The characters that IAM and S3 take in a tag. EC2 takes all. */
const tagTextPattern = /^[\p{L}\p{Z}\p{N}_.:/=+\-@]*$/u;

export function checkTagKey(path: string, key: string): SettingProblem[] {
  if (key !== "" && key.length <= 128 && !/^aws:/i.test(key) && tagTextPattern.test(key)) return [];
  const rule =
    "a tag's key has 1 to 128 letters, digits, spaces or _.:/=+-@ and does not begin with aws:";
  return [{ path, value: key, rule, remedy: "rename the tag" }];
}

/** The problem omits the value, which may be a secret. */
export function checkTagValue(path: string, value: unknown): SettingProblem[] {
  if (typeof value !== "string" || (value.length <= 256 && tagTextPattern.test(value))) return [];
  const rule = "a tag's value has at most 256 letters, digits, spaces or _.:/=+-@";
  return [{ path, rule, remedy: "shorten the value, or replace its unusual characters" }];
}
