/**
 * Writes to the new etcd. One key, the mark, shows that a move is in progress. Every transaction checks that the mark is as this run left it, and
 * changes it. So each is applied once, in order, and by one run at a time, even if an answer is lost and the transaction arrives late.
 */

import { randomUUID } from "node:crypto";
import { EtcdLeaseInvalidError, type IRequestOp } from "etcd3";
import type { Change } from "./changes.ts";
import type { Etcd } from "./etcd.ts";
import { Leases } from "./leases.ts";

/** The mark's key, one of those that no move copies. */
const markKey = Buffer.from("etcd-cluster/move");

/** The move has to start over and compare all keys again. */
export class BeginAgain extends Error {}

/** The new etcd, which only this run may write to. */
export class Target {
  readonly #etcd: Etcd;
  readonly #from: string;
  readonly #run = randomUUID();
  readonly #leases: Leases;
  /** Revision of the mark's last change. */
  #mark: string;
  #steps = 0;

  private constructor(etcd: Etcd, source: Etcd, from: string, mark: string) {
    this.#etcd = etcd;
    this.#from = from;
    this.#mark = mark;
    this.#leases = new Leases(source, etcd);
  }

  /**
   * Takes the new etcd over: an empty one, or one that an earlier run from the same etcd has begun to fill.
   * @param from id of the old etcd's cluster
   */
  static async open(etcd: Etcd, source: Etcd, from: string): Promise<Target> {
    const { kvs } = await etcd.ask(async (client) => client.kv.range({ key: markKey }));
    const [mark] = kvs;
    const other = mark?.value.toString().split(" ")[0];
    if (other !== undefined && other !== from) {
      throw new Error(
        `the new etcd is being filled from another one, of cluster ${other}: finish that, or delete all keys there`,
      );
    }
    const keys = mark === undefined ? await etcd.count() : 0;
    if (keys > 0) {
      throw new Error(
        `the new etcd has ${keys} keys already, which a move would delete: use an empty one, or delete them yourself`,
      );
    }
    const target = new Target(etcd, source, from, mark?.mod_revision ?? "0");
    await target.write([]);
    return target;
  }

  /** Makes changes, in one transaction. */
  async write(changes: readonly Change[]): Promise<void> {
    await this.#leases.have(changes.map(({ lease }) => lease));
    this.#checkLeases();
    try {
      await this.#transaction(changes.map(operation));
    } catch (error) {
      throw error instanceof EtcdLeaseInvalidError ? lostLease() : error;
    }
  }

  #checkLeases(): void {
    if (this.#leases.hasLost) throw lostLease();
  }

  /** Ends the move and hands the new etcd to its clients. Returns its revision. */
  async handOver(): Promise<bigint> {
    await this.#leases.renew();
    this.#checkLeases();
    const revision = await this.#transaction([], true);
    this.close();
    return revision;
  }

  /** Stops renewing leases. */
  close(): void {
    this.#leases.close();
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
    this.#mark = there?.mod_revision ?? header.revision;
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
