/** An etcd client for migrations and reverts, which fails over between endpoints. */

import { setTimeout as sleep } from "node:timers/promises";
import { aborted } from "node:util";
import { InterceptingCall, type Interceptor } from "@grpc/grpc-js";
import { noop } from "cockatiel";
import {
  Etcd3,
  GRPCDeadlineExceededError,
  isRecoverableError,
  type IKeyValue,
  type IOptions,
} from "etcd3";
import pMap from "p-map";
import { agentKeyPrefix } from "../../../components/contract/api/migrationData.ts";
import { NonRetryableError, withRetries } from "../../../components/contract/util/retry.ts";
import {
  createScanCursor,
  advanceScanCursor,
  getNextPageRange,
  shrinkScanPage,
  type KeyScanCursor,
  type EtcdKeyRange,
} from "./paging.ts";
import { setClientTls, type TlsCredentials } from "./trust.ts";
import { isLoopbackHost } from "../aws/proxyVariables.ts";

export interface EtcdConnectionConfig {
  /** Client URLs of one cluster, such as `https://10.0.0.4:2379`. */
  readonly endpoints: readonly string[];
  readonly credentials?: TlsCredentials;
  readonly auth?: IOptions["auth"];
}

/**
 * Timeouts of a ping, of one attempt, of an attempt over a slow link, and of all attempts of a call.
 * All but the ping's outlast a leader election.
 */
const etcdCallTimeoutsMs = { ping: 5000, attempt: 15_000, slowLink: 120_000, call: 60_000 };

type EtcdCallTimeoutsMs = typeof etcdCallTimeoutsMs;

/**
 * How much etcd may send ahead. grpc-js's default of 64 KiB allows under 1 MB/s at 80 ms. This is the
 * window of an SSH channel; a larger one would mostly make pings wait longer behind a response.
 */
const flowControlWindowBytes = 2 * 2 ** 20;

/** As both start and end of a range, a single zero byte selects all keys in etcd. */
const allKeysBound = Buffer.of(0);

/** The range of keys reserved for the agents, which a migration does not copy. */
const agentKeyRange = {
  first: Buffer.from(agentKeyPrefix),
  behind: Buffer.from(agentKeyPrefix.replace(/\/$/, "0")),
};

/** The largest gRPC response. It bounds memory, and is several times etcd's largest value. */
const maxGrpcResponseBytes = 64 * 2 ** 20;

/** The two key ranges that cover everything except the agents' reserved prefix. */
const clientKeyRanges = [
  { key: allKeysBound, range_end: agentKeyRange.first },
  { key: agentKeyRange.behind, range_end: allKeysBound },
] as const;

export const isAgentKey = (key: Buffer): boolean =>
  key.subarray(0, agentKeyRange.first.length).equals(agentKeyRange.first);

/** Makes a member without a leader return an error, instead of stale data or nothing. */
const requireLeaderInterceptor: Interceptor = (options, next) =>
  new InterceptingCall(next(options), {
    start: (metadata, listener, start) => {
      metadata.set("hasleader", "true");
      start(metadata, listener);
    },
  });

/** Maps each error that an etcd call has thrown to the endpoint that it came from. */
export const endpointByError = new WeakMap<object, string>();

/** Holds one client for each endpoint, and keeps using the one that answers until it fails. */
export class FailoverEtcdClient {
  readonly access: EtcdConnectionConfig;
  readonly #clients: Etcd3[];
  /** A second client for each endpoint that has needed one, with the timeouts for a slow link. */
  readonly #slowLinkClients: Etcd3[] = [];
  /** Clients whose auth token is stale. They stay open, because calls may still be using them. */
  readonly #retired: Etcd3[] = [];
  /** For each endpoint, a number that changes when its connections must not be used again. */
  readonly #connectionIds = new Map<string, number>();
  readonly #signal: AbortSignal;
  readonly #timeoutsMs: EtcdCallTimeoutsMs;
  #at = 0;

  /** @param signal aborts calls in progress */
  constructor(access: EtcdConnectionConfig, signal: AbortSignal, timeoutsMs = etcdCallTimeoutsMs) {
    this.access = access;
    this.#signal = signal;
    this.#timeoutsMs = timeoutsMs;
    this.#clients = access.endpoints.map((endpoint) => this.#connect(endpoint));
  }

