/**
 * Writes to a migration's destination. A marker key shows that a migration is in progress. Every
 * transaction checks that the marker is as this run left it, and updates it. So each is applied
 * once, in order, and by one run at a time, even if a response is lost or a request arrives late.
 * Every other revision is searched for clients' writes, which end the migration.
 */

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { EtcdLeaseInvalidError, type ICompare, type IRequestOp, type ITxnRequest } from "etcd3";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { KeyspaceStatsCounter } from "../../../components/contract/api/migrationData.ts";
import type { KeyWrite } from "./changes.ts";
import {
  describeClientWrites,
  describeCompactedHistory,
  findForeignChanges,
  formatChangedKeys,
  type ForeignChange,
} from "./clientWrites.ts";
import { isNoSpaceError, isTooLargeError, type FailoverEtcdClient } from "./failoverClient.ts";
import { LeaseGrantLog, LeaseMirror } from "./leases.ts";
import {
  formatMigrationReceipt,
  migrationMarkerKey,
  migrationReceiptKey,
  readMigrationMarker,
  readMigrationReceipt,
  stoppingWriteKey,
  type MigrationMarker,
} from "./marker.ts";
import { quotaReachedMessage, checkDestinationEmpty, describeOversizedKey } from "./preflight.ts";
import { listRaisedEtcdAlarms } from "./readOnly.ts";

/** Long enough to notice a dead connection, and to ask on a new one. */
const takeoverCheckTimeoutMs = 20_000;

/** Thrown when the migration has to start over and compare all keys again. */
export class RestartMigrationError extends Error {}

/** Thrown when another run has claimed the destination. That run may have finished the move. */
export class TakeoverError extends Error {
  constructor() {
    super("another run has taken over, so this one stops");
  }
}

/** Writes to the destination etcd, and locks out other migration runs. */
export class DestinationWriter {
  readonly #etcd: FailoverEtcdClient;
  readonly #from: string;
  /** The start of the marker key's value: the source's cluster id and this run's id. */
  readonly #owner: string;
  readonly #say: (text: string) => void;
  readonly #grants: LeaseGrantLog;
  readonly leases: LeaseMirror;
  /** The marker key's `mod_revision`. */
  #mark: string;
  #version: number;
  /** The revision up to which the destination has been searched for clients' writes. */
  #checked: bigint;
  #isOpen = false;
  #isDisturbed = false;
  /** Whether the hand-over has been sent. Without an answer, it may still be applied later. */
  hasSentHandOver = false;

  private constructor(
    etcd: FailoverEtcdClient,
    source: FailoverEtcdClient,
    mark: MigrationMarker,
    say: (text: string) => void,
    grants: LeaseGrantLog,
  ) {
    this.#etcd = etcd;
    this.#from = mark.from;
    this.#owner = `${mark.from} ${randomBytes(9).toString("base64url")}`;
    this.#say = say;
    this.#mark = mark.revision;
    this.#version = mark.version;
    this.#checked = mark.checked;
    this.#grants = grants;
    this.leases = new LeaseMirror(source, etcd, grants);
  }

  /**
   * Claims a destination that is empty, or that an earlier run from the same source began to fill.
   * @param from the source's cluster id
   * @param grants is shared by all attempts of a run
   */
  static async open(
    etcd: FailoverEtcdClient,
    source: FailoverEtcdClient,
    from: string,
    say: (text: string) => void,
    grants = new LeaseGrantLog(),
  ): Promise<DestinationWriter> {
    const revision = await etcd.revision();
    const mark = await readMigrationMarker(etcd);
    const keys = mark === undefined ? await etcd.count() : 0;
    if (keys > 0 || (mark?.from ?? from) !== from) {
      const [receipt, alarms, last] = await Promise.all([
        readMigrationReceipt(etcd),
        listRaisedEtcdAlarms(source),
        source.revision(),
      ]);
      const to = { keys, filledFrom: mark?.from, receipt };
      throw new Error(checkDestinationEmpty(to, { clusterId: from, alarms, revision: last }));
    }
    const absent = { from, checked: revision, revision: "0", version: 0 };
    const target = new DestinationWriter(etcd, source, mark ?? absent, say, grants);
    try {
      await target.#checkRevisions(revision);
      const outdated = [migrationReceiptKey, stoppingWriteKey];
      await target.write(outdated.map((key) => ({ key, value: undefined, lease: "0" })));
    } catch (error) {
      target.close();
      throw error;
    }
    return target;
  }

