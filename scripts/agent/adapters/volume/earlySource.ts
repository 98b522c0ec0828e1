/** Starts, awaits and stops the process that prepares a source early, and keeps its result. */

import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";

import { z } from "zod";

import {
  agentCommands,
  computeAgentTimeout,
} from "../../../../components/contract/api/agentApi.ts";
import { storedSourceSchema } from "../../cluster/record.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { withLock } from "../os/lock.ts";
import { describeError, logLine } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { runProgram } from "../os/process.ts";
import { removeWorkFolder } from "./scratch.ts";

const unit = "etcd-early-source.service";

const earlySourceSchema = storedSourceSchema.extend({
  clusterUid: z.string(),
  volumeId: z.string(),
  /** The last key's revision, and etcd's, which a compaction may have left higher. */
  revision: z.int(),
  etcdRevision: z.int(),
  uploadedAt: z.number(),
});

/** A source that is in the bucket and has passed a test restore, and where it comes from. */
export type EarlySource = z.infer<typeof earlySourceSchema>;

/** Whether the preparation was started in this outage, whatever became of it. */
export function hasEarlySourceStarted(): boolean {
  return existsSync(paths.earlySource);
}

/** The process has a unit, so that it can be stopped with its programs. */
export async function startEarlySource(): Promise<void> {
  await writeFileDurably(paths.earlySource, "null\n");
  const flags = [`--unit=${unit}`, "--quiet", "--collect", "--pipe"];
  // It is killed before etcd when memory is short.
  const properties = ["--property=OOMScoreAdjust=500", "--property=KillSignal=SIGKILL"];
  const child = spawn("systemd-run", [...flags, ...properties, paths.launcher, "early-source"], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  // The journal would file lines that the process writes itself under its own unit.
  child.stderr.pipe(process.stderr, { end: false });
  child.on("error", (error) => {
    logLine(`cannot prepare a source early: ${describeError(error)}`);
  });
}

export async function saveEarlySource(source: EarlySource): Promise<void> {
  await writeFileDurably(paths.earlySource, `${JSON.stringify(source)}\n`);
}

/** Undefined unless the preparation has succeeded. */
export async function readEarlySource(): Promise<EarlySource | undefined> {
  const text = (await readFileIfExists(paths.earlySource)) ?? "null";
  return earlySourceSchema.safeParse(JSON.parse(text)).data;
}

export async function waitForEarlySource(): Promise<EarlySource | undefined> {
  if (!hasEarlySourceStarted()) return undefined;
  const limit = computeAgentTimeout(agentCommands["early-source"], {});
  return withLock(readEarlySource, limit, paths.earlySourceLock);
}

/** Stops a preparation that still runs, and frees the space of its unfinished work. */
export async function stopEarlySource(): Promise<void> {
  if (!hasEarlySourceStarted()) return;
  // This fails if the unit has ended, because systemd has then forgotten it.
  await runProgram("systemctl", ["stop", unit]);
  await removeWorkFolder("early-source");
}

/** Allows another preparation. A source that is staged from now on is not discarded as an early one. */
export async function forgetEarlySource(): Promise<void> {
  await rm(paths.earlySource, { force: true });
}
