/**
 * Migrates all keys from one etcd to another while the source keeps serving:
 *
 * 1. Compare all keys at one revision, write the differences, then the changes made meanwhile.
 * Repeat until a full comparison finds no difference.
 * 2. Replicate the source's changes and leases until the operator requests the switch.
 * 3. Once little is left to copy (rounds.ts), make the source read-only, copy the last changes, and
 * hand the destination over. Then compare all keys and leases once more, while clients may already
 * use the destination.
 *
 * Keys with a lease are created in the source's order (order.ts). A run that ends before the
 * hand-over leaves the source as it was; the next run writes only what differs.
 */

import pMap from "p-map";
import {
  diffKeyPages,
  planOrderedCreates,
  packTransactions,
  sumWriteBytes,
  transactionLimits,
  type KeyWrite,
} from "./changes.ts";
import {
  etcdCallsAtOnce,
  isCompactedError,
  isAgentKey,
  type FailoverEtcdClient,
} from "./failoverClient.ts";
import { LeaseGrantLog, verifyLeaseTtls } from "./leases.ts";
import { LeasedKeyOrder } from "./order.ts";
import { fitRequestBytes } from "./requestSize.ts";
import {
  defaultRoundLimits,
  describeSlowRounds,
  judgeRounds,
  type CopyRound,
  type RoundLimits,
} from "./rounds.ts";
import { RestartMigrationError, DestinationWriter } from "./destinationWriter.ts";
import { switchToDestination } from "./switchover.ts";
import { AllKeysWatch } from "./watch.ts";
import { formatCount, formatKeySample } from "./format.ts";

/** How often leases are synchronized while the migration waits for the switch. */
const leaseSyncIntervalMs = 10_000;

/**
 * The migration gives up after this many restarts, full comparisons, or ms without a watch event.
 */
const migrationRetryLimits = { attempts: 10, comparisons: 10, silenceMs: 60_000 };

const leasedKeyBatchSize = 64;

export interface MigrationRequest {
  readonly from: FailoverEtcdClient;
  readonly to: FailoverEtcdClient;
  /**
   * Whether the operator has requested the switch; it happens once the destination has caught up.
   */
  readonly isWanted: () => boolean;
  /** Tells the operator how to request the switch; shown in the progress line. */
  readonly hint?: string;
  readonly report: MigrationReporter;
  /** Called with the source's last revision; throws to cancel the hand-over. */
  readonly beforeHandOver?: (revision: bigint) => Promise<void>;
  readonly roundLimits?: RoundLimits;
}

export interface MigrationReporter {
  /** Shows the current activity, in place of the previous one. */
  now(text: string): void;
  /** Prints a permanent line. */
  say(text: string): void;
}

export interface MigrationResult {
  /** Write downtime: from making the source read-only until the destination was handed over. */
  readonly stopMilliseconds: number;
  /** The source's last revision, and the destination's revision that holds the same data. */
  readonly revisions: { readonly from: bigint; readonly to: bigint };
}

/**
 * Migrates, and returns after the switch. If it throws, the source serves as before, except after
 * an `UnconfirmedHandOverError` or a `TakeoverError`.
 */
export async function migrateKeys(request: MigrationRequest): Promise<MigrationResult> {
  const { from, to, report } = request;
  const { header } = await from.ask(async (client) => client.maintenance.status());
  const sourceId = BigInt(header.cluster_id).toString(16);
  const [say, grants] = [report.say.bind(report), new LeaseGrantLog()];
  for (let attempt = 1; ; attempt += 1) {
    const target = await DestinationWriter.open(to, from, sourceId, say, grants);
    const at = await from.revision();
    const watch = new AllKeysWatch(from, at);
    try {
      await watch.open();
      return await new MigrationAttempt(request, target, watch, at).run();
    } catch (error) {
      if (!(error instanceof RestartMigrationError) && !isCompactedError(error)) throw error;
      const reason =
        error instanceof RestartMigrationError
          ? error.message
          : "the old etcd's history has been compacted";
      if (attempt === migrationRetryLimits.attempts) {
        throw new Error(`gave up after ${attempt} attempts: ${reason}`, { cause: error });
      }
      report.say(`${reason}: all keys are compared again`);
    } finally {
      watch.close();
      target.close();
    }
  }
}

class MigrationAttempt {
  readonly #request: MigrationRequest;
  readonly #target: DestinationWriter;
  readonly #watch: AllKeysWatch;
  /** The source revision that the destination matches, or will match after the first comparison. */
  #at: bigint;
  #order = new LeasedKeyOrder();
  #hasNamedLeases = false;
  /** How long the watch has been waited for since it last reported a commit. */
  #silenceMs = 0;
  /** Transactions start small, and grow as far as the link allows. */
  #transactionBytes = transactionLimits.bytes / 4;
  /** Whether the copy is complete, and only the operator's request for the switch is missing. */
  #awaitsOperator = false;

