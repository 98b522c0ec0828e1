/** Where the agent keeps its files. */

import { bootScriptResultPath } from "../../../../components/contract/stored/bootScript.ts";
import { cloudInitSettingsPath } from "../../../../components/contract/stored/cloudInit.ts";
import {
  agentBinaryPath,
  etcdDataDirectory,
  pkiFiles,
  dataVolumeMountPoint,
  backupLockPath,
  getEtcdInstallDir,
  statusSocketPath,
} from "../../../../components/contract/names/machinePaths.ts";

/** Tests set another root than /, to run the real bundle in a folder. */
const agentRootFolder = process.env["ETCD_AGENT_ROOT"] ?? "";

/**
 * Paths on a machine, except those in etcd's settings. boot.sh and the systemd units use the same
 * ones.
 */
export const paths = {
  /** Written by boot.sh: CLUSTER, MEMBER, BUCKET, REGION. */
  bootFile: `${agentRootFolder}/etc/etcd-cluster/boot.env`,
  /**
   * Copies of desired states by hash, and the hash of the approved one, so that a reboot does not
   * need S3.
   */
  configs: `${agentRootFolder}/etc/etcd-cluster/config`,
  approved: `${agentRootFolder}/etc/etcd-cluster/approved`,
  /** Hash of Pulumi's newest desired state, as it was last fetched. */
  wanted: `${agentRootFolder}/etc/etcd-cluster/wanted`,
  /** Hash of the desired state that etcd's current settings were made from. */
  applied: `${agentRootFolder}/etc/etcd-cluster/applied`,
  /** The list of who may log in, as it was last applied. */
  logins: `${agentRootFolder}/etc/etcd-cluster/logins.json`,
  /** Serial numbers of the client certificates that the newest desired state revokes. */
  revokedClients: `${agentRootFolder}/etc/etcd-cluster/revoked-clients`,
  /** Artifacts by hash, and the links to the ones in use. */
  base: `${agentRootFolder}/opt/etcd-cluster`,
  store: `${agentRootFolder}/opt/etcd-cluster/store`,
  /** The binaries of the etcd version in use. */
  etcdFolder: `${agentRootFolder}${getEtcdInstallDir("current")}`,
  /** Keys and certificates: a link into the store, which has a folder for each set of them. */
  pki: `${agentRootFolder}/etc/etcd/pki`,
  pkiStore: `${agentRootFolder}/etc/etcd/pki.d`,
  pkiFiles: {
    clientCa: `${agentRootFolder}${pkiFiles.clientCa}`,
    peerCa: `${agentRootFolder}${pkiFiles.peerCa}`,
    serverCertificate: `${agentRootFolder}${pkiFiles.serverCertificate}`,
    serverKey: `${agentRootFolder}${pkiFiles.serverKey}`,
    peerCertificate: `${agentRootFolder}${pkiFiles.peerCertificate}`,
    peerKey: `${agentRootFolder}${pkiFiles.peerKey}`,
    agentCertificate: `${agentRootFolder}${pkiFiles.agentCertificate}`,
    agentKey: `${agentRootFolder}${pkiFiles.agentKey}`,
    revoked: `${agentRootFolder}${pkiFiles.revoked}`,
  },
  etcdEnvironment: `${agentRootFolder}/etc/etcd/etcd.env`,
  /** etcd.service starts only while this permit file exists; a reboot removes it. */
  permit: `${agentRootFolder}/run/etcd-cluster/permit`,
  /** The lock for all agent processes of the machine. */
  lock: `${agentRootFolder}/run/etcd-cluster/lock`,
  /** Held during an upload of data; no attestation is made meanwhile. */
  uploadLock: `${agentRootFolder}/run/etcd-cluster/upload.lock`,
  /** Lists the failpoints at which the agent kills itself; for tests. */
  dieAt: `${agentRootFolder}/run/etcd-cluster/die-at`,
  /**
   * Exists while this machine shuts down to be replaced, and contains the reason; a reboot removes
   * it.
   */
  leave: `${agentRootFolder}/run/etcd-cluster/leave`,
  /** An operator's request to stop etcd for a restore, and the source that was prepared for it. */
  restoreRequest: `${agentRootFolder}/run/etcd-cluster/restore-request.json`,
  prepared: `${agentRootFolder}/run/etcd-cluster/prepared.json`,
  /** Exists once a source is being prepared before the roll call, and then has the result. */
  earlySource: `${agentRootFolder}/run/etcd-cluster/early-source.json`,
  /** Held while that source is being prepared. */
  earlySourceLock: `${agentRootFolder}/run/etcd-cluster/early-source.lock`,
  /** Sources that were downloaded before the record named one, by hash. */
  prefetched: `${agentRootFolder}/var/cache/etcd-cluster/prefetched`,
  /** What this member has seen of the last restore of a serving cluster. */
  restoreEvidence: `${agentRootFolder}/run/etcd-cluster/restore-evidence.json`,
  /** AWS's notices about this machine, as text for `status`. */
  notice: `${agentRootFolder}/run/etcd-cluster/notice`,
  /**
   * Id of the volume that this machine uses for the member, which may be another than the
   * configured one.
   */
  volume: `${agentRootFolder}/etc/etcd-cluster/volume`,
  /** Names a volume that is being abandoned; etcd.service does not start while this exists. */
  abandoning: `${agentRootFolder}/etc/etcd-cluster/abandoning`,
  /** What the agent is doing or waiting for, for `status`. */
  state: `${agentRootFolder}/run/etcd-cluster/state.json`,
  /** Where the log ended at a start of etcd that had no report to compare it with. */
  uncheckedLog: `${agentRootFolder}/run/etcd-cluster/unchecked-log.json`,
  /** The latest hashes of the members' keys. */
  sharedHashes: `${agentRootFolder}/run/etcd-cluster/hashes.json`,
  /** Id of the etcd process whose keys were found to equal a majority's after its start. */
  comparedEtcd: `${agentRootFolder}/run/etcd-cluster/compared-etcd`,
  /** The revoked serial numbers and the permissions that all open connections are subject to. */
  enforcedRevocations: `${agentRootFolder}/run/etcd-cluster/enforced-revocations.json`,
  enforcedPermissions: `${agentRootFolder}/run/etcd-cluster/enforced-permissions.json`,
  /** Exists while routing rules keep clients away from etcd. */
  clientsBlocked: `${agentRootFolder}/run/etcd-cluster/clients-blocked`,
  /** Held while etcd's users are changed, or clients are blocked, admitted or disconnected. */
  accessLock: `${agentRootFolder}/run/etcd-cluster/access.lock`,
  /** Id of the etcd process whose connections could not be closed after access was taken away. */
  failedDisconnect: `${agentRootFolder}/run/etcd-cluster/failed-disconnect`,
  statusSocket: `${agentRootFolder}${statusSocketPath}`,
  /** The latest status, which the launcher prints when the running agent is too busy to answer. */
  savedStatus: `${agentRootFolder}/run/etcd-cluster/status.json`,
  launcher: `${agentRootFolder}${agentBinaryPath}`,
  /**
   * Events that are not in the bucket yet. Not under /run, so that those before a reboot are not
   * lost.
   */
  events: `${agentRootFolder}/var/cache/etcd-cluster/events`,
  /** The last event on each topic, and the state of the upload rate limit. */
  lastEvent: (topic: string) => `${agentRootFolder}/run/etcd-cluster/events/${topic}`,
  eventsPaid: `${agentRootFolder}/run/etcd-cluster/events/paid`,
  /** How far the logs are uploaded. Not under /run, so that uploads continue after a reboot. */
  logsStoredUntil: `${agentRootFolder}/var/cache/etcd-cluster/logs-stored-until`,
  /** etcd's latest crashes, and systemd's ids of the runs that the agent has killed. */
  crashes: `${agentRootFolder}/run/etcd-cluster/crashes.json`,
  killedRuns: `${agentRootFolder}/run/etcd-cluster/killed-runs`,
  /** This machine's recent notices of possible data loss, whether or not the bucket has them. */
  lossNotices: `${agentRootFolder}/var/cache/etcd-cluster/loss-notices.json`,
  /** The lost machines and volumes that this machine has noticed, one file each. */
  resourceLosses: `${agentRootFolder}/var/cache/etcd-cluster/resource-losses`,
  /** Why no other machine could start. Not under /run, so that a reboot does not clear its alarm. */
  successorProblem: `${agentRootFolder}/var/cache/etcd-cluster/successor-problem.json`,
  /** The step that a recovery is at, for `status`. */
  recoveryStep: `${agentRootFolder}/run/etcd-cluster/recovery-step.json`,
  /** The recent peak of the memory in use, in percent. */
  memoryPeak: `${agentRootFolder}/run/etcd-cluster/memory-peak`,
  /** The instance id, as the firmware of a Nitro machine shows it. */
  assetTag: `${agentRootFolder}/sys/class/dmi/id/board_asset_tag`,
  /** The kernel's random id of this boot. */
  bootId: "/proc/sys/kernel/random/boot_id",
  /** systemd creates this file if the machine is a container. */
  container: `${agentRootFolder}/run/systemd/container`,
  /** root-disk-watch.py creates this file when it starts, which it never does in a container. */
  rootDiskWatchStarted: `${agentRootFolder}/run/etcd-root-disk.started`,
  /** Debian's packages create this file when they need a reboot. */
  rebootRequired: `${agentRootFolder}/run/reboot-required`,
  aptGet: `${agentRootFolder}/usr/bin/apt-get`,
  /** apt's script holds this lock while it runs. */
  aptDailyLock: `${agentRootFolder}/var/lib/apt/daily_lock`,
  /** The script that apt's timer runs, and the drop-in that suspends those runs. */
  aptDaily: `${agentRootFolder}/usr/lib/apt/apt.systemd.daily`,
  aptDropIn: `${agentRootFolder}/etc/systemd/system/apt-daily-upgrade.service.d/etcd-cluster.conf`,
  /** apt's script touches this file when the updates have succeeded, at most once a day. */
  aptUpgradeStamp: `${agentRootFolder}/var/lib/apt/periodic/upgrade-stamp`,
  /** When apt last ran in a maintenance window, in milliseconds since 1970. */
  osUpdatedAt: `${agentRootFolder}/var/cache/etcd-cluster/os-updated-at`,
  /** Why the last updates failed; absent if they succeeded. */
  osUpdateFailure: `${agentRootFolder}/var/cache/etcd-cluster/os-update-failure`,
  bootScriptResult: `${agentRootFolder}${bootScriptResultPath}`,
  cloudInitSettings: `${agentRootFolder}${cloudInitSettingsPath}`,
  /** Exists while the data volume hangs. */
  hang: `${agentRootFolder}/run/etcd-cluster/hang.json`,
  /** Volumes by their ids, as udev shows them. */
  devices: `${agentRootFolder}/dev/disk/by-id`,
  mount: `${agentRootFolder}${dataVolumeMountPoint}`,
  data: `${agentRootFolder}${etcdDataDirectory}`,
  /** The member, generation and cluster that this data belongs to. */
  marker: `${agentRootFolder}${etcdDataDirectory}/etcd-cluster.json`,
  /**
   * Written before the member's name goes into `joined`: proof that etcd never ran on this volume.
   */
  intent: `${agentRootFolder}${etcdDataDirectory}/etcd-cluster.intent`,
  /** The highest commit index that the agent has seen on this data. */
  commit: `${agentRootFolder}${etcdDataDirectory}/etcd-cluster.commit`,
  /** The last cluster record that matched this data while there was a quorum. */
  goodRecord: `${agentRootFolder}${etcdDataDirectory}/etcd-cluster.record`,
  /**
   * Epoch of the roll call for which etcd is stopped here; etcd.service does not start while this
   * exists.
   */
  held: `${agentRootFolder}${etcdDataDirectory}/etcd-cluster.held`,
  /** Why the data is damaged; etcd must not start on it. */
  damage: `${agentRootFolder}${etcdDataDirectory}/etcd-cluster.damage`,
  /**
   * Exists next to `damage` if the keys differ from a majority's. Automatic recovery never uses
   * such a copy.
   */
  wrongKeys: `${agentRootFolder}${etcdDataDirectory}/etcd-cluster.wrong-keys`,
  /** Has the name of the folder that this data is set aside as, if that folder may expire. */
  expires: `${agentRootFolder}${etcdDataDirectory}/etcd-cluster.expires`,
  /** Where a source is restored to before it becomes the data. Emptied before every attempt. */
  restoring: `${agentRootFolder}${etcdDataDirectory}.restoring`,
  /** The intent of a restore, written before the member's name goes into `joined`. */
  restoringIntent: `${agentRootFolder}${etcdDataDirectory}.restoring/etcd-cluster.intent`,
  /** Temporary copies of the data during a recovery. */
  scratch: `${agentRootFolder}${dataVolumeMountPoint}/scratch`,
  /**
   * Upkeep's work on the volume: a snapshot that is being uploaded, and a backup that is being
   * test-restored.
   */
  upkeep: `${agentRootFolder}${dataVolumeMountPoint}/upkeep`,
  /** The next generation's source, if it was prepared here, or fetched while etcd still served. */
  staged: `${agentRootFolder}${dataVolumeMountPoint}/upkeep/staged.db`,
  /** The test restore of that source, if it can become this member's data. */
  stagedData: `${agentRootFolder}${dataVolumeMountPoint}/upkeep/staged.data`,
  /** The backups of this member whose check did not finish. */
  unprovenBackups: `${agentRootFolder}${dataVolumeMountPoint}/upkeep/unproven.json`,
  /** When this member's drills last proved a backup, and last failed. */
  drillTimes: `${agentRootFolder}${dataVolumeMountPoint}/upkeep/drills.json`,
  /** Which revision was the newest when, for compacting at the end of its retention. */
  revisionSamples: `${agentRootFolder}${dataVolumeMountPoint}/upkeep/revision-samples.json`,
  /** How far this member is with the check of its generation's source. */
  sourceCheck: `${agentRootFolder}${dataVolumeMountPoint}/upkeep/source-check.json`,
  /** Exists while the data is not known to enforce access control, and contains the reason. */
  unenforced: `${agentRootFolder}${dataVolumeMountPoint}/upkeep/unenforced.json`,
  /** Names the machine that uses the volume, until that machine leaves in good order. */
  claim: `${agentRootFolder}${dataVolumeMountPoint}/upkeep/claim.json`,
  /** Held while a backup is taken. */
  backupLock: `${agentRootFolder}${backupLockPath}`,
  /** Held while the log archive is replayed for an operator. */
  historyLock: `${agentRootFolder}/run/etcd-cluster/history.lock`,
  /** Held while the keyspace is measured for an operator. */
  usageLock: `${agentRootFolder}/run/etcd-cluster/usage.lock`,
  /** Held while the check for a safe compaction reads a snapshot. */
  compactionLock: `${agentRootFolder}/run/etcd-cluster/compaction.lock`,
  /** Held while upkeep runs. */
  upkeepLock: `${agentRootFolder}/run/etcd-cluster/upkeep-run.lock`,
  /** Everything committed before this file's modification time is in the log archive. */
  journal: `${agentRootFolder}/run/etcd-cluster/journal`,
  /**
   * Exists while the log archive is behind, or has a gap. A restore would reach the file's
   * modification time. It is empty unless only a backup can close the gap.
   */
  archiveGap: `${agentRootFolder}/run/etcd-cluster/journal-gap`,
  /** Results of the last upkeep, for `status` and for the next run. */
  upkeepState: `${agentRootFolder}/run/etcd-cluster/upkeep.json`,
  /** How the last NOSPACE alarm was cleared, or why it stays, for `status`. */
  noSpaceState: `${agentRootFolder}/run/etcd-cluster/no-space.json`,
  /** etcd's own folder; its write-ahead log distinguishes data from a blank disk. */
  writeAheadLog: `${agentRootFolder}${etcdDataDirectory}/member/wal`,
  /** The database, with the entries that etcd has applied. */
  database: `${agentRootFolder}${etcdDataDirectory}/member/snap/db`,
} as const;
