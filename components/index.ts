/** The package's public API. */

export type { EtcdConnection } from "./connection";
export { EtcdCluster, type BastionLogin, type ClientCertificate } from "./etcdCluster";
export type {
  ArtifactsArgs,
  BackupArgs,
  BastionOptions,
  EtcdClusterArgs,
  MonitoringArgs,
  RecoveryArgs,
} from "./etcdClusterArgs";
export type { ExistingNetworkArgs, ExistingSubnetsArgs } from "./network";
export type { ArtifactSource } from "./plan/machine/artifacts";
export { MemberRole, type MemberHealth } from "./plan/machine/health";
export type { MemberSummary } from "./plan/network/layout";
export { Egress, RecoveryMode } from "./plan/settings/options";
export type { ClientCertificateOptions, IssuedCertificate } from "./tlsAuthority";
