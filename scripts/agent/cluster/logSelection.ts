/** Chooses the journal's lines for one upload: no debug line, and no more than the size limit. */

import * as logs from "../../../components/contract/stored/memberLogs.ts";
import { goCrashPattern } from "./etcdOutput.ts";

/** An entry as journalctl prints it. A field that is not printable text is an array of bytes. */
export type JournalEntry = Partial<Record<string, string | number[]>>;

export const journalFields =
  "MESSAGE,SYSLOG_IDENTIFIER,UNIT,OBJECT_SYSTEMD_UNIT,_SYSTEMD_UNIT,_HOSTNAME,_PID,_LINE_BREAK";

/** Each kind of line has its own share of an upload, so that a flood of one hides no other. */
const sharesByKind = { etcd: 1 / 2, agent: 1 / 4, crash: 1 / 8, other: 1 / 8 } as const;

/** How many lines after a crash's message count as its stack trace. Go prints the culprit first. */
const stackTraceLines = 100;

/** `age` orders lines of the same time: it counts the newer lines. */
type LogLine = Readonly<{ at: number; age: number; text: string }>;

/** Takes each unit's entries newest first. Its memory is bounded, however many there are. */
export class LogSelector {
  /** The units that have logged. */
  readonly units = new Set<string>();
  readonly #kept: LogLine[] = [];
  readonly #bytes = { etcd: 0, agent: 0, crash: 0, other: 0 };
  /** etcd's unstructured lines, until it is known whether a crash's message precedes them. */
  readonly #trace: LogLine[] = [];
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
    if (level === "debug" || isLaterPart) return;
    const at = Number(read("__REALTIME_TIMESTAMP")) / 1000;
    const source = `${read("_HOSTNAME")} ${read("SYSLOG_IDENTIFIER")}${read("_PID").replace(/.+/, "[$&]")}`;
    const prefix = `${Math.floor(at)} ${unit} ${source}: `;
    const text = `${message}${isCut ? "…" : ""}`
      .split("\n")
      .map((part) => `${prefix}${part}\n`)
      .join("");
    const line = { at, age: this.#count++, text };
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
    for (const line of lines)
      if ((this.#bytes[kind] += Buffer.byteLength(line.text)) <= maxBytes) this.#kept.push(line);
  }

  /** Returns the upload's text, oldest line first. `isComplete`: every entry has been added. */
  format(since: number, isComplete: boolean): string {
    this.#keep("etcd", this.#trace.splice(0));
    const leftOut = this.#count - this.#kept.length;
    const cause = isComplete ? "as there were too many" : "and older ones were not read in time";
    const note = `${since} ${logs.noteUnit} ${leftOut} lines were left out, ${cause}\n`;
    const lines = this.#kept.sort((a, b) => a.at - b.at || b.age - a.age).map(({ text }) => text);
    return (leftOut > 0 || !isComplete ? note : "") + lines.join("");
  }
}
