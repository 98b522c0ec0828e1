/**
 * Decides what the agent does next, from durable facts alone. It implements the decision table in
 * docs/internals/recovery.md; a row without an action is a wait, which says what would end it.
 */

import { explainMkfsRefusal, type ClusterRecord } from "../../cluster/record.ts";
import type { VolumeContents, VolumeMarker } from "../../cluster/volumeMarker.ts";
import type { AgentAction, AgentFacts } from "../facts.ts";
import { waitForPeersToAgree, resolveMismatch, stopForMismatch } from "./keyMismatch.ts";
import { isRestoreRequested } from "../recovery/operatorRestore.ts";
import { findRecordContradiction } from "./recordCheck.ts";
import {
  planAfterAttesting,
  hasReportedQuorumLoss,
  isQuorumLostForGood,
  planWithoutQuorum,
} from "../recovery/quorumLoss.ts";

type WaitName = Extract<AgentAction, { kind: "wait" }>["name"];
type BlankDisk = Extract<VolumeContents, { kind: "blank" }>;
type DataDisk = Extract<VolumeContents, { kind: "data" }>;

const waitAction = (name: WaitName, needs: string): AgentAction => ({ kind: "wait", name, needs });
const refuseAction = (reason: string): AgentAction => ({ kind: "refuse", reason });
const idleAction: AgentAction = { kind: "idle" };

export function nextAction(facts: AgentFacts): AgentAction {
  const { disk } = facts;
  switch (disk.kind) {
    case "notAttachable":
      return waitAction("volume", `volume ${facts.self.volumeId}: ${disk.reason}`);
    case "gone":
      return planForLostVolume(facts);
    case "unknown":
      return refuseAction(
        `the volume holds data that is not this member's, so it is not touched: ${disk.reason}`,
      );
    case "data":
      return planForDataVolume(facts, disk);
    case "blank":
      return planForBlankVolume(facts, disk);
  }
}

function planForLostVolume({ self, record, live }: AgentFacts): AgentAction {
  switch (record.kind) {
    case "unreachable":
      return waitAction(
        "record",
        "the cluster record, which must be readable before a replacement volume is created",
      );
    case "absent":
      // Without a cluster record the cluster never formed, so the volume held no data.
      return planRecordCreation(self, live);
    case "present":
      return findRosterEntry(record.record, self.member) === undefined
        ? waitAction(
            "roster",
            `a place in the roster: the cluster record does not list ${self.member}`,
          )
        : { kind: "createVolume" };
  }
}

/** Plans for a bucket without a cluster record: only an initial member may create the record. */
function planRecordCreation(self: AgentFacts["self"], live: AgentFacts["live"]): AgentAction {
  if (!self.firstMember) {
    return waitAction("firstMembers", "one of the first members to create the cluster record");
  }
  return live.someoneAnswers
    ? waitAction(
        "etcdWithoutRecord",
        "an operator: etcd answers at a member's address, but there is no cluster record",
      )
    : { kind: "createRecord" };
}

const findRosterEntry = (record: ClusterRecord, member: string) =>
  record.roster.find(({ name }) => name === member);

/** Plans for a volume that has etcd data and a marker, whether this member's or another's. */
function planForDataVolume(facts: AgentFacts, disk: DataDisk): AgentAction {
  const { record: view, self, live, lastGood } = facts;
  const { marker } = disk;
  const foreign = explainForeignVolume(facts, marker);
  if (foreign !== undefined) {
    return refuseAction(foreign);
  }
  const stop = stopForMismatch(live);
  if (stop !== undefined) {
    return stop;
  }
  if (view.kind === "present") {
    return planDataWithRecord(facts, disk, view.record);
  }
  if (lastGood !== undefined && view.kind === "unreachable") {
    return { kind: "correctRecord", lastGood, because: view.reason };
  }
  if (live.running) {
    return idleAction;
  }
  // Without the record, etcd may start only on the machine that last read the record as open.
  const { held, damage } = disk;
  const isFit = damage === undefined && live.mismatch?.mayRetry !== false;
  if (held === undefined && isFit && marker.instanceId === self.instanceId) {
    return { kind: "start", marker };
  }
  return view.kind === "absent"
    ? waitAction("record", "the cluster record: the volume has data, but the bucket has no record")
    : waitAction(
        "record",
        `the cluster record, without which etcd must not start on this machine: ${view.reason}`,
      );
}

