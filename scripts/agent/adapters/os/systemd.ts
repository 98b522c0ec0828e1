/**
 * Starts and stops etcd through systemd. etcd.service needs the permit, a file in memory that a
 * reboot removes.
 */

import { appendFile, readFile, rm } from "node:fs/promises";

import {
  etcdDataPasses,
  scaleTimeoutSeconds,
} from "../../../../components/contract/limits/dataTimeout.ts";
import { writeFileDurably, readFileSize } from "./files.ts";
import { paths } from "./paths.ts";
import { ProgramFailed, runOrThrow, runProgram } from "./process.ts";

/** systemd's ActiveState of etcd.service. */
export type ServiceState =
  "active" | "activating" | "deactivating" | "failed" | "inactive" | "unknown";

/** The state of etcd.service and its process. */
export interface EtcdServiceStatus {
  readonly state: ServiceState;
  /** How often systemd has restarted etcd since the last requested start. */
  readonly restarts: number;
  /** Process id, 0 without one. */
  readonly pid: number;
}

const knownServiceStates: readonly string[] = [
  "active",
  "activating",
  "deactivating",
  "failed",
  "inactive",
] satisfies ServiceState[];

async function queryEtcdService(): Promise<EtcdServiceStatus> {
  const { stdout } = await runProgram("systemctl", [
    "show",
    "--property=ActiveState,NRestarts,MainPID",
    "etcd.service",
  ]);
  const value = (name: string): string =>
    new RegExp(`^${name}=(.*)$`, "m").exec(stdout)?.[1]?.trim() ?? "";
  const state = value("ActiveState");
  return {
    state: knownServiceStates.includes(state) ? (state as ServiceState) : "unknown",
    restarts: Number(value("NRestarts")) || 0,
    pid: Number(value("MainPID")) || 0,
  };
}

/** How long systemd's answer is cached, provided that etcd's process still exists. */
const serviceCacheMs = 30_000;

/**
 * Polls the state of etcd.service cheaply. While the active process still exists, systemd is not
 * queried again, because that is the most expensive part of a poll.
 */
export class EtcdServiceWatch {
  readonly #ask: () => Promise<EtcdServiceStatus>;
  #last:
    | { readonly service: EtcdServiceStatus; readonly started: string; readonly at: number }
    | undefined;

  constructor(query: () => Promise<EtcdServiceStatus> = queryEtcdService) {
    this.#ask = query;
  }

  async look(): Promise<EtcdServiceStatus> {
    const last = this.#last;
    if (
      last !== undefined &&
      performance.now() - last.at < serviceCacheMs &&
      (await readProcessStartTime(last.service.pid)) === last.started
    ) {
      return last.service;
    }
    const service = await this.#ask();
    const started =
      service.state === "active" ? await readProcessStartTime(service.pid) : undefined;
    this.#last = started === undefined ? undefined : { service, started, at: performance.now() };
    return service;
  }
}

/**
 * When a process started, in ticks since the machine's start: together with the process id, this is
 * unique. Undefined when the process is gone.
 */
async function readProcessStartTime(pid: number): Promise<string | undefined> {
  const text = await readFile(`/proc/${pid}/stat`, "utf8").catch(() => undefined);
  // The process name may contain anything, so split after it: first the state, and 19 fields later
  // the start time. A zombie counts as gone.
  const fields = text?.slice(text.lastIndexOf(")") + 2).split(" ");
  return fields === undefined || fields[0] === "Z" ? undefined : fields[19];
}

/**
 * Milliseconds over which restarts are counted, not including the time that etcd takes to start.
 */
const restartWindowMs = 45_000;

/** Distinguishes an etcd that keeps crashing from one that stops now and then. */
export class RecentRestartCounter {
  /** When each of systemd's counts was last seen, by `#clockMs`. */
  readonly #seenAt = new Map<number, number>();
  /**
   * A clock that pauses while etcd starts: with a large database, each attempt can take minutes.
   */
  #clockMs = 0;
  #lookedAt = performance.now();

  /** Number of recent restarts, as far as this process has seen them. */
  recent({ state, restarts }: EtcdServiceStatus): number {
    const now = performance.now();
    if (state !== "activating") this.#clockMs += now - this.#lookedAt;
    this.#lookedAt = now;
    this.#seenAt.set(restarts, this.#clockMs);
    for (const [count, at] of this.#seenAt) {
      // systemd resets its count when etcd is started by hand.
      if (count > restarts || this.#clockMs - at >= restartWindowMs) this.#seenAt.delete(count);
    }
    return restarts - Math.min(...this.#seenAt.keys());
  }
}

export async function queryEtcdServiceState(): Promise<ServiceState> {
  return (await queryEtcdService()).state;
}

/**
 * Permits etcd to run, and starts it, or restarts it with other settings. Does not wait: the first
 * member of a cluster is ready only when a second one is.
 */
export async function startEtcd(): Promise<void> {
  await writeFileDurably(paths.permit, "");
  await runOrThrow("systemctl", ["restart", "--no-block", "etcd.service"]);
}

/**
 * Restarts etcd with new settings, and waits until it has rejoined its cluster. Throws on a
 * timeout.
 */
export async function restartEtcd(): Promise<void> {
  const dbBytes = await readFileSize(paths.database);
  const timeoutSeconds = scaleTimeoutSeconds(120, dbBytes, etcdDataPasses.start);
  try {
    await runOrThrow("systemctl", ["restart", "etcd.service"], { timeoutSeconds });
  } catch (error) {
    // systemctl waits for etcd's quorum, and is killed at the time limit.
    if (!(error instanceof ProgramFailed) || error.ran.code !== -1) throw error;
    const message =
      (await queryEtcdService()).pid === 0
        ? `etcd did not start in ${timeoutSeconds} s; see \`etcd-cluster status\``
        : `etcd started, but did not rejoin its cluster in ${timeoutSeconds} s. It keeps trying. Check that the members reach each other on port 2380: \`etcd-cluster runbook member-down\``;
    throw new Error(message, { cause: error });
  }
}

const killArguments = ["kill", "--signal=KILL", "--kill-whom=main", "etcd.service"];

/**
 * Removes the permit and stops etcd. Returns when the process is gone; throws if that is not
 * certain.
 *
 * @param graceMs time after which etcd is killed, which loses no acknowledged write
 */
export async function stopEtcd(graceMs = 60_000): Promise<void> {
  await rm(paths.permit, { force: true });
  const timer = setTimeout(
    () => void runProgram("systemctl", killArguments).catch(() => undefined),
    graceMs,
  );
  try {
    await runOrThrow("systemctl", ["stop", "etcd.service"], { timeoutSeconds: 60 });
  } finally {
    clearTimeout(timer);
  }
  const { state, pid } = await queryEtcdService();
  if ((state !== "inactive" && state !== "failed") || pid !== 0) {
    throw new Error(`etcd was stopped, but systemd reports it as ${state}, process ${pid}`);
  }
}

/** Kills etcd, which systemd then restarts. That end of etcd does not count as a crash. */
export async function killEtcd(): Promise<void> {
  const { stdout } = await runProgram("systemctl", ["show", "-P", "InvocationID", "etcd.service"]);
  await appendFile(paths.killedRuns, stdout).catch(() => undefined);
  await runOrThrow("systemctl", killArguments);
}

/** Ids of etcd's user and group. */
export async function lookUpEtcdUser(): Promise<{ uid: number; gid: number }> {
  const [, , uid, gid] = (await runOrThrow("getent", ["passwd", "etcd"])).split(":");
  return { uid: Number(uid), gid: Number(gid) };
}
