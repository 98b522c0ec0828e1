/** Counts a recovery's transfers in the lab's log of AWS calls. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import { labRunFolder } from "../../../../lab/paths.ts";
import { readCalls, roleOf } from "../../../e2e/security/recording.ts";
import { printProgress } from "./options.ts";

/**
 * Uploads and downloads have parts of one size, so equal counts of requests mean equal bytes.
 *
 * @param probes how often the uploader reads one byte, to see that an early source is still there
 */
export async function assertSourceMovesOnce<T>(
  recover: () => Promise<T>,
  probes: number,
): Promise<T> {
  const log = join(labRunFolder, "calls.jsonl");
  const earlier = readCalls(log).length;
  const result = await recover();
  const calls = readCalls(log)
    .slice(earlier)
    .filter(({ needs }) => needs?.[0]?.resource.includes(bucketKeys.source("")));
  const countByMember = (...operations: string[]): number[] => {
    const chosen = calls.filter(({ operation }) => operations.includes(operation));
    return [...Map.groupBy(chosen, roleOf).values()].map(({ length }) => length);
  };
  const [uploaded, downloaded] = [
    countByMember("UploadPart", "PutObject"),
    countByMember("GetObject"),
  ];
  printProgress(`parts of the source, by member: ${JSON.stringify({ uploaded, downloaded })}`);
  assert.deepEqual(countByMember("CreateMultipartUpload", "PutObject"), [1]);
  const [parts = NaN] = uploaded;
  assert.deepEqual(
    downloaded.sort((a, b) => a - b),
    [parts, parts, parts + probes],
  );
  return result;
}
