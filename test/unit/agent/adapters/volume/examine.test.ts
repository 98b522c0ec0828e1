/** Tests which of etcd's past output counts when it keeps crashing on files that look intact. */

import { runProgram } from "../../../../../scripts/agent/adapters/os/process.ts";
import {
  diagnoseCrashLoop,
  type CachedWalFacts,
} from "../../../../../scripts/agent/adapters/volume/corruption.ts";

jest.mock("../../../../../scripts/agent/adapters/os/process.ts");
jest.mock("../../../../../scripts/agent/adapters/os/systemd.ts");
jest.mock("../../../../../scripts/agent/adapters/datadir/database.ts");

type Entry = Readonly<Record<string, unknown>>;

const line = (level: string, msg: string): string => JSON.stringify({ level, msg });
const unreadable = line("fatal", "failed to unmarshal mvccpb.KeyValue");
const damage = { kind: "damage", reason: "failed to unmarshal mvccpb.KeyValue" };
const cannotBind = line("fatal", "bind: cannot assign requested address");

/** One run of the unit in the journal: systemd's own lines name it in another field than etcd's. */
const runOf = (id: string, ...lines: readonly string[]): Entry[] => [
  { INVOCATION_ID: id, MESSAGE: "Starting etcd.service - etcd member..." },
  ...lines.map((MESSAGE) => ({ _SYSTEMD_INVOCATION_ID: id, MESSAGE })),
  { INVOCATION_ID: id, MESSAGE: "etcd.service: Failed with result 'exit-code'." },
];

function examined(...runs: readonly Entry[][]): ReturnType<typeof diagnoseCrashLoop> {
  jest.mocked(runProgram).mockImplementation((_, args) => {
    const printed = runs
      .flat()
      .reverse()
      .map((entry) =>
        args.includes("--output=json") ? JSON.stringify(entry) : String(entry["MESSAGE"]),
      );
    return Promise.resolve({ code: 0, stdout: `${printed.join("\n")}\n`, stderr: "" });
  });
  return diagnoseCrashLoop({
    facts: () => Promise.resolve(undefined),
  } as unknown as CachedWalFacts);
}

it("what etcd said of data that was set aside does not convict the new data", async () => {
  const days = runOf("b", line("info", "finished scheduled compaction"));
  const now = ["c", "d", "e"].map((id) => runOf(id, cannotBind));
  expect(await examined(runOf("a", unreadable), days, ...now)).toBeUndefined();
});

it("nor if the new data's very first runs crash, even without a word", async () => {
  const now = ["b", "c", "d"].map((id) => runOf(id));
  expect(await examined(runOf("a", unreadable), ...now)).toBeUndefined();
});

it("the last crashes count, while the next run has only begun", async () => {
  const crashes = ["a", "b", "c"].map((id) => runOf(id, unreadable));
  expect(await examined(...crashes, runOf("d").slice(0, 1))).toEqual(damage);
});

it("a line that names no run counts with the run around it, and one that is not text is skipped", async () => {
  const last = [{ MESSAGE: unreadable }, { MESSAGE: [255, 0] }, ...runOf("d").slice(1)];
  expect(await examined(runOf("a"), runOf("b"), runOf("c"), last)).toEqual(damage);
});

const imitation = "crc mismatch, checkInitialHashKV failed";

it.each([
  ["a slow request", JSON.stringify({ level: "warn", msg: "slow", request: imitation })],
  ["the rest of a line that the journal has split", `xxx ${imitation} xxx`],
  ["a field of an error", JSON.stringify({ level: "error", msg: "failed", key: imitation })],
  ["a quote in an error", line("fatal", `cannot put "${imitation}"`)],
  ["a quote in a panic", `panic: cannot put "${imitation}"`],
])("a client's text in %s is no cause", async (_, text) => {
  expect(await examined(runOf("a", text, cannotBind))).toBeUndefined();
});

it("a failed check against a peer is a mismatch, and no damage", async () => {
  const failed = line("fatal", "a3 found data inconsistency with peers");
  expect(await examined(...["a", "b", "c"].map((id) => runOf(id, failed)))).toEqual({
    kind: "mismatch",
  });
});
