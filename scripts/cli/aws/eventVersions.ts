/**
 * Finds a command's original event among the versions of its object. A command overwrites its
 * event with the outcome, so IAM cannot keep one operator from overwriting another's.
 */

import { ListObjectVersionsCommand, type S3Client } from "@aws-sdk/client-s3";
import { cliEventWriter, type ClusterEvent } from "../../../components/contract/stored/events.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";

/** A command writes twice, and the SDK tries each write three times. */
const maxCommandEventVersions = 6;

/** Lists the version ids of commands' events, oldest first: at most one too many for each key. */
export async function listCommandEventVersions(
  client: S3Client,
  Bucket: string,
  keys: readonly string[],
): Promise<Map<string, string[]>> {
  const versions = new Map<string, string[]>();
  const Prefix = bucketKeys.events(cliEventWriter);
  // A listing begins after its marker.
  let KeyMarker = keys[0]?.slice(0, -1);
  let VersionIdMarker: string | undefined;
  while (KeyMarker !== undefined && KeyMarker <= (keys.at(-1) ?? "")) {
    const page = await client.send(
      new ListObjectVersionsCommand({ Bucket, Prefix, KeyMarker, VersionIdMarker }),
    );
    for (const { Key = "", VersionId = "null" } of page.Versions ?? [])
      versions.set(Key, [
        VersionId,
        ...(versions.get(Key) ?? []).slice(0, maxCommandEventVersions),
      ]);
    KeyMarker = page.IsTruncated === true ? page.NextKeyMarker : undefined;
    VersionIdMarker = page.NextVersionIdMarker;
  }
  return versions;
}

/** The content of an object; undefined if it cannot be read. */
type EventBatch = readonly ClusterEvent[] | undefined;

/** Returns the first version, with the first outcome and revisions that a later one adds to it. */
export function chooseOriginalEvents(versions: readonly EventBatch[]): {
  readonly original: EventBatch;
  readonly isOverwritten: boolean;
} {
  const [first] = versions;
  const formatAsStarted = (batch: EventBatch): string =>
    JSON.stringify(batch?.map((event) => ({ ...event, outcome: "started", revisions: undefined })));
  const original =
    versions.find(
      (each) =>
        formatAsStarted(each) === formatAsStarted(first) && each?.[0]?.outcome !== "started",
    ) ?? first;
  const own = [formatAsStarted(first), JSON.stringify(first), JSON.stringify(original)];
  const differs = versions.some((each) => !own.includes(JSON.stringify(each)));
  return { original, isOverwritten: differs || versions.length > maxCommandEventVersions };
}
