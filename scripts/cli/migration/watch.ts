/** Watches all keys of an etcd, from a given revision on. */

import {
  castGrpcError,
  GRPCUnavailableError,
  type Etcd3,
  type IDuplexStream,
  type IEvent,
  type IKeyValue,
  type IWatchResponse,
} from "etcd3";
import { isTransientEtcdError, type FailoverEtcdClient } from "./failoverClient.ts";
import type { KeyWrite } from "./changes.ts";

interface WatchedChange extends KeyWrite {
  /** A deleted key's lease and last revision; only with `readsDeletedKeys`. */
  readonly deleted?: Pick<IKeyValue, "lease" | "mod_revision"> | undefined;
}

/** The key changes of one etcd revision. */
export interface WatchedRevision {
  readonly revision: bigint;
  readonly changes: WatchedChange[];
}

/** etcd3's type omits `pause` and `resume`, although the object is a Node stream. */
type PausableWatchStream = IDuplexStream<unknown, IWatchResponse> & {
  pause(): unknown;
  resume(): unknown;
};

const watchCreateTimeoutMs = 15_000;

/** Memory limit for buffered watch events; beyond it the stream is paused. */
const maxWatchBufferBytes = 64 * 2 ** 20;

/** `next` returns about this much at most, so that its caller soon gets control back. */
const maxWatchBatchBytes = 2 * 2 ** 20;

/** Estimated memory overhead of one buffered change, in addition to its key and value. */
const watchEventOverheadBytes = 600;

const estimateMemoryBytes = ({ key, value }: KeyWrite): number =>
  key.length + (value?.length ?? 0) + watchEventOverheadBytes;

const allKeysBound = Buffer.of(0);

/** A watch of all keys that survives the loss of a member. */
export class AllKeysWatch {
  readonly #etcd: FailoverEtcdClient;
  readonly #readsDeletedKeys: boolean;
  #after: bigint;
  #stream: PausableWatchStream | undefined;
  readonly #waiting: WatchedRevision[] = [];
  #waitingBytes = 0;
  #failure: Error | undefined;
  #wake = (): void => undefined;

  /** @param after the watch starts at the revision after this one */
  constructor(etcd: FailoverEtcdClient, after: bigint, { readsDeletedKeys = false } = {}) {
    this.#readsDeletedKeys = readsDeletedKeys;
    this.#etcd = etcd;
    this.#after = after;
  }

