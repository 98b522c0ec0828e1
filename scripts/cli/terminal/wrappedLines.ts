/** Joins the lines of an error log that a terminal, an editor or a mail program has wrapped. */

/** A text counts as wrapped only if its longest line has a length in this range. */
const wrapWidths = { min: 60, max: 200 };

/** Begins a message of Pulumi or the AWS CLI, a row of Pulumi's table, or a resource's heading. */
const messageStartPattern =
  /^\s*(?:$|error:|warning:|aws: \[|An error occurred|[*+~-]+ (?!because|with)|\S+:\S+ \(\S+\):$)/;

/** Counts a tab up to the next tab stop. */
const countColumns = (line: string): number =>
  line.split("\t").reduce((column, part) => column + 8 - (column % 8) + part.length, -8);

const hasSeveralWords = (line: string): boolean => /\S\s+\S/.test(line);
const getFirstWord = (line: string): string => /\S+/.exec(line)?.[0] ?? "";

/** Whether both lines begin with a timestamp or with the same two words, as a log's records do. */
function areSeparateRecords(line: string, next: string): boolean {
  if ([line, next].every((each) => /^\W*(?:\d{4}-\d\d-|\d\d:\d\d:)/.test(each))) return true;
  const start = /^\s*\S+\s+\S+\s/.exec(line)?.[0];
  return start !== undefined && next.startsWith(start);
}

/** Whether a program that wraps between words has split one, at a hyphen or for its length. */
function endsInsideWord(line: string, next: string, width: number): boolean {
  const lastWord = line.split(/\s/).at(-1) ?? "";
  if (/\w-$/.test(lastWord)) return true;
  const isTooLong = lastWord.length + getFirstWord(next).length > width;
  return isTooLong && countColumns(line) === width && !lastWord.endsWith(":");
}

/**
 * Lists what a text may have been before it was wrapped, the likeliest first. The text itself is
 * always among them. Wrapping leaves no mark, so the longest line is taken for the width, and a
 * line counts as wrapped if the next line's first word would not have fitted on it.
 */
export function listUnwrappedTexts(text: string): string[] {
  const lines = text.split("\n");
  // A line with one word may exceed the width, unless that word was cut into equal pieces.
  const width = lines
    .filter((line, at) => hasSeveralWords(line) || line.length === lines[at + 1]?.length)
    .reduce((max, { length }) => Math.max(max, length), 0);
  if (width < wrapWidths.min || width > wrapWidths.max) return [text];
  const isWrapped = (line: string, at: number): boolean => {
    const next = lines[at + 1] ?? "";
    return (
      line !== "" &&
      !messageStartPattern.test(next) &&
      !areSeparateRecords(line, next) &&
      countColumns(line) + 1 + getFirstWord(next).length >= width
    );
  };
  const joinLines = (isInsideWord: (line: string, next: string) => boolean): string =>
    lines
      .map((line, at) => {
        const own = isWrapped(lines[at - 1] ?? "", at - 1) ? line.trimStart() : line;
        if (!isWrapped(line, at)) return `${own}\n`;
        return isInsideWord(line, lines[at + 1] ?? "") ? own : `${own.trimEnd()} `;
      })
      .join("");
  const betweenWords = joinLines((line, next) => endsInsideWord(line, next, width));
  const atColumn = joinLines((line, next) => countColumns(line) >= width && /^\S/.test(next));
  const wrapped = lines.filter((line, at) => isWrapped(line, at) && hasSeveralWords(line));
  // The longest line of any text looks wrapped, so one such line proves nothing.
  if (wrapped.length < 2) return [text, betweenWords, atColumn];
  const full = wrapped.filter((line) => countColumns(line) >= width - 1);
  return full.length > 0.9 * wrapped.length
    ? [atColumn, betweenWords, text]
    : [betweenWords, atColumn, text];
}
