/**
 * Warns of settings that the instance type has too little memory for. They are not refused, because
 * running clusters may have them. docs/memory.md has the reasons for the limits.
 */

import {
  computeEtcdBudgetMiB,
  deriveEtcdMemorySettings,
  estimateInstanceMemoryMiB,
} from "../../contract/limits/memory.ts";
import type { ResolvedClusterOptions } from "./options.ts";

/** At 1,000 writes a second, this is a delay of one default heartbeat. */
const fewCatchupEntries = 100;

/** etcd takes 50 to 90 MiB under small writes, and collects garbage without pause near its limit. */
const lowLimitMiB = 96;

function listOverrideWarnings(options: ResolvedClusterOptions, machineMiB: number): string[] {
  const { instanceType, maxRequestMiB, etcdMemory } = options;
  const budgetMiB = computeEtcdBudgetMiB(machineMiB);
  const warnings = (["snapshotCount", "snapshotCatchupEntries"] as const).flatMap((field) => {
    const entries = etcdMemory[field] ?? 0;
    return entries * maxRequestMiB > budgetMiB
      ? `etcdMemory.${field} is ${entries}, so writes of ${Math.floor((1024 * budgetMiB) / entries)} KiB can exhaust the memory of ${instanceType}: all members hold the same writes, and run out together. Lower it, unless your writes are much smaller.`
      : [];
  });
  const { limitMiB = 0 } = etcdMemory;
  if (limitMiB !== 0 && (limitMiB < lowLimitMiB || limitMiB > budgetMiB)) {
    warnings.push(
      `etcdMemory.limitMiB is ${limitMiB}, but ${instanceType} needs ${lowLimitMiB} to ${budgetMiB}: with less, etcd spends half of the CPU on garbage collection, and with more it can run out of memory. Choose a value in that range, or remove it.`,
    );
  }
  return warnings;
}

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
  return [...warnings, ...listOverrideWarnings(options, machineMiB)];
}
