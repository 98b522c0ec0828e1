/**
 * Every setting's schema, default and limits, and the effect of changing it. `EtcdClusterArgs`
 * documents them. Defaults that depend on other settings are in options.ts, and rules between
 * settings in validate.ts.
 */

import { z } from "zod";

import { KeyAccess } from "../../contract/access/accessControl.ts";
import { initialCaRotation } from "../../contract/access/authorities.ts";
import { defaultEtcdVersion } from "../../contract/limits/etcdVersions.ts";
import { maxSnapshotCount, minRaftEntries } from "../../contract/limits/memory.ts";
import { OperatorRole } from "../../contract/access/operatorOptions.ts";
import { maxS3ObjectTags } from "../../contract/names/tags.ts";
import { etcdFlagDefaults as etcd } from "../machine/etcdEnvironment.ts";
import { maxAvailabilityZones } from "../network/layout.ts";
import { CompactionMode, Egress, LogLevel, RecoveryMode } from "./choices.ts";
import type { SettingChangeEffect, SettingsTable } from "./entry.ts";
import * as is from "./schemas.ts";

const changesInPlace: SettingChangeEffect = { kind: "inPlace" };
const changesByRollingUpdate: SettingChangeEffect = { kind: "rolls" };
const changesNewMachinesOnly: SettingChangeEffect = { kind: "newMachinesOnly" };
const markImmutable = (note: string): SettingChangeEffect => ({ kind: "fixed", note });
const withChangeNote = (change: SettingChangeEffect, note: string): SettingChangeEffect => ({
  ...change,
  note,
});

const defineBooleanSetting = (value: boolean, change: SettingChangeEffect) => ({
  form: is.booleanSchema,
  default: value,
  change,
});
const defineNumberSetting = (
  value: number,
  range: [number, number, number?],
  change: SettingChangeEffect,
) => ({
  form: is.numberSchema,
  default: value,
  range: range as readonly [number, number, number?],
  change,
});
const defineComputedDefaultSetting = (otherwise: string) => ({
  form: is.numberSchema,
  otherwise,
  change: changesInPlace,
});
const memorySetting = {
  form: is.numberSchema,
  otherwise: "derived",
  change: changesByRollingUpdate,
};
const cidrListSetting = {
  form: is.buildWordListSchema(is.cidrSchema),
  default: [],
  most: [40, "a security group has 60 rules"],
  change: changesInPlace,
} as const;
const artifactSourceSetting = {
  form: is.buildStrictObjectSchema({
    path: is.textSchema.optional(),
    url: is.trimmedTextSchema.optional(),
    sha256: is.lowerCaseTextSchema.optional(),
  }),
  otherwise: "the publisher's release",
  change: changesByRollingUpdate,
};
const existingSubnetsSchema = is.buildStrictObjectSchema({
  zone: is.lowerCaseTextSchema,
  privateSubnetId: is.allowPulumiOutput(is.trimmedTextSchema),
  publicSubnetId: is.allowPulumiOutput(is.trimmedTextSchema).optional(),
});
const subnetListSetting = {
  form: is.allowPulumiOutput(is.buildWordListSchema(is.allowPulumiOutput(is.trimmedTextSchema))),
  most: [32],
} as const;
const keyPermissionSchema = is.buildStrictObjectSchema({
  prefix: is.textSchema,
  access: is.buildEnumSchema(KeyAccess),
});

