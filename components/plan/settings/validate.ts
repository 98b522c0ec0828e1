/** The limits of the cluster's settings. */

import { accessProblems } from "../../contract/accessControl.ts";
import { authoritiesProblem } from "../../contract/authorities.ts";
import { etcdVersionProblem } from "../../contract/etcdVersions.ts";
import { expiryTag } from "../../contract/storage.ts";
import { mostObjectTags } from "../../contract/tags.ts";
import { kmsKeyProblem } from "./kmsKey.ts";
import { quorum, sizes, toleratedFailures } from "../network/layout.ts";
import { validateMonitoring } from "./monitoring.ts";
import { clusterNameProblem } from "../names.ts";
import { RecoveryMode, type ResolvedOptions } from "./options.ts";
import type { Problem } from "../../contract/problems.ts";
import { isKnownRegion, isRegionName, knownRegions, partitionOf } from "../network/regions.ts";
import { range } from "./range.ts";
import { validateArtifacts } from "./validateArtifacts.ts";
import { validateMachines } from "./validateMachines.ts";
import { validateNetwork } from "./validateNetwork.ts";

/** Checks resolved options, and returns all problems at once. Pure: nothing is looked up in AWS. */
export function validate(options: ResolvedOptions): Problem[] {
  return [
    ...clusterName(options),
    ...size(options),
    ...region(options),
    ...validateNetwork(options),
    ...validateMachines(options),
    ...etcdVersion(options),
    ...authorities(options),
    ...accessProblems(options.accessControl),
    ...gateway(options),
    ...requests(options),
    ...validateArtifacts(options, options.etcdVersion),
    ...recovery(options),
    ...backup(options),
    ...validateMonitoring(options.monitoring, options),
    ...kmsKey(options),
    ...roles(options),
    ...tags(options),
  ];
}

function gateway({ grpcGateway, accessControl }: ResolvedOptions): Problem[] {
  return grpcGateway && accessControl.enabled
    ? [
        {
          path: "grpcGateway",
          value: grpcGateway,
          rule: "with access control, etcd refuses every request through the JSON gateway, because the gateway does not pass on the client certificate's name",
          remedy: "turn one of the two off, or give clients of the gateway a cluster of their own",
        },
      ]
    : [];
}

function requests({ maxRequestMiB, maxTxnOps }: ResolvedOptions): Problem[] {
  return [
    ...range({
      path: "maxRequestMiB",
      value: maxRequestMiB,
      least: 1.5,
      most: 10,
      step: 0.5,
      what: "the largest request in MiB (etcd advises against more than 10)",
    }),
    ...range({
      path: "maxTxnOps",
      value: maxTxnOps,
      least: 128,
      most: 10_000,
      what: "the largest number of operations in a transaction",
    }),
  ];
}

function clusterName({ clusterName: name }: ResolvedOptions): Problem[] {
  const rule = clusterNameProblem(name);
  return rule === undefined
    ? []
    : [{ path: "clusterName", value: name, rule, remedy: "choose a name like etcd-dev" }];
}

/** Why sizes are odd. */
const sizeTable: readonly string[] = [
  "size  quorum  tolerated failures",
  ...[1, 2, 3, 4, 5, 6, 7].map(
    (n) => `${String(n).padEnd(4)}  ${String(quorum(n)).padEnd(6)}  ${toleratedFailures(n)}`,
  ),
];

function size({ size: value }: ResolvedOptions): Problem[] {
  if (sizes.includes(value)) {
    return [];
  }
  const below = sizes.filter((each) => each < value).at(-1) ?? 3;
  const common = { path: "size", value, remedy: `choose ${below}, or another odd size up to 7` };
  return Number.isSafeInteger(value) && value > 0 && value % 2 === 0
    ? [
        {
          ...common,
          rule: "a cluster has 1, 3, 5 or 7 members: an even size tolerates no more failures than the odd one below it",
          table: sizeTable,
        },
      ]
    : [
        {
          ...common,
          rule: "a cluster has 1, 3, 5 or 7 members: more make every write slower without making it safer",
        },
      ];
}

