/** Keeps the evidence of an operator's restore under /run. Without it, the old data is kept. */

import { restoreEvidenceSchema, type RestoreEvidence } from "../../cluster/restoreEvidence.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";

export async function readRestoreEvidence(): Promise<RestoreEvidence | undefined> {
  const text = await readFileIfExists(paths.restoreEvidence);
  return text === undefined ? undefined : restoreEvidenceSchema.parse(JSON.parse(text));
}

export async function writeRestoreEvidence(evidence: RestoreEvidence): Promise<void> {
  await writeFileDurably(paths.restoreEvidence, `${JSON.stringify(evidence)}\n`);
}