function explainForeignVolume({ self }: AgentFacts, marker: VolumeMarker): string | undefined {
  if (marker.member !== self.member) {
    return `the volume holds the data of ${marker.member}, but this is ${self.member}`;
  }
  return marker.volumeId === self.volumeId
    ? undefined
    : `the volume is a copy: its data was written on ${marker.volumeId}, and this is ${self.volumeId}`;
}

function planDataWithRecord(facts: AgentFacts, disk: DataDisk, record: ClusterRecord): AgentAction {
  const { self, live, lastGood } = facts;
  const { marker } = disk;
  const because =
    live.ownCluster === "alive"
      ? findRecordContradiction(marker, record, lastGood, live.listed)
      : undefined;
  if (because !== undefined) {
    return lastGood === undefined
      ? refuseAction(
          `the cluster record contradicts the running cluster, and this machine does not know its last correct version: ${because}`,
        )
      : { kind: "correctRecord", record, lastGood, because };
  }
  if (marker.clusterUid !== record.clusterUid) {
    return refuseAction(
      `the volume belongs to cluster ${marker.clusterUid}, but the cluster record is of ${record.clusterUid}`,
    );
  }
  if (marker.generation > record.generation) {
    return refuseAction(
      `the data is of generation ${marker.generation}, but the cluster record is only at ${record.generation}: an old record was put back`,
    );
  }
  const entry = findRosterEntry(record, self.member);
  if (entry === undefined) {
    // Removing a running member from etcd stops it. Its old data must not join a later generation.
    return live.running && marker.generation < record.generation
      ? planForOlderGeneration(facts, disk, record)
      : waitAction(
          "roster",
          `a place in the roster: the cluster record does not list ${self.member}`,
        );
  }
  if (marker.generation < record.generation) {
    return planForOlderGeneration(facts, disk, record);
  }
  if (entry.volumeId !== self.volumeId) {
    return refuseAction(
      `the roster lists ${self.member} with volume ${entry.volumeId}, but this machine uses ${self.volumeId}`,
    );
  }
  return record.phase === "rollCall"
    ? planDataInRollCall(facts, disk, record)
    : planForCurrentGeneration(facts, disk, record, entry.leaving === true);
}

/**
 * Plans for data of an older generation. Normally every member has stopped or is fenced before a
 * generation begins. A member that never stopped does not set its data aside on the record's word
 * alone, because one compromised member can change the record. It waits until a majority of the
 * others run the new generation.
 */
function planForOlderGeneration(
  { self, live }: AgentFacts,
  disk: DataDisk,
  record: ClusterRecord,
): AgentAction {
  const { marker, held, damage } = disk;
  if (
    held !== undefined ||
    damage !== undefined ||
    live.ownCluster === "left" ||
    marker.instanceId !== self.instanceId
  ) {
    return setAside(marker, record);
  }
  return live.running
    ? waitAction(
        "quorum",
        `a quorum, or a majority of the other members to run generation ${record.generation}: the record names that generation, but etcd here never stopped for it`,
      )
    : { kind: "start", marker };
}

function setAside(marker: VolumeMarker, record: ClusterRecord): AgentAction {
  return {
    kind: "setAside",
    generation: marker.generation,
    because: `the cluster record is at generation ${record.generation}`,
  };
}