function region({ region: value, zones }: ResolvedOptions): Problem[] {
  return isKnownRegion(value) || (isRegionName(value) && zones.length > 0)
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

function etcdVersion({ etcdVersion: value }: ResolvedOptions): Problem[] {
  const problem = value === undefined ? undefined : etcdVersionProblem(value);
  return problem === undefined ? [] : [{ path: "etcdVersion", value, ...problem }];
}

function authorities({ certificateAuthorities }: ResolvedOptions): Problem[] {
  const problem = authoritiesProblem(certificateAuthorities);
  return problem === undefined ? [] : [problem];
}

function recovery(options: ResolvedOptions): Problem[] {
  const { mode, quorumLossSeconds, volumeLossSeconds } = options.recovery;
  const modes: readonly string[] = Object.values(RecoveryMode);
  const found = [
    ...range({
      path: "recovery.quorumLossSeconds",
      value: quorumLossSeconds,
      least: 10,
      most: 86_400,
      what: "the time without a quorum after which members report, in seconds,",
    }),
    ...range({
      path: "recovery.volumeLossSeconds",
      value: volumeLossSeconds,
      least: 30,
      most: 86_400,
      what: "the time after which a volume that EC2 does not know is replaced, in seconds,",
    }),
  ];
  return modes.includes(mode)
    ? found
    : [
        ...found,
        {
          path: "recovery.mode",
          value: mode,
          rule: `recovery is ${modes.join(" or ")}`,
          remedy: "choose one of them, or leave it out for automatic",
        },
      ];
}

function backup({ backup: given, region }: ResolvedOptions): Problem[] {
  return [
    ...range({
      path: "backup.everyMinutes",
      value: given.everyMinutes,
      least: 1,
      most: 1440,
      what: "the time between two backups in minutes",
    }),
    ...range({
      path: "backup.keepLast",
      value: given.keepLast,
      least: 2,
      most: 10_000,
      what: "the number of backups that never expire",
    }),
    ...range({
      path: "backup.keepDays",
      value: given.keepDays,
      least: 1,
      most: 3650,
      what: "the age after which older backups expire, in days,",
    }),
    ...range({
      path: "backup.drillEveryHours",
      value: given.drillEveryHours,
      least: 1,
      most: 720,
      what: "the time between two restore drills in hours",
    }),
    ...range({
      path: "backup.journalSeconds",
      value: given.journalSeconds,
      least: 0,
      most: 60,
      what: "the time until a write is in the bucket in seconds (0: only backups go there)",
    }),
    ...secondRegion(given.secondRegion, region),
  ];
}

function secondRegion(value: string | undefined, region: string): Problem[] {
  const rule = value === undefined ? undefined : secondRegionRule(value, region);
  const others = knownRegions.filter(
    (each) => each !== region && partitionOf(each) === partitionOf(region),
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

function secondRegionRule(value: string, region: string): string | undefined {
  if (!isKnownRegion(value)) {
    return "this program does not know this AWS region";
  }
  if (value === region) {
    return "this is the cluster's own region, and the copy is for the day when that is down";
  }
  return partitionOf(value) === partitionOf(region)
    ? undefined
    : `S3 cannot copy from ${region} to ${value}: AWS keeps China, GovCloud and all other regions apart`;
}

function kmsKey({ kmsKeyArn, region }: ResolvedOptions): Problem[] {
  const problem = isRegionName(region) ? kmsKeyProblem(kmsKeyArn, region) : undefined;
  return problem === undefined ? [] : [problem];
}

function roles({ iamPath, permissionsBoundary }: ResolvedOptions): Problem[] {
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
    ...(permissionsBoundary === undefined ||
    /^arn:aws[a-z-]*:iam::(?:\d{12}|aws):policy\/[\w+=,.@/-]+$/.test(permissionsBoundary)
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

function tags({ tags: given, objectTags }: ResolvedOptions): Problem[] {
  return [
    ...tagProblems("tags", given, {
      most: 45,
      rule: "a resource can have 50 tags, of which this program needs up to 5",
    }),
    ...tagProblems("objectTags", objectTags, {
      most: mostObjectTags - 1,
      rule: `an object in S3 can have ${mostObjectTags} tags, of which a backup needs one to expire`,
    }),
  ];
}

function tagProblems(
  path: "tags" | "objectTags",
  given: Readonly<Record<string, unknown>>,
  { most, rule }: { readonly most: number; readonly rule: string },
): Problem[] {
  const entries = Object.entries(given);
  const keys = new Map([["name", "Name"]]);
  const found = entries.flatMap(([key, value]): Problem[] => {
    const other = keys.get(key.toLowerCase()) ?? key;
    keys.set(key.toLowerCase(), other);
    const bad =
      key.length < 1 ||
      key.length > 128 ||
      /^aws:/i.test(key) ||
      !/^[\p{L}\p{Z}\p{N}_.:/=+\-@]*$/u.test(key);
    const badValue =
      typeof value === "string" &&
      (value.length > 256 || !/^[\p{L}\p{Z}\p{N}_.:/=+\-@]*$/u.test(value));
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
      ...(path === "objectTags" && key === expiryTag.key
        ? [
            {
              path: at,
              value,
              rule: "members mark old backups with this tag, and the bucket then deletes them",
              remedy: "leave it out",
            },
          ]
        : []),
      ...(bad
        ? [
            {
              path: at,
              value: key,
              rule: "a tag's key has 1 to 128 letters, digits, spaces or _.:/=+-@ and does not begin with aws:",
              remedy: "rename the tag",
            },
          ]
        : []),
      ...(badValue
        ? [
            {
              path: at,
              value,
              rule: "a tag's value has at most 256 letters, digits, spaces or _.:/=+-@",
              remedy: "shorten the value, or replace its unusual characters",
            },
          ]
        : []),
    ];
  });
  return entries.length <= most
    ? found
    : [...found, { path, value: entries.length, rule, remedy: `give at most ${most}` }];
}
