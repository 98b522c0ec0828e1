/** Reads a file of journalctl's output line by line, because it may be too large for memory. */

import { createReadStream } from "node:fs";
import { createInterface } from "node:readline";
import { parseLineTime } from "./journalMerge.ts";
import { escapeControlCharacters } from "./untrustedText.ts";

/** Output is collected up to this many characters, because a write for each line would be slow. */
const minPartLength = 2 ** 16;

export interface JournalSurvey {
  readonly entryCount: number;
  /** The time of the first entry; Infinity if there is none. */
  readonly firstAt: number;
}

/** Yields the file's lines, made safe for a terminal. Creates a missing file. */
export async function* readJournalLines(file: string): AsyncGenerator<string> {
  const text = createReadStream(file, { flags: "a+", encoding: "utf8" });
  yield* createInterface({ input: text.map(escapeControlCharacters) });
}

/** Counts the file's entries, and finds the first. */
export async function surveyJournal(file: string): Promise<JournalSurvey> {
  let entryCount = 0;
  let firstAt = Infinity;
  for await (const line of readJournalLines(file)) {
    const at = parseLineTime(line);
    if (at === undefined) continue;
    if (entryCount === 0) firstAt = at;
    entryCount += 1;
  }
  return { entryCount, firstAt };
}

/** Yields the file's text without its first `count` entries; all of it unless that is positive. */
export async function* skipJournalEntries(file: string, count: number): AsyncGenerator<string> {
  let entriesSeen = 0;
  let part = "";
  for await (const line of readJournalLines(file)) {
    if (parseLineTime(line) !== undefined) entriesSeen += 1;
    const isSkipped = count > 0 && entriesSeen <= count;
    if (!isSkipped) part += `${line}\n`;
    if (part.length >= minPartLength) {
      yield part;
      part = "";
    }
  }
  yield part;
}
