/**
 * Reads disk latencies and leader changes from the plaintext listener of etcd's metrics. etcd
 * counts since its start; CloudWatch gets the difference between two readings. Also reads the quota
 * of any member, and whether it is defragmenting.
 */

import type { IncomingMessage } from "node:http";
import { get } from "node:https";

import { z } from "zod";

import { tcpPorts } from "../../../../components/contract/names/ports.ts";
import { sendHttpRequest } from "../os/http.ts";
import type { ClientTls } from "./client.ts";
import { chooseDialAddress } from "./loopback.ts";
import { isErrno } from "../os/files.ts";

/** Limit on the metrics response; etcd's extensive metrics are a tenth of this. */
const maxMetricsBytes = 4 * 2 ** 20;

const metricsTimeoutMs = 3000;

/**
 * Cumulative counts of a histogram by the upper bounds of its buckets, in seconds; the last bound
 * is infinity (null).
 */
const histogramSchema = z
  .array(z.strictObject({ upTo: z.number().nullable(), count: z.number().min(0) }))
  .max(100);

/** A reading of etcd's counters, which is stored until the next reading. */
export const etcdCountersSchema = z.strictObject({
  /** When etcd started, in seconds since 1970. A restart resets the counts. */
  startedAt: z.number(),
  fsync: histogramSchema,
  commit: histogramSchema,
  leaderChanges: z.number().min(0),
  /** Bytes written to the write-ahead log. */
  logBytes: z.number().min(0).optional(),
});

export type EtcdCounters = z.infer<typeof etcdCountersSchema>;

type Histogram = EtcdCounters["fsync"];

/** Disk latencies and leader changes between two readings of etcd's counters. */
export interface EtcdRates {
  /**
   * 99th percentile of syncing the write-ahead log and of committing the database, milliseconds; 0
   * when neither happened.
   */
  readonly fsyncP99: number;
  readonly commitP99: number;
  /** Leader changes that this member saw. Its own start counts as one. */
  readonly leaderChanges: number;
}

function findMetricValue(name: string, lines: readonly string[]): number {
  const line = lines.find((each) => each.startsWith(`${name} `));
  const value = Number(line?.slice(name.length + 1));
  if (line === undefined || !Number.isFinite(value)) {
    throw new Error(`etcd's metrics have no ${name}`);
  }
  return value;
}

/** Parses the counts in etcd's answer. Throws when one is missing. */
export function parseEtcdCounters(text: string): EtcdCounters {
  const lines = text.split("\n");
  const single = (name: string): number => findMetricValue(name, lines);
  const histogram = (name: string): Histogram => {
    const prefix = `${name}_bucket{le="`;
    const buckets = lines
      .filter((line) => line.startsWith(prefix))
      .map((line) => {
        const [bound = "", count = ""] = line.slice(prefix.length).split('"} ');
        return { upTo: bound === "+Inf" ? null : Number(bound), count: Number(count) };
      });
    if (buckets.at(-1)?.upTo !== null) {
      throw new Error(`etcd's metrics have no ${name}`);
    }
    return buckets;
  };
  const written = "etcd_disk_wal_write_bytes_total";
  return etcdCountersSchema.parse({
    startedAt: single("process_start_time_seconds"),
    fsync: histogram("etcd_disk_wal_fsync_duration_seconds"),
    commit: histogram("etcd_disk_backend_commit_duration_seconds"),
    leaderChanges: single("etcd_server_leader_changes_seen_total"),
    ...(text.includes(`\n${written} `) ? { logBytes: single(written) } : {}),
  });
}

/**
 * The difference between two readings; without an earlier one, or after a restart, the counts since
 * etcd's start.
 */
export function computeEtcdRates(before: EtcdCounters | undefined, now: EtcdCounters): EtcdRates {
  const last = before?.startedAt === now.startedAt ? before : undefined;
  return {
    fsyncP99: estimatePercentileMs(0.99, subtractHistogram(last?.fsync, now.fsync)),
    commitP99: estimatePercentileMs(0.99, subtractHistogram(last?.commit, now.commit)),
    // Without an earlier reading, the leader changes may be old, so none are reported.
    leaderChanges: before === undefined ? 0 : now.leaderChanges - (last?.leaderChanges ?? 0),
  };
}

function subtractHistogram(before: Histogram | undefined, now: Histogram): Histogram {
  return now.map(({ upTo, count }, at) => ({
    upTo,
    count: Math.max(0, count - (before?.[at]?.count ?? 0)),
  }));
}

/**
 * Estimates a percentile in milliseconds as Prometheus does: values are spread evenly inside a
 * bucket, and those above the last bound count as that bound.
 */
function estimatePercentileMs(share: number, buckets: Histogram): number {
  const rank = share * (buckets.at(-1)?.count ?? 0);
  if (rank === 0) {
    return 0;
  }
  let lower = { upTo: 0, count: 0 };
  for (const { upTo, count } of buckets) {
    if (upTo === null) {
      break;
    }
    if (count >= rank) {
      const inside = (rank - lower.count) / (count - lower.count);
      return 1000 * (lower.upTo + (upTo - lower.upTo) * inside);
    }
    lower = { upTo, count };
  }
  return 1000 * lower.upTo;
}

