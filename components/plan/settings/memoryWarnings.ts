/**
 * Warns of settings that the instance type has too little memory for. They are not refused, because
 * running clusters may have them. docs/memory.md has the reasons for the limits.
 */

import { deriveEtcdMemorySettings, estimateInstanceMemoryMiB } from "../../contract/memory.ts";
import type { ResolvedClusterOptions } from "./options.ts";

/** At 1,000 writes a second, this is a delay of one default heartbeat. */
const fewCatchupEntries = 100;

export function listMemoryWarnings(options: ResolvedClusterOptions): string[] {
  const { instanceType, backendQuotaGiB, maxRequestMiB, etcdMemory } = options;
  const machineMiB = estimateInstanceMemoryMiB(instanceType);
  if (machineMiB === undefined) return [];
  const warnings: string[] = [];
  const carriedGiB = machineMiB / 2 / 1024;
  if (backendQuotaGiB > carriedGiB) {
    warnings.push(
      `backendQuotaGiB is ${backendQuotaGiB}, but ${instanceType} carries a database of ${carriedGiB} GiB, half of its memory: with more, a member can stall for minutes or run out of memory. Lower the quota, or choose an instanceType with ${2 * backendQuotaGiB} GiB before the database grows that far.`,
    );
  }
  const entries = deriveEtcdMemorySettings(machineMiB, maxRequestMiB).snapshotCatchupEntries;
  if (entries < fewCatchupEntries && etcdMemory.snapshotCatchupEntries === undefined) {
    warnings.push(
      `maxRequestMiB is ${maxRequestMiB}, so ${instanceType} keeps only ${entries} writes in memory: a follower that is further behind needs the whole database, and many large requests at once can exhaust the memory. Choose an instanceType with more memory.`,
    );
  }
  return warnings;
}
