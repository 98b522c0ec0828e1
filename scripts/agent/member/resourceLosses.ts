/**
 * Tells the owner of a lost machine or volume. The main loop notes a loss on the root disk, and a
 * background task sends it, so that neither CloudWatch nor S3 can delay the repair.
 */

import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";

import { buildResourceLossKey } from "../../../components/contract/stored/resourceLosses.ts";
import { loadCachedApprovedState, type Machine } from "../adapters/machine/desiredState.ts";
import { isErrno, readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { createDedupingLogger, describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { readVolumeClaim, writeVolumeClaim } from "../adapters/volume/claim.ts";
import type { AgentFacts } from "../decisions/facts.ts";
import {
  findLostMachine,
  findLostVolume,
  isLossAlarmDue,
} from "../decisions/member/resourceLosses.ts";
import { publishLossMetric } from "../upkeep/metrics.ts";

/** One file for each loss. It stays for the machine's life, so that no loss is reported twice. */
const notedLossSchema = z.object({
  id: z.string(),
  at: z.number(),
  isStored: z.boolean().optional(),
  /** When CloudWatch first took the metric. */
  raisedAt: z.number().optional(),
});

type NotedLoss = z.infer<typeof notedLossSchema>;

const getLossPath = (id: string): string => join(paths.resourceLosses, `${id}.json`);

const logNoteFailure = createDedupingLogger();

async function noteLoss(id: string | undefined): Promise<void> {
  if (id === undefined || (await readFileIfExists(getLossPath(id))) !== undefined) return;
  await writeFileDurably(getLossPath(id), JSON.stringify({ id, at: Date.now() }));
  logLine(`this member has lost ${id}`);
}

/**
 * Notes what the member has lost, and claims the volume. It must precede the round's action, which
 * may overwrite the evidence. Never throws.
 */
export async function noteResourceLosses(
  facts: Pick<AgentFacts, "self" | "disk" | "record">,
): Promise<void> {
  const { self, disk } = facts;
  try {
    await noteLoss(findLostVolume(facts));
    if (disk.kind !== "data" && !(disk.kind === "blank" && disk.formatted)) return;
    const claim = await readVolumeClaim();
    if (claim?.instanceId === self.instanceId) return;
    await noteLoss(findLostMachine(claim, facts));
    await writeVolumeClaim({ instanceId: self.instanceId, lastStartedOn: disk.marker?.instanceId });
  } catch (error) {
    logNoteFailure(`cannot watch for a lost machine or volume: ${describeError(error)}`);
  }
}

async function listNotedLosses(): Promise<NotedLoss[]> {
  const names = await readdir(paths.resourceLosses).catch((error: unknown) => {
    if (isErrno(error, "ENOENT")) return [];
    throw error;
  });
  const texts = names
    .filter((name) => name.endsWith(".json"))
    .map((name) => readFile(join(paths.resourceLosses, name), "utf8"));
  return (await Promise.all(texts)).map((text) => notedLossSchema.parse(JSON.parse(text)));
}

async function updateLoss(loss: NotedLoss, change: Partial<NotedLoss>): Promise<void> {
  await writeFileDurably(getLossPath(loss.id), JSON.stringify({ ...loss, ...change }));
}

/** Raises the alarm for the noted losses, and stores their notices, until each has succeeded. */
export async function reportResourceLosses(machine: Machine): Promise<void> {
  // The notices do not wait for CloudWatch to return, nor the alarm for S3.
  try {
    await raiseLossAlarm(machine);
  } finally {
    await storeLossNotices(machine);
  }
}

/** Sends at every tick, because the members' zeros would hide a single datum that arrives late. */
async function raiseLossAlarm(machine: Machine): Promise<void> {
  const noted = await listNotedLosses();
  const due = noted.filter(({ raisedAt }) => isLossAlarmDue(raisedAt, Date.now()));
  if (due.length === 0) return;
  const { config } = await loadCachedApprovedState(machine);
  if (config.metrics !== false) await publishLossMetric(machine.clients, machine.cluster);
  for (const loss of due) await updateLoss(loss, { raisedAt: loss.raisedAt ?? Date.now() });
}

async function storeLossNotices({ bucket, member }: Machine): Promise<void> {
  for (const loss of await listNotedLosses()) {
    if (loss.isStored === true) continue;
    await bucket.put(buildResourceLossKey({ ...loss, member }), "{}\n", { ifNoneMatch: "*" });
    await updateLoss(loss, { isStored: true });
  }
}
