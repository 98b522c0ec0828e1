/** What a member has seen of an operator's restore of a serving cluster. */

import { z } from "zod";

/** Exists only if this member's keys equalled a majority's when it was told the restore's source. */
export const restoreEvidenceSchema = z.object({
  /** The token of the operator's restore request. */
  token: z.string(),
  /** The key of the source that the operator has chosen. */
  source: z.string(),
  /** The epoch of the roll call for which etcd then stopped, with its keys still beyond doubt. */
  epoch: z.int().optional(),
});

export type RestoreEvidence = z.infer<typeof restoreEvidenceSchema>;
