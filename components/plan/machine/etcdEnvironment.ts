/** Computes the ETCD_* environment variables that configure a member's etcd. */

import { getEtcdMinorVersion, type EtcdMinorVersion } from "../../contract/limits/etcdVersions.ts";
import { etcdDataDirectory, pkiFiles } from "../../contract/names/machinePaths.ts";
import { tcpPorts } from "../../contract/names/ports.ts";
import { retentionVariables } from "../../contract/stored/memberConfig.ts";

export const etcdFlagDefaults = {
  maxRequestMiB: 1.5,
  maxTxnOps: 128,
  electionTimeoutMs: 1000,
  heartbeatIntervalMs: 100,
  watchProgressSeconds: 600,
};

export interface EtcdSettings extends Readonly<Partial<typeof etcdFlagDefaults>> {
  readonly version: string;
  readonly member: string;
  readonly address: string;
  readonly backendQuotaGiB: number;
  /** Whether etcd serves its JSON-over-HTTP gateway. */
  readonly grpcGateway: boolean;
  /** Which old revisions are compacted; by default those older than an hour. */
  readonly compaction?: {
    readonly mode: "periodic" | "revision" | "off";
    readonly retentionMinutes?: number | undefined;
    readonly retentionRevisions?: number | undefined;
  };
  readonly logLevel?: string;
}

/**
 * TLS 1.2 suites with forward secrecy and authenticated encryption, for ECDSA certificates. TLS 1.3
 * ignores this list.
 */
const tlsCipherSuites = [
  "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
  "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
  "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
];

const featureGates = [
  "CompactHashCheck=true",
  "InitialCorruptCheck=true",
  "LeaseCheckpoint=true",
  // Without this, etcd persists checkpoints only while it knows that no member runs 3.5.
  "LeaseCheckpointPersist=true",
  "StopGRPCServiceOnDefrag=true",
].join(",");

/**
 * Turns on corruption checks, makes a member stop serving while it defragments, and turns on lease
 * checkpoints, without which every new leader gives each lease its whole TTL again. etcd 3.6
 * replaced these experimental flags with feature gates.
 */
const featureEnvByMinor: Readonly<Record<EtcdMinorVersion, Readonly<Record<string, string>>>> = {
  "3.5": {
    ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK: "true",
    ETCD_EXPERIMENTAL_COMPACT_HASH_CHECK_ENABLED: "true",
    ETCD_EXPERIMENTAL_COMPACT_HASH_CHECK_TIME: "1m",
    ETCD_EXPERIMENTAL_STOP_GRPC_SERVICE_ON_DEFRAG: "true",
    ETCD_EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT: "true",
    ETCD_EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT_PERSIST: "true",
    // The agent overrides this count. Removing it would restart every cluster on 3.5.
    ETCD_SNAPSHOT_COUNT: "10000",
  },
  "3.6": {
    ETCD_FEATURE_GATES: featureGates,
    ETCD_COMPACT_HASH_CHECK_TIME: "1m",
  },
  "3.7": {
    ETCD_FEATURE_GATES: featureGates,
    ETCD_COMPACT_HASH_CHECK_TIME: "1m",
  },
};

/**
 * Only values that differ from etcd's defaults become variables, because a new variable would
 * restart every existing cluster.
 */
function buildTuningEnv(settings: EtcdSettings): Record<string, string> {
  const given = { ...etcdFlagDefaults, ...settings };
  const experimental = getEtcdMinorVersion(settings.version) === "3.5" ? "EXPERIMENTAL_" : "";
  const variables: Record<keyof typeof etcdFlagDefaults, [string, string | number]> = {
    maxRequestMiB: ["ETCD_MAX_REQUEST_BYTES", given.maxRequestMiB * 2 ** 20],
    maxTxnOps: ["ETCD_MAX_TXN_OPS", given.maxTxnOps],
    electionTimeoutMs: ["ETCD_ELECTION_TIMEOUT", given.electionTimeoutMs],
    heartbeatIntervalMs: ["ETCD_HEARTBEAT_INTERVAL", given.heartbeatIntervalMs],
    watchProgressSeconds: [
      `ETCD_${experimental}WATCH_PROGRESS_NOTIFY_INTERVAL`,
      `${given.watchProgressSeconds}s`,
    ],
  };
  return Object.fromEntries(
    (Object.keys(variables) as (keyof typeof variables)[])
      .filter((name) => given[name] !== etcdFlagDefaults[name])
      .map((name) => [variables[name][0], String(variables[name][1])]),
  );
}