  /**
   * Makes each list of changes in one transaction, in order. Several lists must come from
   * `planOrderedCreates`.
   */
  async write(...steps: readonly (readonly KeyWrite[])[]): Promise<void> {
    const changes = steps.flat();
    await this.leases.grantMissing(changes.map(({ lease }) => lease));
    if (this.leases.hasLost) throw createLostLeaseError();
    try {
      await this.#transaction(steps.map((step) => nestTxnOperations(step.map(toRequestOp))));
    } catch (error) {
      if (error instanceof EtcdLeaseInvalidError) throw createLostLeaseError();
      const explain = (text: string): Error =>
        new Error(`${text} (${errorMessage(error)})`, { cause: error });
      if (isNoSpaceError(error)) throw explain(quotaReachedMessage);
      if (!isTooLargeError(error)) throw error;
      const tally = new KeyspaceStatsCounter();
      for (const { key, value = Buffer.of() } of changes) tally.add(key, value);
      throw explain(describeOversizedKey(tally.contents.largest));
    }
  }

  /**
   * Throws if a client has written, or another run has taken over. `write` detects both too, but a
   * client's key may be overwritten by then.
   */
  async assertSoleWriter(): Promise<void> {
    const { header, kvs } = await this.#etcd.ask(async (client) =>
      client.kv.range({ key: migrationMarkerKey }),
    );
    if (kvs[0]?.mod_revision !== this.#mark) throw new TakeoverError();
    await this.#checkRevisions(BigInt(header.revision));
  }

  /**
   * Whether the marker is gone or another run's; false if the destination does not say. It also
   * works after Ctrl-C.
   */
  async isTakenOver(): Promise<boolean> {
    const signal = AbortSignal.timeout(takeoverCheckTimeoutMs);
    const isForeign = this.#etcd
      .ask(async (client) => client.kv.range({ key: migrationMarkerKey }), signal)
      .then(({ kvs }) => kvs[0]?.value.toString().startsWith(`${this.#owner} `) !== true);
    return Promise.race([isForeign, once(signal, "abort").then(() => false)]).catch(() => false);
  }

