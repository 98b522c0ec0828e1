/**
 * An operator's request to stop etcd for a restore. It comes by SSH and is kept on this machine, because a member with a quorum stops for
 * nothing that is only in the bucket.
 */

import { rm } from "node:fs/promises";
import { uptime } from "node:os";

import { z } from "zod";

import { readIfThere, writeDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";

/** Seconds for which a request stands without being renewed. */
export const requestSeconds = 20;

const requestSchema = z.object({
  /** The generation that the operator wants to end. */
  generation: z.int(),
  /** Tells one run of the operator's command from another. */
  token: z.string(),
  /** In seconds since the machine's start. */
  until: z.number(),
});

/** A request, and whether its command has stopped renewing it. */
export interface RestoreRequest {
  readonly generation: number;
  readonly token: string;
  readonly isAbandoned: boolean;
}

/** The last request on this machine; undefined if there is none. */
export async function readRestoreRequest(): Promise<RestoreRequest | undefined> {
  const text = await readIfThere(paths.restoreRequest);
  if (text === undefined) return undefined;
  const { generation, token, until } = requestSchema.parse(JSON.parse(text));
  return { generation, token, isAbandoned: until <= uptime() };
}

/** Makes, renews or abandons a request. */
export async function writeRestoreRequest(request: RestoreRequest): Promise<void> {
  const { generation, token, isAbandoned } = request;
  const until = isAbandoned ? 0 : uptime() + requestSeconds;
  await writeDurably(paths.restoreRequest, `${JSON.stringify({ generation, token, until })}\n`);
}

/** Forgets an abandoned request. */
export async function dropRestoreRequest(): Promise<void> {
  await rm(paths.restoreRequest, { force: true });
}
