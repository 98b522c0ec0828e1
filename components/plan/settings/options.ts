/** The cluster's options and their defaults. */

import {
  resolveAccess,
  type Access,
  type AccessControlOptions,
} from "../../contract/accessControl.ts";
import { firstAuthorities } from "../../contract/authorities.ts";
import type { ArtifactSource } from "../machine/artifacts.ts";
import { etcdLimits } from "../machine/etcdEnvironment.ts";
import {
  resolveMonitoring,
  type MonitoringOptions,
  type ResolvedMonitoring,
} from "./monitoring.ts";
import { physicalNames } from "../names.ts";
import { defaultZones } from "../network/regions.ts";

/** How machines in private subnets reach the AWS API. */
export const Egress = {
  /** One NAT gateway for all zones: cheap, but if its zone fails, the others cannot reach AWS either. */
  nat: "nat",
  /** One NAT gateway per zone. */
  natPerZone: "natPerZone",
  /** No access to the internet: endpoints inside the VPC for the few APIs that are called. */
  vpcEndpoints: "vpcEndpoints",
} as const;
/** How machines in private subnets reach the AWS API. */
export type Egress = (typeof Egress)[keyof typeof Egress];

/** What happens when a quorum is lost for good. */
export const RecoveryMode = {
  /** The members hold a roll call and begin a new generation from the best surviving copy. */
  automatic: "automatic",
  /** They hold the roll call, and then wait for the operator's `restore`. */
  manual: "manual",
} as const;
/** What happens when a quorum is lost for good. */
export type RecoveryMode = (typeof RecoveryMode)[keyof typeof RecoveryMode];

/** Existing subnets of one zone, with the fields that validation needs. */
export interface ExistingSubnets {
  zone: string;
  privateSubnetId: unknown;
  publicSubnetId?: unknown;
}

/** How SSH reaches the members, as a caller gives it. */
export interface BastionChoice {
  create?: boolean | undefined;
  host?: string | undefined;
  port?: number | undefined;
  user?: string | undefined;
  hostKey?: string | undefined;
  /** May not be known yet. */
  privateKey?: unknown;
}

/** The choices that decide which resources exist, as a caller gives them. EtcdClusterArgs documents each. */
export interface ClusterOptions {
  clusterName?: string | undefined;
  region: string;
  size?: number | undefined;
  zones?: string[] | undefined;
  vpcCidr?: string | undefined;
  egress?: Egress | undefined;
  existingNetwork?: { vpcId: unknown; subnets: ExistingSubnets[] } | undefined;
  memberAddresses?: Record<string, string> | undefined;
  adminCidrs: string[];
  allowAdminFromAnywhere?: boolean | undefined;
  bastion?: BastionChoice | undefined;
  clientCidrs?: string[] | undefined;
  domain?: string | undefined;
  hostedZone?: string | undefined;
  endpointNames?: string[] | undefined;
  instanceType?: string | undefined;
  bastionInstanceType?: string | undefined;
  spot?: boolean | undefined;
  amiId?: unknown;
  rootVolumeSizeGiB?: number | undefined;
  volumeSizeGiB?: number | undefined;
  volumeIops?: number | undefined;
  volumeThroughputMiBps?: number | undefined;
  backendQuotaGiB?: number | undefined;
  grpcGateway?: boolean | undefined;
  maxRequestMiB?: number | undefined;
  maxTxnOps?: number | undefined;
  etcdVersion?: string | undefined;
  artifacts?: { node?: ArtifactSource | undefined; etcd?: ArtifactSource | undefined } | undefined;
  rebootForUpdates?: boolean | undefined;
  certificateValidityDays?: number | undefined;
  certificateRenewalDays?: number | undefined;
  certificateAuthorities?: string | undefined;
  accessControl?: AccessControlOptions | undefined;
  recovery?:
    | {
        mode?: RecoveryMode | undefined;
        quorumLossSeconds?: number | undefined;
        volumeLossSeconds?: number | undefined;
      }
    | undefined;
  backup?:
    | {
        everyMinutes?: number | undefined;
        keepLast?: number | undefined;
        keepDays?: number | undefined;
        drillEveryHours?: number | undefined;
        journalSeconds?: number | undefined;
        secondRegion?: string | undefined;
      }
    | undefined;
  monitoring?: MonitoringOptions | undefined;
  kmsKeyArn?: unknown;
  deletionProtection?: boolean | undefined;
  iamPath?: string | undefined;
  permissionsBoundary?: string | undefined;
  tags?: Record<string, unknown> | undefined;
  objectTags?: Record<string, string> | undefined;
}