  constructor(
    request: MigrationRequest,
    target: DestinationWriter,
    watch: AllKeysWatch,
    at: bigint,
  ) {
    this.#request = request;
    this.#target = target;
    this.#watch = watch;
    this.#at = at;
  }

  async run(): Promise<MigrationResult> {
    const { from, to, isWanted, report, roundLimits = defaultRoundLimits } = this.#request;
    await this.#copy();
    for (let nextLeaseSync = 0; !isWanted();) {
      await this.#catchUp();
      if (performance.now() >= nextLeaseSync) {
        await this.#alignLeases();
        nextLeaseSync = performance.now() + leaseSyncIntervalMs;
        this.#awaitsOperator = true;
      }
      await this.#copyNextCommits();
    }
    this.#awaitsOperator = false;
    await this.#getReady();
    const { revision, stopMilliseconds } = await switchToDestination({
      from,
      to,
      target: this.#target,
      say: report.say.bind(report),
      finishCopy: async () => {
        await this.#alignLeases(roundLimits.cutOffMs);
        if (await this.#target.wasDisturbed()) await this.#countBoth();
        await this.#request.beforeHandOver?.(this.#at);
        return this.#at;
      },
    });
    return { stopMilliseconds, revisions: { from: this.#at, to: revision } };
  }

  /** Copies keys until a full comparison finds no difference. */
  async #copy(): Promise<void> {
    for (let round = 1; ; round += 1) {
      await this.#target.wasDisturbed();
      const revisions = { from: this.#at, to: 0n };
      const { order, differing } = await compareAllKeys(this.#request, revisions, async (changes) =>
        this.#write(changes.map((change) => [change])),
      );
      this.#order = order;
      if (differing === undefined) return;
      if (round === migrationRetryLimits.comparisons) {
        throw new Error(
          `after ${round} comparisons the new etcd still differs in ${differing}: check that no client revokes its leases, and that its members agree (\`etcdctl endpoint hashkv --cluster\`)`,
        );
      }
      await this.#catchUp();
    }
  }

  /** Does the slow work before the switch, while the source still accepts writes. */
  async #getReady(): Promise<void> {
    if (await this.#target.wasDisturbed()) await this.#copy();
    // Catch up first, because nothing cuts off the round in which the leases are aligned.
    await this.#catchUp();
    await this.#alignLeases();
    await this.#target.leases.renew();
    await this.#catchUp();
  }

  /** @param cutOffMs how long the source's writes may stop for the last round */
  async #alignLeases(cutOffMs = Infinity): Promise<void> {
    const { leases } = this.#target;
    await leases.synchronize(async () => {
      if (!(await this.#copyRound(cutOffMs)).isComplete) {
        throw new RestartMigrationError(
          `the writes just before the switch take more than ${cutOffMs / 1000} s to copy`,
        );
      }
      // Leases that the source lacks are revoked next, which would delete a client's keys.
      await this.#target.assertSoleWriter();
    });
    if (this.#hasNamedLeases || leases.lengthened === 0) return;
    this.#hasNamedLeases = true;
    this.#request.report.say(
      `${formatCount(leases.lengthened, "lease")} will last longer: the new etcd grants none shorter than 1.5 election timeouts`,
    );
  }

  /**
   * Copies in rounds until one is short enough for the switch, and throws if none is. Until the
   * operator requests the switch, any complete round will do.
   */
  async #catchUp(): Promise<void> {
    const { isWanted, roundLimits = defaultRoundLimits } = this.#request;
    for (const rounds: CopyRound[] = []; ;) {
      const round = await this.#copyRound(roundLimits.cutOffMs);
      if (round.isComplete && !isWanted()) return;
      // A burst of writes must not end a migration that only waits for its operator.
      if (isWanted() || !this.#awaitsOperator) rounds.push(round);
      const verdict = judgeRounds(rounds, roundLimits);
      if (verdict === "ready") return;
      if (verdict === "tooSlow") throw new Error(describeSlowRounds(round, roundLimits));
    }
  }

  /** Copies the changes that the source has made up to now, or as many as the time allows. */
  async #copyRound(cutOffMs: number): Promise<CopyRound> {
    const began = performance.now();
    const hasTime = (): boolean => performance.now() - began < cutOffMs;
    const newest = await this.#request.from.revision();
    const backlog = Math.max(0, Number(newest - this.#at)) + this.#order.countPending();
    while (this.#at < newest) {
      this.#reportLag(newest);
      await this.#copyNextCommits();
      if (this.#silenceMs > migrationRetryLimits.silenceMs) {
        throw new RestartMigrationError(
          `the old etcd's watch reports no change after revision ${this.#at}`,
        );
      }
      if (!hasTime()) break;
    }
    const isComplete = this.#at >= newest && (await this.#createLeased(hasTime));
    if (isComplete) {
      this.#silenceMs = 0;
      this.#reportLag(newest);
    }
    return { ms: performance.now() - began, backlog, isComplete };
  }

  #reportLag(newest: bigint): void {
    const { report, hint = "" } = this.#request;
    const lag = newest > this.#at ? newest - this.#at : 0n;
    report.now(`following: ${lag} revisions behind${this.#awaitsOperator ? hint : ""}`);
  }

  /** Copies what the watch has reported, or waits a moment for that. */
  async #copyNextCommits(): Promise<void> {
    const began = performance.now();
    const commits = await this.#watch.next(200);
    this.#silenceMs = commits.length > 0 ? 0 : this.#silenceMs + performance.now() - began;
    const isDue = (change: KeyWrite): boolean =>
      !isAgentKey(change.key) && this.#order.admitChange(change);
    await this.#write(commits.map(({ changes }) => changes.filter(isDue)));
    this.#at = commits.at(-1)?.revision ?? this.#at;
  }

  async #write(groups: readonly (readonly KeyWrite[])[]): Promise<void> {
    for (const each of packTransactions(groups, transactionLimits, () => this.#transactionBytes)) {
      await this.#target.assertSoleWriter();
      const began = performance.now();
      await this.#target.write(each);
      const last = { bytes: sumWriteBytes(each), ms: performance.now() - began };
      this.#transactionBytes = fitRequestBytes(
        this.#transactionBytes,
        last,
        transactionLimits.bytes,
      );
    }
  }

  /**
   * Creates the pending keys with a lease, in one transaction for each `create_revision`. Returns
   * false if some were left for the next round.
   */
  async #createLeased(hasTime: () => boolean): Promise<boolean> {
    const { from, report } = this.#request;
    let left = this.#order.countPending();
    for (const keys of this.#order.takePending(leasedKeyBatchSize)) {
      const reading = from.readKeys(keys, this.#at).then(async (entries) => {
        await this.#target.leases.grantMissing(entries.map(({ lease }) => lease));
        return entries;
      });
      const deleting = this.#write([keys.map((key) => ({ key, value: undefined, lease: "0" }))]);
      // Leave no write in progress when an error ends this attempt.
      await Promise.allSettled([reading, deleting]);
      const [entries] = await Promise.all([reading, deleting]);
      for (const steps of planOrderedCreates(entries)) await this.#target.write(...steps);
      left -= keys.length;
      if (left > 0) report.now(`copying: ${formatCount(left, "key")} with a lease to go`);
      if (!hasTime()) break;
    }
    return left === 0;
  }

  async #countBoth(): Promise<void> {
    const { from, to } = this.#request;
    const [old, now] = await Promise.all([from.count(), to.count()]);
    if (old !== now)
      throw new RestartMigrationError(`the old etcd has ${old} keys, the new one ${now}`);
  }
}

