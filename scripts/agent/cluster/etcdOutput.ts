/**
 * Cuts clients' data out of what etcd and etcdutl print. Viewers read the result, and the agent
 * searches it for causes, which a value such as "permission denied" would imitate.
 */

/** The line with which Go reports a crash. */
export const goCrashPattern = /^(panic: |fatal error: |unexpected fault address|SIG[A-Z]+: )/;

/** etcd logs JSON. etcdutl logs the time, level, caller, message and JSON, separated by tabs. */
const logLevelPattern = /^(?:\{"level":"|\d\S+\t)(debug|info|warn|error|panic|fatal)["\t]/;

/** bbolt's errors have clients' text in the message. etcd logs another line if it ends for one. */
const bboltErrorPattern = /^\{"level":"error".{0,60}"logger":"bbolt"/;

/**
 * Cuts what Go has formatted into a one-line message, quoted or hexadecimal. The text after a
 * closing quote stays, because the machine's error may follow a quoted path.
 */
export function cutQuotedData(message: string): string {
  // `+` would overflow the stack on megabytes of digits once V8 stops optimizing patterns;
  // `*` does not.
  return message
    .replace(/\\./g, "")
    .replace(/"[^"]*"?/g, "…")
    .replace(
      /(?<=\(hex\)|ancestor \(|header: | -> )[0-9a-f][0-9a-f]*\b|\b[0-9a-f]{20}[0-9a-f]*/g,
      "…",
    );
}

/** Returns a program's errors and unstructured lines, without data. */
export function extractErrorOutput(stderr: string): string {
  // etcdutl 3.5 ends with the raw bytes of what it takes for a bucket's name.
  return stderr
    .replace(/^(Error: cannot (?:get hash of|write) bucket) [^]*/m, "$1 …")
    .split("\n")
    .flatMap((line) => (logLevelPattern.test(line) ? parseLoggedError(line) : cutQuotedData(line)))
    .join("\n");
}

/**
 * Lists etcd's errors and crashes among the journal's lines, without data. Other unstructured lines
 * are dropped: the journal splits a line above 48 KiB, so they may be the middle of a request.
 */
export function listJournalErrors(lines: readonly string[]): string[] {
  return lines.flatMap((line) =>
    goCrashPattern.test(line.trimStart()) ? cutQuotedData(line) : parseLoggedError(line),
  );
}

/** The message and cause of a logged error. Its other fields carry keys, values and users. */
function parseLoggedError(line: string): string[] {
  const level = logLevelPattern.exec(line)?.[1] ?? "";
  if (!["error", "panic", "fatal"].includes(level) || bboltErrorPattern.test(line)) return [];
  const columns = line.split("\t").filter((column) => !column.startsWith('{"'));
  const fields = ["msg", "error", "panic"].flatMap((name) => readStringField(line, name));
  return [[...columns.slice(-1), ...fields].map(cutQuotedData).join(": ")];
}

/** Reads the start of a JSON field, even from a line that has lost its end. */
function readStringField(line: string, name: string): string[] {
  const text = new RegExp(`[{, ]"${name}": ?"((?:[^"\\\\]|\\\\.){0,4000})`).exec(line)?.[1];
  return text === undefined ? [] : [text.replace(/\\(["\\])/g, "$1")];
}
