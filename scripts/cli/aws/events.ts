/** Reads the cluster's events from its bucket, and records operators' commands as events. */

import { randomBytes } from "node:crypto";
import { hostname, userInfo } from "node:os";
import { paginateListObjectsV2, PutObjectCommand, type S3Client } from "@aws-sdk/client-s3";
import pMap from "p-map";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import {
  clusterEventLimits,
  buildEventObjectKey,
  buildEventKeyPrefix,
  eventBatchSchema,
  cliEventWriter,
  parseOldestEventTime,
  type ClusterEvent,
  type CommandOutcome,
} from "../../../components/contract/stored/events.ts";
import { allMemberNames, bucketKeys } from "../../../components/contract/names/storage.ts";
import { readJsonObject } from "./backups.ts";
import { createS3Client } from "./bucketClient.ts";
import { chooseOriginalEvents, listCommandEventVersions } from "./eventVersions.ts";

/** An event and its author: a member's name, or `operator`. */
export interface EventWithAuthor extends ClusterEvent {
  readonly by: string;
}

/** The events of a period, oldest first, and messages about any that could not be read. */
export interface ClusterEventListing {
  readonly events: readonly EventWithAuthor[];
  readonly problems: readonly string[];
}

/**
 * Per author, the maximum of S3 objects that are read (newest first), listed, and read in parallel.
 */
const eventReadLimits = { read: 2000, listed: 100_000, atOnce: 16 } as const;

/**
 * A member of 0.5.0 or earlier holds back at most two objects, and their keys do not say how old
 * their events are.
 */
const maxLateOldObjects = 2;

/** Keys begin with the upload's time, so those after the period are searched for late events. */
async function listEventKeys(
  client: S3Client,
  Bucket: string,
  by: string,
  since: number,
  until: number,
): Promise<{ readonly keys: string[]; readonly isComplete: boolean }> {
  const range = {
    Bucket,
    Prefix: bucketKeys.events(by),
    StartAfter: buildEventKeyPrefix(by, since),
  };
  const keys: string[] = [];
  const end = until < Infinity ? buildEventKeyPrefix(by, until + 1) : undefined;
  let [listed, later] = [0, 0];
  for await (const { Contents = [] } of paginateListObjectsV2({ client }, range)) {
    if (listed >= eventReadLimits.listed) return { keys, isComplete: false };
    listed += Contents.length;
    for (const { Key = "" } of Contents) {
      const isLater = end !== undefined && Key > end;
      // A command's key has the time of its event.
      if (isLater && by === cliEventWriter) return { keys, isComplete: true };
      if (isLater) later += 1;
      const oldest = parseOldestEventTime(Key);
      if (oldest === undefined ? later <= maxLateOldObjects : oldest <= until) keys.push(Key);
    }
  }
  return { keys, isComplete: true };
}

/** Gives one line for each of S3's error codes, because an unusable key fails every object. */
function summarizeFailures(failures: readonly unknown[]): string[] {
  const byCode = Map.groupBy(failures, (error) =>
    error instanceof Error && error.cause instanceof Error ? error.cause.name : error,
  );
  return [...byCode.values()].map(([first, ...more]) =>
    more.length === 0
      ? errorMessage(first)
      : `${more.length + 1} objects fail alike: ${errorMessage(first)}`,
  );
}

/**
 * Reads the events of all members, removed ones included. A compromised member can forge events
 * under its own name.
 *
 * @param authors whose events to read
 */
export async function readClusterEvents(
  client: S3Client,
  bucket: string,
  since: number,
  until = Infinity,
  authors: readonly string[] = [...allMemberNames, cliEventWriter],
): Promise<ClusterEventListing> {
  const events: EventWithAuthor[] = [];
  const problems: string[] = [];
  const failures = new Map<string, unknown>();
  const readAll = async (by: string): Promise<void> => {
    const { keys: listed, isComplete } = await listEventKeys(client, bucket, by, since, until);
    if (!isComplete) {
      problems.push(
        `${by} has more than ${eventReadLimits.listed} objects of events after --since, and the later ones were not searched`,
      );
    }
    if (listed.length > eventReadLimits.read) {
      problems.push(
        `${by} has more than ${eventReadLimits.read} objects of events, and only so many were read: choose a shorter period with --since and --until`,
      );
    }
    const keys = listed.slice(-eventReadLimits.read);
    const versions =
      by === cliEventWriter
        ? await listCommandEventVersions(client, bucket, keys).catch((error: unknown) => {
            problems.push(
              `overwritten events cannot be detected; that needs this release's viewerPolicy: ${errorMessage(error)}`,
            );
            return undefined;
          })
        : undefined;
    const readVersions = async (key: string): Promise<(ClusterEvent[] | undefined)[]> =>
      Promise.all(
        (versions?.get(key) ?? [undefined]).map(async (id) =>
          readJsonObject(client, bucket, key, eventBatchSchema, id).catch((error: unknown) => {
            failures.set(key, error);
            return undefined;
          }),
        ),
      );
    const objects = await pMap(keys, readVersions, { concurrency: eventReadLimits.atOnce });
    for (const [place, batches] of objects.entries()) {
      const key = keys[place] ?? "";
      const { original, isOverwritten } = chooseOriginalEvents(batches);
      if (batches.includes(undefined)) {
        if (!failures.has(key)) problems.push(`${key} cannot be read`);
      } else if (isOverwritten) problems.push(`${key} was overwritten; the original is shown`);
      events.push(
        ...(original ?? [])
          .filter(({ at }) => at >= since && at <= until)
          .map((each) => ({ ...each, by })),
      );
    }
  };
  await Promise.all(authors.map(readAll));
  problems.push(...summarizeFailures([...failures.values()]));
  return { events: events.sort((a, b) => a.at - b.at || a.by.localeCompare(b.by)), problems };
}

function readUserName(): string {
  try {
    return userInfo().username;
  } catch {
    // A container may run under a uid that has no account.
    return `uid ${process.getuid?.() ?? "?"}`;
  }
}

/** Returns a function that records a command's outcome as one event; each call overwrites it. */
export function createCommandEventWriter(
  Bucket: string,
  { words, verb }: { readonly words: string; readonly verb: string | undefined },
  callerArn: string,
  operator?: string,
): (outcome: CommandOutcome, revisions?: readonly number[]) => Promise<void> {
  const at = Date.now();
  const command = verb === undefined ? words : `${words} ${verb}`;
  const who = `${callerArn.split(":").at(-1) ?? "?"} (${readUserName()} on ${hostname()})`;
  const text = `${command}, by ${operator === undefined ? "" : `${operator} as `}${who}`.slice(
    0,
    clusterEventLimits.text,
  );
  const Key = buildEventObjectKey(cliEventWriter, at, randomBytes(4).toString("hex"));
  const client = createS3Client();
  const person = (operator ?? who).slice(0, clusterEventLimits.text);
  return async (outcome, written = []) => {
    const revisions =
      written.length === 0 ? undefined : written.slice(0, clusterEventLimits.revisions);
    const event: ClusterEvent = { at, kind: "command", text, outcome, person, verb, revisions };
    const Body = JSON.stringify([event]);
    const limit = { abortSignal: AbortSignal.timeout(5000) };
    await client.send(new PutObjectCommand({ Bucket, Key, Body }), limit);
  };
}
