/** Where the toolchain reports its progress. */

import { progressReporter } from "../../scripts/cli/terminal/progress.ts";

/** Logs a progress line. Work that may take over two seconds also runs in `progress.during`. */
export type LineLogger = (line: string) => void;

/** Progress goes to stderr, results to stdout, so that `eval "$(make -s env)"` stays clean. */
export const logToStderr: LineLogger = (line) => {
  progressReporter.clear();
  process.stderr.write(`${line}\n`);
};
