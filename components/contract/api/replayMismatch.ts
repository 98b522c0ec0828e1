/** The finding that a replay of the log does not lead to what the cluster had. */

import { z } from "zod";

export const replayMismatchSchema = z.object({
  /** The log entry after which the revisions were compared. They may have parted earlier. */
  index: z.int(),
  /** The replay's revision after that entry. */
  replayed: z.int(),
  /** The revision nearest to `replayed` that the cluster can have had after that entry. */
  live: z.int(),
});

export type ReplayMismatch = z.infer<typeof replayMismatchSchema>;

export function describeReplayMismatch({ index, replayed, live }: ReplayMismatch): string {
  const bound = replayed < live ? "at least" : "at most";
  return `the replay differs from what the cluster had: after log entry ${index} it is at revision ${replayed}, and the cluster was ${bound} at ${live}`;
}
