/**
 * All paths in the backup bucket and in SSM, for the IAM documents, the program, boot.sh and the
 * agent.
 */
export const bucketKeys = {
  /** An artifact, named by its hash. Machines never change or delete artifacts. */
  artifact: (sha256: string) => `artifacts/${sha256}`,
  /** A member's immutable desired state. */
  config: (member: string, sha256: string) => `config/${member}/${sha256}.json`,
  /**
   * Pointer to the member's newest desired state, updated by every `up`. Contains a hash and a
   * newline.
   */
  wanted: (member: string) => `config/${member}/wanted`,
  /**
   * Pointer that a booting machine follows. Contains the hash of the approved desired state, or
   * `followWantedPointer`, and a newline.
   */
  approved: (member: string) => `config/${member}/approved`,
  /** Who may log in to a member by SSH. Only Pulumi writes it. */
  logins: (member: string) => `config/${member}/logins.json`,
  /** The keys that were issued and revoked. Like a desired state, no machine may write it. */
  keyRecord: "config/pulumi/keys.json",
  /** The description of the cluster for `etcd-cluster`, which only Pulumi writes. */
  description: "description.json",
  /** The cluster record, which members update with conditional writes. */
  record: "control/cluster.json",
  /** A member's report that it has no quorum. */
  report: (member: string) => `control/reports/${member}.json`,
  /** A member's report that its volume may lack the space for a defragmentation. */
  freeSpace: (member: string) => `control/reports/${member}.space`,
  /** A member's answer to one epoch of a roll call: which copy of the data it has. */
  attestation: (epoch: number, member: string) => `control/attestations/${epoch}/${member}.json`,
  /** Marker of when a member first served from a volume. */
  firstUse: (member: string, volumeId: string) => `control/volumes/${member}/${volumeId}`,
  /** The snapshot that a generation starts from, named by 64 random digits; formerly by its hash. */
  source: (digits: string) => `control/sources/${digits}`,
  /** Prefix of the event log of one member, or of CLI commands. */
  events: (writer: string) => `events/${writer}/`,
  /**
   * Prefix of a member's notices of possible data loss. The dot sorts before the times in the keys
   * of events, so that no release lists these as events.
   */
  lossNotices: (member: string) => `events/${member}/.losses/`,
  /**
   * Prefix of the notes of open restores. Every release's operators may write here, and no member
   * may. The dot keeps the notes from being listed as events.
   */
  restoreNotes: "events/operator/.restores/",
  /** The same for open reverts. */
  revertNotes: "events/operator/.reverts/",
  /** Prefix of the logs from one member's systemd journal. */
  logs: (member: string) => `logs/${member}/`,
  /** Prefix of the marker objects, `<time>/<name>`, that say when client certificates expire. */
  certificates: "certificates/",
  /** Prefix of one member's backups. */
  backups: (member: string) => `backups/${member}/`,
  /**
   * Prefix of objects imported from another cluster's bucket. Below it, objects keep their original
   * keys.
   */
  imported: (clusterUid: string) => `backups/imported/${clusterUid}/`,
  /** A database file that an operator has uploaded for a migration, named by its hash. */
  movedFile: (sha256: string) => `backups/imported/files/${sha256}`,
  /** Prefix of the log archive that one member uploaded while it was the leader. */
  journal: (member: string) => `journal/${member}/`,
  /** Prefix of the long-term segments in a member's log archive. */
  lastingArchive: (member: string) => `journal/${member}/g`,
  /** Prefix of the empty objects that say how far a member has tagged its log for expiry. */
  markedArchive: (member: string) => `journal/${member}/marked/`,
  /** Prefix of a member's reports of which leader it follows. */
  leaderReports: (member: string) => `journal/${member}/leaders/`,
  /** Prefix of the one-second segments in a member's log archive, which expire by age. */
  recentArchive: (member: string) => `journal/${member}/recent/`,
} as const;

/** Prefixes of everything that a recovery needs. S3 replicates them to the second region. */
export const replicatedKeyPrefixes = {
  backups: "backups/",
  journal: "journal/",
  record: bucketKeys.record,
  sources: bucketKeys.source(""),
} as const;

/** Patterns for the objects that can hold clients' keys or values. */
export const dataKeyPatterns: readonly string[] = [
  "backups/*",
  "journal/*",
  "logs/*",
  bucketKeys.source("*"),
];

/** The names of all members that a cluster can ever have. */
export const allMemberNames: readonly string[] = ["m1", "m2", "m3", "m4", "m5", "m6", "m7"];

/**
 * Content of the `approved` pointer before the member's first start. It means: follow the `wanted`
 * pointer.
 */
export const followWantedPointer = "wanted";

/**
 * The metadata of a `wanted` pointer that has `backup.keepDays`. In the desired state, that field
 * would keep a cluster from going back to 0.5.0, whose agent rejects unknown fields.
 */
export const keepDaysMetadataField = "keep-days";

/** The tag that a member sets on old backups and sources, so that a lifecycle rule expires them. */
export const backupExpiryTag = { key: "etcd-cluster:expire", value: "yes" } as const;

/**
 * The tag for a backup that retention has thinned out: it expires within a day, whatever its age.
 */
export const thinnedBackupTag = { key: backupExpiryTag.key, value: "thinned" } as const;

/** The last path segment of the SSM parameter for each of a member's secrets. */
export const memberSecretNames = {
  serverKey: "server-key",
  peerKey: "peer-key",
  agentKey: "agent-key",
  sshHostKey: "ssh-host-key",
  passwordKey: "password-key",
} as const;

/**
 * The SSM parameter name of a secret, `/<cluster>/<owner>/<what>`. The owner is a member or
 * "bastion".
 */
export function buildSsmParameterName(cluster: string, owner: string, what: string): string {
  return `/${cluster}/${owner}/${what}`;
}
