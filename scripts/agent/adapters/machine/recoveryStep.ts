/** Publishes the step that a recovery is at on this machine, for `status`. */

import { existsSync, rmSync, writeFileSync } from "node:fs";

import { z } from "zod";

import { verboseLinePrefix } from "../../../../components/contract/stored/events.ts";
import { readFileIfExists } from "../os/files.ts";
import { logLine } from "../os/log.ts";
import { paths } from "../os/paths.ts";

const recoveryStepSchema = z.object({ text: z.string(), since: z.number(), pid: z.int() });

/** Runs a step, which may report which share of its work is done, and logs how long it took. */
export async function runRecoveryStep<T>(
  name: string,
  step: (onProgress: (share: number) => void) => Promise<T>,
): Promise<T> {
  const since = Date.now();
  let shown = "";
  const show = (text: string): void => {
    if (text === shown) return;
    shown = text;
    try {
      writeFileSync(paths.recoveryStep, JSON.stringify({ text, since, pid: process.pid }));
    } catch {
      // A recovery goes on without its progress being shown.
    }
  };
  show(name);
  try {
    return await step((share) => {
      show(`${name}, ${Math.floor(100 * share)} %`);
    });
  } finally {
    rmSync(paths.recoveryStep, { force: true });
    logLine(`${verboseLinePrefix}${name} took ${((Date.now() - since) / 1000).toFixed(1)} s`);
  }
}

/** Undefined if no step is running, or its process has died. */
export async function describeRecoveryStep(): Promise<string | undefined> {
  const stored = await readFileIfExists(paths.recoveryStep);
  if (!stored) return undefined;
  const { text, since, pid } = recoveryStepSchema.parse(JSON.parse(stored));
  const seconds = Math.round((Date.now() - since) / 1000);
  return existsSync(`/proc/${pid}`) ? `${text} (for ${seconds} s)` : undefined;
}
