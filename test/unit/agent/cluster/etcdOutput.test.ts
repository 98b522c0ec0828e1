/** Tests what is left of the output of etcd and etcdutl. */

import { extractErrorOutput } from "../../../../scripts/agent/cluster/etcdOutput.ts";

const time = "2026-11-21T14:02:23Z";
const quoted = JSON.stringify('a "secret" \\');
const logged = JSON.stringify({ level: "fatal", msg: "failed", key: "secret", error: quoted });

it.each([
  [`Error: key: "\\x00" value: ${quoted} err: EOF`, "Error: key: … value: … err: EOF"],
  ['Error: value: "a \\"secret', "Error: value: …"],
  ['Error: open "/db": permission denied', "Error: open …: permission denied"],
  ["key[0]=(hex)7365 on page(4), ancestor (6372)", "key[0]=(hex)… on page(4), ancestor (…)"],
  ["panic: misplaced bucket header: 7365 -> 6372", "panic: misplaced bucket header: … -> …"],
  [
    "Error: cannot get hash of bucket secret\npermission denied",
    "Error: cannot get hash of bucket …",
  ],
  [logged, "failed: …"],
  [logged.slice(0, logged.lastIndexOf("cret")), "failed: …"],
  [JSON.stringify({ level: "warn", msg: "failed", error: "auth: permission denied" }), ""],
  [`${time}\tinfo\ta.go:1\trestoring\t{"path": "db"}\nError: EOF`, "Error: EOF"],
  [
    `${time}\tfatal\ta.go:1\tfailed to commit tx\t{"key": "secret", "error": "no space left on device"}`,
    "failed to commit tx: no space left on device",
  ],
])("%s", (output, expected) => {
  expect(extractErrorOutput(output)).toBe(expected);
});

it("cuts a value of the largest size", () => {
  const value = "ab".repeat(10 * 2 ** 20);
  expect(extractErrorOutput(`"${value}" (hex)${value} ${value}`)).toBe("… (hex)… …");
});