/** The options with every default filled in. These are validated and built, not the caller's. */
export interface ResolvedOptions {
  readonly clusterName: string;
  readonly region: string;
  readonly size: number;
  readonly zones: readonly string[];
  readonly vpcCidr: string;
  readonly egress: Egress;
  readonly existingNetwork: ClusterOptions["existingNetwork"];
  readonly memberAddresses: Readonly<Record<string, string>>;
  readonly adminCidrs: readonly string[];
  readonly allowAdminFromAnywhere: boolean;
  readonly bastion: BastionChoice & { readonly create: boolean };
  readonly clientCidrs: readonly string[];
  readonly domain: string;
  /** Undefined for the cluster's own zone. */
  readonly hostedZone: string | undefined;
  readonly endpointNames: readonly string[];
  readonly instanceType: string;
  readonly bastionInstanceType: string;
  readonly spot: boolean;
  /** The configured image; may not be known yet. */
  readonly amiId: unknown;
  readonly rootVolumeSizeGiB: number;
  readonly volumeSizeGiB: number;
  readonly volumeIops: number;
  readonly volumeThroughputMiBps: number;
  readonly backendQuotaGiB: number;
  readonly grpcGateway: boolean;
  readonly maxRequestMiB: number;
  readonly maxTxnOps: number;
  /** Undefined if it is left out: then `etcdVersionFor` decides, by the version that the cluster runs. */
  readonly etcdVersion: string | undefined;
  /** As given by the caller; `sourcesOf` fills in the rest. */
  readonly artifacts: Readonly<Partial<Record<"node" | "etcd", ArtifactSource | undefined>>>;
  /** Undefined if it was not set: then it depends on the release that created the cluster. */
  readonly rebootForUpdates: boolean | undefined;
  /** Of clients' certificates. */
  readonly certificateValidityDays: number;
  readonly certificateRenewalDays: number;
  /** The same for members' certificates. */
  readonly memberCertificates: { readonly validityDays: number; readonly renewalDays: number };
  readonly certificateAuthorities: string;
  readonly accessControl: Access;
  readonly recovery: {
    readonly mode: RecoveryMode;
    readonly quorumLossSeconds: number;
    readonly volumeLossSeconds: number;
    /** Which of the two waits evidence may shorten: those that were not set. */
    readonly byEvidence: { readonly quorum: boolean; readonly volume: boolean };
  };
  readonly backup: {
    readonly everyMinutes: number;
    readonly keepLast: number;
    readonly keepDays: number;
    readonly drillEveryHours: number;
    /** 0: the log does not go to the bucket. */
    readonly journalSeconds: number;
    readonly secondRegion: string | undefined;
  };
  readonly monitoring: ResolvedMonitoring;
  /** An existing key; may not be known yet. */
  readonly kmsKeyArn: unknown;
  readonly deletionProtection: boolean;
  readonly iamPath: string;
  readonly permissionsBoundary: string | undefined;
  readonly tags: Readonly<Record<string, unknown>>;
  readonly objectTags: Readonly<Record<string, string>>;
}

