/** Chooses the journal's lines for one upload: no debug line, and no more than the size limit. */

import { z } from "zod";

import * as logs from "../../../components/contract/stored/memberLogs.ts";
import { goCrashPattern } from "./etcdOutput.ts";

/** Text, or its bytes if it is not printable. A field that an entry has twice counts as empty. */
const journalFieldSchema = z.union([z.string(), z.array(z.number())]).catch("");

/** An entry as journalctl prints it. */
export const journalEntrySchema = z.record(z.string(), journalFieldSchema);

export type JournalEntry = Partial<z.infer<typeof journalEntrySchema>>;

export const journalFields =
  "MESSAGE,SYSLOG_IDENTIFIER,UNIT,OBJECT_SYSTEMD_UNIT,_SYSTEMD_UNIT,_HOSTNAME,_PID,_LINE_BREAK";

/** Each kind of line has its own share of an upload, so that a flood of one hides no other. */
const sharesByKind = { etcd: 1 / 2, agent: 1 / 4, crash: 1 / 8, other: 1 / 8 } as const;

/** How many lines after a crash's message count as its stack trace. Go prints the culprit first. */
const stackTraceLines = 100;

/** The first line of a Go panic's stack trace. */
const stackHeaderPattern = /^goroutine \d+ .*\[running.*\]:$/;

/** `age` orders lines of the same time: it counts the newer lines. */
type LogLine = Readonly<
  Record<"at" | "uptime" | "age", number> & Record<"boot" | "unit" | "text", string>
>;

/** The journal's order, which `logs` needs for its merge. Times lose it if the clock is set back. */
const compareLines = (a: LogLine, b: LogLine): number =>
  (a.boot === b.boot ? a.uptime - b.uptime : 0) || a.at - b.at || b.age - a.age;

/** Takes each unit's entries newest first. Its memory is bounded, however many there are. */
export class LogSelector {
  /** The units that have logged. */
  readonly units = new Set<string>();
  readonly #kept: LogLine[] = [];
  readonly #bytes = { etcd: 0, agent: 0, crash: 0, other: 0 };
  /** etcd's unstructured lines, until it is known whether a crash's message precedes them. */
  readonly #trace: LogLine[] = [];
  /** Whether a stack trace has begun right after the next entry, with no structured line between. */
  #precedesTrace = false;
  readonly #leftOutByUnit = new Map<string, number>();
  #count = 0;

  add(entry: JournalEntry): void {
    const read = (name: string): string => Buffer.from(entry[name] ?? "").toString();
    const own = logs.aliasesByUnit.get(read("_SYSTEMD_UNIT"));
    const about = logs.aliasesByUnit.get(read("UNIT") || read("OBJECT_SYSTEMD_UNIT"));
    const [unit, message] = [own ?? about ?? "kernel", read("MESSAGE")];
    const [, level] = /^\{"level":"(\w+)"/.exec(message) ?? [];
    // journald splits a line at 48 KiB, and may drop the part that names its level. Each later part
    // lacks a newline, or else ends the JSON.
    const isCut = ["line-max", "eof", "pid-change"].includes(read("_LINE_BREAK"));
    const endsJson = message.endsWith("}") && message.includes('"');
    const isLaterPart = own === "etcd" && level === undefined && (isCut || endsJson);
    // A panic's message may look like such a part, and a part like a panic, but has no stack trace.
    const isPanic = this.#precedesTrace && goCrashPattern.test(message.trimStart());
    if (own === "etcd") {
      if (level !== undefined || goCrashPattern.test(message)) this.#precedesTrace = false;
      else if (!isLaterPart && stackHeaderPattern.test(message)) this.#precedesTrace = true;
    }
    if (level === "debug" || (isLaterPart && !isPanic)) return;
    const at = Number(read("__REALTIME_TIMESTAMP")) / 1000;
    const source = `${read("_HOSTNAME")} ${read("SYSLOG_IDENTIFIER")}${read("_PID").replace(/.+/, "[$&]")}`;
    const prefix = `${Math.floor(at)} ${unit} ${source}: `;
    const text = `${message}${isCut ? "…" : ""}`
      .split("\n")
      .map((part) => `${prefix}${part}\n`)
      .join("");
    const [boot, uptime] = [read("_BOOT_ID"), Number(read("__MONOTONIC_TIMESTAMP"))];
    const line = { at, boot, uptime, age: this.#count++, unit, text };
    this.units.add(unit);
    if (unit !== "etcd") this.#keep(unit === "agent" ? "agent" : "other", [line]);
    else if (own === undefined || level === "panic" || level === "fatal")
      this.#keep("crash", [line]);
    else if (level !== undefined) this.#keep("etcd", [line]);
    else if (goCrashPattern.test(message))
      this.#keep("crash", [line, ...this.#trace.splice(0).reverse()]);
    else if (this.#trace.push(line) > stackTraceLines) this.#keep("etcd", this.#trace.splice(0, 1));
  }

  #keep(kind: keyof typeof sharesByKind, lines: readonly LogLine[]): void {
    // 200 bytes stay free for the note.
    const maxBytes = sharesByKind[kind] * logs.maxLogUploadBytes - 200;
    for (const line of lines) {
      if ((this.#bytes[kind] += Buffer.byteLength(line.text)) <= maxBytes) this.#kept.push(line);
      else this.#leftOutByUnit.set(line.unit, (this.#leftOutByUnit.get(line.unit) ?? 0) + 1);
    }
  }

  /** Returns the upload's text, oldest line first. `isComplete`: every entry has been added. */
  format(since: number, isComplete: boolean): string {
    this.#keep("etcd", this.#trace.splice(0));
    const lines = this.#kept.sort(compareLines).map(({ text }) => text);
    return this.#formatNote(since, isComplete) + lines.join("");
  }

  #formatNote(since: number, isComplete: boolean): string {
    const units = [...this.#leftOutByUnit.keys()].sort();
    const counts = units.map((unit) => `${this.#leftOutByUnit.get(unit) ?? 0} of ${unit}`);
    const notes = [
      ...(units.length > 0 ? [`too many lines, so some were left out: ${counts.join(", ")}`] : []),
      ...(isComplete ? [] : ["the oldest lines were not read in time"]),
    ];
    if (notes.length === 0) return "";
    const noted = isComplete ? `${since} ${logs.notedUnitsUnit} ${units.join(" ")}\n` : "";
    return `${since} ${logs.noteUnit} ${notes.join("; ")}\n${noted}`;
  }
}
