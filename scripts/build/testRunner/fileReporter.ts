/** A reporter for `node --test` that fills the step's list of finished files, and prints nothing. */

import { resolve } from "node:path";
import type { TestEvent } from "node:test/reporters";
import { recordFinishedFile } from "./fileList.ts";

/** A file's process may end before or after its buffered results are reported. */
const endings = new Map<string, { readonly passed: boolean; readonly duration_ms: number }>();
const reportedFiles = new Set<string>();
/** A file whose top-level `after` hook fails still exits with 0. */
const failedFiles = new Set<string>();

function noteEvent({ type, data }: TestEvent): void {
  if (type !== "test:fail" && type !== "test:summary" && type !== "test:complete") return;
  // `file` is the module that defines a test, which may be a harness.
  const { entryFile, file = "" } = data as { entryFile?: string; file?: string };
  if (type === "test:fail") failedFiles.add(entryFile ?? file);
  else if (type === "test:summary") reportedFiles.add(file);
  else if (resolve(data.name) === file) endings.set(file, data.details);
  const ending = endings.get(file);
  if (ending === undefined || (ending.passed && !reportedFiles.has(file))) return;
  endings.delete(file);
  recordFinishedFile(file, ending.passed && !failedFiles.has(file), ending.duration_ms);
}

export default async function* listFinishedFiles(
  events: AsyncIterable<TestEvent>,
): AsyncGenerator<string> {
  for await (const event of events) noteEvent(event);
  yield "";
}
