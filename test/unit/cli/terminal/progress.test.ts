/** Tests the operators' progress line. */

import assert from "node:assert/strict";
import { beforeEach, mock, test } from "node:test";
import type { TerminalStream } from "../../../../scripts/cli/terminal/progressLine.ts";
import { ProgressReporter, formatRunningTasks } from "../../../../scripts/cli/terminal/progress.ts";

const written: string[] = [];
const write = (text: string) => written.push(text);

beforeEach(() => {
  written.length = 0;
  mock.timers.reset();
  mock.timers.enable({ apis: ["setInterval", "Date"], now: 0 });
});

/** Work that takes as many seconds as are named, on an output. */
function work(output: Omit<TerminalStream, "write">, seconds: number, terminal = "xterm") {
  const progress = new ProgressReporter({ ...output, write }, terminal);
  const { promise, resolve } = Promise.withResolvers<string>();
  const done = progress.during("building engine", () => promise);
  // In one step every call would see the last moment.
  for (let second = 0; second < seconds; second += 1) mock.timers.tick(1000);
  return { progress, done, resolve };
}

test("a terminal shows one line, which changes every second and disappears at the end", async () => {
  const { done, resolve } = work({ isTTY: true, columns: 80 }, 2);
  assert.deepEqual(written, [
    "\r   … building engine (1.0 s)\u001b[K",
    "\r   … building engine (2.0 s)\u001b[K",
  ]);
  resolve("built");
  assert.equal(await done, "built");
  assert.deepEqual(written.slice(2), ["\r\u001b[K"]);
  mock.timers.tick(60_000);
  assert.equal(written.length, 3);
});

test("without a terminal there is a line every 30 s, and for short work none", async () => {
  for (const [output, terminal] of [
    [{}, "xterm"],
    [{ isTTY: true, columns: 80 }, "dumb"],
  ] as const) {
    written.length = 0;
    const { done, resolve } = work(output, 250, terminal);
    resolve("built");
    await done;
    assert.equal(written.length, 8);
    assert.equal(written[0], "   … building engine (30 s)\n");
    assert.equal(written[7], "   … building engine (4 min 0 s)\n");
  }
  written.length = 0;
  const { done, resolve } = work({}, 29);
  resolve("built");
  await done;
  assert.deepEqual(written, []);
});

test("tasks at the same time share the line, and a failed one leaves it", async () => {
  const { progress, done, resolve } = work({ isTTY: true, columns: 80 }, 1);
  const { promise, reject } = Promise.withResolvers<never>();
  const other = progress.during("building moto", () => promise);
  mock.timers.tick(1000);
  reject(new Error("no room"));
  await assert.rejects(other, /no room/);
  mock.timers.tick(1000);
  resolve("built");
  await done;
  assert.deepEqual(written.slice(1), [
    "\r   … building engine (2.0 s), building moto (1.0 s)\u001b[K",
    "\r   … building engine (3.0 s)\u001b[K",
    "\r\u001b[K",
  ]);
});

test("the line is removed before other output, once", async () => {
  const { progress, done, resolve } = work({ isTTY: true, columns: 80 }, 1);
  progress.clear();
  progress.clear();
  assert.deepEqual(written.slice(1), ["\r\u001b[K"]);
  resolve("built");
  await done;
  assert.equal(written.length, 2);
});

test("a narrow terminal gets what fits, with the last column free", () => {
  const works = [{ name: "building engine", since: 0 }];
  assert.equal(formatRunningTasks(works, 1000, 29), "   … building engine (1.0 s)");
  assert.equal(formatRunningTasks(works, 1000, 28), "   … building engine (1.0 …");
  assert.equal(formatRunningTasks(works, 1000, 12), "   … build…");
  assert.equal(formatRunningTasks(works, 1000, 1), "…");
});
