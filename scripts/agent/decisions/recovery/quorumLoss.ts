/**
 * The roll call: when the quorum is lost, every member reports what its volume holds. From that the
 * agents decide whether the members can continue as they are, or from which copy of the data the
 * next generation begins. While one member is silent, they only wait, and name it.
 */

import { compareLogPositions } from "../../cluster/logPosition.ts";
import {
  isCopyIntact,
  type RollCallAttestation,
  type MemberReport,
} from "../../cluster/memberReports.ts";
import { quorumSize, type ClusterRecord } from "../../cluster/record.ts";
import type { AgentAction, AgentFacts } from "../facts.ts";
import { compareKeysInRollCall } from "../consistency/keysInRollCall.ts";
import { isRestoreRequested } from "./operatorRestore.ts";
import { rankRestoreCandidates, type RestoreCandidate } from "./restoreSources.ts";

/**
 * A roll call is closed after this long without progress, because the member that has to act may
 * have lost its data in the meantime.
 */
const rollCallStallSeconds = 600;

/** Longer than the minute between two reports of a member that prepares a source. */
const takeOverSeconds = 75;

/** The first member's reports prove no progress, so after this long the second works beside it. */
const joinInMinutes = 5;

const waitAction = (
  name: Extract<AgentAction, { kind: "wait" }>["name"],
  needs: string,
): AgentAction => ({
  kind: "wait",
  name,
  needs,
});

/**
 * Plans for a member without a quorum while no roll call is open: it reports the lost quorum, and
 * opens a roll call once all members have reported.
 */
export function planWithoutQuorum(
  { self, roll }: AgentFacts,
  record: ClusterRecord,
  holds: Exclude<MemberReport["holds"], "withdrawn">,
): AgentAction {
  const mine = selectCurrentEpochReports(roll.reports, record).find(
    ({ member }) => member === self.member,
  );
  const source = record.source.kind === "snapshot" ? record.source.sha256 : undefined;
  const unreadable = source !== undefined && roll.unreadable.includes(source);
  if (
    mine?.holds !== holds ||
    mine.instanceId !== self.instanceId ||
    mine.volumeId !== self.volumeId ||
    (mine.unreadable !== undefined) !== unreadable
  ) {
    return { kind: "report", record, holds };
  }
  const without = selectCurrentEpochReports(roll.reports, record).filter(
    ({ holds: what }) => what !== "withdrawn",
  );
  const silent = record.roster
    .map(({ name }) => name)
    .filter((name) => !without.some(({ member }) => member === name));
  if (silent.length > 0) {
    return waitAction(
      "quorum",
      `a quorum, or ${silent.join(", ")} to report that there is none: a silent member may still run behind a broken network`,
    );
  }
  return wouldRollCallRepeat(without, roll.previous, record)
    ? waitAction(
        "network",
        "members that reach each other: the last roll call found enough intact data for a quorum",
      )
    : { kind: "callRoll", record };
}

/** Whether this member has reported a lost quorum in this epoch, and not withdrawn the report. */
export function hasReportedQuorumLoss({ self, roll }: AgentFacts, record: ClusterRecord): boolean {
  return selectCurrentEpochReports(roll.reports, record).some(
    ({ member, holds }) => member === self.member && holds !== "withdrawn",
  );
}

/** Whether so many members report lost or damaged data that the rest cannot form a quorum. */
export function isQuorumLostForGood({ roll }: AgentFacts, record: ClusterRecord): boolean {
  const unable = selectCurrentEpochReports(roll.reports, record).filter(
    ({ holds }) => holds === "blank" || holds === "damaged",
  );
  return isMajorityLost(
    record,
    unable.map(({ member }) => member),
  );
}

/** Whether the roster has too few members left for a quorum to return. */
export function isMajorityLost({ roster }: ClusterRecord, lost: readonly string[]): boolean {
  return roster.length - lost.length < quorumSize(roster.length);
}

function selectCurrentEpochReports(
  reports: readonly MemberReport[],
  record: ClusterRecord,
): MemberReport[] {
  return reports.filter(
    ({ clusterUid, epoch }) => clusterUid === record.clusterUid && epoch === record.epoch,
  );
}

/**
 * Whether another roll call would end like the last one, which found that the members can continue:
 * each still reports the same data on the same machine and volume.
 */
