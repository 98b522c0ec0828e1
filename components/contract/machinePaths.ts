/** Paths on a machine that etcd's settings, the agent and the operator's commands have in common. */

const pki = "/etc/etcd/pki";

/** Keys and certificates, as the agent installs them. `pki` is a link, so that all of them can be replaced at once. */
export const pkiFiles = {
  clientCa: `${pki}/client-ca.crt`,
  peerCa: `${pki}/peer-ca.crt`,
  serverCertificate: `${pki}/server.crt`,
  serverKey: `${pki}/server.key`,
  peerCertificate: `${pki}/peer.crt`,
  peerKey: `${pki}/peer.key`,
  agentCertificate: `${pki}/agent.crt`,
  agentKey: `${pki}/agent.key`,
  /** Serial numbers of dropped authorities. */
  revoked: `${pki}/revoked.crl`,
} as const;

/** Where the data volume is mounted. */
export const volumeMount = "/var/lib/etcd";

/** etcd's data directory. Not the mount point itself, which also has lost+found and data that was set aside. */
export const dataDirectory = `${volumeMount}/data`;

/** The agent's program. */
export const agentProgram = "/usr/local/bin/etcd-agent";

/** The programs of a version of etcd; `current` is the one in use. */
export const etcdFolder = (version: string): string => `/opt/etcd-cluster/etcd/${version}`;

/** Held while a snapshot is written to the data volume. */
export const backupLock = "/run/etcd-cluster/backup.lock";
