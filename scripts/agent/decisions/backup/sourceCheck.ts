/** Decides when a member looks whether its generation's source has damaged values. */

import { z } from "zod";

export const sourceCheckStateSchema = z.object({
  generation: z.int(),
  /** How often the check has begun, and when it last did, in milliseconds since 1970. */
  attempts: z.int(),
  triedAt: z.number(),
  isDone: z.boolean(),
});

export type SourceCheckState = z.infer<typeof sourceCheckStateSchema>;

/**
 * The check is due once in a generation. One that did not end is repeated at once, and then after
 * ever longer pauses, because its replay may be what exhausts the memory or the time.
 */
export function isSourceCheckDue(
  last: SourceCheckState | undefined,
  generation: number,
  now: number,
): boolean {
  if (last?.generation !== generation) return true;
  const pauseMs = (2 ** last.attempts - 2) * 60_000;
  return !last.isDone && Math.abs(now - last.triedAt) >= pauseMs;
}
