/** One end of a move: an etcd of one or more members, asked through whichever of them answers. */

import { setTimeout as sleep } from "node:timers/promises";
import { InterceptingCall, type Interceptor } from "@grpc/grpc-js";
import { noop } from "cockatiel";
import {
  Etcd3,
  isRecoverableError,
  type IKeyValue,
  type IOptions,
  type IRangeResponse,
} from "etcd3";

/** An etcd's endpoints and credentials. */
export interface Access {
  /** `https://10.0.0.4:2379` and so on, of one cluster. */
  readonly endpoints: readonly string[];
  readonly credentials?: IOptions["credentials"];
  readonly auth?: IOptions["auth"];
}

/** Milliseconds for one attempt, and for all attempts of a call: longer than an election. */
const timeouts = { attempt: 15_000, call: 60_000 };

/** First and last byte string of a range that has all keys. */
const everything = Buffer.of(0);

/** The agents' own keys, which are not moved, and the first key after them. */
const own = { first: Buffer.from("etcd-cluster/"), behind: Buffer.from("etcd-cluster0") };

/** Keys from the first one up to, but without, the end. */
interface KeyRange {
  readonly key: Buffer;
  readonly range_end: Buffer;
}

/** All keys but the agents' own, as etcd's ranges. */
const ranges = [
  { key: everything, range_end: own.first },
  { key: own.behind, range_end: everything },
] as const;

/** Whether a key is the agents' own. */
export const isOwn = (key: Buffer): boolean => key.subarray(0, own.first.length).equals(own.first);

/** Makes a member without a leader return an error, instead of stale data or nothing. */
const requireLeader: Interceptor = (options, next) =>
  new InterceptingCall(next(options), {
    start: (metadata, listener, start) => {
      metadata.set("hasleader", "true");
      start(metadata, listener);
    },
  });

/** An etcd's clients, one for each endpoint; the one that answers is asked until it fails. */
export class Etcd {
  readonly #clients: readonly Etcd3[];
  readonly #signal: AbortSignal;
  #at = 0;

  /** @param signal aborts calls in progress */
  constructor({ endpoints, credentials, auth }: Access, signal: AbortSignal) {
    this.#signal = signal;
    this.#clients = endpoints.map(
      (hosts) =>
        new Etcd3({
          hosts,
          ...(credentials === undefined ? {} : { credentials }),
          ...(auth === undefined ? {} : { auth }),
          // The library would repeat writes, and avoid a member for 5 s after three failures.
          faultHandling: { global: noop, host: () => noop },
          defaultCallOptions: ({ isStream }) => ({
            interceptors: [requireLeader],
            ...(isStream ? {} : { deadline: Date.now() + timeouts.attempt }),
          }),
          grpcOptions: {
            "grpc.max_receive_message_length": -1,
            "grpc.keepalive_time_ms": 10_000,
            "grpc.keepalive_timeout_ms": 5000,
            "grpc.initial_reconnect_backoff_ms": 100,
            "grpc.max_reconnect_backoff_ms": 1000,
          },
        }),
    );
  }

  /** Ends all connections. */
  close(): void {
    for (const client of this.#clients) client.close();
  }

  /** Retries until there is an answer; for idempotent calls only. */
  async ask<T>(
    question: (client: Etcd3) => Promise<T>,
    signal: AbortSignal = this.#signal,
  ): Promise<T> {
    const end = performance.now() + timeouts.call;
    for (;;) {
      signal.throwIfAborted();
      const client = this.#clients[this.#at % this.#clients.length];
      if (client === undefined) throw new Error("there is no endpoint");
      try {
        return await question(client);
      } catch (error) {
        if (!isPassing(error) || performance.now() > end) throw error;
        this.#at += 1;
        await sleep(200, undefined, { signal });
      }
    }
  }

  /** The newest revision, confirmed by a quorum. */
  async revision(): Promise<bigint> {
    const { header } = await this.ask(async (client) => client.kv.range({ key: own.first }));
    return BigInt(header.revision);
  }

  /** Number of keys, now or at a revision. */
  async count(revision = 0n): Promise<number> {
    const answers = await Promise.all(
      ranges.map(async (range) =>
        this.ask(async (client) =>
          client.kv.range({ ...range, count_only: true, revision: revision.toString() }),
        ),
      ),
    );
    return answers.reduce((sum, { count }) => sum + Number(count), 0);
  }

  /** All keys in their order, in pages, now or at a revision. The next page is on its way while one is being used. */
  async *pages(
    revision = 0n,
    within: readonly KeyRange[] = ranges,
  ): AsyncGenerator<readonly IKeyValue[], undefined> {
    let limit = firstPage;
    const page = (key: Buffer, range_end: Buffer): Promise<IRangeResponse> => {
      const answer = this.ask(async (client) =>
        client.kv.range({ key, range_end, limit, revision: revision.toString() }),
      );
      // It may fail before it is waited for, or not be waited for at all.
      answer.catch(() => undefined);
      return answer;
    };
    for (const { key, range_end } of within) {
      let next: Promise<IRangeResponse> | undefined = page(key, range_end);
      while (next !== undefined) {
        const answer: IRangeResponse = await next;
        const { kvs } = answer;
        const last: IKeyValue | undefined = kvs.at(-1);
        const size = kvs.reduce((sum, kv) => sum + kv.key.length + kv.value.length, 1);
        limit = Math.max(1, Math.min(mostKeys, Math.floor((kvs.length * pageBytes) / size)));
        next =
          answer.more && last !== undefined
            ? page(Buffer.concat([last.key, everything]), range_end)
            : undefined;
        yield kvs;
      }
    }
  }
}

/** Number of keys in the first page. Later pages aim at a size in bytes, estimated from the last keys. */
const firstPage = 100;
const mostKeys = 5000;
const pageBytes = 2 * 2 ** 20;

/** Whether another attempt may do better: no member, no leader, no answer in time. */
export function isPassing(error: unknown): boolean {
  return error instanceof Error && isRecoverableError(error);
}

/** Whether etcd has dropped the history that was asked for. */
export function isCompacted(error: unknown): boolean {
  return error instanceof Error && error.message.includes("has been compacted");
}