  #connect(hosts: string, isSlowLink = false): Etcd3 {
    const { credentials, auth } = this.access;
    const { attempt, ping, slowLink } = this.#timeoutsMs;
    const connectionIds = this.#connectionIds;
    const client = new Etcd3({
      hosts,
      ...(auth === undefined ? {} : { auth }),
      // Turn off etcd3's own policy: it repeats writes, and avoids a member for 5 s after 3
      // failures.
      faultHandling: { global: noop, host: () => noop },
      defaultCallOptions: ({ isStream }) => ({
        interceptors: [requireLeaderInterceptor],
        ...(isStream ? {} : { deadline: Date.now() + (isSlowLink ? slowLink : attempt) }),
      }),
      grpcOptions: {
        // After a failure etcd3 opens a new channel, but grpc-js gives channels with equal options
        // the same connection, even one that still waits for a frozen server's handshake.
        get "etcd-cluster.connection_id"(): number {
          return connectionIds.get(hosts) ?? 0;
        },
        "grpc.enable_http_proxy": isLoopbackHost(hosts.replace(/^\w+:\/\/|:\d+$/g, "")) ? 0 : 1,
        "grpc.max_receive_message_length": maxGrpcResponseBytes,
        "grpc-node.flow_control_window": flowControlWindowBytes,
        "grpc.keepalive_time_ms": 10_000,
        "grpc.keepalive_timeout_ms": isSlowLink ? slowLink : ping,
        "grpc.initial_reconnect_backoff_ms": 100,
        "grpc.max_reconnect_backoff_ms": 1000,
      },
    });
    if (credentials !== undefined) setClientTls(client, credentials);
    return client;
  }

  close(): void {
    const clients = [...this.#clients, ...Object.values(this.#slowLinkClients), ...this.#retired];
    for (const client of clients) client.close();
  }

  /** Calls every endpoint once, and uses the first one that answers for later calls. */
  async askEach<T>(operation: (client: Etcd3) => Promise<T>): Promise<PromiseSettledResult<T>[]> {
    const answers = await Promise.allSettled(this.#clients.map(operation));
    this.#at = Math.max(
      0,
      answers.findIndex(({ status }) => status === "fulfilled"),
    );
    return answers;
  }

  /**
   * Retries transient errors on the next endpoint; for idempotent calls only. A timeout may mean a
   * dead connection or a slow link. So every later attempt begins with a small read on a new
   * connection. A call gets more time only after it has timed out where that read was answered.
   *
   * @param opensStream a stream outlives this call, and must notice a dead endpoint in the usual time
   */
  async ask<T>(
    operation: (client: Etcd3, hasTimedOut: boolean) => Promise<T>,
    signal: AbortSignal = this.#signal,
    { opensStream = false } = {},
  ): Promise<T> {
    const { attempt, call, ping } = this.#timeoutsMs;
    const limit = { timeoutSeconds: call / 1000, pauseMs: 200 };
    let [hasTimedOut, isLinkSlow] = [false, false];
    return withRetries({ ...limit, isTransient: isTransientEtcdError, signal }, async () => {
      signal.throwIfAborted();
      const at = this.#at % this.#clients.length;
      const [client, endpoint] = [this.#clients[at], this.access.endpoints[at]];
      if (client === undefined || endpoint === undefined) throw new Error("there is no endpoint");
      const connectionId = this.#connectionIds.get(endpoint) ?? 0;
      let [began, wasProbed] = [performance.now(), false];
      try {
        if (!hasTimedOut || opensStream) return await operation(client, false);
        const chosen = isLinkSlow
          ? (this.#slowLinkClients[at] ??= this.#connect(endpoint, true))
          : client;
        await chosen.kv.range({ key: agentKeyRange.first }, { deadline: Date.now() + attempt });
        [began, wasProbed] = [performance.now(), true];
        const answer = operation(chosen, true);
        return await (isLinkSlow ? this.#awaitSlowCall(answer, signal) : answer);
      } catch (error) {
        if (error === signal.reason || error instanceof NonRetryableError) throw error;
        endpointByError.set(error as object, endpoint);
        if (isStaleTokenError(error) && this.#clients[at] === client) {
          this.#retired.push(...this.#clients.splice(at, 1, this.#connect(endpoint)));
          this.#retired.push(...Object.values(this.#slowLinkClients.splice(0)));
        }
        // Calls that fail together move on by one endpoint, or they could end up at the same again.
        if (isTransientEtcdError(error) && this.#at % this.#clients.length === at) this.#at += 1;
        if (performance.now() - began >= ping) {
          [hasTimedOut, isLinkSlow] = [true, isLinkSlow || wasProbed];
          const current = this.#connectionIds.get(endpoint) ?? 0;
          this.#connectionIds.set(endpoint, Math.max(current, connectionId + 1));
        }
        throw error;
      }
    });
  }

  /** Waits for a call over a slow link. After Ctrl-C it waits no longer than for any other. */
  async #awaitSlowCall<T>(answer: Promise<T>, signal: AbortSignal): Promise<T> {
    const interruption = aborted(signal, answer).then(async () => {
      await sleep(this.#timeoutsMs.attempt, undefined, { ref: false });
      throw signal.reason;
    });
    return Promise.race([answer, interruption]).catch((error: unknown) => {
      if (!(error instanceof GRPCDeadlineExceededError)) throw error;
      throw new NonRetryableError(
        `etcd answers small requests, but a larger one has timed out (${error.message}): run this on a machine with a faster link to it`,
        { cause: error },
      );
    });
  }

  /** The newest revision, confirmed by a quorum. */
  async revision(): Promise<bigint> {
    const { header } = await this.ask(async (client) =>
      client.kv.range({ key: agentKeyRange.first }),
    );
    return BigInt(header.revision);
  }

  /** Number of keys, now or at a revision. */
  async count(revision = 0n): Promise<number> {
    const answers = await Promise.all(
      clientKeyRanges.map(async (range) =>
        this.ask(async (client) =>
          client.kv.range({ ...range, count_only: true, revision: revision.toString() }),
        ),
      ),
    );
    return answers.reduce((sum, { count }) => sum + Number(count), 0);
  }

  /** Reads the given keys in order, now or at a revision, and omits those that do not exist. */
  async readKeys(keys: readonly Buffer[], revision = 0n): Promise<IKeyValue[]> {
    const answers = await pMap(
      keys,
      async (key) =>
        this.ask(async (client) => client.kv.range({ key, revision: revision.toString() })),
      { concurrency: etcdCallsAtOnce },
    );
    return answers.flatMap(({ kvs }) => kvs);
  }

  /** The ids of all leases. */
  async leases(): Promise<string[]> {
    const { leases } = await this.ask(async (client) => {
      // Listing leases is not linearizable, so a linearizable read makes the member catch up first.
      await client.kv.range({ key: agentKeyRange.first });
      return client.leaseClient.leaseLeases();
    });
    return leases.map(({ ID }) => ID);
  }

  /** Returns the lease's granted TTL; 0 if there is no such lease. */
  async leaseSeconds(ID: string): Promise<number> {
    const lease = await this.ask(async (client) => client.leaseClient.leaseTimeToLive({ ID }));
    return Number(lease.grantedTTL);
  }

  /** The keys under the agents' prefix, with their values: `keys_only` omits leases on etcd 3.7. */
  async ownKeys(): Promise<IKeyValue[]> {
    const range = { key: agentKeyRange.first, range_end: agentKeyRange.behind };
    return (await this.ask(async (client) => client.kv.range(range))).kvs;
  }

  /** Yields all keys in sorted pages, now or at a revision, and prefetches the next page. */
  async *pages(
    revision = 0n,
    within: readonly EtcdKeyRange[] = clientKeyRanges,
  ): AsyncGenerator<readonly IKeyValue[], undefined> {
    const begin = (cursor: KeyScanCursor | undefined): Promise<FetchedKeyPage> | undefined => {
      const read = cursor && this.#page(cursor, revision);
      // Avoid an unhandled rejection: a prefetch may fail before it is awaited, or never be
      // awaited.
      read?.catch(() => undefined);
      return read;
    };
    for (const range of within) {
      for (let next = begin(createScanCursor(range)); next !== undefined;) {
        const { kvs, cursor } = await next;
        next = begin(cursor);
        yield kvs;
      }
    }
  }

  async #page(first: KeyScanCursor, revision: bigint): Promise<FetchedKeyPage> {
    let cursor = first;
    try {
      return await this.ask(async (client, hasTimedOut) => {
        if (hasTimedOut) cursor = shrinkScanPage(cursor);
        const request = { ...getNextPageRange(cursor), limit: cursor.limit };
        const began = performance.now();
        const answer = await client.kv.range({ ...request, revision: revision.toString() });
        const next = advanceScanCursor(cursor, answer, performance.now() - began);
        return { kvs: answer.kvs, cursor: next };
      });
    } catch (error) {
      if (!isTooLargeError(error) || cursor.limit === 1) throw error;
      return this.#page(shrinkScanPage(cursor), revision);
    }
  }
}

/** A page of keys, and the cursor for the next page. */
interface FetchedKeyPage {
  readonly kvs: readonly IKeyValue[];
  readonly cursor: KeyScanCursor | undefined;
}

/** How many calls about single keys or leases are sent to etcd at once. */
export const etcdCallsAtOnce = 256;

export function errorMatches(error: unknown, message: RegExp): boolean {
  return error instanceof Error && message.test(error.message);
}

/** Whether etcd or gRPC rejected a request or response for its size. */
export const isTooLargeError = (error: unknown): boolean =>
  errorMatches(error, /request is too large|message larger than max/);

export const isNoSpaceError = (error: unknown): boolean =>
  errorMatches(error, /database space exceeded/);

/** Whether etcd's access control refused the call. Some etcd versions give these errors no code. */
export const isPermissionError = (error: unknown): boolean =>
  errorMatches(error, /permission denied|user name is empty|user name not found|user not found/);

/** Whether the auth token has expired, or is older than the last change of a user or a role. */
const isStaleTokenError = (error: unknown): boolean =>
  errorMatches(error, /revision of auth store is old|invalid auth token/);

/** Whether a retry may succeed: unreachable member, no leader, timeout, or stale auth token. */
export function isTransientEtcdError(error: unknown): boolean {
  const isFinal = isTooLargeError(error) || isNoSpaceError(error) || isPermissionError(error);
  return (
    error instanceof Error && (isRecoverableError(error) || isStaleTokenError(error)) && !isFinal
  );
}

export function isCompactedError(error: unknown): boolean {
  return errorMatches(error, /has been compacted/);
}