/** Plans for data of the current generation while no roll call is open. */
function planForCurrentGeneration(
  facts: AgentFacts,
  disk: DataDisk,
  record: ClusterRecord,
  leaving: boolean,
): AgentAction {
  const { live, self } = facts;
  const { marker, held, damage } = disk;
  if (held !== undefined && held >= record.epoch) {
    return waitAction(
      "rollCall",
      `the cluster record to move past epoch ${held}: etcd is stopped here for that roll call`,
    );
  }
  if (live.removed) {
    const because = "this member was removed from etcd's member list";
    return { kind: "setAside", generation: marker.generation, because };
  }
  if (damage !== undefined) {
    if (live.othersAgree) {
      return { kind: "setAside", generation: marker.generation, because: damage };
    }
    if (!live.quorum) return planWithoutQuorum(facts, record, "damaged");
    // Members with the same revision can outvote this one, and still differ from each other.
    return (
      waitForPeersToAgree(live) ??
      waitAction(
        "damaged",
        `a quorum of the other members to be healthy and have the same data, before it sets its damaged copy aside: ${damage}`,
      )
    );
  }
  const unresolved = live.mismatch && resolveMismatch(facts, record, live.mismatch);
  if (unresolved !== undefined) {
    return unresolved;
  }
  // A `held` file may be left from a finished roll call, if the agent was killed before it stopped
  // etcd. `start` removes the file, which would otherwise block etcd's next start.
  if (!live.running || held !== undefined) {
    return { kind: "start", marker, record };
  }
  if (live.quorum) {
    if (hasReportedQuorumLoss(facts, record)) {
      return { kind: "report", record, holds: "withdrawn" };
    }
    return live.learner && !leaving ? { kind: "promote" } : idleAction;
  }
  const isHopeless = self.reportsEarly === true && isQuorumLostForGood(facts, record);
  return live.withoutQuorumSeconds < self.quorumLossSeconds && !isHopeless
    ? waitAction("quorum", "a quorum")
    : planWithoutQuorum(facts, record, "data");
}

/** Plans for data of the current generation during a roll call. */
function planDataInRollCall(facts: AgentFacts, disk: DataDisk, record: ClusterRecord): AgentAction {
  const { live, roll, self } = facts;
  const { held } = disk;
  if (held !== undefined && held > record.epoch) {
    return waitAction(
      "rollCall",
      `the cluster record to move past epoch ${held}: etcd is stopped here for that roll call`,
    );
  }
  if (live.running && live.quorum && !isRestoreRequested(self.restoreRequest, record)) {
    return { kind: "closeRoll", record, because: "there is a quorum" };
  }
  if (held !== record.epoch || live.running) {
    return { kind: "hold", epoch: record.epoch };
  }
  const mine = roll.attestations.find(({ member }) => member === self.member);
  return mine === undefined ? { kind: "attest", record } : planAfterAttesting(facts, record, mine);
}

/** Plans for a volume without etcd data. */
function planForBlankVolume(facts: AgentFacts, disk: BlankDisk): AgentAction {
  const { record: view, self, live } = facts;
  switch (view.kind) {
    case "unreachable":
      return waitAction(
        "record",
        `the cluster record, without which it must not use a blank volume: ${view.reason}`,
      );
    case "absent":
      if (disk.marker !== undefined || disk.intent !== undefined || disk.setAside.length > 0) {
        return waitAction(
          "record",
          "the cluster record: this volume has been in use, but there is no record",
        );
      }
      return planRecordCreation(self, live);
    case "present":
      return planBlankWithRecord(facts, disk, view.record);
  }
}

