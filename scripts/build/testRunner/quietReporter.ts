/** A reporter for `node --test` that prints only the failures, with their files' output. */

import { relative } from "node:path";
import type { TestEvent } from "node:test/reporters";
import { inspect } from "node:util";

export default async function* reportFailures(
  events: AsyncIterable<TestEvent>,
): AsyncGenerator<string> {
  const outputByFile = new Map<string, string>();
  const failedFiles = new Set<string>();
  for await (const { type, data } of events) {
    if (type === "test:stdout" || type === "test:stderr" || type === "test:diagnostic") {
      // An error that is thrown after its test has ended arrives as a diagnostic.
      const file = relative(".", data.file ?? "");
      const end = type === "test:diagnostic" ? "\n" : "";
      outputByFile.set(file, (outputByFile.get(file) ?? "") + data.message + end);
    } else if (type === "test:summary" && !data.success && data.file !== undefined) {
      // A failure names the module that defines the test, which may not be the test file.
      failedFiles.add(relative(".", data.file));
    } else if (type === "test:fail") {
      const file = relative(".", data.file ?? "");
      const { error } = data.details;
      failedFiles.add(file);
      // Only the outer error has the exit code or the signal of a file that has crashed.
      const shown = error.cause instanceof Object ? error.cause : error;
      yield `\n✖ ${data.name} (${file}:${data.line ?? 1})\n${inspect(shown)}\n`;
    }
  }
  for (const [file, output] of outputByFile) {
    if (failedFiles.has(file)) yield `\nThe output of ${file}:\n${output}`;
    else if (file === "" && failedFiles.size > 0) yield `\n${output}`;
  }
}
