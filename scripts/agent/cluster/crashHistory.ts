/** Decides which of etcd's crashes become events, and when etcd counts as crashing again and again. */

import { z } from "zod";

import type { EtcdCrashLoop } from "../../../components/contract/api/agentResponses.ts";

export const crashHistorySchema = z.object({
  /** systemd's id of the last run that was examined. */
  lastRun: z.string().optional(),
  /** Crashes since etcd last stayed up. */
  count: z.int(),
  /** The causes that were reported since then. */
  reported: z.array(z.string()),
  last: z.object({ cause: z.string(), isApplying: z.boolean() }).optional(),
});

export type CrashHistory = z.infer<typeof crashHistorySchema>;

export const noCrashes: CrashHistory = { count: 0, reported: [] };

const minCrashesInLoop = 3;
const maxCausesInLoop = 5;

/** How long etcd has to serve to leave its crash loop: less after a requested start, as in a repair. */
export const chooseStableUptimeMs = (restarts: number): number =>
  restarts === 0 ? 60_000 : 600_000;

/** A loop gives an event for each new cause, for its first three crashes, the 10th, the 100th and so on. */
export function addCrash(
  before: CrashHistory,
  last: NonNullable<CrashHistory["last"]>,
): { readonly history: CrashHistory; readonly event: string | undefined } {
  const count = before.count + 1;
  const isNew = !before.reported.includes(last.cause) && before.reported.length < maxCausesInLoop;
  const reported = isNew ? [...before.reported, last.cause] : before.reported;
  const event = `etcd has crashed${count === 1 ? "" : ` ${count} times in a row`}: ${last.cause}`;
  const history = { ...before, count, reported, last };
  return { history, event: isNew || /^([123]|10+)$/.test(String(count)) ? event : undefined };
}

export function findCrashLoop({ count, last }: CrashHistory): EtcdCrashLoop | undefined {
  return count >= minCrashesInLoop && last !== undefined ? { ...last, count } : undefined;
}
