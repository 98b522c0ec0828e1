/** Tests what viewers learn of etcd's last words. */

import { findFatalLine } from "../../../../scripts/agent/cluster/fatalLine.ts";

const fatal = (msg: string, more = {}) => JSON.stringify({ level: "fatal", msg, ...more });

it.each([
  [fatal("failed", { error: "key too large", "user-name": "secret" }), "failed: key too large"],
  [
    fatal("failed", { error: 'version "3.8.0" is not supported' }),
    "failed: version 3.8.0 is not supported",
  ],
  [
    fatal("failed", { error: "write /secret: input/output error" }),
    "failed: write … input/output error",
  ],
  [fatal('Putting key "secret" failed'), "Putting key …"],
  [
    "panic: runtime error: index out of range [3] with length 3",
    "panic: runtime error: index out of range 3 with length 3",
  ],
  ["panic: misplaced bucket header: 736563 -> 726574", "panic: misplaced bucket header: … -> …"],
  ["panic: cannot apply {Name:secret}", "panic: cannot apply …"],
  ["panic: cannot apply [115 101 99]", "panic: cannot apply …"],
])("%s", (line, text) => {
  expect(findFatalLine(['{"level":"error","msg":"secret"}', line])?.text).toBe(text);
});

it("only the goroutine that has failed shows whether an entry was being applied", () => {
  const applying = ["goroutine 7 [running]:", "etcdserver.(*EtcdServer).applyEntryNormal(0xc0)"];
  const other = ["goroutine 1 [running]:", "main.main()"];
  expect(findFatalLine(["panic: x", ...applying, ...other])?.isApplying).toBe(true);
  expect(findFatalLine(["panic: x", ...other, ...applying])?.isApplying).toBe(false);
});

it("finds vanished keys in a line that the journal has split, and not in a client's text", () => {
  const line = fatal("range failed to find revision pair", { "revision-main": 4, key: "YQ==" });
  expect(findFatalLine([line.slice(0, -4)])?.vanishedRevision).toBe(4);
  expect(findFatalLine([JSON.stringify({ level: "warn", request: line })])).toBeUndefined();
});
