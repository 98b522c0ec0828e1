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

/** Prefix of the agent's debug messages, which the CLI shows only with `--verbose`. */
export const verboseLinePrefix = "detail: ";
