/** Gathers the facts about a roll call. */

import type { ObjectStore } from "../adapters/aws/objectStore.ts";
import { readAttestations, readMemberReports } from "../adapters/aws/reportStore.ts";
import type { MemberReport } from "../cluster/memberReports.ts";
import type { ClusterRecord, RecordReadResult } from "../cluster/record.ts";
import type { VolumeContents } from "../cluster/volumeMarker.ts";
import { listNeededReporters } from "../decisions/consistency/keysInRollCall.ts";
import type {
  BackupCandidate,
  LiveEtcdFacts,
  RollCallFacts,
  OwnMemberFacts,
} from "../decisions/facts.ts";
import { isRestoreRequested } from "../decisions/recovery/operatorRestore.ts";
import type { RecoveryCache } from "./context.ts";
import { readOwnReport } from "./rollCall.ts";

const emptyRollCall = { reports: [], attestations: [], previous: [], backups: [] } as const;

/**
 * How long a roll call's listing of backups and log is used. It takes 24 requests or more, which the
 * members that wait for a source would otherwise repeat twice a second. No member uploads after it
 * has attested, so only an operator changes the result.
 */
const listingLifetimeMs = 10_000;

export const unreadRollCall: RollCallFacts = {
  ...emptyRollCall,
  unreadable: [],
  stalledSeconds: 0,
};

/**
 * Reads the members' reports from the bucket when a decision needs them, and detects a stalled roll
 * call.
 */
export class RollCallObserver {
  readonly #store: ObjectStore;
  readonly #processState: RecoveryCache;
  readonly #backups: (record: ClusterRecord) => Promise<BackupCandidate[]>;
  readonly #readClockMs: () => number;
  /** The attestations and the longest reported work time when the roll call last made progress. */
  #progress: { readonly seen: string; readonly atWork: number; readonly since: number } | undefined;
  #listing: { readonly of: string; readonly at: number; backups: BackupCandidate[] } | undefined;

  /** @param backups lists the backups of all generations */
  constructor(
    store: ObjectStore,
    processState: RecoveryCache,
    backups: (record: ClusterRecord) => Promise<BackupCandidate[]>,
    readClockMs = () => performance.now(),
  ) {
    this.#store = store;
    this.#processState = processState;
    this.#backups = backups;
    this.#readClockMs = readClockMs;
  }

  async observe(
    self: OwnMemberFacts,
    view: RecordReadResult,
    live: LiveEtcdFacts,
    disk?: VolumeContents,
  ): Promise<RollCallFacts> {
    // The start on intact data depends on no report, so a failure to read one must not prevent it.
    const isAboutToStart =
      disk?.kind === "data" && disk.damage === undefined && !live.running && !live.mismatch;
    const found =
      view.kind === "present" && !(isAboutToStart && view.record.phase === "open")
        ? await this.#read(self, view.record, live)
        : emptyRollCall;
    const epoch = view.kind === "present" ? view.record.epoch : 0;
    const notRecoverable = this.#processState.notRecoverable.get(epoch);
    if (live.quorum) this.#processState.wrongReplay = undefined;
    const { wrongReplay } = this.#processState;
    return {
      ...found,
      unreadable: [...this.#processState.unreadable],
      ...(notRecoverable === undefined ? {} : { notRecoverable }),
      ...(wrongReplay === undefined ? {} : { wrongReplay }),
      stalledSeconds: this.#stalled(epoch, found),
    };
  }

  async #read(
    { member, restoreRequest }: OwnMemberFacts,
    record: ClusterRecord,
    { quorum }: LiveEtcdFacts,
  ): Promise<Pick<RollCallFacts, "reports" | "attestations" | "previous" | "backups">> {
    if (record.phase === "rollCall") {
      const attestations = await readAttestations(this.#store, record, record.epoch);
      // An operator's restore chooses the copy itself, so a listing would only prolong the outage.
      if (
        attestations.length < record.roster.length ||
        isRestoreRequested(restoreRequest, record)
      ) {
        return { ...emptyRollCall, attestations };
      }
      const needed = listNeededReporters(attestations, record);
      const reports = await readMemberReports(this.#store, record, needed);
      return { ...emptyRollCall, reports, attestations, backups: await this.#listBackups(record) };
    }
    if (quorum) {
      return { ...emptyRollCall, reports: await this.#ownReport(member, record) };
    }
    // None of these is needed. A member whose report is unreadable counts as silent until it has
    // replaced it, and the last roll call's attestations only spare the members another one.
    const [reports, previous] = await Promise.all([
      readMemberReports(this.#store, record, []),
      readAttestations(this.#store, record, record.epoch - 1, []),
    ]);
    return { ...emptyRollCall, reports, previous };
  }

  async #listBackups(record: ClusterRecord): Promise<BackupCandidate[]> {
    // The listing leaves out the objects that are known to be damaged.
    const of = [record.clusterUid, record.epoch, this.#processState.unreadable.size].join(" ");
    const at = this.#readClockMs();
    if (this.#listing?.of !== of || at - this.#listing.at >= listingLifetimeMs) {
      this.#listing = { of, at, backups: await this.#backups(record) };
    }
    return this.#listing.backups;
  }

  /** Read even while there is a quorum, because this member may have to withdraw its report. */
  async #ownReport(member: string, record: ClusterRecord): Promise<MemberReport[]> {
    const report = await readOwnReport(this.#store, this.#processState, member, record.clusterUid);
    return report === undefined ? [] : [report];
  }

  /**
   * Seconds since the roll call made progress. Work that fails and restarts counts as progress only
   * once it has run longer than before.
   */
  #stalled(
    epoch: number,
    { attestations, reports }: Pick<RollCallFacts, "attestations" | "reports">,
  ): number {
    const seen = [epoch, ...attestations.map(({ member }) => member)].join(" ");
    const now = reports.filter((report) => report.epoch === epoch);
    const atWork = Math.max(0, ...now.map((report) => report.atWork ?? 0));
    if (this.#progress?.seen !== seen || atWork > this.#progress.atWork) {
      this.#progress = { seen, atWork, since: this.#readClockMs() };
    }
    return (this.#readClockMs() - this.#progress.since) / 1000;
  }
}
