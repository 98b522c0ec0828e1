/** Every change of the cluster record, each as a pure function from record to record. */

import { randomUUID } from "node:crypto";

import type { MemberConfig } from "../../../components/contract/memberConfig.ts";
import type { Attestation } from "./memberReports.ts";
import {
  mostEpochs,
  quorumOf,
  type ClusterRecord,
  type NamedSource,
  type RecordContent,
  type Starting,
} from "./record.ts";

const tokenOf = (prefix: string, clusterUid: string, generation: number): string =>
  `${prefix}-${clusterUid}-${generation}`;

/** The first record of a cluster, generation 1, made from the configured first members. */
export function firstRecord(config: MemberConfig): RecordContent {
  const clusterUid = randomUUID();
  return {
    clusterUid,
    generation: 1,
    token: tokenOf(config.cluster, clusterUid, 1),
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
 * The record with a member in `joined`, with the volume that it starts on; `formed` becomes true in the very put that makes a quorum
 * of `initial`.
 */
export function withJoined(record: ClusterRecord, member: Starting): RecordContent {
  const joined = [...new Set([...record.joined, member.name])].sort();
  const starters = record.initial.filter((each) => joined.includes(each)).length;
  return {
    ...record,
    roster: record.roster.map((entry) =>
      entry.name === member.name ? { ...entry, volumeId: member.volumeId, used: true } : entry,
    ),
    joined,
    formed: record.formed || starters >= quorumOf(record.initial.length),
  };
}

/** The record with one more member in the roster. From now on no member of `initial` starts by static bootstrap any more. */
export function withEntered(
  record: ClusterRecord,
  { name, address, volumeId }: Starting & { readonly address: string },
): RecordContent {
  const roster = [...record.roster, { name, address, volumeId }];
  return { ...record, roster, joined: roster.map((entry) => entry.name).sort() };
}

/** The record with a member that is about to be removed. */
export function withLeaving(record: ClusterRecord, name: string): RecordContent {
  return {
    ...record,
    roster: record.roster.map((entry) =>
      entry.name === name ? { ...entry, leaving: true } : entry,
    ),
    joined: record.roster.map((entry) => entry.name).sort(),
  };
}

/** The record without a member, after every remaining voter has applied its removal. */
export function withDropped(record: ClusterRecord, name: string): RecordContent {
  return {
    ...record,
    roster: record.roster.filter((entry) => entry.name !== name),
    joined: record.joined.filter((each) => each !== name),
  };
}

/** The record with a roll call open: every member stops etcd and reports its data. */
export function withRollCalled(record: ClusterRecord): RecordContent {
  return { ...record, phase: "rollCall", epoch: record.epoch + 1 };
}

/** The record with the roll call closed; the same generation continues. */
export function withRollClosed(record: ClusterRecord): RecordContent {
  return { ...record, phase: "open", epoch: record.epoch + 1 };
}

/**
 * The last correct record, to replace one that a member changed although there is a quorum. Its epoch is later than the wrong one's, so
 * that members stopped for that one start again (unless no later epoch would be left). Members may have started etcd since that record was
 * kept, and acknowledged writes; one that is missing from `joined` re-joins through the quorum, which exists.
 *
 * @param now in milliseconds since 1970: the epoch when the wrong record does not have one. That is later than all that were counted, and
 * than those after an earlier correction, which this member may not have seen.
 */
export function withCorrected(
  lastGood: ClusterRecord,
  wrong: Pick<ClusterRecord, "epoch"> | undefined,
  now = Date.now(),
): RecordContent {
  const past = wrong === undefined ? now : wrong.epoch > mostEpochs ? 0 : wrong.epoch;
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
export type NextSource = NamedSource & { readonly bump: number };

/** The record of the next generation, without leaving members, and with the volumes that the members attested. `joined` is empty. */
export function nextGeneration(
  record: ClusterRecord,
  attestations: readonly Pick<Attestation, "member" | "volumeId">[],
  source: NextSource | "new",
): RecordContent {
  const generation = record.generation + 1;
  const roster = record.roster
    .filter(({ leaving }) => leaving !== true)
    .map(({ name, address, volumeId, used }) => {
      const attested = attestations.find(({ member }) => member === name)?.volumeId ?? volumeId;
      const entry = { name, address, volumeId: attested };
      return used === true && attested === volumeId ? { ...entry, used } : entry;
    });
  const before = record.source;
  return {
    clusterUid: record.clusterUid,
    generation,
    token: tokenOf("next", record.clusterUid, generation),
    epoch: record.epoch + 1,
    phase: "open",
    initial: roster.map(({ name }) => name),
    roster,
    joined: [],
    formed: false,
    source: source === "new" ? { kind: "new" } : { kind: "snapshot", ...source },
    earlierSources:
      before.kind === "new"
        ? record.earlierSources
        : [...record.earlierSources, { key: before.key, sha256: before.sha256, rank: before.rank }],
  };
}
