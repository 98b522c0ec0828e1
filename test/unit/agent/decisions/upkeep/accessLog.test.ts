/** Tests which of etcd's lines prove a disable that no reset has followed. */

import { showsDisableWithoutReset } from "../../../../../scripts/agent/decisions/upkeep/accessLog.ts";

const off = '{"level":"info","msg":"disabled authentication"}';
const on = '{"level":"info","msg":"enabled authentication"}';
const deleteUser = (name: string) => `{"msg":"deleted a user","user-name":"${name}"}`;
const reset = [off, deleteUser("root"), deleteUser("app"), on];

it.each([
  ["a brief disable", [off, on, ""], true],
  ["one in which a client deletes a user", [off, deleteUser("app"), on], true],
  ["one after a reset", [...reset, off, on], true],
  ["one before a reset", [off, on, ...reset], false],
  ["a client's key", [off, on].map((key) => JSON.stringify({ msg: "slow", key })), false],
  ["lines that are no JSON", ["disabled authentication", "enabled authentication"], false],
])("%s", (_, lines, expected) => {
  expect(showsDisableWithoutReset(lines)).toBe(expected);
});

it("no stretch of the agents' own lines counts", () => {
  const lines = [...reset, ...reset];
  const stretches = lines.flatMap((_, from) => lines.map((__, to) => lines.slice(from, to + 1)));
  expect(stretches.filter(showsDisableWithoutReset)).toEqual([]);
});
