/** Finds the line with which etcd died, and words it without clients' data. */

import { z } from "zod";

import { cutQuotedData, goCrashPattern } from "./etcdOutput.ts";

export interface FatalLine {
  /** For people, viewers included: it has no key, value or user name. */
  readonly text: string;
  /** The message and error to their end, without what they quote. For matching, not for people. */
  readonly unquoted: string;
  /** Whether etcd was applying an entry of its log. */
  readonly isApplying: boolean;
  /** Set if etcd has found that a compaction deleted a live key: the revision that wrote the key. */
  readonly vanishedRevision?: number | undefined;
}

/** The other fields of etcd's log lines carry keys, values and users, so they are never read. */
const fatalLogSchema = z.object({
  level: z.enum(["fatal", "panic"]),
  msg: z.string(),
  caller: z.string().optional(),
  error: z.string().optional(),
  stacktrace: z.string().optional(),
  "revision-main": z.number().optional(),
});

const applyFramePattern = /etcdserver\.\(\*EtcdServer\)\.apply(EntryNormal|ConfChange)\b/;

/** etcd has no code for this failure, which is etcd#22376. */
const vanishedKeyMessage = "range failed to find revision pair";

/** @param lines the output of one run of etcd, oldest first */
export function findFatalLine(lines: readonly string[]): FatalLine | undefined {
  const [logged] = lines.flatMap(parseFatalLog);
  if (logged !== undefined) {
    const { msg, error, caller, stacktrace = "" } = logged;
    const parts = [msg, error ?? []].flat();
    return {
      text: parts.map(redactClientData).join(": ") + (caller === undefined ? "" : ` (${caller})`),
      unquoted: parts.map(cutQuotedData).join(": "),
      isApplying: applyFramePattern.test(stacktrace),
      vanishedRevision: msg === vanishedKeyMessage ? logged["revision-main"] : undefined,
    };
  }
  const at = lines.findIndex((line) => goCrashPattern.test(line));
  const [line] = at < 0 ? [] : lines.slice(at);
  if (line === undefined) return undefined;
  // Go prints the goroutine that has failed first.
  const [, failed = ""] = lines.slice(at).join("\n").split("\ngoroutine ");
  return {
    text: redactClientData(line),
    unquoted: cutQuotedData(line),
    isApplying: applyFramePattern.test(failed),
  };
}

/** Whether a run of etcd ended because its member was removed from the cluster, as in a shrink. */
export function hasEndedByRemoval(lines: readonly string[]): boolean {
  return lines.some((line) => line.includes('"error":"the member has been permanently removed'));
}

function parseFatalLog(line: string): z.infer<typeof fatalLogSchema>[] {
  // The journal splits a line above 48 KiB, which a long key causes. Its start has the message.
  const [start] =
    /^\{"level":"(?:fatal|panic)",.*?"msg":"(?:[^"\\]|\\.)*"(?:,"[\w-]+":\d+)*/.exec(line) ?? [];
  if (start === undefined) return [];
  try {
    return [fatalLogSchema.parse(JSON.parse(line.endsWith('"}') ? line : `${start}}`))];
  } catch {
    return [];
  }
}

/**
 * Where etcd and bbolt format data into a message, it is in quotes, in brackets or hexadecimal. So a
 * message ends at the first quote or bracket that holds more than a version or a number.
 */
function redactClientData(message: string): string {
  return message
    .replace(/(version )"(\d\.\d+\.\d+)"/g, "$1$2")
    .replace(/ ?[[(](-?\d+)[\])]/g, " $1")
    .replace(/(?:["`{[(=]|\B'|[^\x20-\x7e]).*/s, "…")
    .replace(/(?!input\/output)(?<!\S)\S*\/\S*|\b(?:[0-9a-f]{2}){3,}\b/g, "…")
    .slice(0, 100);
}
