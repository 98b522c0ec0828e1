/** The values that `make test-settings` gives each setting. */

import type { SettingPath } from "../../../components/plan/changes/immutableSettings.ts";
import {
  agentGroup,
  agentPolicy,
  boundary,
  builtArchive,
  copyBucket,
  rebuiltArchive,
  topic,
  type Made,
} from "./harness/made.ts";

/** Well-formed ids. They are refused before any look-up. */
const other = {
  vpc: "vpc-0123456789abcdef0",
  subnets: ["a", "b", "c"].map((letter) => ({
    zone: `eu-central-1${letter}`,
    privateSubnetId: `subnet-0123456789abcde${letter}0`,
    publicSubnetId: `subnet-0123456789abcde${letter}1`,
  })),
  key: "arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab",
} as const;

/**
 * The rounds of the test, in their order: one `pulumi up` each, for all settings that have a value
 * in it. Settings that restart etcd or replace machines have rounds of their own: in all others no
 * member may notice anything.
 */
export const rounds = [
  "first",
  "second",
  "third",
  "restarts",
  "retention",
  "uncompacted",
  "version",
  "grow",
  "shrink",
] as const;

/** One `pulumi up`. */
export type Round = (typeof rounds)[number];

/**
 * A value of a setting: as it is, or made when it is needed; undefined takes the setting back to
 * its default.
 */
type Value = Made | string | number | boolean | object | undefined;

/** Values of a setting that differ from the test cluster's initial one. */
export type Example = {
  /**
   * Other settings that these values require. They are applied together, unless the round sets them
   * itself.
   */
  readonly needs?: Partial<Readonly<Record<SettingPath, Value>>>;
} & (
  | { readonly [Name in Round]?: Value }
  /** For a fixed setting: a value that is refused. */
  | { readonly refused: Value }
);

