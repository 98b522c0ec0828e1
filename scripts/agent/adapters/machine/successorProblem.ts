/**
 * Keeps what is known to prevent this member's next machine from starting, for `status`, the alarm
 * `waiting` and the next check.
 */

import { rm } from "node:fs/promises";

import { z } from "zod";

import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";

const bootFaultSchema = z.union([
  z.object({ state: z.enum(["missing", "archived"]) }),
  z.object({ state: z.literal("keyUnusable"), reason: z.string() }),
]);

const successorProblemSchema = z.object({
  /** What is missing, and the remedy. */
  reason: z.string(),
  /** By image id, object key or parameter name. */
  faults: z.record(z.string(), bootFaultSchema),
});

/** What AWS has definitely said to be wrong with an image, an object or a parameter. */
export type BootFault = z.infer<typeof bootFaultSchema>;

export type SuccessorProblem = z.infer<typeof successorProblemSchema>;

/** A file that cannot be parsed counts as none, and the next check replaces it. */
export async function readSuccessorProblem(): Promise<SuccessorProblem | undefined> {
  const text = await readFileIfExists(paths.successorProblem);
  try {
    return text === undefined ? undefined : successorProblemSchema.parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}

export async function storeSuccessorProblem(problem: SuccessorProblem | undefined): Promise<void> {
  if (problem === undefined) await rm(paths.successorProblem, { force: true });
  else await writeFileDurably(paths.successorProblem, `${JSON.stringify(problem)}\n`);
}
