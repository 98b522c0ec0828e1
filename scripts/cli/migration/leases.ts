/**
 * Copies leases to the destination with the same ids, so that clients can keep renewing them. The
 * copies are kept alive until the migration ends; the source decides when a lease expires, and its
 * deletions are copied.
 */

import {
  castGrpcError,
  EtcdLeaseInvalidError,
  GRPCUnavailableError,
  type ILeaseGrantResponse,
} from "etcd3";
import pMap from "p-map";
import { sampleNames } from "../../../components/contract/api/migrationData.ts";
import { etcdCallsAtOnce, errorMatches, type FailoverEtcdClient } from "./failoverClient.ts";
import { formatCountWithExamples } from "./format.ts";

/**
 * TTL for the copy of a lease that has already expired at the source; its keys are deleted soon.
 */
const expiredLeaseTtlSeconds = 5;

/** etcd's minimum lease TTL is 1.5 election timeouts; this is its value at our longest timeout. */
const minLeaseTtlSeconds = 8;

/** Whether a granted TTL equals the requested one, or was rounded up to etcd's minimum. */
function isEquivalentTtl(wanted: number, granted: number): boolean {
  return granted >= wanted && granted <= Math.max(wanted, minLeaseTtlSeconds);
}

interface MirroredLease {
  readonly seconds: number;
  readonly isLonger: boolean;
  /** When the lease was last renewed, by `performance.now()`. */
  since: number;
}

/** Remembers when a run has granted each lease, which proves that the lease did not exist then. */
export class LeaseGrantLog {
  readonly #revisions = new Map<string, Promise<bigint>>();

  add(id: string, grant: Promise<ILeaseGrantResponse>): void {
    const earlier = this.#revisions.get(id) ?? 0n;
    this.#revisions.set(
      id,
      grant.then(
        ({ header }) => BigInt(header.revision),
        () => earlier,
      ),
    );
  }

  /** Waits for a grant that is under way. */
  async wasGrantedSince(id: string, revision: bigint): Promise<boolean> {
    return ((await this.#revisions.get(id)) ?? 0n) >= revision;
  }
}

export class LeaseMirror {
  readonly #from: FailoverEtcdClient;
  readonly #to: FailoverEtcdClient;
  readonly #grants: LeaseGrantLog;
  readonly #held = new Map<string, MirroredLease>();
  readonly #timer: NodeJS.Timeout;
  #renewing: Promise<void> | undefined;
  /** Whether a lease has expired at the destination, which deleted its keys there. */
  hasLost = false;

  constructor(from: FailoverEtcdClient, to: FailoverEtcdClient, grants: LeaseGrantLog) {
    this.#grants = grants;
    this.#from = from;
    this.#to = to;
    this.#timer = setInterval(() => {
      const now = performance.now();
      const due = [...this.#held].filter(([, held]) => now - held.since > held.seconds * 300);
      if (due.length === 0 || this.#renewing !== undefined) return;
      this.#renewing = this.renew(due.map(([id]) => id))
        // Ignore a failed renewal: the timer retries in 250 ms.
        .catch(() => undefined)
        .finally(() => {
          this.#renewing = undefined;
        });
    }, 250);
  }

  /** Grants the leases that the destination lacks. The id "0" means no lease. */
  async grantMissing(ids: readonly string[]): Promise<void> {
    const missing = [...new Set(ids)].filter((id) => id !== "0" && !this.#held.has(id));
    await pMap(
      missing,
      async (id) => {
        await this.#grant(id, (await this.#from.leaseSeconds(id)) || expiredLeaseTtlSeconds);
      },
      { concurrency: etcdCallsAtOnce },
    );
  }

  /**
   * Makes the destination's leases equal to the source's, with or without keys. Leases have to be
   * polled, because a watch does not report them.
   *
   * @param catchUp copies the source's changes up to now, so that an expired lease has no keys left
   */
  async synchronize(catchUp: () => Promise<void>): Promise<void> {
    const [wanted, there] = await Promise.all([this.#from.leases(), this.#to.leases()]);
    const [isWanted, isThere] = [new Set(wanted), new Set(there)];
    for (const id of [...this.#held.keys()].filter((each) => !isThere.has(each))) {
      this.hasLost = true;
      // Forget the lease so that it is granted again: comparing keys cannot detect an empty lease.
      this.#held.delete(id);
    }
    await this.grantMissing(wanted);
    await catchUp();
    const ended = there.filter((id) => !isWanted.has(id));
    if (ended.length === 0) return;
    const ofAgents = new Set((await this.#to.ownKeys()).map(({ lease }) => lease));
    await pMap(
      ended.filter((id) => !ofAgents.has(id)),
      async (id) => this.#revoke(id),
      { concurrency: etcdCallsAtOnce },
    );
  }

  /** Number of leases whose TTL the destination rounded up to its minimum. */
  get lengthened(): number {
    return [...this.#held.values()].filter(({ isLonger }) => isLonger).length;
  }

  async #grant(ID: string, TTL: number, isRepeat = false): Promise<void> {
    const since = performance.now();
    const hold = (seconds: number): unknown =>
      this.#held.set(ID, { seconds, since, isLonger: seconds > TTL });
    try {
      const grant = this.#to.ask(async (client) => client.leaseClient.leaseGrant({ ID, TTL }));
      this.#grants.add(ID, grant);
      hold(Number((await grant).TTL));
    } catch (error) {
      // An earlier run, or a retried request, has granted this lease already. It may expire soon.
      if (!errorMatches(error, /lease already exists/)) throw error;
      const seconds = await this.#to.leaseSeconds(ID);
      if (isEquivalentTtl(TTL, seconds)) {
        hold(seconds);
        await this.renew([ID]);
      } else if (isRepeat) {
        const id = BigInt(ID).toString(16);
        throw new Error(`a client keeps granting lease ${id} at the new etcd: stop it`, {
          cause: error,
        });
      } else {
        await this.#revoke(ID);
        await this.#grant(ID, TTL, true);
      }
    }
  }

  async #revoke(ID: string): Promise<void> {
    this.#held.delete(ID);
    try {
      await this.#to.ask(async (client) => client.leaseClient.leaseRevoke({ ID }));
    } catch (error) {
      if (!(error instanceof EtcdLeaseInvalidError)) throw error;
    }
  }

  /** Sends a keep-alive for the given leases, by default for all. */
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
            if (held !== undefined && TTL === "0") this.hasLost = true;
            else if (held !== undefined) held.since = since;
            timer.refresh();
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

/** A lease's id and its granted TTL. */
export interface GrantedLease {
  readonly id: string;
  readonly seconds: number;
}

/** Throws if a lease has a different TTL in this etcd. Returns the leases that are missing. */
export async function verifyLeaseTtls(
  etcd: FailoverEtcdClient,
  wanted: readonly GrantedLease[],
): Promise<GrantedLease[]> {
  const all = await pMap(
    wanted,
    async (lease) => ({
      lease,
      granted: await etcd.leaseSeconds(lease.id),
    }),
    { concurrency: etcdCallsAtOnce },
  );
  const wrong = all.filter(
    ({ lease, granted }) => granted > 0 && !isEquivalentTtl(lease.seconds, granted),
  );
  if (wrong.length > 0) {
    const ids = sampleNames(wrong.map(({ lease }) => BigInt(lease.id).toString(16)));
    throw new Error(
      `granted for another time than in the old etcd: ${formatCountWithExamples(ids, "lease")}`,
    );
  }
  return all.flatMap(({ lease, granted }) => (granted === 0 ? [lease] : []));
}