function buildRetentionEnv({ compaction }: EtcdSettings): Record<string, string> {
  const { mode = "periodic", retentionMinutes = 60, retentionRevisions = 0 } = compaction ?? {};
  switch (mode) {
    case "periodic":
      return { [retentionVariables.minutes]: String(retentionMinutes) };
    case "revision":
      return { [retentionVariables.revisions]: String(retentionRevisions) };
    case "off":
      return {};
  }
}

/** Builds etcd's variables. The agent adds those about memory and the initial cluster. */
export function buildEtcdEnvironment(settings: EtcdSettings): Record<string, string> {
  const { address } = settings;
  return {
    ETCD_NAME: settings.member,
    ETCD_DATA_DIR: etcdDataDirectory,
    ETCD_LISTEN_CLIENT_URLS: `https://${address}:${tcpPorts.client},https://127.0.0.1:${tcpPorts.client}`,
    ETCD_ADVERTISE_CLIENT_URLS: `https://${address}:${tcpPorts.client}`,
    ETCD_LISTEN_PEER_URLS: `https://${address}:${tcpPorts.peer}`,
    ETCD_INITIAL_ADVERTISE_PEER_URLS: `https://${address}:${tcpPorts.peer}`,
    ETCD_LISTEN_METRICS_URLS: `http://${address}:${tcpPorts.metrics},http://127.0.0.1:${tcpPorts.metrics}`,
    ETCD_METRICS: "extensive",
    ETCD_CLIENT_CERT_AUTH: "true",
    ETCD_TRUSTED_CA_FILE: pkiFiles.clientCa,
    ETCD_CERT_FILE: pkiFiles.serverCertificate,
    ETCD_KEY_FILE: pkiFiles.serverKey,
    ETCD_CLIENT_CRL_FILE: pkiFiles.revoked,
    ETCD_PEER_CLIENT_CERT_AUTH: "true",
    ETCD_PEER_TRUSTED_CA_FILE: pkiFiles.peerCa,
    ETCD_PEER_CERT_FILE: pkiFiles.peerCertificate,
    ETCD_PEER_KEY_FILE: pkiFiles.peerKey,
    ETCD_PEER_CRL_FILE: pkiFiles.revoked,
    ETCD_TLS_MIN_VERSION: "TLS1.2",
    ETCD_CIPHER_SUITES: tlsCipherSuites.join(","),
    ETCD_QUOTA_BACKEND_BYTES: String(settings.backendQuotaGiB * 2 ** 30),
    // etcd's own compactor is off, because it can lose keys (etcd#22376). The agents compact.
    ETCD_AUTO_COMPACTION_MODE: "periodic",
    ETCD_AUTO_COMPACTION_RETENTION: "0",
    ...buildRetentionEnv(settings),
    ETCD_STRICT_RECONFIG_CHECK: "true",
    ETCD_PRE_VOTE: "true",
    ETCD_ENABLE_GRPC_GATEWAY: String(settings.grpcGateway),
    ...buildTuningEnv(settings),
    // With TLS on the port that gRPC shares with HTTP, etcd sends no gRPC pings, whatever these
    // say: its TCP keepalive holds quiet watches open. Removing them would restart every member.
    ETCD_GRPC_KEEPALIVE_MIN_TIME: "5s",
    ETCD_GRPC_KEEPALIVE_INTERVAL: "60s",
    ETCD_GRPC_KEEPALIVE_TIMEOUT: "20s",
    ETCD_LOGGER: "zap",
    ETCD_LOG_LEVEL: settings.logLevel ?? "info",
    ETCD_LOG_OUTPUTS: "stderr",
    ...featureEnvByMinor[getEtcdMinorVersion(settings.version)],
  };
}
