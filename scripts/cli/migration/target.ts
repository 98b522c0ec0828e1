/**
 * Writes to the new etcd. One key, the mark, shows that a move is in progress. Every transaction checks that the mark is as this run left it, and
 * changes it. So each is applied once, in order, and by one run at a time, even if an answer is lost and the transaction arrives late.
 */

import { randomUUID } from "node:crypto";
import { EtcdLeaseInvalidError, type IRequestOp } from "etcd3";
import { ownPrefix, Tally } from "../../../components/contract/movedData.ts";
import type { Change } from "./changes.ts";
import { isFull, isTooLarge, type Etcd } from "./etcd.ts";
import { Leases } from "./leases.ts";
import { filledUp, occupied, tooLarge } from "./problems.ts";

/** The mark's key, one of those that no move copies. */
const markKey = Buffer.from(`${ownPrefix}move`);

/** The move has to start over and compare all keys again. */
export class BeginAgain extends Error {}

/** The new etcd, which only this run may write to. */
export class Target {
  readonly #etcd: Etcd;
  readonly #from: string;
  readonly #run = randomUUID();
  readonly leases: Leases;
  /** Revision of the mark's last change. */
  #mark: string;
  #steps = 0;
  #isDisturbed = false;

  private constructor(etcd: Etcd, source: Etcd, from: string, mark: string) {
    this.#etcd = etcd;
    this.#from = from;
    this.#mark = mark;
    this.leases = new Leases(source, etcd);
  }

  /**
   * Takes the new etcd over: an empty one, or one that an earlier run from the same etcd has begun to fill.
   * @param from id of the old etcd's cluster
   */
  static async open(etcd: Etcd, source: Etcd, from: string): Promise<Target> {
    const mark = await markOf(etcd);
    const keys = mark === undefined ? await etcd.count() : 0;
    const problem = occupied({ keys, filledFrom: mark?.from }, from);
    if (problem !== undefined) throw new Error(problem);
    const target = new Target(etcd, source, from, mark?.revision ?? "0");
    try {
      await target.write([]);
    } catch (error) {
      target.close();
      throw error;
    }
    return target;
  }

  /** Makes changes, in one transaction. */
  async write(changes: readonly Change[]): Promise<void> {
    await this.leases.have(changes.map(({ lease }) => lease));
    if (this.leases.hasLost) throw lostLease();
    try {
      await this.#transaction(nested(changes.map(operation)));
    } catch (error) {
      if (error instanceof EtcdLeaseInvalidError) throw lostLease();
      if (isFull(error)) throw new Error(filledUp, { cause: error });
      if (!isTooLarge(error)) throw error;
      const tally = new Tally();
      for (const { key, value = Buffer.of() } of changes) tally.add(key, value);
      throw new Error(tooLarge(tally.contents.largest), { cause: error });
    }
  }

  /** Whether anything but this run has changed a key since the last call: a client, an agent, or the end of a lease. */
  async wasDisturbed(): Promise<boolean> {
    await this.write([]);
    const was = this.#isDisturbed;
    this.#isDisturbed = false;
    return was;
  }

  /** Ends the move and hands the new etcd to its clients. Returns its revision. */
  async handOver(): Promise<bigint> {
    const revision = await this.#transaction([], true);
    this.close();
    return revision;
  }

  /** Stops renewing leases. */
  close(): void {
    this.leases.close();
  }

  async #transaction(operations: readonly IRequestOp[], isLast = false): Promise<bigint> {
    const value = Buffer.from(`${this.#from} ${this.#run} ${(this.#steps += 1)}`);
    const mark = isLast
      ? { request_delete_range: { key: markKey } }
      : { request_put: { key: markKey, value } };
    const { succeeded, header, responses } = await this.#etcd.ask(async (client) =>
      client.kv.txn({
        compare: [{ key: markKey, target: "Mod", result: "Equal", mod_revision: this.#mark }],
        success: [mark, ...operations],
        failure: [{ request_range: { key: markKey } }],
      }),
    );
    const there = succeeded ? undefined : responses[0]?.response_range.kvs[0];
    // Not made now, but by an earlier attempt whose answer was lost.
    const wasMade = isLast ? there === undefined : there?.value.equals(value) === true;
    if (!succeeded && !wasMade) {
      throw new Error("another run has taken over, so this one stops");
    }
    const revision = there?.mod_revision ?? header.revision;
    if (BigInt(revision) !== BigInt(this.#mark) + 1n) this.#isDisturbed = true;
    this.#mark = revision;
    return BigInt(header.revision);
  }
}

const lostLease = (): BeginAgain =>
  new BeginAgain("a lease has expired at the new etcd, because it could not be renewed in time");

function operation({ key, value, lease }: Change): IRequestOp {
  return value === undefined
    ? { request_delete_range: { key } }
    : { request_put: { key, value, lease } };
}

/** etcd's limit of 128 operations counts those of one nested transaction and those around it, so 32 of 64 each fit. */
function nested(operations: readonly IRequestOp[]): IRequestOp[] {
  return Array.from({ length: Math.ceil(operations.length / 64) }, (_, at) => ({
    request_txn: { success: operations.slice(at * 64, (at + 1) * 64) },
  }));
}

/** The mark of a move that is not finished: the id of the old etcd's cluster, and the revision of its last change. */
export async function markOf(etcd: Etcd): Promise<{ from: string; revision: string } | undefined> {
  const [mark] = (await etcd.ask(async (client) => client.kv.range({ key: markKey }))).kvs;
  return mark && { from: mark.value.toString().split(" ")[0] ?? "", revision: mark.mod_revision };
}

/** More bytes than the mark adds to a transaction. */
const markBytes = 256;

/** Throws if an etcd refuses to write a key and value of this size. It sends a transaction whose condition never holds, so nothing changes. */
export async function tryWrite(etcd: Etcd, bytes: number): Promise<void> {
  await etcd.ask(async (client) =>
    client.kv.txn({
      compare: [{ key: markKey, target: "Mod", result: "Less", mod_revision: 0 }],
      success: [{ request_put: { key: markKey, value: Buffer.alloc(bytes + markBytes) } }],
    }),
  );
}
