/** Follows whether S3 replicates the backups to the second region, and what that means for expiry. */

import { z } from "zod";

import { maxCopyLagSeconds } from "../../../components/contract/limits/copyLag.ts";
import type { BackupThinningInputs } from "../decisions/backup/thinning.ts";

export const backupCopyStateSchema = z.object({
  /** The copies that this state is about. */
  destinations: z.string().optional(),
  /** When the newest backup that is known to be in the copy was taken, in ms since 1970. */
  copiedAt: z.number().optional(),
  /** The first backup that this machine has not seen arrive, and since when it has waited. */
  pending: z.object({ key: z.string(), takenAt: z.number(), since: z.number() }).optional(),
});

export type BackupCopyState = z.infer<typeof backupCopyStateSchema>;

/**
 * Only a backup that arrives ends a wait. A newer one that is merely taken does not, or frequent
 * backups would hide that none arrives.
 */
export async function trackBackupCopy(
  before: BackupCopyState,
  newest: { readonly key: string; readonly takenAt: number } | undefined,
  now: number,
  isCopied: (key: string) => Promise<boolean>,
): Promise<BackupCopyState> {
  if (newest === undefined) return before;
  const { key, takenAt } = newest;
  if (takenAt === before.copiedAt || (await isCopied(key))) return { copiedAt: takenAt };
  const { pending } = before;
  const next = { key, takenAt, since: now };
  if (pending === undefined) return { ...before, pending: next };
  const hasArrived = pending.key !== key && (await isCopied(pending.key));
  return hasArrived ? { copiedAt: pending.takenAt, pending: next } : before;
}

/**
 * Counts `keepLast` and the backups' ages from what the copies have, so that a backup which is
 * missing there takes no other's place. Undefined if they have none of these backups.
 *
 * @param keys of a member's backups, oldest first
 */
export async function limitThinningToCopies(
  inputs: BackupThinningInputs,
  keys: readonly string[],
  isCopied: (key: string) => Promise<boolean>,
): Promise<BackupThinningInputs | undefined> {
  const kept: string[] = [];
  for (const key of keys.filter((each) => each <= inputs.newest).reverse()) {
    if (await isCopied(key)) kept.push(key);
    if (kept.length === inputs.keepLast) break;
  }
  const [newest, oldest] = [kept.at(0), kept.at(-1)];
  if (newest === undefined || oldest === undefined) return undefined;
  const span = keys.filter((key) => key >= oldest && key <= newest).length;
  return { ...inputs, newest, keepLast: Math.max(inputs.keepLast, span) };
}

/** The notice for `status`, from the time at which the alarm `copy-behind` sees the copy behind. */
export function describeCopyBehind(
  copy: BackupCopyState | undefined,
  now: number,
): string | undefined {
  return now - (copy?.pending?.since ?? now) > maxCopyLagSeconds * 1000
    ? "its backups and log do not expire, because new backups do not reach the bucket's copy: `etcd-cluster runbook copy-behind`"
    : undefined;
}