/** Fills in the defaults. `name` is the component's name, which is also the cluster's unless another one is configured. */
export function resolveOptions(name: string, options: ClusterOptions): ResolvedOptions {
  const clusterName = options.clusterName ?? name;
  const certificateValidityDays = options.certificateValidityDays ?? 365;
  const certificateRenewalDays =
    options.certificateRenewalDays ?? Math.floor(certificateValidityDays / 3);
  const memberDays = options.certificateValidityDays ?? 5 * 365;
  const journalSeconds = options.backup?.journalSeconds ?? 1;
  const backup = {
    // The log covers the time between backups.
    everyMinutes: options.backup?.everyMinutes ?? (journalSeconds === 0 ? 15 : 120),
    keepLast: options.backup?.keepLast ?? 7,
    keepDays: options.backup?.keepDays ?? 30,
    drillEveryHours: options.backup?.drillEveryHours ?? 24,
    journalSeconds,
    secondRegion: options.backup?.secondRegion,
  };
  return {
    clusterName,
    region: options.region,
    size: options.size ?? 3,
    zones:
      options.zones ??
      options.existingNetwork?.subnets.map((subnets) => subnets.zone) ??
      defaultZones(options.region),
    vpcCidr: options.vpcCidr ?? "10.42.0.0/16",
    egress: options.egress ?? Egress.nat,
    existingNetwork: options.existingNetwork,
    memberAddresses: options.memberAddresses ?? {},
    adminCidrs: options.adminCidrs,
    allowAdminFromAnywhere: options.allowAdminFromAnywhere ?? false,
    bastion: { ...options.bastion, create: options.bastion?.create ?? !options.bastion?.host },
    clientCidrs: options.clientCidrs ?? [],
    domain: options.domain ?? physicalNames(clusterName, options.region).domain,
    hostedZone: options.hostedZone,
    endpointNames: options.endpointNames ?? [],
    instanceType: options.instanceType ?? "m7i.large",
    bastionInstanceType: options.bastionInstanceType ?? "t3.micro",
    spot: options.spot ?? false,
    amiId: options.amiId,
    rootVolumeSizeGiB: options.rootVolumeSizeGiB ?? 8,
    volumeSizeGiB: options.volumeSizeGiB ?? 20,
    volumeIops: options.volumeIops ?? 3000,
    volumeThroughputMiBps: options.volumeThroughputMiBps ?? 125,
    backendQuotaGiB: options.backendQuotaGiB ?? 2,
    grpcGateway: options.grpcGateway ?? false,
    maxRequestMiB: options.maxRequestMiB ?? etcdLimits.maxRequestMiB,
    maxTxnOps: options.maxTxnOps ?? etcdLimits.maxTxnOps,
    etcdVersion: options.etcdVersion,
    artifacts: options.artifacts ?? {},
    rebootForUpdates: options.rebootForUpdates,
    certificateValidityDays,
    certificateRenewalDays,
    memberCertificates: {
      validityDays: memberDays,
      // The same share of their validity, so that a window as long as the validity still renews all.
      renewalDays: Math.floor((certificateRenewalDays * memberDays) / certificateValidityDays),
    },
    certificateAuthorities: options.certificateAuthorities ?? firstAuthorities,
    accessControl: resolveAccess(options.accessControl),
    recovery: {
      mode: options.recovery?.mode ?? RecoveryMode.automatic,
      quorumLossSeconds: options.recovery?.quorumLossSeconds ?? 180,
      volumeLossSeconds: options.recovery?.volumeLossSeconds ?? 600,
      byEvidence: {
        quorum: options.recovery?.quorumLossSeconds === undefined,
        volume: options.recovery?.volumeLossSeconds === undefined,
      },
    },
    backup,
    monitoring: resolveMonitoring(options.monitoring, { backup, certificateRenewalDays }),
    kmsKeyArn: options.kmsKeyArn,
    deletionProtection: options.deletionProtection ?? true,
    iamPath: options.iamPath ?? "/",
    permissionsBoundary: options.permissionsBoundary,
    tags: options.tags ?? {},
    objectTags: options.objectTags ?? {},
  };
}
