/** Reads etcd's crashes from systemd's journal, and keeps their history until the next boot. */

import { z } from "zod";

import { crashHistorySchema, noCrashes, type CrashHistory } from "../../cluster/crashHistory.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";
import { runOrThrow } from "../os/process.ts";

/** From systemd's message catalog. It schedules a restart only if nobody has asked for the stop. */
const messageIds = {
  processExited: "98e322203f7a4ed290d09fe03c09fe15",
  unitFailed: "d9b373ed55a64feb8242e02dbe79a49c",
  restartScheduled: "5eb03494b6584870a536b337290809b3",
};

const unitMessageSchema = z.object({
  MESSAGE_ID: z.string(),
  __REALTIME_TIMESTAMP: z.coerce.number(),
  INVOCATION_ID: z.string().catch(""),
  COMMAND: z.string().optional(),
  EXIT_CODE: z.string().optional(),
  EXIT_STATUS: z.string().optional(),
  UNIT_RESULT: z.string().optional(),
});

type UnitMessage = z.infer<typeof unitMessageSchema>;

async function readJournal(...args: readonly string[]): Promise<string[]> {
  const output = await runOrThrow("journalctl", ["--boot", "--quiet", "--all", ...args]);
  return output.split("\n").filter((line) => line !== "");
}

/** Lists the runs after `lastRun` that ended without our request, oldest first. */
export async function listCrashedRuns(
  lastRun: string | undefined,
): Promise<{ readonly id: string; readonly end: string; readonly at: number }[]> {
  const matches = Object.values(messageIds).map((id) => `MESSAGE_ID=${id}`);
  const lines = await readJournal("--lines=90", "--output=json", "UNIT=etcd.service", ...matches);
  const messages = lines.map((line) => unitMessageSchema.parse(JSON.parse(line)));
  const ids = messages
    .filter(({ MESSAGE_ID }) => MESSAGE_ID === messageIds.restartScheduled)
    .map(({ INVOCATION_ID }) => INVOCATION_ID);
  const killed = (await readFileIfExists(paths.killedRuns))?.split("\n") ?? [];
  return ids
    .slice(ids.lastIndexOf(lastRun ?? "") + 1)
    .filter((id) => !killed.includes(id))
    .map((id) => {
      const own = messages.filter((each) => each.INVOCATION_ID === id);
      const at = Math.min(...own.map((each) => each.__REALTIME_TIMESTAMP)) / 1000;
      return { id, end: describeEnd(own), at };
    });
}

function describeEnd(messages: readonly UnitMessage[]): string {
  if (messages.some(({ UNIT_RESULT }) => UNIT_RESULT === "oom-kill")) return "out of memory";
  const exit = messages.find(({ EXIT_CODE }) => EXIT_CODE !== undefined);
  if (exit === undefined) return "it ended without an error, and without our request";
  const how = exit.EXIT_CODE === "exited" ? "exit code" : "killed by signal";
  const step = exit.COMMAND === "ExecStart" ? "" : `, in ${exit.COMMAND ?? "its unit"}`;
  return `${how} ${exit.EXIT_STATUS ?? "?"}${step}`;
}

export async function readRunOutput(runId: string): Promise<string[]> {
  // Read many lines, because Go may print the stack of every goroutine.
  const match = `_SYSTEMD_INVOCATION_ID=${runId}`;
  return readJournal("--lines=10000", "--output=cat", match);
}

export async function readCrashHistory(): Promise<CrashHistory> {
  const text = (await readFileIfExists(paths.crashes)) ?? "null";
  return crashHistorySchema.catch(noCrashes).parse(JSON.parse(text));
}

export async function writeCrashHistory(history: CrashHistory): Promise<void> {
  await writeFileDurably(paths.crashes, JSON.stringify(history));
}