  async #checkRevisions(upTo: bigint): Promise<void> {
    if (upTo <= this.#checked) return;
    const revisions = { after: this.#checked, upTo, mark: BigInt(this.#mark) };
    const { changes, hasHistory } = await findForeignChanges(this.#etcd, revisions, this.#grants);
    if (changes.length > 0) await this.#assertNoClientWrite(changes);
    if (!hasHistory) throw new Error(describeCompactedHistory(this.#checked, this.#from));
    this.#checked = upTo;
    if (changes.length === 0) return;
    this.#say(
      `a lease has expired at the new etcd, or was revoked: ${formatChangedKeys(changes)} will be as in the old etcd again`,
    );
    // Note this check in the marker at once: a later run would find the lease granted again, and
    // take its end for a client's deletion.
    await this.#transaction([[]]);
  }

  async #assertNoClientWrite(changes: readonly ForeignChange[]): Promise<void> {
    const [stopped] = await this.#etcd.readKeys([stoppingWriteKey]);
    const writes = changes.filter(
      ({ kind, revision }) => kind === "client" || String(revision) === stopped?.value.toString(),
    );
    if (writes[0] === undefined) return;
    const note = { key: stoppingWriteKey, value: Buffer.from(String(writes[0].revision)) };
    await this.#etcd
      .ask(async (client) => client.kv.put(note))
      .catch((error: unknown) => {
        this.#say(`cannot note the client's write for the next run: ${errorMessage(error)}`);
      });
    throw new Error(describeClientWrites(writes, this.#from));
  }

  /** Whether an agent or an expiring lease has changed a key since the last call. */
  async wasDisturbed(): Promise<boolean> {
    await this.write([]);
    const was = this.#isDisturbed;
    this.#isDisturbed = false;
    return was;
  }

  /**
   * Replaces the marker key with a receipt, which ends the migration. Returns the destination's
   * revision.
   * @param last the source's last revision
   */
  async handOver(last: bigint): Promise<bigint> {
    const receipt = Buffer.from(formatMigrationReceipt(this.#from, last));
    const revision = await this.#transaction([[]], receipt);
    this.close();
    return revision;
  }

  /** Stops renewing leases. */
  close(): void {
    this.leases.close();
  }

  /**
   * Applies each step in a revision of its own. Concurrent requests arrive in any order, so each
   * request carries all steps, and the marker key's version selects the next one.
   * @param receipt makes this transaction the hand-over
   */
  async #transaction(steps: readonly (readonly IRequestOp[])[], receipt?: Buffer): Promise<bigint> {
    const [key, first] = [migrationMarkerKey, this.#version];
    const isLast = receipt !== undefined;
    const proof = isLast
      ? { key: migrationReceiptKey, value: receipt }
      : { key, value: Buffer.from(`${this.#owner} ${this.#checked} ${first}`) };
    const isOurs: ICompare[] = [
      // These two match the values that begin with the owner and a space, which "!" follows.
      { key, target: "Value", result: "Greater", value: Buffer.from(`${this.#owner} `) },
      { key, target: "Value", result: "Less", value: Buffer.from(`${this.#owner}!`) },
      { key, target: "Version", result: "Less", version: first + steps.length },
    ];
    const ifNext = (success: readonly IRequestOp[], at: number): IRequestOp => ({
      request_txn: {
        compare: [{ key, target: "Version", result: "Equal", version: first + at }],
        success: [...success],
      },
    });
    const request: ITxnRequest = {
      compare: this.#isOpen
        ? isOurs
        : [{ key, target: "Mod", result: "Equal", mod_revision: this.#mark }],
      success: [
        { request_put: proof },
        ...(isLast ? [{ request_delete_range: { key } }] : []),
        ...(steps.length === 1 ? steps.flat() : steps.map(ifNext)),
      ],
      failure: [{ request_range: { key: proof.key } }],
    };
    const answers = steps.map(async () =>
      this.#etcd.ask(async (client) => {
        this.hasSentHandOver ||= isLast;
        return client.kv.txn(request);
      }),
    );
    await Promise.allSettled(answers);
    let revision = 0n;
    for (const { succeeded, header, responses } of await Promise.all(answers)) {
      const there = succeeded ? undefined : responses[0]?.response_range.kvs[0];
      // A failed compare is fine if an earlier attempt, whose response was lost, applied the step.
      if (!succeeded && there?.value.equals(proof.value) !== true) throw new TakeoverError();
      const made = BigInt(there?.mod_revision ?? header.revision);
      if (made > revision) revision = made;
    }
    if (revision !== BigInt(this.#mark) + BigInt(steps.length)) this.#isDisturbed = true;
    [this.#mark, this.#version, this.#isOpen] = [String(revision), first + steps.length, true];
    if (revision === this.#checked + BigInt(steps.length)) this.#checked = revision;
    // The hand-over overwrites no key, and must not fail once it is made.
    if (!isLast) await this.#checkRevisions(revision);
    return revision;
  }
}

const createLostLeaseError = (): RestartMigrationError =>
  new RestartMigrationError(
    "a lease has expired at the new etcd, because it could not be renewed in time",
  );

function toRequestOp({ key, value, lease }: KeyWrite): IRequestOp {
  return value === undefined
    ? { request_delete_range: { key } }
    : { request_put: { key, value, lease } };
}

/**
 * etcd's limit of 128 operations applies per path of nested transactions, so 32 groups of 64 fit.
 */
function nestTxnOperations(operations: readonly IRequestOp[]): IRequestOp[] {
  return Array.from({ length: Math.ceil(operations.length / 64) }, (_, at) => ({
    request_txn: { success: operations.slice(at * 64, (at + 1) * 64) },
  }));
}

/** An upper bound for the bytes that the marker key adds to a transaction. */
const markerOverheadBytes = 256;

/**
 * Throws if etcd rejects a write of this size. The transaction's condition is never true, so
 * nothing changes.
 */
export async function sendNoOpWrite(etcd: FailoverEtcdClient, bytes: number): Promise<void> {
  await etcd.ask(async (client) =>
    client.kv.txn({
      compare: [{ key: migrationMarkerKey, target: "Mod", result: "Less", mod_revision: 0 }],
      success: [
        {
          request_put: {
            key: migrationMarkerKey,
            value: Buffer.alloc(bytes + markerOverheadBytes),
          },
        },
      ],
    }),
  );
}
