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

interface LogLine {
  readonly at: number;
  readonly boot: string;
  readonly uptime: number;
  /** Orders lines of the same time: it counts the newer lines. */
  readonly age: number;
  readonly unit: string;
  readonly text: string;
}

/** The journal's order, which `logs` needs for its merge. Times lose it if the clock is set back. */
function compareLines(a: LogLine, b: LogLine): number {
  const byUptime = a.boot === b.boot ? a.uptime - b.uptime : 0;
  return byUptime || a.at - b.at || b.age - a.age;
}

const readField = (entry: JournalEntry, name: string): string =>
  Buffer.from(entry[name] ?? "").toString();

/** What decides whether an entry is kept, and in which share. */
interface EntryFacts {
  /** The alias of the unit that wrote the entry, or that it is about. */
  readonly unit: string;
  /** Whether etcd itself wrote it, and not systemd about etcd. */
  readonly isFromEtcd: boolean;
  readonly message: string;
  /** The level of a structured line. */
  readonly level: string | undefined;
  /** Whether journald has ended the entry before its line's end. */
  readonly isCut: boolean;
  /** Whether it may be a later part of one of etcd's structured lines, such as a debug line. */
  readonly mayBeLaterPart: boolean;
}

function readEntryFacts(entry: JournalEntry): EntryFacts {
  const writer = logs.aliasesByUnit.get(readField(entry, "_SYSTEMD_UNIT"));
  const subject = logs.aliasesByUnit.get(
    readField(entry, "UNIT") || readField(entry, "OBJECT_SYSTEMD_UNIT"),
  );
  const isFromEtcd = writer === "etcd";
  const message = readField(entry, "MESSAGE");
  const level = /^\{"level":"(\w+)"/.exec(message)?.[1];
  // journald splits a line at 48 KiB, and may drop the part that names its level. Each later part
  // lacks a newline, or else ends the JSON.
  const isCut = ["line-max", "eof", "pid-change"].includes(readField(entry, "_LINE_BREAK"));
  const endsJson = message.endsWith("}") && message.includes('"');
  const mayBeLaterPart = isFromEtcd && level === undefined && (isCut || endsJson);
  return { unit: writer ?? subject ?? "kernel", isFromEtcd, message, level, isCut, mayBeLaterPart };
}

/**
 * The share that an entry belongs to, unless it is dropped. `goCrash` is the message with which Go
 * reports a crash, and etcd's `unstructured` lines may be the stack trace after such a message.
 */
type EntryKind = keyof typeof sharesByKind | "dropped" | "goCrash" | "unstructured";

/** @param precedesTrace whether a stack trace follows, with no structured line between */
function classifyEntry(facts: EntryFacts, precedesTrace: boolean): EntryKind {
  const { unit, isFromEtcd, message, level, mayBeLaterPart } = facts;
  // A panic's message may look like a later part, and a part like a panic, but has no stack trace.
  const isPanic = precedesTrace && goCrashPattern.test(message.trimStart());
  if (level === "debug" || (mayBeLaterPart && !isPanic)) return "dropped";
  if (unit === "agent") return "agent";
  if (unit !== "etcd") return "other";
  if (!isFromEtcd || level === "panic" || level === "fatal") return "crash";
  if (level !== undefined) return "etcd";
  return goCrashPattern.test(message) ? "goCrash" : "unstructured";
}

/** Each line of the message gets the time, the unit and the source, as an upload stores them. */
function buildLogLine(entry: JournalEntry, facts: EntryFacts, age: number): LogLine {
  const { unit, message, isCut } = facts;
  const at = Number(readField(entry, "__REALTIME_TIMESTAMP")) / 1000;
  const pid = readField(entry, "_PID");
  const program = readField(entry, "SYSLOG_IDENTIFIER") + (pid === "" ? "" : `[${pid}]`);
  const prefix = `${Math.floor(at)} ${unit} ${readField(entry, "_HOSTNAME")} ${program}: `;
  const text = (isCut ? `${message}…` : message)
    .split("\n")
    .map((part) => `${prefix}${part}\n`)
    .join("");
  const boot = readField(entry, "_BOOT_ID");
  const uptime = Number(readField(entry, "__MONOTONIC_TIMESTAMP"));
  return { at, boot, uptime, age, unit, text };
}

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
    const facts = readEntryFacts(entry);
    const kind = classifyEntry(facts, this.#precedesTrace);
    if (facts.isFromEtcd) this.#updatePrecedesTrace(facts);
    if (kind === "dropped") return;
    const line = buildLogLine(entry, facts, this.#count);
    this.#count += 1;
    this.units.add(line.unit);
    switch (kind) {
      case "goCrash":
        // If the share runs out, the lines nearest to the message are the ones to keep.
        this.#keep("crash", [line, ...this.#trace.splice(0).reverse()]);
        break;
      case "unstructured":
        this.#trace.push(line);
        if (this.#trace.length > stackTraceLines) this.#keep("etcd", this.#trace.splice(0, 1));
        break;
      default:
        this.#keep(kind, [line]);
    }
  }

  #updatePrecedesTrace({ message, level, mayBeLaterPart }: EntryFacts): void {
    if (level !== undefined || goCrashPattern.test(message)) this.#precedesTrace = false;
    else if (!mayBeLaterPart && stackHeaderPattern.test(message)) this.#precedesTrace = true;
  }

  /** Keeps lines until their kind's share is used up, and counts the others. */
  #keep(kind: keyof typeof sharesByKind, lines: readonly LogLine[]): void {
    // 200 bytes stay free for the note.
    const maxBytes = sharesByKind[kind] * logs.maxLogUploadBytes - 200;
    for (const line of lines) {
      this.#bytes[kind] += Buffer.byteLength(line.text);
      if (this.#bytes[kind] <= maxBytes) this.#kept.push(line);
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
