/** The facts and actions of the agent's decisions. */

import type { RollCallAttestation, MemberReport, RevisionRange } from "../cluster/memberReports.ts";
import type { VolumeContents } from "../cluster/volumeMarker.ts";
import type { LogArchiveObject } from "../cluster/archiveKey.ts";
import type { LogPosition } from "../cluster/logPosition.ts";
import type { ClusterRecord, RecordReadResult } from "../cluster/record.ts";

/**
 * Everything that a decision may depend on. Gathered again before each decision, under the
 * machine's lock.
 */
export interface AgentFacts {
  readonly self: OwnMemberFacts;
  readonly disk: VolumeContents;
  readonly record: RecordReadResult;
  readonly live: LiveEtcdFacts;
  /**
   * Reports and attestations in the bucket; read only while there is no quorum or a roll call is
   * open.
   */
  readonly roll: RollCallFacts;
  /**
   * The last record that matched this machine's data while a quorum confirmed it. Set only when the
   * current record no longer matches, or is not a valid record, although the cluster of this data
   * has a quorum.
   */
  readonly lastGood?: ClusterRecord;
}

/** This member's identity and recovery settings. */
export interface OwnMemberFacts {
  readonly member: string;
  /** The volume that this machine uses for the member. */
  readonly volumeId: string;
  readonly instanceId: string;
  /** Whether this member, with this volume, is among the configured initial members. */
  readonly firstMember: boolean;
  /** `manual`: only an operator may start the next generation. */
  readonly recovery: "automatic" | "manual";
  /** Seconds without a quorum before a running member reports the quorum as lost. */
  readonly quorumLossSeconds: number;
  /** Whether to report a lost quorum sooner if the others' reports prove that it cannot return. */
  readonly reportsEarly?: boolean;
  /** A generation that has formed, and whose source S3 has but does not hand out. */
  readonly generationWithoutSource?: number | undefined;
  /**
   * Set when an operator has told this machine, over SSH, to stop etcd for a restore that ends this
   * generation. `isAbandoned`: the operator's command has exited.
   */
  readonly restoreRequest?:
    | { readonly generation: number; readonly isAbandoned: boolean; readonly token?: string }
    | undefined;
}

/** The state of etcd now, on this machine and elsewhere. */
export interface LiveEtcdFacts {
  /** Whether this machine's etcd runs or is starting. */
  readonly running: boolean;
  /**
   * Whether a linearizable read succeeds: through this machine's etcd when it runs, else through
   * another voter.
   */
  readonly quorum: boolean;
  /** Seconds without a quorum, by this process's monotonic clock. */
  readonly withoutQuorumSeconds: number;
  /** Whether etcd answers at any configured address; checked only when there is no record. */
  readonly someoneAnswers: boolean;
  /** Whether this machine's etcd runs as a learner. */
  readonly learner: boolean;
  /**
   * Whether this member was removed: its id is missing from a quorum's member list, or the data's
   * own log removed it at or before the commit index. Ids are never reused.
   */
  readonly removed: boolean;
  /**
   * Whether a quorum without this member is healthy and has the same hash at one revision; checked
   * only for damaged data or a mismatch.
   */
  readonly othersAgree: boolean;
  /**
   * Set when the serving members' keys differ from each other; checked for a mismatch, and before a
   * rejoin.
   */
  readonly othersDiffer?: {
    readonly reason: string;
    /** The id of a member that differs from a majority, if there is a majority. */
    readonly accused: string | undefined;
    readonly isAlarmRaised: boolean;
  };
  readonly mismatch?: KeyMismatch;
  /**
   * What is known of the cluster that this machine's data belongs to. `alive`: this machine's etcd
   * has a quorum in it. `left`: a majority of the other members are in another cluster. Undefined
   * when neither is known.
   */
  readonly ownCluster?: "alive" | "left";
  /** Peer URLs in etcd's member list, when this machine's etcd has a quorum. */
  readonly listed?: readonly string[];
}

/** Records that this member's key hash differs from another member's. */
export interface KeyMismatch {
  readonly reason: string;
  /** Whether this member's keys differ from a majority's. Only that proves them wrong. */
  readonly isOutvoted: boolean;
  /**
   * Whether to try starting etcd again: the others agree now, or the differing peer may be gone.
   */
  readonly mayRetry: boolean;
}

/** The members, token and source with which a generation was bootstrapped. */
export type GenerationSeed = Pick<ClusterRecord, "initial" | "roster" | "source" | "token">;

/** A backup that was verified, or at least has a valid name. */
export interface BackupCandidate {
  readonly key: string;
  readonly sha256: string;
  readonly rank: LogPosition;
  /**
   * The archived log after this backup. Set only for the newest backup, and for the newest that a
   * leader took.
   */
  readonly journal?: readonly LogArchiveObject[];
  /** Whether a majority reports that a leader took this backup; set together with `journal`. */
  readonly byLeader?: boolean;
  /**
   * Set if this is a generation's source, not a backup. Such a source is a restore candidate only
   * together with the archived log after it.
   */
  readonly birth?: GenerationSeed;
}

/** Where a point-in-time restore stops in the raft log. */
export interface RestoreCutoff {
  /** Index of the last log entry to apply. */
  readonly index: number;
  /** The revision that the restored data must have after that entry. */
  readonly revision: number;
}