/**
 * Compares source and destination at the given revisions (0 is the newest), and names the keys that
 * differ or are out of order.
 * @param write gets the differences, except for missing keys with a lease: those are left pending
 */
async function compareAllKeys(
  { from, to, report }: MigrationRequest,
  revisions: MigrationResult["revisions"],
  write?: (changes: readonly KeyWrite[]) => Promise<void>,
): Promise<{ order: LeasedKeyOrder; differing: string | undefined }> {
  const all = await from.count(revisions.from);
  const order = new LeasedKeyOrder();
  const some: Buffer[] = [];
  let [seen, count] = [0, 0];
  const pages = [from.pages(revisions.from), to.pages(revisions.to)] as const;
  for await (const { changes, leased, compared } of diffKeyPages(...pages)) {
    report.now(`comparing: ${seen} of ${all} keys`);
    seen += compared;
    count += changes.length;
    some.push(...changes.slice(0, 3 - some.length).map(({ key }) => key));
    order.addCompared(leased);
    await write?.(changes.filter((each) => each.lease === "0" || leased.get(each) !== undefined));
  }
  const misplaced = order.findMisplaced();
  if (count > 0) return { order, differing: formatKeySample(some, count) };
  return { order, differing: misplaced[0] && `the order of ${formatKeySample(misplaced)}` };
}

/** How many keys and leases the final comparison found to be identical. */
export interface MigrationVerification {
  readonly keys: number;
  readonly leases: number;
  /** Leases that have expired since the destination was handed over. */
  readonly ended: number;
}

/**
 * Compares all keys as of the switch, and all leases, once more; throws if any differs. Clients may
 * use the destination meanwhile.
 */
export async function verifyMigration(
  request: MigrationRequest,
  { revisions }: MigrationResult,
): Promise<MigrationVerification> {
  const { from, to, report } = request;
  report.now("comparing leases");
  const wanted = await pMap(
    await from.leases(),
    async (id) => ({
      id,
      seconds: await from.leaseSeconds(id),
    }),
    { concurrency: etcdCallsAtOnce },
  );
  const ended = await verifyLeaseTtls(to, wanted);
  const { differing } = await compareAllKeys(request, revisions);
  if (differing !== undefined) throw new Error(`not as in the old etcd: ${differing}`);
  const keys = await from.count(revisions.from);
  return { keys, leases: wanted.length - ended.length, ended: ended.length };
}