/** Another value for every setting. `make test` fails while a new setting has none. */
export const examples: Readonly<Record<SettingPath, Example>> = {
  region: { refused: "eu-west-1" },
  clusterName: { refused: "another" },
  size: { grow: 5, shrink: 3 },
  zones: { first: ["eu-central-1c", "eu-central-1a", "eu-central-1b"] },
  vpcCidr: { refused: "10.50.0.0/16" },
  egress: { first: "natPerZone", second: "vpcEndpoints", third: "nat" },
  "existingNetwork.vpcId": {
    refused: other.vpc,
    needs: { "existingNetwork.subnets": other.subnets },
  },
  "existingNetwork.subnets": {
    refused: other.subnets,
    needs: { "existingNetwork.vpcId": other.vpc },
  },
  // These need another network: test/e2e/examples/existing-vpc.test.ts.
  "existingNetwork.privateSubnetIds": {},
  "existingNetwork.publicSubnetIds": {},
  memberAddresses: { refused: { m1: "10.42.0.77" } },
  adminCidrs: { first: ["198.18.0.0/15", "203.0.113.0/24"] },
  allowAdminFromAnywhere: { second: true, needs: { adminCidrs: ["0.0.0.0/0"] } },
  operators: {
    first: {
      alice: {
        sshPublicKey:
          "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFAwXGzw8mHtp6Orntoy+YRBViq9ZMV72l9Jf7uKhYm6",
        role: "viewer",
      },
    },
  },
  sshKeyGeneration: { second: 2 },
  // These need another network: test/e2e/examples/no-bastion.test.ts and own-bastion.test.ts.
  "bastion.create": {},
  "bastion.host": {},
  "bastion.port": {},
  "bastion.user": {},
  "bastion.hostKey": {},
  "bastion.privateKey": {},
  clientCidrs: { first: ["192.0.2.0/24"] },
  loadBalancer: { second: false, third: true },
  domain: { first: "keys.internal" },
  hostedZone: { third: "none" },
  endpointNames: { first: ["etcd.corp.example"], second: [] },
  instanceType: { restarts: "t3.medium" },
  bastionInstanceType: { second: "t3.small" },
  amiId: { restarts: "ami-0deb1a13000000001" },
  spot: { third: true },
  rootVolumeSizeGiB: { first: 10, second: 8 },
  volumeSizeGiB: { third: 12 },
  volumeIops: { first: 3500 },
  volumeThroughputMiBps: { first: 150 },
  backendQuotaGiB: { restarts: 2 },
  grpcGateway: { restarts: true },
  rebootForUpdates: { first: false, second: true },
  maintenanceWindow: { first: "sun 02:00-05:00", second: "tue,thu 23:00-01:00" },
  maxRequestMiB: { restarts: 3 },
  "etcdMemory.snapshotCount": { restarts: 500 },
  "etcdMemory.snapshotCatchupEntries": { restarts: 300 },
  "etcdMemory.limitMiB": { restarts: 2048 },
  maxTxnOps: { restarts: 256 },
  electionTimeoutMs: { restarts: 2000 },
  heartbeatIntervalMs: { restarts: 200 },
  "compaction.mode": { restarts: "periodic", retention: "revision", uncompacted: "off" },
  "compaction.retentionMinutes": { restarts: 10, retention: undefined },
  "compaction.retentionRevisions": { retention: 50_000, uncompacted: undefined },
  watchProgressSeconds: { restarts: 5 },
  logLevel: { restarts: "warn" },
  etcdVersion: { version: "3.6.17" },
  "artifacts.node": {
    restarts: rebuiltArchive("node"),
    version: rebuiltArchive("node"),
    needs: { "artifacts.etcd": builtArchive("etcd") },
  },
  "artifacts.etcd": {
    restarts: rebuiltArchive("etcd"),
    version: rebuiltArchive("etcd"),
    needs: { "artifacts.node": builtArchive("node") },
  },
  certificateValidityDays: { first: 400 },
  certificateRenewalDays: { first: 100 },
  certificateAuthorities: { first: "1+2", second: "2+1", third: "2" },
  rootAuthorities: { restarts: "1+2" },
  revokedClientKeys: { second: { app: 1 } },
  clientCertificates: { first: { app: {} }, second: { app: {}, batch: {} } },
  "accessControl.enabled": { second: true, third: false },
  "accessControl.users": { first: { app: [{ prefix: "/app/", access: "readwrite" }] } },
  "recovery.mode": { first: "manual", second: "automatic" },
  "recovery.quorumLossSeconds": { first: 20 },
  "recovery.volumeLossSeconds": { first: 60 },
  "backup.everyMinutes": { first: 5 },
  "backup.keepLast": { first: 50 },
  "backup.keepDays": { first: 20 },
  "backup.drillEveryHours": { first: 12 },
  "backup.journalSeconds": { first: 5, second: 0, third: 1 },
  "backup.secondRegion": { third: "eu-west-1" },
  "backup.copyTo": { second: copyBucket, restarts: undefined },
  "monitoring.enabled": { third: false, restarts: true },
  "monitoring.topicArn": { second: topic },
  "monitoring.email": { first: "etcd@example.com", second: undefined },
  "monitoring.scrapeCidrs": { first: ["192.0.2.0/24"], second: [] },
  "monitoring.agentMetrics": { third: false, restarts: undefined },
  "monitoring.backupAgeMinutes": { first: 240 },
  "monitoring.drillAgeHours": { first: 60 },
  "monitoring.certificateDaysLeft": { first: 20 },
  kmsKeyArn: { refused: other.key },
  deletionProtection: { first: true, third: false },
  iamPath: { refused: "/platform/" },
  permissionsBoundary: { second: boundary, third: undefined },
  // test/e2e/rolls/rolls/bootScript.ts replaces members with boot scripts.
  "machines.bootScript": { restarts: "touch /root/booted" },
  "machines.policyArns": { first: agentPolicy, second: [] },
  "machines.securityGroupIds": { first: agentGroup, second: [] },
  tags: { first: { team: "storage" }, second: {} },
  objectTags: { first: { class: "internal" }, third: {} },
};