/** The roll call's inputs: members' reports and attestations in the bucket, and the backups. */
export interface RollCallFacts {
  /** The last report of every member that made one, of any epoch. */
  readonly reports: readonly MemberReport[];
  /** Attestations of the record's epoch. */
  readonly attestations: readonly RollCallAttestation[];
  /** Attestations of the previous epoch, that of the last closed roll call. */
  readonly previous: readonly RollCallAttestation[];
  /** The backups in the bucket; listed only once all members have attested. */
  readonly backups: readonly BackupCandidate[];
  /**
   * SHA-256 of backups and sources that this process downloaded and found corrupt. A failed
   * download does not count.
   */
  readonly unreadable: readonly string[];
  /** Why this member failed to build a restore source from its own data, if it tried. */
  readonly notRecoverable?: string;
  /** How this member's replay of a generation's newest copy differed from what the cluster had. */
  readonly wrongReplay?: { readonly generation: number; readonly reason: string };
  /** Seconds since this roll call last made progress, by this process's monotonic clock. */
  readonly stalledSeconds: number;
}

/** The agent's next action. The facts are gathered again after every action. */
export type AgentAction =
  /** Nothing to do: etcd runs and has a quorum, or keeps running without the record. */
  | { readonly kind: "idle" }
  | { readonly kind: "createRecord" }
  /** Create a replacement for a lost volume, and record its id. */
  | { readonly kind: "createVolume" }
  /**
   * Write the intent to the volume, put this member into `joined`, then start etcd as one of
   * `initial`.
   */
  | { readonly kind: "formFirst"; readonly record: ClusterRecord }
  /**
   * Restore the generation's source under a temporary name, put this member into `joined`, write
   * the marker, rename, start.
   */
  | { readonly kind: "restore"; readonly record: ClusterRecord }
  /**
   * Remove the old entry from etcd's member list, add this member as a learner, and start on an
   * empty volume.
   */
  | { readonly kind: "rejoin"; readonly record: ClusterRecord }
  /**
   * Start etcd on the existing data; put this member into `joined` first if it is missing there.
   */
  | {
      readonly kind: "start";
      readonly record?: ClusterRecord;
      readonly marker: import("../cluster/volumeMarker.ts").VolumeMarker;
    }
  /** Ask etcd to promote this learner. */
  | { readonly kind: "promote" }
  /** Stop etcd if it runs, and move the whole data directory aside. */
  | { readonly kind: "setAside"; readonly generation: number; readonly because: string }
  /** Stop etcd, because its keys differ from another member's and may be wrong. */
  | { readonly kind: "stop"; readonly because: string }
  /** Stop etcd, and record on the volume that its keys differ from a majority's. */
  | { readonly kind: "markCorrupt"; readonly because: string }
  /** Raise etcd's CORRUPT alarm through another member. */
  | {
      readonly kind: "raiseCorrupt";
      readonly accused: string | undefined;
      readonly because: string;
    }
  /** Report which revisions this member's database has, and with `ranges` also its hashes there. */
  | {
      readonly kind: "reportKeys";
      readonly record: ClusterRecord;
      readonly ranges?: readonly RevisionRange[];
    }
  /** Report this member's state in the bucket. */
  | {
      readonly kind: "report";
      readonly record: ClusterRecord;
      readonly holds: MemberReport["holds"];
    }
  /** Open a roll call, unless the cluster record has changed since it was read. */
  | { readonly kind: "callRoll"; readonly record: ClusterRecord }
  /** Close the roll call and resume the same generation, unless the record has changed. */
  | { readonly kind: "closeRoll"; readonly record: ClusterRecord; readonly because: string }
  /**
   * Put back the last good cluster record, because the current one contradicts a cluster that has a
   * quorum. The put is conditional. `record` is absent if the object is not a valid record.
   */
  | {
      readonly kind: "correctRecord";
      readonly record?: ClusterRecord;
      readonly lastGood: ClusterRecord;
      readonly because: string;
    }
  /** Write and sync the `held` file, which blocks etcd's start, then stop etcd. */
  | { readonly kind: "hold"; readonly epoch: number }
  /**
   * Read the log while etcd is stopped, and report what it holds. The attestation is created once
   * and never replaced.
   */
  | { readonly kind: "attest"; readonly record: ClusterRecord }
  /**
   * Upload the source to control/sources/, verify it, and write the next generation into the
   * cluster record, unless the record has changed.
   */
  | { readonly kind: "propose"; readonly record: ClusterRecord; readonly source: GenerationSource }
  /** Nothing to do until something changes; `needs` says what. */
  | { readonly kind: "wait"; readonly name: AgentWaitName; readonly needs: string }
  /** Nothing will change without an operator. The disk is not touched. */
  | { readonly kind: "refuse"; readonly reason: string };

/** The data from which the next generation is restored. */
export type GenerationSource =
  | { readonly kind: "new" }
  /** This member's own data: the data directory, or a folder that was set aside. */
  | { readonly kind: "own"; readonly folder?: string; readonly rank: LogPosition }
  /**
   * A backup, plus the archived log up to `upTo`. `cut` is set for a point-in-time restore, which
   * drops the rest of the log.
   */
  | {
      readonly kind: "backup";
      readonly backup: BackupCandidate;
      readonly upTo?: LogPosition;
      readonly cut?: RestoreCutoff;
    }
  /** A source that is already in the bucket. */
  | {
      readonly kind: "named";
      readonly key: string;
      readonly sha256: string;
      readonly rank: LogPosition;
    };

/** Names of the waits, for alarms and runbooks. */
export type AgentWaitName =
  | "volume"
  | "record"
  | "firstMembers"
  | "etcdWithoutRecord"
  | "roster"
  | "rollCall"
  | "starting"
  | "quorum"
  | "network"
  | "leaving"
  | "damaged"
  | "survivor"
  | "replayDiffers"
  | "noSource"
  | "operator";
