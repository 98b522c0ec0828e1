/** The package's public API. */

export type { EtcdConnection } from "./resources/connection.ts";
export { EtcdCluster, type BastionLogin, type ClientCertificate } from "./etcdCluster.ts";
export type {
  ArtifactsArgs,
  BackupArgs,
  BastionOptions,
  EtcdClusterArgs,
  ExistingNetworkArgs,
  ExistingSubnetsArgs,
  MonitoringArgs,
  RecoveryArgs,
} from "./etcdClusterArgs.ts";
export type { ArtifactSource } from "./plan/machine/artifacts.ts";
export { MemberRole, type MemberHealth } from "./plan/machine/health.ts";
export type { MemberSummary } from "./plan/network/layout.ts";
export { Egress, RecoveryMode } from "./plan/settings/options.ts";
export type { ClientCertificateOptions, IssuedCertificate } from "./resources/tlsAuthority.ts";
