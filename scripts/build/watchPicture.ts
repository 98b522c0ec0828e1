/**
 * Records `etcd-cluster status --watch` in the running lab while the leader's machine dies, and
 * writes one of its screens to docs/pictures/watch-failure.svg. Usage, after `make up`: node
 * scripts/build/watchPicture.ts
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { execa } from "execa";
import type { ScreenLine } from "../cli/status/screen.ts";
import { renderTerminalSvg, splitRecordingIntoScreens } from "./pages/terminalPicture.ts";

const repositoryRoot = join(import.meta.dirname, "..", "..");
const watchCommand = "etcd-cluster status --watch";
const screenTimeoutSeconds = 300;

// `script` gives the command a terminal; without one, `status --watch` prints lines instead of a
// screen.
const labWatchShellCommand = `eval "$(make -s env)" && stty cols 120 rows 24 && exec ${watchCommand}`;
const watchProcess = execa("script", ["--quiet", "--command", labWatchShellCommand, "/dev/null"], {
  cwd: repositoryRoot,
  env: { SHELL: "/bin/bash", TERM: "xterm", NO_COLOR: undefined },
  buffer: false,
  reject: false,
});
let terminalRecording = "";
watchProcess.stdout.setEncoding("utf8").on("data", (chunk: string) => (terminalRecording += chunk));

/**
 * Waits for the first screen at or after index `from` that matches all patterns, and returns it
 * with its index.
 */
async function waitForScreen(from: number, ...patterns: RegExp[]): Promise<[ScreenLine[], number]> {
  const deadline = Date.now() + screenTimeoutSeconds * 1000;
  while (Date.now() < deadline && watchProcess.exitCode === null) {
    for (const [at, screen] of splitRecordingIntoScreens(terminalRecording).entries()) {
      const shown = screen.map(({ text }) => text).join("\n");
      if (at >= from && patterns.every((pattern) => pattern.test(shown))) return [screen, at];
    }
    await sleep(1000);
  }
  throw new Error(
    `no screen matched ${patterns.join(" and ")}:\n${terminalRecording.slice(-2000)}`,
  );
}

try {
  const settled = [/3 of 3 members healthy/, /^alarms(:| raised:) (?!asked)/m];
  const [, before] = await waitForScreen(0, ...settled);
  await execa("make", ["-s", "fault", "KIND=machine", "MEMBER=leader"], { cwd: repositoryRoot });
  const failedOver = [/2 of 3 members healthy/, /^m\d +leader /m, /m\d, machine: i-/];
  const [failure] = await waitForScreen(before, ...failedOver);
  writeFileSync(
    join(repositoryRoot, "docs/pictures/watch-failure.svg"),
    renderTerminalSvg(watchCommand, failure),
  );
} finally {
  // Stop `status --watch` with Ctrl-C, as a user would.
  watchProcess.stdin.end("\u0003");
  await watchProcess;
}