  /** Returns the next commits; if there are none, waits up to `milliseconds`. */
  async next(milliseconds: number): Promise<readonly WatchedRevision[]> {
    await this.open();
    if (this.#waiting.length === 0 && this.#failure === undefined) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, milliseconds);
        this.#wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    let [count, bytes] = [0, 0];
    for (const { changes } of this.#waiting) {
      if (bytes >= maxWatchBatchBytes) break;
      for (const change of changes) bytes += estimateMemoryBytes(change);
      count += 1;
    }
    const commits = this.#waiting.splice(0, count);
    this.#waitingBytes -= bytes;
    if (this.#waitingBytes <= maxWatchBufferBytes) this.#stream?.resume();
    if (commits.length === 0 && this.#failure !== undefined) {
      const failure = this.#failure;
      this.close();
      // Rethrow through the client, which records the endpoint for the error message.
      if (!isTransientEtcdError(failure)) await this.#etcd.ask(async () => Promise.reject(failure));
    }
    return commits;
  }

  close(): void {
    this.#stream?.cancel();
    this.#stream = undefined;
    this.#failure = undefined;
  }

  /** Starts the watch; `next` returns all commits from now on, even if it is called much later. */
  async open(): Promise<void> {
    if (this.#stream !== undefined) return;
    const openStream = async (client: Etcd3): Promise<void> => {
      const stream = (await client.watchClient.watch()) as PausableWatchStream;
      try {
        await this.#begin(stream);
      } catch (error) {
        stream.cancel();
        throw error;
      }
    };
    await this.#etcd.ask(openStream, undefined, { opensStream: true });
  }

  /** Requests all later revisions; returns when the member has confirmed the watch. */
  async #begin(stream: PausableWatchStream): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(() => {
        reject(new GRPCUnavailableError("no answer to a watch"));
      }, watchCreateTimeoutMs);
      const fail = (error: Error): void => {
        clearTimeout(timer);
        reject(error);
        if (this.#stream !== stream) return;
        this.#failure ??= error;
        this.#wake();
      };
      stream.on("error", (error) => {
        fail(castGrpcError(error));
      });
      stream.on("end", () => {
        fail(new GRPCUnavailableError("the watch ended"));
      });
      let unfinished: IEvent[] = [];
      stream.on("data", (message) => {
        if (message.created && message.canceled) fail(createWatchCancelError(message));
        else if (message.created) {
          clearTimeout(timer);
          this.#stream = stream;
          resolve();
        }
        // An abandoned stream may still deliver messages.
        if (this.#stream !== stream) return;
        // A fragment may end in the middle of a commit. Take the commits before that one: on a
        // slow link, the connection may not last until the last fragment.
        const events = unfinished.concat(message.events);
        const last = message.fragment ? events.at(-1)?.kv.mod_revision : undefined;
        unfinished = events.filter(({ kv }) => kv.mod_revision === last);
        this.#take(events.slice(0, events.length - unfinished.length));
        if (message.canceled) fail(createWatchCancelError(message));
        if (this.#waitingBytes > maxWatchBufferBytes) stream.pause();
      });
      const start_revision = (this.#after + 1n).toString();
      stream.write({
        create_request: {
          key: allKeysBound,
          range_end: allKeysBound,
          start_revision,
          fragment: true,
          prev_kv: this.#readsDeletedKeys,
        },
      });
    });
  }

  #take(events: readonly IEvent[]): void {
    for (const { type, kv, prev_kv } of events) {
      const revision = BigInt(kv.mod_revision);
      const before = prev_kv as IKeyValue | null;
      const deleted = before
        ? { lease: before.lease, mod_revision: before.mod_revision }
        : undefined;
      const change = type === "Put" ? kv : { key: kv.key, value: undefined, lease: "0", deleted };
      const last = this.#waiting.at(-1);
      if (last?.revision === revision) last.changes.push(change);
      else this.#waiting.push({ revision, changes: [change] });
      this.#after = revision;
      this.#waitingBytes += estimateMemoryBytes(change);
    }
    if (events.length > 0) this.#wake();
  }
}

function createWatchCancelError({ compact_revision, cancel_reason }: IWatchResponse): Error {
  return compact_revision === "0"
    ? new Error(`the watch was refused: ${cancel_reason}`)
    : new Error(`the history up to revision ${compact_revision} has been compacted`);
}

const maxWatchSilenceMs = 60_000;

/** Reads the changes of past revisions. Throws etcd's error if any of them may be compacted. */
export async function* readRevisions(
  etcd: FailoverEtcdClient,
  { after, upTo }: { readonly after: bigint; readonly upTo: bigint },
  options: { readonly readsDeletedKeys?: boolean } = {},
): AsyncGenerator<WatchedRevision> {
  // This read fails after a compaction at the watch's first revision, whose deletions may be gone.
  await etcd.readKeys([allKeysBound], after);
  const watch = new AllKeysWatch(etcd, after, options);
  try {
    for (let at = after, lastEventAt = performance.now(); at < upTo;) {
      for (const commit of await watch.next(200)) {
        [at, lastEventAt] = [commit.revision, performance.now()];
        if (at <= upTo) yield commit;
      }
      if (performance.now() - lastEventAt > maxWatchSilenceMs) {
        throw new Error(
          `etcd's watch reports no change after revision ${at}, although it is at ${upTo}: run this again`,
        );
      }
    }
  } finally {
    watch.close();
  }
}
