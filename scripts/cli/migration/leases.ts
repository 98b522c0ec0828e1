/**
 * Copies leases to the new etcd with the same ids, so that clients can keep renewing theirs. They are renewed here until the move ends; the old etcd
 * decides when one expires, and its deletions are copied.
 */

import { castGrpcError, GRPCUnavailableError } from "etcd3";
import type { Etcd } from "./etcd.ts";

/** TTL for a lease that has expired at the old etcd, whose keys are about to be deleted there. */
const leastSeconds = 5;

interface Held {
  readonly seconds: number;
  /** When it was renewed last. */
  since: number;
}

/** The leases of a move. */
export class Leases {
  readonly #from: Etcd;
  readonly #to: Etcd;
  readonly #held = new Map<string, Held>();
  readonly #timer: NodeJS.Timeout;
  #renewing: Promise<void> | undefined;
  /** Whether a lease has expired here, along with its keys. */
  hasLost = false;

  constructor(from: Etcd, to: Etcd) {
    this.#from = from;
    this.#to = to;
    this.#timer = setInterval(() => {
      const now = performance.now();
      const due = [...this.#held].filter(([, held]) => now - held.since > held.seconds * 300);
      if (due.length === 0 || this.#renewing !== undefined) return;
      this.#renewing = this.renew(due.map(([id]) => id))
        // The next attempt is a second away.
        .catch(() => undefined)
        .finally(() => {
          this.#renewing = undefined;
        });
    }, 1000);
  }

  /** Grants the leases that are missing. "0" means no lease. */
  async have(ids: readonly string[]): Promise<void> {
    const missing = [...new Set(ids)].filter((id) => id !== "0" && !this.#held.has(id));
    await Promise.all(missing.map(async (id) => this.#grant(id)));
  }

  async #grant(id: string): Promise<void> {
    const { grantedTTL } = await this.#from.ask(async (client) =>
      client.leaseClient.leaseTimeToLive({ ID: id }),
    );
    const seconds = Math.max(leastSeconds, Number(grantedTTL));
    const since = performance.now();
    try {
      await this.#to.ask(async (client) => client.leaseClient.leaseGrant({ ID: id, TTL: seconds }));
      this.#held.set(id, { seconds, since });
    } catch (error) {
      // An earlier run, or an attempt whose answer was lost, has made it. It may be about to end.
      if (!(error instanceof Error && error.message.includes("lease already exists"))) throw error;
      this.#held.set(id, { seconds, since });
      await this.renew([id]);
    }
  }

  /** Renews some, by default all. */
  async renew(ids: readonly string[] = [...this.#held.keys()]): Promise<void> {
    if (ids.length === 0) return;
    const since = performance.now();
    await this.#to.ask(async (client) => {
      const stream = await client.leaseClient.leaseKeepAlive();
      const open = new Set(ids);
      try {
        await new Promise<void>((resolve, reject) => {
          const timer = setTimeout(() => {
            reject(new GRPCUnavailableError("no answer to the renewal of leases"));
          }, 5000);
          stream.on("error", (error) => {
            reject(castGrpcError(error));
          });
          stream.on("end", () => {
            reject(new GRPCUnavailableError("the renewal of leases ended"));
          });
          stream.on("data", ({ ID, TTL }) => {
            const held = this.#held.get(ID);
            if (TTL === "0") this.hasLost = true;
            else if (held !== undefined) held.since = since;
            open.delete(ID);
            if (open.size > 0) return;
            clearTimeout(timer);
            resolve();
          });
          for (const ID of ids) stream.write({ ID });
        });
      } finally {
        stream.cancel();
      }
    });
  }

  /** Stops renewing. */
  close(): void {
    clearInterval(this.#timer);
  }
}
