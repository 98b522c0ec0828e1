/** Puts this member's events into the bucket, where they outlive its machine. */

import { randomBytes } from "node:crypto";
import { uptime } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

import { buildEventUploadKey } from "../../../../components/contract/stored/events.ts";
import type { Machine } from "./desiredState.ts";
import { drainEvents } from "./eventSpool.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { createDedupingLogger, describeError } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { capEventsPerUpload, takeUploadToken } from "../../cluster/eventRate.ts";

/** The longest that a terminating machine waits for the last upload. */
export const flushTimeoutMs = 3000;

let eventUploadQueue: Promise<void> = Promise.resolve();

const logUploadFailure = createDedupingLogger();

/** Uploads the last events of a machine that is about to terminate. */
export async function flushEvents(machine: Machine): Promise<void> {
  await Promise.race([
    uploadSpooledEvents(machine),
    sleep(flushTimeoutMs, undefined, { ref: false }),
  ]);
}

/** Events that fail to upload stay in the spool. */
export function uploadSpooledEvents({ bucket, member }: Machine): Promise<void> {
  const upload = async (): Promise<void> =>
    drainEvents(async (events) => {
      // The rate limit's state is kept in a file, so that it also limits an agent that keeps
      // crashing.
      const paid = takeUploadToken(
        Number(await readFileIfExists(paths.eventsPaid)) || 0,
        1000 * uptime(),
      );
      if (paid === undefined) throw new Error("too many events");
      const kept = capEventsPerUpload(events);
      const key = buildEventUploadKey(member, kept, Date.now(), randomBytes(4).toString("hex"));
      await bucket.put(key, JSON.stringify(kept), { ifNoneMatch: "*" });
      await writeFileDurably(paths.eventsPaid, String(paid));
    });
  eventUploadQueue = eventUploadQueue.then(upload).catch((error: unknown) => {
    logUploadFailure(`cannot upload events yet: ${describeError(error)}`);
  });
  return eventUploadQueue;
}