function wouldRollCallRepeat(
  reports: readonly MemberReport[],
  previous: readonly RollCallAttestation[],
  record: ClusterRecord,
): boolean {
  return (
    record.roster.every(({ name }) => {
      const report = reports.find(({ member }) => member === name);
      const attested = previous.find(({ member }) => member === name);
      return (
        attested !== undefined &&
        report?.holds === classifyAttestedData(attested, record.generation) &&
        attested.instanceId === report.instanceId &&
        attested.volumeId === report.volumeId &&
        // Nothing is committed without a quorum. So a higher commit index means that there was a
        // quorum since the last roll call, and the membership may have changed.
        (report.commit ?? 0) <= (attested.data?.commit ?? Number.MAX_SAFE_INTEGER)
      );
    }) && canResumeGeneration(record, previous)
  );
}

/** The `holds` value that a member would report for the data that it attested. */
function classifyAttestedData(
  { data }: RollCallAttestation,
  generation: number,
): MemberReport["holds"] {
  return data === undefined ? "blank" : isCopyIntact(data, generation) ? "data" : "damaged";
}

export function planAfterAttesting(
  facts: AgentFacts,
  record: ClusterRecord,
  mine: RollCallAttestation,
): AgentAction {
  const { self, disk, roll } = facts;
  const stale =
    mine.volumeId !== self.volumeId || (mine.data === undefined) !== (disk.kind === "blank");
  if (stale) {
    const because = `the data of ${self.member} has changed since it attested`;
    return { kind: "closeRoll", record, because };
  }
  if (isRestoreRequested(self.restoreRequest, record)) {
    return waitAction("operator", "the operator's restore, for which etcd is stopped here");
  }
  if (
    self.restoreRequest?.generation === record.generation &&
    canResumeGeneration(record, roll.attestations)
  ) {
    return { kind: "closeRoll", record, because: "the operator's restore was abandoned" };
  }
  const stalled = roll.stalledSeconds > rollCallStallSeconds;
  const missing = record.roster
    .map(({ name }) => name)
    .filter((name) => !roll.attestations.some(({ member }) => member === name));
  if (missing.length > 0) {
    return stalled
      ? { kind: "closeRoll", record, because: `${missing.join(", ")} did not answer the roll call` }
      : waitAction(
          "rollCall",
          `${missing.join(", ")} to answer the roll call of epoch ${record.epoch}`,
        );
  }
  const canResume = canResumeGeneration(record, roll.attestations);
  const keys = compareKeysInRollCall(facts, record, { canResume, stalled });
  if (keys.kind !== "compared") {
    return keys;
  }
  const attestations = roll.attestations.map((each) =>
    each.data !== undefined && keys.wrong.includes(each.member)
      ? { ...each, data: { ...each.data, damage: keys.reason } }
      : each,
  );
  const verdict = judgeRollCall(record, { ...roll, attestations });
  switch (verdict.kind) {
    case "reopen":
      // A member with wrong keys closes the roll call itself. Otherwise it could restart etcd
      // before it has marked its data as corrupt.
      return keys.wrong.length === 0 || keys.wrong.includes(self.member) || stalled
        ? { kind: "closeRoll", record, because: "a majority of the voters is intact" }
        : waitAction("rollCall", `${keys.wrong.join(", ")} to close the roll call: ${keys.reason}`);
    case "nothing":
      return stalled
        ? { kind: "closeRoll", record, because: "there is still no copy of the data" }
        : waitAction("noSource", verdict.needs);
    case "source":
      if (self.recovery === "manual") {
        return waitAction(
          "operator",
          "an operator to run `etcd-cluster restore`: recovery is manual",
        );
      }
      return planNextGeneration(facts, record, verdict.copy, stalled);
  }
}