export const settingsTable = {
  region: {
    form: is.trimmedTextSchema,
    otherwise: "the default provider's region",
    change: markImmutable("volumes cannot leave their region"),
  },
  clusterName: {
    form: is.trimmedTextSchema,
    otherwise: "the component's name",
    change: markImmutable(
      "it is in the names of the volumes, machines and bucket, which would be replaced by new, empty ones",
    ),
  },
  size: {
    form: is.numberSchema,
    default: 3,
    change: withChangeNote(
      changesByRollingUpdate,
      "it shrinks from 7 to 5, 3 and 1, one step at a time",
    ),
  },
  zones: {
    form: is.buildWordListSchema(is.lowerCaseTextSchema),
    otherwise: "the region's first three",
    most: [maxAvailabilityZones, "the VPC has room for no more"],
    change: withChangeNote(
      changesNewMachinesOnly,
      "members stay in their zones; new ones use these",
    ),
  },
  vpcCidr: {
    form: is.trimmedTextSchema,
    default: "10.42.0.0/16",
    change: markImmutable(
      "a VPC cannot change its block; it would be replaced, and every member with it",
    ),
  },
  egress: { form: is.buildEnumSchema(Egress), default: Egress.nat, change: changesInPlace },
  existingNetwork: {
    fields: {
      vpcId: {
        form: is.allowPulumiOutput(is.trimmedTextSchema),
        change: markImmutable("the members would be replaced by others in another VPC"),
      },
      subnets: {
        form: z.array(existingSubnetsSchema, "a list is expected"),
        default: [],
        most: [32],
        change: markImmutable("a member's network interface cannot leave its subnet"),
      },
      privateSubnetIds: {
        ...subnetListSetting,
        change: markImmutable("a member's network interface cannot leave its subnet"),
      },
      publicSubnetIds: {
        ...subnetListSetting,
        change: { kind: "bastion", note: "it is replaced if its subnet leaves the list" },
      },
    },
  },
  memberAddresses: {
    form: is.buildMapSchema(is.trimmedTextSchema),
    default: {},
    otherwise: "AWS picks",
    most: [7],
    change: markImmutable("a network interface cannot change its address"),
  },
  adminCidrs: { ...cidrListSetting, otherwise: "required" },
  allowAdminFromAnywhere: defineBooleanSetting(false, changesInPlace),
  bastion: {
    short: "create",
    fields: {
      create: {
        form: is.booleanSchema,
        otherwise: "true, unless `host` is set",
        change: {
          kind: "bastion",
          note: "the bastion is created or deleted, and adminCidrs then apply to it or to the members",
        },
      },
      host: { form: is.lowerCaseTextSchema, change: changesInPlace },
      port: { ...defineComputedDefaultSetting("22"), range: [1, 65_535] },
      user: { form: is.trimmedTextSchema, otherwise: "admin", change: changesInPlace },
      hostKey: { form: is.sshPublicKeySchema, change: changesInPlace },
      privateKey: {
        form: is.allowPulumiOutput(z.string("text is expected")),
        change: changesInPlace,
      },
    },
  },
  operators: {
    form: is.buildMapSchema(
      is.buildStrictObjectSchema({
        sshPublicKey: is.singleSshPublicKeySchema,
        role: is.buildEnumSchema(OperatorRole),
        generation: is.numberSchema.optional(),
      }),
    ),
    default: {},
    most: [50, "all keys must fit into one command line"],
    change: withChangeNote(changesInPlace, "a removed person's connections end"),
  },
  sshKeyGeneration: defineNumberSetting(1, [1, 1000], {
    kind: "bastion",
    note: "a higher number replaces Pulumi's SSH key, all host keys and the bastion",
  }),
  clientCidrs: cidrListSetting,
  loadBalancer: defineBooleanSetting(
    true,
    withChangeNote(changesInPlace, "it is created or deleted; a new one has another name"),
  ),
  domain: {
    form: is.lowerCaseTextSchema,
    otherwise: "`<clusterName>.internal`",
    change: withChangeNote(changesInPlace, "the names under the old domain are removed"),
  },
  hostedZone: {
    form: is.hostedZoneIdSchema,
    otherwise: "a new zone",
    change: withChangeNote(changesInPlace, "the names move to the other zone"),
  },
  endpointNames: {
    form: is.buildWordListSchema(is.lowerCaseTextSchema),
    default: [],
    most: [20, "certificates would get too long; a wildcard like *.corp.example counts as one"],
    change: changesInPlace,
  },
  instanceType: {
    form: is.lowerCaseTextSchema,
    default: "m7i.large",
    change: changesByRollingUpdate,
  },
  bastionInstanceType: {
    form: is.lowerCaseTextSchema,
    default: "t3.micro",
    change: {
      kind: "bastion",
      note: "it is unavailable for a minute; another architecture replaces the machine",
    },
  },
  amiId: {
    form: is.allowPulumiOutput(is.amiIdSchema),
    otherwise: "newest Debian 13 at creation",
    change: changesByRollingUpdate,
  },
  spot: defineBooleanSetting(false, changesNewMachinesOnly),
  rootVolumeSizeGiB: defineNumberSetting(8, [8, 1024], changesNewMachinesOnly),
  volumeSizeGiB: defineNumberSetting(
    20,
    [3, 65_536],
    withChangeNote(changesInPlace, "it can grow, but not shrink"),
  ),
  volumeIops: defineNumberSetting(3000, [3000, 80_000], changesInPlace),
  volumeThroughputMiBps: defineNumberSetting(125, [125, 2000], changesInPlace),
  backendQuotaGiB: defineNumberSetting(
    2,
    [0.25, 8, 0.25],
    withChangeNote(changesByRollingUpdate, "a lower one is refused unless every database fits"),
  ),
  grpcGateway: defineBooleanSetting(false, changesByRollingUpdate),
  maxRequestMiB: defineNumberSetting(etcd.maxRequestMiB, [1.5, 10, 0.5], changesByRollingUpdate),
  etcdMemory: {
    fields: {
      snapshotCount: { ...memorySetting, range: [minRaftEntries, maxSnapshotCount] },
      snapshotCatchupEntries: { ...memorySetting, range: [minRaftEntries, 100_000] },
      limitMiB: { ...memorySetting, range: [0, 1_048_576] },
    },
  },
  maxTxnOps: defineNumberSetting(etcd.maxTxnOps, [128, 10_000], changesByRollingUpdate),
  // During a rolling update members have different values, so the longest heartbeat interval must
  // be well below the shortest election timeout.
  electionTimeoutMs: defineNumberSetting(
    etcd.electionTimeoutMs,
    [500, 5000],
    changesByRollingUpdate,
  ),
  heartbeatIntervalMs: defineNumberSetting(
    etcd.heartbeatIntervalMs,
    [20, 250],
    changesByRollingUpdate,
  ),
  compaction: {
    short: "mode",
    fields: {
      mode: {
        form: is.buildEnumSchema(CompactionMode),
        otherwise: "periodic, or revision if `retentionRevisions` is set",
        change: changesByRollingUpdate,
      },
      retentionMinutes: {
        ...defineComputedDefaultSetting("60"),
        range: [1, 43_200],
        change: changesByRollingUpdate,
      },
      retentionRevisions: {
        ...defineComputedDefaultSetting("none"),
        range: [100, 1_000_000_000],
        change: changesByRollingUpdate,
      },
    },
  },
  watchProgressSeconds: defineNumberSetting(
    etcd.watchProgressSeconds,
    [1, 3600],
    changesByRollingUpdate,
  ),
  logLevel: {
    form: is.buildEnumSchema(LogLevel),
    default: LogLevel.info,
    change: changesByRollingUpdate,
  },
  etcdVersion: {
    form: is.versionSchema,
    otherwise: `${defaultEtcdVersion}; a running cluster keeps its version`,
    change: withChangeNote(changesByRollingUpdate, "one minor version at a time"),
  },
  artifacts: { fields: { node: artifactSourceSetting, etcd: artifactSourceSetting } },
  rebootForUpdates: {
    form: is.booleanSchema,
    otherwise: "true in a new cluster",
    change: changesInPlace,
  },
  maintenanceWindow: { form: is.lowerCaseTextSchema, change: changesInPlace },
  certificateValidityDays: {
    ...defineNumberSetting(365, [30, 1825], changesInPlace),
    otherwise: "365 for clients, 1825 for members",
  },
  certificateRenewalDays: defineComputedDefaultSetting("a third of the validity"),
  certificateAuthorities: {
    form: is.trimmedTextSchema,
    default: initialCaRotation,
    change: withChangeNote(changesInPlace, "in the steps 1, 1+2, 2+1, 2"),
  },
  rootAuthorities: {
    form: is.trimmedTextSchema,
    default: initialCaRotation,
    change: withChangeNote(changesByRollingUpdate, "in the steps 1, 1+2, 2+1, 2"),
  },
  revokedClientKeys: {
    form: is.buildMapSchema(is.numberSchema),
    default: {},
    most: [1000],
    change: withChangeNote(changesInPlace, "a revocation cannot be undone"),
  },
  clientCertificates: {
    form: is.buildMapOrNamesSchema(
      is.buildStrictObjectSchema({
        leafOnly: is.booleanSchema.optional(),
        parameterName: is.trimmedTextSchema.optional(),
      }),
    ),
    default: {},
    most: [1000],
    change: withChangeNote(
      changesInPlace,
      "a certificate that is left out stays valid until it expires or is revoked",
    ),
  },
  accessControl: {
    short: "enabled",
    fields: {
      enabled: defineBooleanSetting(false, changesInPlace),
      users: {
        form: is.buildMapSchema(is.buildListSchema(keyPermissionSchema, 1000)),
        default: {},
        most: [100, "the members' agents read no more"],
        change: changesInPlace,
      },
    },
  },
  recovery: {
    short: "mode",
    fields: {
      mode: {
        form: is.buildEnumSchema(RecoveryMode),
        default: RecoveryMode.automatic,
        change: changesInPlace,
      },
      quorumLossSeconds: {
        ...defineNumberSetting(180, [10, 86_400], changesInPlace),
        otherwise: "adaptive: usually 180",
      },
      volumeLossSeconds: {
        ...defineNumberSetting(600, [30, 86_400], changesInPlace),
        otherwise: "adaptive: up to 600",
      },
    },
  },
  backup: {
    fields: {
      everyMinutes: {
        ...defineComputedDefaultSetting("120, or 15 without the log"),
        range: [1, 1440],
      },
      keepLast: defineNumberSetting(7, [2, 10_000], changesInPlace),
      keepDays: defineNumberSetting(30, [1, 3650], changesInPlace),
      drillEveryHours: defineNumberSetting(24, [1, 720], changesInPlace),
      journalSeconds: defineNumberSetting(1, [0, 60], changesInPlace),
      secondRegion: { form: is.lowerCaseTextSchema, change: changesInPlace },
      copyTo: {
        form: is.buildStrictObjectSchema({
          bucketArn: is.trimmedTextSchema,
          kmsKeyArn: is.trimmedTextSchema,
        }),
        change: changesInPlace,
      },
    },
  },
  monitoring: {
    short: "enabled",
    fields: {
      enabled: defineBooleanSetting(true, changesInPlace),
      topicArn: {
        form: is.allowPulumiOutput(is.trimmedTextSchema),
        otherwise: "a new topic",
        change: changesInPlace,
      },
      email: { form: is.trimmedTextSchema, change: changesInPlace },
      scrapeCidrs: { ...cidrListSetting, most: [10, "a security group has 60 rules"] },
      agentMetrics: {
        form: is.booleanSchema,
        otherwise: "as `enabled`, in a new cluster",
        change: changesInPlace,
      },
      backupAgeMinutes: defineComputedDefaultSetting("2 × `backup.everyMinutes` + 15"),
      drillAgeHours: defineComputedDefaultSetting("2 × `backup.drillEveryHours` + 1"),
      certificateDaysLeft: defineComputedDefaultSetting(
        "30, or half of `certificateRenewalDays` if that is less",
      ),
    },
  },
  kmsKeyArn: {
    form: is.allowPulumiOutput(is.trimmedTextSchema),
    otherwise: "a new key",
    change: markImmutable(
      "a volume cannot change its key; every member's would be replaced by an empty one",
    ),
  },
  deletionProtection: defineBooleanSetting(true, changesInPlace),
  iamPath: {
    form: is.trimmedTextSchema,
    default: "/",
    change: markImmutable("a role cannot change its path, and running machines keep their role"),
  },
  permissionsBoundary: { form: is.trimmedTextSchema, change: changesInPlace },
  machines: {
    fields: {
      bootScript: {
        form: is.scriptSchema,
        change: withChangeNote(changesNewMachinesOnly, "the bastion is replaced at once"),
      },
      policyArns: {
        form: is.buildWordListSchema(is.policyArnSchema),
        default: [],
        most: [10, "by default, IAM attaches no more to a role"],
        change: changesInPlace,
      },
      securityGroupIds: {
        form: is.buildWordListSchema(is.allowPulumiOutput(is.securityGroupIdSchema)),
        default: [],
        most: [3, "a network interface has five, of which the bastion needs two"],
        change: changesInPlace,
      },
    },
  },
  tags: {
    form: is.buildMapSchema(is.allowPulumiOutput(is.textSchema)),
    default: {},
    most: [45, "a resource can have 50 tags, of which the cluster needs up to 5"],
    change: withChangeNote(changesInPlace, "running machines keep theirs"),
  },
  objectTags: {
    form: is.buildMapSchema(is.textSchema),
    default: {},
    most: [
      maxS3ObjectTags - 1,
      `an object can have ${maxS3ObjectTags}, of which a backup needs one`,
    ],
    change: withChangeNote(changesInPlace, "objects that members have stored keep theirs"),
  },
} as const satisfies SettingsTable;
