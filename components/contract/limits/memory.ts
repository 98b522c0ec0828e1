/** How a member's memory is divided. The agent configures etcd by it, and the preview warns by it. */

export interface EtcdMemorySettings {
  readonly snapshotCount: number;
  readonly snapshotCatchupEntries: number;
  readonly limitMiB: number;
}

export const minRaftEntries = 10;

/** etcd's defaults since 3.6. An upgrade to 3.7 relies on a snapshot within this count. */
export const maxSnapshotCount = 10_000;
const defaultCatchupEntries = 5000;

/** Set aside for the operating system, the agent and a backup. */
const reservedMiB = 384;

/** Since 3.6, etcd trims its log in memory after this many entries; 3.5 only at a snapshot. */
const entriesPerTrim = 100;

const burstableSizes = ["nano", "micro", "small", "medium", "large", "xlarge", "2xlarge"];
const mibPerVcpuByFamily: Readonly<Record<string, number>> = { c: 2048, m: 4096, r: 8192 };

/**
 * An instance type's memory by its name, for the families t, c, m and r; otherwise undefined. A few
 * types, such as c5n, have more.
 */
export function estimateInstanceMemoryMiB(type: string): number | undefined {
  const [, family = "", size = ""] = /^([tcmr])\d[a-z-]*\.(\w+)$/.exec(type) ?? [];
  if (family === "t") {
    return burstableSizes.includes(size) ? 512 * 2 ** burstableSizes.indexOf(size) : undefined;
  }
  const multiple = /^(\d*)xlarge$/.exec(size)?.[1];
  const vcpus =
    multiple === undefined ? ["medium", "large"].indexOf(size) + 1 : 4 * Number(multiple || 1);
  const mibPerVcpu = mibPerVcpuByFamily[family];
  return mibPerVcpu === undefined || vcpus === 0 ? undefined : vcpus * mibPerVcpu;
}

export function computeEtcdBudgetMiB(machineMiB: number): number {
  return Math.max(machineMiB - reservedMiB, machineMiB / 4);
}

/**
 * etcd limits its log in memory by entries, not by bytes, so the counts assume that every entry is
 * the largest request. The log then stays well below Go's limit, at which the garbage collector
 * would take up to half of the CPU.
 */
export function deriveEtcdMemorySettings(
  machineMiB: number,
  maxRequestMiB: number,
  isEtcd35 = false,
): EtcdMemorySettings {
  const budgetMiB = computeEtcdBudgetMiB(machineMiB);
  const clampEntries = (count: number, most: number): number =>
    Math.max(minRaftEntries, Math.min(Math.floor(count), most));
  const entries = (0.55 * budgetMiB) / maxRequestMiB;
  const catchup = clampEntries(budgetMiB / 3 / maxRequestMiB, defaultCatchupEntries);
  // A starting etcd holds all entries since its snapshot. A running one holds the catch-up entries
  // and those since the last trim. Snapshots cost throughput, so they are as rare as both allow.
  const isTrimmedInTime = !isEtcd35 && catchup + entriesPerTrim <= entries;
  return {
    snapshotCount: clampEntries(isTrimmedInTime ? entries : entries - catchup, maxSnapshotCount),
    snapshotCatchupEntries: catchup,
    limitMiB: Math.floor(0.75 * budgetMiB),
  };
}

/** A notice for a database that cannot stay in the page cache, however little memory etcd uses. */
export function describeOversizedDatabase(dbBytes: number, machineMiB: number): string | undefined {
  const dbMiB = Math.round(dbBytes / 2 ** 20);
  return dbMiB > computeEtcdBudgetMiB(machineMiB)
    ? `its database of ${dbMiB} MiB does not fit in memory, so etcd takes minutes to start. Remedy: if \`etcd-cluster usage\` shows few LIVE bytes, compact and defragment, and shorten compaction; otherwise a larger instanceType`
    : undefined;
}

/** Above this, memory counts as low. Garbage alone takes etcd to 75 %. */
export const lowMemoryPercent = 85;

/** The higher of etcd's share of its budget, and the share of all memory that is unavailable. */
export function computeMemoryUsedPercent(facts: {
  readonly machineMiB: number;
  readonly availableMiB: number;
  readonly etcdMiB: number;
}): number {
  const { machineMiB, availableMiB, etcdMiB } = facts;
  const etcdShare = etcdMiB / computeEtcdBudgetMiB(machineMiB);
  return Math.round(100 * Math.max(etcdShare, 1 - availableMiB / machineMiB));
}
