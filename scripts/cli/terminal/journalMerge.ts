/** Puts the stored lines that a machine's journal has lost back among journalctl's output. */

/** A line with its newline, and with any of journalctl's own lines (`-- Boot … --`) before it. */
interface JournalLine {
  readonly at: number;
  readonly key: string;
  readonly text: string;
}

/** The journal shows when a line was sent, and an upload when journald got it, which is later. */
const maxJournaldLagMs = 60_000;

/** The time with which an entry begins; undefined for any other line. */
export function parseLineTime(line: string): number | undefined {
  return /^\d{4}-/.test(line) ? Date.parse(line.slice(0, line.indexOf(" "))) || 0 : undefined;
}

/** The two sources differ in a message's later lines, in white space, and in marking a cut line. */
const buildLineKey = (line: string): string => line.replace(/^\d\S+ \S+ (\S*: )?|[\s…]+/g, "");

async function* parseJournalLines(lines: AsyncIterable<string>): AsyncGenerator<JournalLine> {
  let [at, headings] = [0, ""];
  for await (const line of lines) {
    if (line.startsWith("-- ")) headings += `${line}\n`;
    else {
      at = parseLineTime(line) ?? at;
      yield { at, key: buildLineKey(line), text: `${headings}${line}\n` };
      headings = "";
    }
  }
  if (headings !== "") yield { at: Infinity, key: "", text: headings };
}

/**
 * Yields the journal, and in their places the stored lines that it lacks. An upload's note comes
 * before the first line that is taken from it.
 */
export async function* mergeStoredLines(
  journal: AsyncIterable<string>,
  uploads: AsyncIterable<{ readonly note: string; readonly lines: readonly string[] }>,
): AsyncGenerator<string> {
  const unread = parseJournalLines(journal);
  /** The journal's lines that a stored line may still equal. */
  const waiting: JournalLine[] = [];
  const takeWaiting = (count: number): string[] => waiting.splice(0, count).map(({ text }) => text);
  let next = await unread.next();
  for await (const upload of uploads) {
    let { note } = upload;
    for (const line of upload.lines) {
      const [at, key] = [parseLineTime(line) ?? 0, buildLineKey(line)];
      for (; next.done !== true && next.value.at <= at; next = await unread.next()) {
        waiting.push(next.value);
        if (next.value.at < at - maxJournaldLagMs) yield* takeWaiting(Infinity);
      }
      const equal = waiting.findIndex((each) => each.key === key);
      if (equal >= 0) yield* takeWaiting(equal + 1);
      else {
        yield* takeWaiting(waiting.findLastIndex((each) => each.at < at) + 1);
        yield note + line;
        note = "";
      }
    }
  }
  yield* takeWaiting(Infinity);
  for (; next.done !== true; next = await unread.next()) yield next.value.text;
}