function planNextGeneration(
  { self, roll }: AgentFacts,
  record: ClusterRecord,
  copy: RestoreCandidate | "new",
  stalled: boolean,
): AgentAction {
  if (copy === "new") {
    return { kind: "propose", record, source: { kind: "new" } };
  }
  // This holds for every copy: if the newest is lost meanwhile, an older one has even less.
  if (roll.wrongReplay?.generation === record.generation) {
    return waitAction("replayDiffers", `an operator: ${roll.wrongReplay.reason}`);
  }
  if (copy.holder !== undefined && copy.holder !== self.member) {
    return stalled
      ? { kind: "closeRoll", record, because: `${copy.holder} did not upload its copy` }
      : waitAction("rollCall", `${copy.holder} to upload its copy, the newest`);
  }
  const where = copy.holder === undefined ? "in the bucket" : "on this member";
  const isReplayed = copy.source.kind === "own" || "upTo" in copy.source;
  if (isReplayed && roll.notRecoverable !== undefined) {
    return stalled
      ? { kind: "closeRoll", record, because: `${self.member}: ${roll.notRecoverable}` }
      : waitAction(
          "survivor",
          `an operator: the newest copy is ${where} and cannot be recovered: ${roll.notRecoverable}`,
        );
  }
  // If a volume has a copy, its member must find out itself whether a newer one in the bucket is bad.
  const areAllBlank = roll.attestations.every(
    ({ data, setAside }) => !data && setAside.length === 0,
  );
  const place = record.roster.findIndex(({ name }) => name === self.member);
  // Only the second joins in: a member restores nothing while it prepares, and the first needs a
  // majority when it is done.
  const joinsIn =
    place === 1 &&
    selectCurrentEpochReports(roll.reports, record).some(
      ({ atWork = 0 }) => atWork >= joinInMinutes,
    );
  return areAllBlank && !joinsIn && roll.stalledSeconds < place * takeOverSeconds
    ? waitAction("rollCall", "another member to prepare the newest copy, which is in the bucket")
    : { kind: "propose", record, source: copy.source };
}

export type RollCallVerdict =
  | { readonly kind: "reopen" }
  | { readonly kind: "source"; readonly copy: RestoreCandidate | "new" }
  | { readonly kind: "nothing"; readonly needs: string };

/** Decides, once all have attested, whether the members resume or which copy is restored. */
export function judgeRollCall(record: ClusterRecord, roll: AgentFacts["roll"]): RollCallVerdict {
  if (canResumeGeneration(record, roll.attestations)) {
    return { kind: "reopen" };
  }
  const [best] = rankRestoreCandidates(record, roll);
  const later = roll.backups.find(({ rank }) => rank.generation > record.generation);
  if (later !== undefined && best?.holder === undefined) {
    // No volume has data left. This backup may be the newest data, or a compromised member's
    // forgery, so an operator must decide.
    return {
      kind: "nothing",
      needs: `an operator: ${later.key} is of a later generation than the cluster record. If an old record was put back, follow \`etcd-cluster runbook put-the-cluster-record-back\`; if not, delete this backup`,
    };
  }
  if (best !== undefined) {
    return { kind: "source", copy: best };
  }
  // A generation that began from a source holds the writes of the previous one, even if no member
  // ever started in it.
  return record.formed || record.source.kind === "snapshot"
    ? {
        kind: "nothing",
        needs:
          "an operator to bring back a backup or a volume and run `etcd-cluster restore`: the cluster may have acknowledged writes, and no copy of them is left",
      }
    : { kind: "source", copy: "new" };
}

/**
 * Whether the members with intact data can elect a leader and commit. One of them must be a voter
 * with a majority behind it in two configurations: the one at its commit index, with which etcd
 * starts, and the one at its last entry. Voters are counted by etcd's ids, because a learner or a
 * removed member has no vote. In the first configuration only members whose log is not newer vote
 * for it, and etcd does not run on data whose own log says that the member was removed.
 */
function canResumeGeneration(
  record: ClusterRecord,
  attestations: readonly RollCallAttestation[],
): boolean {
  const able = attestations
    .map(({ data }) => data)
    .filter((data) => isCopyIntact(data, record.generation))
    .filter(({ removed }) => removed !== true);
  return able.some((candidate) => {
    const behind = (voters: readonly string[], holders: readonly { readonly id: string }[]) =>
      voters.filter((voter) => holders.some(({ id }) => id === voter)).length >=
      quorumSize(voters.length);
    const { votersAtCommit, votersAtLast } = candidate;
    return (
      votersAtCommit.includes(candidate.id) &&
      votersAtLast.length > 0 &&
      behind(
        votersAtCommit,
        able.filter((holder) => compareLogPositions(holder, candidate) <= 0),
      ) &&
      behind(votersAtLast, able)
    );
  });
}
