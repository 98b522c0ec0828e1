/** The process that prepares a source early, its result, and the sources that were prefetched. */

import type { EarlySource } from "../../../scripts/agent/adapters/volume/earlySource.ts";
import { acting, done, pause } from "../coroutines.ts";
import { positionAt } from "../log.ts";
import { volume } from "./disk.ts";

const findProcess = () => acting().machine.processes.find(({ kind }) => kind === "earlySource");

export const hasEarlySourceStarted = (): boolean => acting().machine.earlySource !== undefined;

export async function saveEarlySource(source: EarlySource): Promise<void> {
  await pause("saves its early source");
  acting().machine.earlySource = source;
  acting().world.ledger.earlySources.add(source.sha256);
}

export function readEarlySource(): Promise<EarlySource | undefined> {
  const { world, machine } = acting();
  const source = machine.earlySource ?? undefined;
  const wal = source && !world.rules.order.earlyRank ? volume().data?.wal : undefined;
  if (source === undefined || wal === undefined) return done(source);
  return done({ ...source, rank: { ...source.rank, ...positionAt(wal, wal.entries.length) } });
}

export async function waitForEarlySource(): Promise<EarlySource | undefined> {
  while (findProcess() !== undefined) await pause("waits for its early source");
  return readEarlySource();
}

export function stopEarlySource(): Promise<void> {
  const { world, machine } = acting();
  const process = findProcess();
  if (process !== undefined) world.end(machine, process);
  return done(undefined);
}

export function forgetEarlySource(): Promise<void> {
  delete acting().machine.earlySource;
  return done(undefined);
}

export const buildPrefetchedPath = (sha256: string): string => `/prefetched/${sha256}`;

export function findPrefetchedSource(sha256: string): Promise<string | undefined> {
  const file = buildPrefetchedPath(sha256);
  return done(acting().machine.files.has(file) ? file : undefined);
}
