/** Every change of the cluster record, each as a pure function from record to record. */

import { randomUUID } from "node:crypto";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { appendRaisedIndex } from "../../../components/contract/stored/raisedLog.ts";
import type { RollCallAttestation } from "./memberReports.ts";
import {
  maxRecordEpoch,
  quorumSize,
  type ClusterRecord,
  type StoredGenerationSource,
  type ClusterRecordContent,
  type StartingMember,
} from "./record.ts";

const buildInitialClusterToken = (prefix: string, clusterUid: string, generation: number): string =>
  `${prefix}-${clusterUid}-${generation}`;

/** The first record of a cluster, generation 1, made from the configured first members. */
export function firstRecord(config: MemberConfig): ClusterRecordContent {
  const clusterUid = randomUUID();
  return {
    clusterUid,
    generation: 1,
    token: buildInitialClusterToken(config.cluster, clusterUid, 1),
    epoch: 1,
    phase: "open",
    initial: config.initialMembers.map((member) => member.name),
    roster: config.initialMembers.map((member) => ({ ...member })),
    joined: [],
    formed: false,
    source: { kind: "new" },
    earlierSources: [],
  };
}

/**
 * Adds a member to `joined`, and records the volume that it starts on. `formed` becomes true in the
 * same put that gives `initial` a quorum.
 */
export function withMemberJoined(
  record: ClusterRecord,
  member: StartingMember,
): ClusterRecordContent {
  const joined = [...new Set([...record.joined, member.name])].sort();
  const starters = record.initial.filter((each) => joined.includes(each)).length;
  return {
    ...record,
    roster: record.roster.map((entry) =>
      entry.name === member.name ? { ...entry, volumeId: member.volumeId, used: true } : entry,
    ),
    joined,
    formed: record.formed || starters >= quorumSize(record.initial.length),
  };
}

/** Adds a member to the roster. All count as joined from now on, so none bootstraps statically. */
export function withMemberEntered(
  record: ClusterRecord,
  { name, address, volumeId }: StartingMember & { readonly address: string },
): ClusterRecordContent {
  const roster = [...record.roster, { name, address, volumeId }];
  return { ...record, roster, joined: roster.map((entry) => entry.name).sort() };
}

/** Marks a member as leaving, the first step of its removal. */
export function withMemberLeaving(record: ClusterRecord, name: string): ClusterRecordContent {
  return {
    ...record,
    roster: record.roster.map((entry) =>
      entry.name === name ? { ...entry, leaving: true } : entry,
    ),
    joined: record.roster.map((entry) => entry.name).sort(),
  };
}

/** Drops a member from the roster. Every remaining voter must have applied its removal first. */
export function withMemberDropped(record: ClusterRecord, name: string): ClusterRecordContent {
  return {
    ...record,
    roster: record.roster.filter((entry) => entry.name !== name),
    joined: record.joined.filter((each) => each !== name),
  };
}

/** Opens a roll call, in which every member stops etcd and attests its data. */
export function withRollCallOpened(record: ClusterRecord): ClusterRecordContent {
  return { ...record, phase: "rollCall", epoch: record.epoch + 1 };
}

/** Closes the roll call; the same generation continues. */
export function withRollCallClosed(record: ClusterRecord): ClusterRecordContent {
  return { ...record, phase: "open", epoch: record.epoch + 1 };
}

/**
 * Builds the record that replaces one that a member tampered with while there is a quorum. Its
 * epoch exceeds the wrong record's (unless that is impossibly high), so that members held for that
 * epoch start again. All members count as joined: any may have acknowledged writes since
 * `lastGood`, and one that has not rejoins through the quorum.
 *
 * @param now in milliseconds since 1970; serves as the epoch if the wrong record has none. It
 * exceeds every counted epoch, and those after an earlier correction that this member missed.
 */
export function withRecordCorrected(
  lastGood: ClusterRecord,
  wrong: Pick<ClusterRecord, "epoch"> | undefined,
  now = Date.now(),
): ClusterRecordContent {
  const past = wrong === undefined ? now : wrong.epoch > maxRecordEpoch ? 0 : wrong.epoch;
  const joined = lastGood.roster.map(({ name }) => name).sort();
  return {
    ...lastGood,
    phase: "open",
    epoch: Math.max(lastGood.epoch, past) + 1,
    joined,
    formed: true,
  };
}

/** The data with which a generation is about to begin, and what is added to its revision. */
export type NextGenerationSource = StoredGenerationSource & {
  readonly bump: number;
  /** The index at which the generation's log begins, if it is raised. */
  readonly raisedIndex?: number;
};

/**
 * The record of the next generation, without leaving members, and with the volumes that the members
 * attested. `joined` is empty.
 */
export function nextGeneration(
  record: ClusterRecord,
  attestations: readonly Pick<RollCallAttestation, "member" | "volumeId">[],
  source: NextGenerationSource | "new",
): ClusterRecordContent {
  const generation = record.generation + 1;
  const roster = record.roster
    .filter(({ leaving }) => leaving !== true)
    .map(({ name, address, volumeId, used }) => {
      const attested = attestations.find(({ member }) => member === name)?.volumeId ?? volumeId;
      const entry = { name, address, volumeId: attested };
      return used === true && attested === volumeId ? { ...entry, used } : entry;
    });
  const before = record.source;
  const token = buildInitialClusterToken("next", record.clusterUid, generation);
  return {
    clusterUid: record.clusterUid,
    generation,
    token: source === "new" ? token : appendRaisedIndex(token, source.raisedIndex),
    epoch: record.epoch + 1,
    phase: "open",
    initial: roster.map(({ name }) => name),
    roster,
    joined: [],
    formed: false,
    source:
      source === "new"
        ? { kind: "new" }
        : {
            kind: "snapshot",
            key: source.key,
            sha256: source.sha256,
            rank: source.rank,
            bump: source.bump,
          },
    earlierSources:
      before.kind === "new"
        ? record.earlierSources
        : [...record.earlierSources, { key: before.key, sha256: before.sha256, rank: before.rank }],
  };
}
