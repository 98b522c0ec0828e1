/** The times that an acceptance run on AWS has measured (`acceptance.json`), as far as the lab can imitate them. */

import { readFileSync } from "node:fs";
import { z } from "zod";

/** Times of AWS. */
export interface Measured {
  /** How long machines may get outdated answers. */
  readonly lagMs?: number;
}

const reportSchema = z.object({
  format: z.literal(1),
  // Times from a lab are of no use.
  isAws: z.literal(true),
  answers: z.object({
    volumeKnown: z.number().nonnegative().optional(),
    tagKnown: z.number().nonnegative().optional(),
  }),
});

/** The times in a report. */
export function measuredIn(report: string): Measured {
  const { volumeKnown, tagKnown } = reportSchema.parse(JSON.parse(report)).answers;
  const lags = [volumeKnown, tagKnown].filter((seconds) => seconds !== undefined);
  return lags.length === 0 ? {} : { lagMs: Math.max(...lags) * 1000 };
}

/** The times in the report that the lab was started with, if it was: `ETCD_LAB_REPORT` names the file. */
export function measured(path = process.env["ETCD_LAB_REPORT"]): Measured {
  return path === undefined ? {} : measuredIn(readFileSync(path, "utf8"));
}
