/** Puts this member's logs into the bucket, where they outlive its machine. */

import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFile, stat, writeFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { gzip } from "node:zlib";

import * as logs from "../../../../components/contract/stored/memberLogs.ts";
import { journalEntrySchema, journalFields, LogSelector } from "../../cluster/logSelection.ts";
import { readInstanceId } from "../aws/imds.ts";
import { createDedupingLogger } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { applyCachedTagsAndKey, type Machine } from "./desiredState.ts";
import { flushTimeoutMs } from "./eventUpload.ts";

export const logUploadIntervalMs = 60_000;

type LogUpload = Readonly<{ name: logs.LogObjectName; body: Buffer }>;

/** The time up to which the logs are stored. Its file is only for the agent's next process. */
let storedUntil: number | undefined;
/** A failed upload is sent again as it is, so that an outage causes no ever longer reads. */
let unsent: LogUpload | undefined;
let lastUpload: Promise<unknown> | undefined;

/** Adds the journal's entries, newest first. Returns false if the time was up before the oldest. */
async function readJournal(into: LogSelector, args: string[], timeout: number): Promise<boolean> {
  const output = ["--reverse", "--all", "--output=json", `--output-fields=${journalFields}`];
  const child = spawn("nice", ["journalctl", ...output, ...args], {
    stdio: ["ignore", "pipe", "inherit"],
    timeout,
    killSignal: "SIGKILL",
  });
  createInterface({ input: child.stdout }).on("line", (json) => {
    try {
      into.add(journalEntrySchema.parse(JSON.parse(json)));
    } catch {
      // A killed journalctl leaves half a line, which the error would quote.
    }
  });
  const [code] = (await once(child, "close")) as [number | null];
  if (code !== null && code !== 0) throw new Error(`journalctl ended with ${code}`);
  return code === 0;
}

/** Without a saved time, uploads begin at the boot, which mounts /run. Periods may then overlap. */
async function loadStoredUntil(): Promise<number> {
  storedUntil ??= Number(await readFile(paths.logsStoredUntil, "utf8").catch(() => 0));
  // A time is in the future if the clock was set back.
  const isPast = (time: number): boolean => time > 0 && time <= Date.now();
  const bootedAt = Math.floor((await stat("/run")).birthtimeMs);
  return [storedUntil, bootedAt].find(isPast) ?? Date.now() - 10 * logUploadIntervalMs;
}

async function collectNewLines(readTimeoutMs: number): Promise<LogUpload> {
  const [since, until] = [await loadStoredUntil(), Date.now() + 1];
  // journald needs a moment to store the last lines of the period.
  await sleep(200);
  const selector = new LogSelector();
  const period = [`--since=@${since / 1000}`, `--until=@${((until - 1) / 1000).toFixed(3)}999`];
  let isComplete = true;
  // etcd is read apart, so that its flood leaves time for the other units.
  for (const units of [logs.allLogUnits.filter((unit) => unit !== "etcd"), ["etcd"]]) {
    const args = [...period, ...logs.buildJournalMatches(units)];
    isComplete = (await readJournal(selector, args, readTimeoutMs)) && isComplete;
  }
  const body = await promisify(gzip)(selector.format(since, isComplete));
  const units = isComplete ? [...selector.units].sort() : logs.allLogUnits;
  return { name: { since, until, instanceId: await readInstanceId(), units }, body };
}

async function sendUpload(machine: Machine, { name, body }: LogUpload): Promise<void> {
  await applyCachedTagsAndKey(machine);
  const key = logs.buildLogKey(machine.member, name);
  const sha256 = createHash("sha256").update(body).digest("hex");
  await machine.bucket.create(key, body, sha256, "s3WithoutRetries");
  storedUntil = name.until;
  await writeFile(paths.logsStoredUntil, String(name.until)).catch(() => undefined);
}

/** Waits for a minute to pass since the last upload, which an earlier process may have made. */
export async function tickLogUpload(machine: Machine): Promise<void> {
  const since = await loadStoredUntil();
  if (since === storedUntil) await sleep(Math.max(0, since + logUploadIntervalMs - Date.now()));
  await sendUpload(machine, (unsent ??= await collectNewLines(logUploadIntervalMs)));
  unsent = undefined;
}

/** Uploads at once all that is not stored yet. */
export async function uploadNewLines(
  machine: Machine,
  readTimeoutMs: number,
): Promise<logs.LogObjectName> {
  const upload = await collectNewLines(readTimeoutMs);
  await sendUpload(machine, upload);
  return upload.name;
}

/** Makes the last upload of a machine that is about to terminate, once and within a time limit. */
export async function flushLogs(machine: Machine): Promise<void> {
  lastUpload ??= uploadNewLines(machine, flushTimeoutMs / 4).catch(createDedupingLogger());
  await Promise.race([lastUpload, sleep(flushTimeoutMs, undefined, { ref: false })]);
}
