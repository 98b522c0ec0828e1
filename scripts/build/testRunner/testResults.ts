/** Counts passed, failed and skipped tests in the runners' reports. */

/** The results of one step of a test run. */
export interface TestStepResults {
  readonly passed: number;
  readonly failed: number;
  /**
   * Each failed test's name and the first lines of its error, for the summary at the end of the
   * run.
   */
  readonly failures: readonly string[];
  /** The names of skipped tests, with the reason if there is one. */
  readonly skipped: readonly string[];
}

/** How many lines of an error the final summary repeats. */
const maxErrorExcerptLines = 8;

interface JestReport {
  readonly numPassedTests?: number;
  readonly numFailedTests?: number;
  readonly numRuntimeErrorTestSuites?: number;
  readonly testResults?: readonly {
    readonly name: string;
    readonly message?: string;
    readonly assertionResults: readonly {
      readonly fullName: string;
      readonly status: string;
      readonly failureMessages: readonly string[];
    }[];
  }[];
}

/** Parses Jest's JSON report. A test file that cannot be loaded counts as one failed test. */
export function parseJestReport(text: string): TestStepResults {
  const report = JSON.parse(text) as JestReport;
  const failures = (report.testResults ?? []).flatMap((suite) => {
    const failed = suite.assertionResults.filter(({ status }) => status === "failed");
    const unloadable = suite.assertionResults.length === 0 && suite.message ? [suite] : [];
    return [
      ...failed.map(
        (test) => `${test.fullName}\n${formatErrorExcerpt(test.failureMessages.join("\n"))}`,
      ),
      ...unloadable.map(({ name, message }) => `${name}\n${formatErrorExcerpt(message ?? "")}`),
    ];
  });
  return {
    passed: report.numPassedTests ?? 0,
    failed: (report.numFailedTests ?? 0) + (report.numRuntimeErrorTestSuites ?? 0),
    failures,
    skipped: (report.testResults ?? []).flatMap(({ assertionResults }) =>
      assertionResults.filter(({ status }) => status === "pending").map(({ fullName }) => fullName),
    ),
  };
}

function formatErrorExcerpt(text: string): string {
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  return lines
    .slice(0, maxErrorExcerptLines)
    .map((line) => `  ${line.trimEnd()}`)
    .join("\n");
}

/** Parses the TAP report of `node --test`. */
export function parseTapReport(text: string): TestStepResults {
  const number = (name: string): number =>
    Number(new RegExp(`^# ${name} (\\d+)$`, "m").exec(text)?.[1] ?? 0);
  return {
    passed: number("pass"),
    failed: number("fail") + number("cancelled"),
    failures: listTapFailures(text),
    skipped: [...text.matchAll(/^ *ok \d+ - (.*?) # SKIP ?(.*)$/gm)].map(
      ([, name = "", reason = ""]) => (reason === "" ? name : `${name} (${reason})`),
    ),
  };
}

/** The failed tests of a TAP report, without those that failed only because of a subtest. */
function listTapFailures(text: string): string[] {
  const lines = text.split("\n");
  return lines.flatMap((line, at) => {
    const name = /^ *not ok \d+ - (.*)$/.exec(line)?.[1];
    if (name === undefined) return [];
    const end = lines.findIndex((other, index) => index > at && other.trim() === "...");
    const detail = lines.slice(at + 1, end < 0 ? undefined : end);
    if (detail.some((part) => part.includes("failureType: 'subtestsFailed'"))) return [];
    const place = detail.filter((part) => part.trim().startsWith("location:"));
    const from = detail.findIndex((part) => part.trim().startsWith("error:"));
    const until = detail.findIndex((part) => part.trim().startsWith("code:"));
    const error = from < 0 ? [] : detail.slice(from, until < from ? undefined : until);
    return [
      `${name}\n${formatErrorExcerpt([...place, ...error].map((part) => part.trim()).join("\n"))}`,
    ];
  });
}

/**
 * Counts a step's results from its report and exit code. A crash after the last test, a missing
 * report, or no test at all counts as a failure. A step without a report format counts as one test.
 */
export function countStepResults(
  succeeded: boolean,
  read: ((report: string) => TestStepResults) | undefined,
  report: string | undefined,
): TestStepResults {
  if (read === undefined) {
    return { passed: succeeded ? 1 : 0, failed: succeeded ? 0 : 1, failures: [], skipped: [] };
  }
  let count: TestStepResults = { passed: 0, failed: 0, failures: [], skipped: [] };
  try {
    count = read(report ?? "");
  } catch {
    // A missing or truncated report leaves the counts at zero, which fails the step below.
  }
  const { passed, failed } = count;
  const isLeftToOthers = count.skipped.some((text) => text.includes(otherLabSkipReason));
  if ((passed + failed === 0 && !isLeftToOthers) || (!succeeded && failed === 0))
    return { ...count, failed: 1 };
  return count;
}

/** The skip reason for a case that another lab of the same run has taken. */
export const otherLabSkipReason = "in another lab";
