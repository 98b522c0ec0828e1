/**
 * The event log that members and CLI commands write to the bucket. Events never contain clients'
 * keys or values.
 */

import { z } from "zod";

import { bucketKeys } from "../names/storage.ts";

export type ClusterEventKind =
  | "election"
  | "state"
  | "machine"
  | "crash"
  | "volume"
  | "rollCall"
  | "restore"
  | "alarm"
  | "defrag"
  | "change"
  | "command"
  | "dropped";

/** The outcome of a CLI command. It stays `started` if the command is interrupted. */
export type CommandOutcome = "started" | "done" | "refused" | "notConfirmed" | "checked" | "failed";

/** An event that has no timestamp yet. */
export type PendingEvent = readonly [kind: ClusterEventKind, text: string];

/** Maximum characters in an event's text, events in one S3 object, and revisions in an event. */
export const clusterEventLimits = { text: 300, perObject: 100, revisions: 50_000 } as const;

/** An entry of the event log. `at` is Unix time in milliseconds, by the writer's clock. */
export interface ClusterEvent {
  readonly at: number;
  /** An `ClusterEventKind`, or a kind that a newer release has added. */
  readonly kind: string;
  readonly text: string;
  /** Set for CLI commands: a `CommandOutcome`, or an outcome that a newer release has added. */
  readonly outcome?: string | undefined;
  /** Set for CLI commands: the named operator, or else the AWS caller and the local account. */
  readonly person?: string | undefined;
  /** Set for `etcdctl`: its command, such as `put` or `lease revoke`. */
  readonly verb?: string | undefined;
  /**
   * The revisions that etcd has reported for a CLI command's own writes. They are not in `text`,
   * because readers take a changed text for an overwritten event.
   */
  readonly revisions?: readonly number[] | undefined;
  /**
   * Set for a change of the writer's leader. `role` is `leads`, `follows`, or `lost`, for which
   * `term` is that of the lost leader; a newer release may add others.
   */
  readonly leadership?:
    { readonly generation: number; readonly term: number; readonly role: string } | undefined;
}

/** The content of one S3 object of the event log. */
export const eventBatchSchema = z
  .array(
    z.object({
      at: z.int().min(0).max(1e14),
      kind: z.string().regex(/^[a-zA-Z]{1,16}$/),
      text: z.string(),
      outcome: z.string().max(32).optional(),
      person: z.string().optional(),
      verb: z.string().optional(),
      revisions: z.array(z.int()).optional(),
      leadership: z.object({ generation: z.int(), term: z.int(), role: z.string() }).optional(),
    }),
  )
  .max(clusterEventLimits.perObject + 1);

/** The writer name under which CLI commands store their events; members use their own names. */
export const cliEventWriter = "operator";

/** The S3 key prefix of a writer's event objects at a given time. Keys sort by time. */
export function buildEventKeyPrefix(writer: string, at: number): string {
  return `${bucketKeys.events(writer)}${new Date(at).toISOString().replace(/[-:.]/g, "")}`;
}

/** The S3 key of an event object. `unique` separates objects written in the same millisecond. */
export function buildEventObjectKey(writer: string, at: number, unique: string): string {
  return `${buildEventKeyPrefix(writer, at)}-${unique}.json`;
}

/**
 * The S3 key of a member's upload. It begins with a time that none of its events is after, and ends
 * with that of the oldest, by which a reader finds events that were stored late.
 */
export function buildEventUploadKey(
  member: string,
  events: readonly ClusterEvent[],
  now: number,
  unique: string,
): string {
  const times = [now, ...events.map(({ at }) => at)];
  return buildEventObjectKey(member, Math.max(...times), `${unique}-from${Math.min(...times)}`);
}

/** The time of an upload's oldest event; undefined for the keys of releases up to 0.5.0. */
export function parseOldestEventTime(key: string): number | undefined {
  const [, time] = /-from(\d+)\.json$/.exec(key) ?? [];
  return time === undefined ? undefined : Number(time);
}

/** Prefix of the agent's debug messages, which the CLI shows only with `--verbose`. */
export const verboseLinePrefix = "detail: ";
