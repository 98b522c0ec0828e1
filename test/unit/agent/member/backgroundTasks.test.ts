/** Tests the table of background tasks, and their runner on a simulated clock. */

import { readFileSync } from "node:fs";

import { listBackgroundTasks } from "../../../../scripts/agent/member/backgroundTasks.ts";
import { createTaskRunner } from "../../../../scripts/agent/member/taskRunner.ts";

jest.mock("etcd3", () => ({}));
afterEach(() => jest.useRealTimers().restoreAllMocks());

it("the agent's README shows the table", () => {
  const rows = listBackgroundTasks({} as never, {} as never, jest.fn()).map(
    ([name, condition, first, every]) => `|${name}|${condition}|${first / 1000}|${every / 1000}|`,
  );
  const readme = readFileSync("scripts/agent/README.md", "utf8").replaceAll(/ *\| */g, "|");
  expect(readme.match(/^\|.*\d\|$/gm)).toEqual(rows);
});

it("a task keeps its times while its condition holds, though others hang or throw", async () => {
  jest.useFakeTimers({ now: 0 });
  const log: Record<string, number[]> = {};
  const note = (text: unknown) => (log[String(text).trim()] ??= []).push(Date.now()) > 0;
  jest.spyOn(process.stderr, "write").mockImplementation(note);
  const fail = () => Promise.reject(new Error("no"));
  const hurry = (setPauseMs: (ms: number) => void) => {
    if (Date.now() === 0) setPauseMs(20);
    return fail();
  };
  const setCondition = createTaskRunner(
    [
      ["hang", "booted", 0, 1, () => new Promise(() => note("hangs"))],
      ["hurry", "booted", 0, 150, hurry],
      ["flap", "booted", 0, 10, () => (Date.now() === 50 ? Promise.resolve() : fail()), "logOnce"],
      ["archive", "archiveOn", 5, 40, fail],
    ],
    (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
  );
  for (const holds of [false, true, true, false, true]) {
    setCondition("booted", true);
    setCondition("archiveOn", holds);
    await jest.advanceTimersByTimeAsync(50);
  }
  expect(log).toEqual({
    hangs: [0],
    "cannot hurry: no": [0, 20, 170],
    "cannot flap: no": [0, 60],
    "cannot archive: no": [55, 95, 135, 205, 245],
  });
});
