/** A reporter for Jest that fills the step's list of finished files, and prints nothing. */

import { recordFinishedFile } from "./fileList.ts";

interface JestFileResult {
  readonly testFilePath: string;
  readonly failureMessage?: string | null;
  readonly perfStats: { readonly runtime: number };
}

export default class FinishedFileReporter {
  onTestFileResult(_test: unknown, result: JestFileResult): void {
    recordFinishedFile(result.testFilePath, !result.failureMessage, result.perfStats.runtime);
  }
}