function planBlankWithRecord(
  facts: AgentFacts,
  disk: BlankDisk,
  record: ClusterRecord,
): AgentAction {
  const { self, live } = facts;
  const { marker, intent } = disk;
  const theirs = marker ?? intent;
  if (theirs !== undefined && theirs.clusterUid !== record.clusterUid) {
    const because = `the volume was prepared for cluster ${theirs.clusterUid}, but the cluster record is of ${record.clusterUid}`;
    // etcd never ran on a volume that has an intent but no marker. The intent may come from a wrong
    // cluster record that a quorum has since corrected.
    return marker === undefined
      ? { kind: "setAside", generation: theirs.generation, because }
      : refuseAction(because);
  }
  if (theirs !== undefined && theirs.generation > record.generation) {
    return refuseAction(
      `the volume was used in generation ${theirs.generation}, but the cluster record is only at ${record.generation}: an old record was put back`,
    );
  }
  const foreign = marker === undefined ? undefined : explainForeignVolume(facts, marker);
  if (foreign !== undefined) {
    return refuseAction(foreign);
  }
  const entry = findRosterEntry(record, self.member);
  if (entry === undefined) {
    return waitAction(
      "roster",
      `a place in the roster: the cluster record does not list ${self.member}`,
    );
  }
  if (theirs !== undefined && theirs.generation < record.generation) {
    return {
      kind: "setAside",
      generation: theirs.generation,
      because: `the cluster record is at generation ${record.generation}`,
    };
  }
  const refusal = disk.formatted ? undefined : explainMkfsRefusal(record, self);
  if (refusal !== undefined) {
    // This precedes the roll call, so that a volume that may hold data is not attested as blank.
    return refuseAction(refusal);
  }
  if (record.phase === "rollCall") {
    return planBlankInRollCall(facts, record);
  }
  if (live.running) {
    // etcd was started and has not written its first log yet. Starting again would interrupt it.
    return waitAction("starting", "etcd to write its first log");
  }
  return planBlankOutsideRollCall(facts, disk, record, entry);
}

/** etcd may be starting on the blank volume, so attesting stops it and checks the volume again. */
function planBlankInRollCall(facts: AgentFacts, record: ClusterRecord): AgentAction {
  const { live, roll, self } = facts;
  if (live.quorum && !isRestoreRequested(self.restoreRequest, record)) {
    return { kind: "closeRoll", record, because: "there is a quorum" };
  }
  const mine = roll.attestations.find(({ member }) => member === self.member);
  return mine === undefined ? { kind: "attest", record } : planAfterAttesting(facts, record, mine);
}

function planBlankOutsideRollCall(
  facts: AgentFacts,
  disk: BlankDisk,
  record: ClusterRecord,
  entry: ClusterRecord["roster"][number],
): AgentAction {
  const { self, live, roll } = facts;
  if (isFirstStart(self, disk, record, roll.unreadable)) {
    return { kind: record.source.kind === "new" ? "formFirst" : "restore", record };
  }
  if (!live.quorum) {
    return planWithoutQuorum(facts, record, "blank");
  }
  if (hasReportedQuorumLoss(facts, record)) {
    return { kind: "report", record, holds: "withdrawn" };
  }
  // Rejoin only while the others' keys agree: a learner copies the leader's keys, and would give a
  // leader with wrong keys a majority.
  return entry.leaving === true
    ? waitAction("leaving", `to be removed: ${self.member} is leaving the cluster and has no data`)
    : (waitForPeersToAgree(live) ?? { kind: "rejoin", record });
}

/**
 * Whether this is the member's first start in this generation, on the volume that the record lists:
 * either it is not in `joined`, or the intent on this volume proves that etcd never ran on it.
 * Otherwise the member may have voted before, and needs a quorum of the others to come back. The
 * same holds if the source can no longer be read.
 */
export function isFirstStart(
  self: Pick<AgentFacts["self"], "member" | "volumeId" | "generationWithoutSource">,
  { intent, marker, setAside }: BlankDisk,
  record: ClusterRecord,
  unreadable: readonly string[],
): boolean {
  if (
    (record.source.kind === "snapshot" && unreadable.includes(record.source.sha256)) ||
    self.generationWithoutSource === record.generation ||
    !record.initial.includes(self.member) ||
    findRosterEntry(record, self.member)?.volumeId !== self.volumeId ||
    setAside.some(({ generation }) => generation >= record.generation) ||
    (marker !== undefined && intent === undefined)
  ) {
    return false;
  }
  return (
    !record.joined.includes(self.member) ||
    (intent !== undefined &&
      intent.generation === record.generation &&
      intent.member === self.member &&
      intent.volumeId === self.volumeId)
  );
}
