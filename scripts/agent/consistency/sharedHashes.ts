/** Keeps the latest hashes of the members' keys, for all agent processes of this machine. */

import { rm } from "node:fs/promises";
import { uptime } from "node:os";

import { z } from "zod";

import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { paths } from "../adapters/os/paths.ts";

const sharedHashesSchema = z.object({
  /** The cluster and the members that were asked. */
  scope: z.string(),
  /** In seconds since the machine's boot, which no change of the clock affects. */
  expiresAt: z.number(),
  hashes: z.array(
    z.object({
      id: z.string(),
      name: z.string(),
      hash: z.string(),
      compacted: z.number(),
      revision: z.number(),
    }),
  ),
});

type SharedHashes = z.infer<typeof sharedHashesSchema>["hashes"];

export async function readSharedHashes(scope: string): Promise<SharedHashes | undefined> {
  const text = await readFileIfExists(paths.sharedHashes);
  const { data } = sharedHashesSchema.safeParse(JSON.parse(text ?? "null"));
  return data?.scope === scope && uptime() < data.expiresAt ? data.hashes : undefined;
}

export async function discardSharedHashes(): Promise<void> {
  await rm(paths.sharedHashes, { force: true });
}

export async function shareHashes(
  scope: string,
  hashes: SharedHashes,
  seconds: number,
): Promise<void> {
  const shared = { scope, expiresAt: uptime() + seconds, hashes };
  await writeFileDurably(paths.sharedHashes, JSON.stringify(shared));
}