/** Reads the metrics of this machine's etcd. */
export async function readEtcdCounters(address: string): Promise<EtcdCounters> {
  return parseEtcdCounters(await fetchOwnMetrics(address));
}

/** Reads how far this machine's etcd has compacted, and whether it is sending a snapshot. */
export async function readCompactionState(
  address: string,
): Promise<{ readonly compactRevision: bigint; readonly isSnapshotOpen: boolean }> {
  const lines = (await fetchOwnMetrics(address)).split("\n");
  const sumSeries = (series: RegExp): number =>
    lines.reduce((sum, line) => sum + (series.test(line) ? Number(line.split(" ").at(-1)) : 0), 0);
  const toClients =
    sumSeries(/^grpc_server_started_total\{.*grpc_method="Snapshot"/) -
    sumSeries(/^grpc_server_handled_total\{.*grpc_method="Snapshot"/);
  const toPeers = sumSeries(/^etcd_network_snapshot_send_inflights_total\{/);
  // etcd reports -1 before the first compaction.
  const revision = Math.max(0, findMetricValue("etcd_debugging_mvcc_compact_revision", lines));
  return { compactRevision: BigInt(revision), isSnapshotOpen: toClients + toPeers > 0 };
}

/** Reads the auth revision of this machine's etcd. Turning access control on does not change it. */
export async function readAuthRevision(address: string): Promise<string> {
  const lines = (await fetchOwnMetrics(address)).split("\n");
  return String(findMetricValue("etcd_debugging_auth_revision", lines));
}

/** Reads how many more files and sockets this machine's etcd may open. */
export async function readFreeDescriptors(address: string): Promise<number> {
  const lines = (await fetchOwnMetrics(address)).split("\n");
  return findMetricValue("process_max_fds", lines) - findMetricValue("process_open_fds", lines);
}

async function fetchOwnMetrics(address: string): Promise<string> {
  const response = await sendHttpRequest(`http://${address}:${tcpPorts.metrics}/metrics`, {
    signal: AbortSignal.timeout(metricsTimeoutMs),
  });
  const body = await readLimitedBody(response);
  if (response.statusCode !== 200) {
    throw new Error(`etcd's metrics listener answered ${response.statusCode ?? 0}`);
  }
  return body;
}

/**
 * Reads a member's quota in bytes, or finds that it is defragmenting. etcd 3.5 has both in its
 * metrics only, and other members reach those only through the client port.
 */
export async function readBackendQuota(
  address: string,
  { ca, certificate, key }: ClientTls,
): Promise<number | "defragmenting"> {
  const options = {
    ca,
    cert: certificate,
    key,
    agent: false,
    signal: AbortSignal.timeout(metricsTimeoutMs),
  };
  const response = await new Promise<IncomingMessage | undefined>((resolve, reject) => {
    let isConnected = false;
    get(`https://${chooseDialAddress(address)}:${tcpPorts.client}/metrics`, options, resolve)
      .on("socket", (socket) => socket.once("secureConnect", () => (isConnected = true)))
      .on("error", (error) => {
        // A compaction that waits for a defragmentation blocks the metrics, but not the handshake.
        if (isConnected && options.signal.aborted) resolve(undefined);
        else reject(error);
      });
  });
  if (response === undefined) return "defragmenting";
  const lines = (await readLimitedBody(response)).split("\n");
  return lines.includes("etcd_disk_defrag_inflight 1")
    ? "defragmenting"
    : findMetricValue("etcd_server_quota_backend_bytes", lines);
}

/**
 * Whether this machine's etcd lets a local read time out. A refused connection or an error is no
 * timeout. The listener has no TLS, so expired certificates and access control do not matter.
 */
export async function isEtcdUnresponsive(address: string): Promise<boolean> {
  const signal = AbortSignal.timeout(metricsTimeoutMs);
  try {
    const url = `http://${address}:${tcpPorts.metrics}/livez`;
    await readLimitedBody(await sendHttpRequest(url, { signal }));
    return false;
  } catch {
    return signal.aborted;
  }
}

/**
 * Whether this machine's etcd answers a linearizable read. This listener works when certificates
 * have expired. Throws if the agent cannot open a socket.
 */
export async function isEtcdReady(address: string): Promise<boolean> {
  try {
    const url = `http://${address}:${tcpPorts.metrics}/readyz?exclude=data_corruption`;
    const response = await sendHttpRequest(url, { signal: AbortSignal.timeout(metricsTimeoutMs) });
    await readLimitedBody(response);
    return response.statusCode === 200;
  } catch (error) {
    if (isErrno(error, "EMFILE") || isErrno(error, "ENFILE")) throw error;
    return false;
  }
}

async function readLimitedBody(body: AsyncIterable<Uint8Array>): Promise<string> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of body) {
    bytes += part.length;
    if (bytes > maxMetricsBytes) {
      throw new Error(`etcd's metrics are larger than ${maxMetricsBytes} bytes`);
    }
    parts.push(part);
  }
  return Buffer.concat(parts).toString();
}
