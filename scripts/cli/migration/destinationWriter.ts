/**
 * Writes to a migration's destination. A marker key shows that a migration is in progress. Every
 * transaction checks that the marker is as this run left it, and updates it. So each is applied
 * once, in order, and by one run at a time, even if a response is lost or a request arrives late.
 */

import { randomUUID } from "node:crypto";
import { EtcdLeaseInvalidError, type ICompare, type IRequestOp, type ITxnRequest } from "etcd3";
import {
  agentKeyPrefix,
  KeyspaceStatsCounter,
} from "../../../components/contract/api/migrationData.ts";
import type { KeyWrite } from "./changes.ts";
import { isNoSpaceError, isTooLargeError, type FailoverEtcdClient } from "./failoverClient.ts";
import { LeaseMirror } from "./leases.ts";
import { quotaReachedMessage, checkDestinationEmpty, describeOversizedKey } from "./preflight.ts";

/** The marker lies under the agents' reserved prefix, so no migration copies it. */
const migrationMarkerKey = Buffer.from(`${agentKeyPrefix}move`);

/** Thrown when the migration has to start over and compare all keys again. */
export class RestartMigrationError extends Error {}

/** Writes to the destination etcd, and locks out other migration runs. */
export class DestinationWriter {
  readonly #etcd: FailoverEtcdClient;
  /** The marker key's value: the source's cluster id and this run's id. */
  readonly #value: Buffer;
  readonly leases: LeaseMirror;
  /** The marker key's `mod_revision`. */
  #mark: string;
  #version: number;
  #isOpen = false;
  #isDisturbed = false;

  private constructor(
    etcd: FailoverEtcdClient,
    source: FailoverEtcdClient,
    from: string,
    mark: MigrationMarker | undefined,
  ) {
    this.#etcd = etcd;
    this.#value = Buffer.from(`${from} ${randomUUID()}`);
    this.#mark = mark?.revision ?? "0";
    this.#version = mark?.version ?? 0;
    this.leases = new LeaseMirror(source, etcd);
  }

  /**
   * Claims a destination that is empty, or that an earlier run from the same source began to fill.
   * @param from the source's cluster id
   */
  static async open(
    etcd: FailoverEtcdClient,
    source: FailoverEtcdClient,
    from: string,
  ): Promise<DestinationWriter> {
    const mark = await readMigrationMarker(etcd);
    const keys = mark === undefined ? await etcd.count() : 0;
    const problem = checkDestinationEmpty({ keys, filledFrom: mark?.from }, from);
    if (problem !== undefined) throw new Error(problem);
    const target = new DestinationWriter(etcd, source, from, mark);
    try {
      await target.write([]);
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
      if (isNoSpaceError(error)) throw new Error(quotaReachedMessage, { cause: error });
      if (!isTooLargeError(error)) throw error;
      const tally = new KeyspaceStatsCounter();
      for (const { key, value = Buffer.of() } of changes) tally.add(key, value);
      throw new Error(describeOversizedKey(tally.contents.largest), { cause: error });
    }
  }

  /** Whether a client, an agent or an expiring lease has changed a key since the last call. */
  async wasDisturbed(): Promise<boolean> {
    await this.write([]);
    const was = this.#isDisturbed;
    this.#isDisturbed = false;
    return was;
  }

  /** Deletes the marker key, which ends the migration. Returns the destination's revision. */
  async handOver(): Promise<bigint> {
    const revision = await this.#transaction([[]], true);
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
   */
  async #transaction(steps: readonly (readonly IRequestOp[])[], isLast = false): Promise<bigint> {
    const [key, value, first] = [migrationMarkerKey, this.#value, this.#version];
    const isOurs: ICompare[] = [
      { key, target: "Value", result: "Equal", value },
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
        isLast ? { request_delete_range: { key } } : { request_put: { key, value } },
        ...(steps.length === 1 ? steps.flat() : steps.map(ifNext)),
      ],
      failure: [{ request_range: { key } }],
    };
    const answers = steps.map(async () => this.#etcd.ask(async (client) => client.kv.txn(request)));
    await Promise.allSettled(answers);
    let revision = 0n;
    for (const { succeeded, header, responses } of await Promise.all(answers)) {
      const there = succeeded ? undefined : responses[0]?.response_range.kvs[0];
      // A failed compare is fine if an earlier attempt, whose response was lost, applied the step.
      const wasMade = isLast ? there === undefined : there?.value.equals(value) === true;
      if (!succeeded && !wasMade) throw new Error("another run has taken over, so this one stops");
      const made = BigInt(there?.mod_revision ?? header.revision);
      if (made > revision) revision = made;
    }
    if (revision !== BigInt(this.#mark) + BigInt(steps.length)) this.#isDisturbed = true;
    [this.#mark, this.#version, this.#isOpen] = [String(revision), first + steps.length, true];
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

/** The marker key of an unfinished migration. `from` is the source's cluster id. */
export interface MigrationMarker {
  readonly from: string;
  readonly revision: string;
  readonly version: number;
}

export async function readMigrationMarker(
  etcd: FailoverEtcdClient,
): Promise<MigrationMarker | undefined> {
  const [mark] = (await etcd.ask(async (client) => client.kv.range({ key: migrationMarkerKey })))
    .kvs;
  const from = mark?.value.toString().split(" ")[0] ?? "";
  return mark && { from, revision: mark.mod_revision, version: Number(mark.version) };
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
