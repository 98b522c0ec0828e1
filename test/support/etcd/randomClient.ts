/**
 * A client that sends seeded random requests to etcd, and remembers what it saw at each revision.
 */

import type { EtcdProcesses, Member } from "./etcdProcesses.ts";

/** The same numbers for the same seed. */
export function createSeededRandom(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) & 0x7fffffff;
    return (state >>> 8) % below;
  };
}

/** What clients saw: each key with its value and lease, and the leases. */
export interface Seen {
  readonly keys: Readonly<Record<string, string>>;
  readonly leases: readonly string[];
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");

/**
 * `act` sends one request; `look` reads everything into `seen`, and returns the revision.
 *
 * @param version the oldest etcd that gets the requests. Before 3.7, only a nested read makes every
 * member and every replay refuse its transaction
 */
export function createRandomClient(
  etcd: EtcdProcesses,
  pick: (below: number) => number,
  version = "3.5",
) {
  /** By revision; the last thing that clients saw at each. */
  const seen = new Map<number, Seen>();

  const look = async (member: Member): Promise<number> => {
    const all = (await etcd.call(member, "kv/range", { key: "AA==", range_end: "AA==" })) as {
      readonly header: { readonly revision: string };
      readonly kvs?: {
        readonly key: string;
        readonly value?: string;
        readonly lease?: string;
      }[];
    };
    const { leases = [] } = (await etcd.call(member, "lease/leases", {})) as {
      readonly leases?: { readonly ID: string }[];
    };
    const revision = Number(all.header.revision);
    const keys = (all.kvs ?? []).map(({ key, value = "", lease = "0" }) => [
      Buffer.from(key, "base64").toString(),
      `${Buffer.from(value, "base64").toString()} ${lease}`,
    ]);
    const ids = leases.map(({ ID }) => ID).sort();
    seen.set(revision, {
      keys: Object.fromEntries(keys) as Record<string, string>,
      leases: ids,
    });
    return revision;
  };

  /**
   * One request of a client. Few keys and values, so that many requests could have made the same
   * revision.
   */
  const act = async (member: Member, leases: string[]): Promise<void> => {
    const key = base64(`key-${pick(4)}`);
    const value = base64(`${pick(2)}`);
    const lease = leases[pick(leases.length + 1)];
    const request_put = { key, value, ...(lease === undefined ? {} : { lease }) };
    const compare = [{ key, target: "VALUE", result: "EQUAL", value: base64(`${pick(2)}`) }];
    switch (pick(10)) {
      case 0:
      case 1:
        await etcd.call(member, "kv/put", request_put);
        return;
      case 2:
        await etcd.call(member, "kv/deleterange", { key });
        return;
      case 3:
        await etcd.call(member, "kv/deleterange", { key, range_end: base64("key-3") });
        return;
      case 4:
        leases.push(
          ((await etcd.call(member, "lease/grant", { TTL: "5000" })) as { ID: string }).ID,
        );
        return;
      case 5:
        // It stays in the list: puts with it are refused from now on.
        if (lease !== undefined) await etcd.call(member, "lease/revoke", { ID: lease });
        return;
      case 6:
        await etcd.call(member, "kv/compaction", { revision: String(await look(member)) });
        return;
      case 7: {
        // etcd refuses it if the revision is compacted, or lies in the future.
        const revision = Math.max(1, (await look(member)) + 1 - pick(8));
        const read = { request_range: { key, revision } };
        const isNested = /^3\.[56]\b/.test(version);
        const success = [isNested ? { request_txn: { success: [read] } } : read, { request_put }];
        await etcd.call(member, "kv/txn", { success });
        return;
      }
      default:
        await etcd.call(member, "kv/txn", {
          compare,
          success: [{ request_put }, { request_delete_range: { key: base64("key-9") } }],
          failure: pick(2) === 0 ? [] : [{ request_delete_range: { key } }],
        });
    }
  };

  return { seen, look, act };
}
