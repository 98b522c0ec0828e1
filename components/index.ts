/** The package's public API. */

export type { AccessControlOptions, KeyPermission } from "./contract/access/accessControl.ts";
export { OperatorRole, type OperatorOptions } from "./contract/access/operatorOptions.ts";
export { EtcdCluster } from "./etcdCluster.ts";
export type {
  ArtifactsArgs,
  BackupCopyArgs,
  BackupArgs,
  BastionOptions,
  ClientCertificateOptions,
  CompactionArgs,
  EtcdClusterArgs,
  ExistingNetworkArgs,
  ExistingSubnetsArgs,
  MonitoringArgs,
  RecoveryArgs,
} from "./etcdClusterArgs.ts";
export type { EtcdMemoryArgs } from "./etcdMemoryArgs.ts";
export type { MachinesArgs } from "./machinesArgs.ts";
export { withEtcdMocks } from "./mocks.ts";
export { BackupBucket, type BackupBucketArgs } from "./parts/backupBucket.ts";
export { EtcdNodeGroup } from "./parts/etcdNodeGroup.ts";
export type { EtcdNodeGroupArgs } from "./parts/etcdNodeGroupArgs.ts";
export { LoadBalancer } from "./parts/loadBalancer.ts";
export type { LoadBalancerArgs } from "./parts/loadBalancerArgs.ts";
export { Network, type NetworkArgs } from "./parts/network.ts";
export {
  TlsAuthority,
  type CertificateAndKey,
  type TlsAuthorityArgs,
} from "./parts/tlsAuthority.ts";
export type { ArtifactSource } from "./plan/machine/artifacts.ts";
export { MemberRole, type MemberHealth } from "./plan/machine/health.ts";
export type { MemberSummary } from "./plan/network/layout.ts";
export { CompactionMode, Egress, LogLevel, RecoveryMode } from "./plan/settings/choices.ts";
export type { BastionLogin } from "./resources/bastionLogin.ts";
export type {
  ClientCertificate,
  EtcdConnection,
  GatewayConnection,
} from "./resources/connection.ts";
export type { IssuedCertificate } from "./resources/tlsAuthority.ts";
