/** Stops etcd and keeps it stopped: for a roll call, for wrong keys, or to set its data aside. */

import { rename, rm } from "node:fs/promises";

import { readFileIfExists, syncFolder, writeFileDurably } from "../adapters/os/files.ts";
import { existsSync } from "node:fs";
import { paths } from "../adapters/os/paths.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { logLine } from "../adapters/os/log.ts";
import { stopEtcd } from "../adapters/os/systemd.ts";
import { recordDataDamage } from "../adapters/volume/corruption.ts";
import type { AgentFacts } from "../decisions/facts.ts";
import { buildSetAsideName } from "../decisions/recovery/setAsideExpiry.ts";
import { markReplacedData } from "../recovery/restoreEvidence.ts";

/**
 * Stops etcd for a roll call. It first writes `held` to the volume and syncs it, so etcd stays
 * stopped, whatever happens to this process or machine, until a record with a later epoch has been
 * read.
 */
export async function holdEtcdForRollCall(epoch: number): Promise<void> {
  const before = Number((await readFileIfExists(paths.held)) ?? 0);
  if (epoch > before) {
    await withFailpoints("hold:held", () => writeFileDurably(paths.held, `${epoch}\n`));
  }
  // Use a short timeout: a leader would try for 7 s to hand over to members that have stopped.
  await withFailpoints("hold:stop", () => stopEtcd(500));
}

/** Removes the `held` file, so that etcd may start. Throws unless its roll call is over. */
export async function releaseRollCallHold(epoch: number): Promise<void> {
  const text = await readFileIfExists(paths.held);
  if (text === undefined) {
    return;
  }
  const held = Number(text);
  if (!(held < epoch)) {
    throw new Error(
      `etcd is stopped here for the roll call of epoch ${held}, but the record is only at ${epoch}`,
    );
  }
  await withFailpoints("start:release", async () => {
    await rm(paths.held);
    await syncFolder(paths.data);
  });
}

/** Stops etcd and marks its data as corrupt, so that etcd never starts on it again. */
export async function markDataCorrupt(because: string): Promise<void> {
  await withFailpoints("markCorrupt:stop", stopEtcd);
  await withFailpoints("markCorrupt:wrongKeys", () => writeFileDurably(paths.wrongKeys, ""));
  await withFailpoints("markCorrupt:damage", () =>
    recordDataDamage(`its keys differ from a majority's: ${because}`),
  );
}

/** Moves the whole data directory aside, because the next generation may need it. */
export async function setDataDirAside(generation: number, facts: AgentFacts): Promise<void> {
  await withFailpoints("setAside:stop", stopEtcd);
  // A half-finished restore can be deleted, because its source is still in the bucket.
  await rm(paths.restoring, { recursive: true, force: true });
  if (!existsSync(paths.data)) {
    return;
  }
  const folder = buildSetAsideName(generation, new Date());
  await markReplacedData(facts, folder);
  const place = `${paths.mount}/${folder}`;
  await withFailpoints("setAside:rename", async () => {
    await rename(paths.data, place);
    await syncFolder(paths.mount);
  });
  logLine(`data set aside as ${place}`);
}
