/** Tests which of etcd's past output counts when it keeps crashing on files that look intact. */

import { run } from "../../../../../scripts/agent/adapters/os/process.ts";
import { examine, type Log } from "../../../../../scripts/agent/adapters/volume/corruption.ts";

jest.mock("../../../../../scripts/agent/adapters/os/process.ts");
jest.mock("../../../../../scripts/agent/adapters/os/systemd.ts");
jest.mock("../../../../../scripts/agent/adapters/datadir/database.ts");

type Entry = Readonly<Record<string, unknown>>;

const line = (level: string, msg: string): string => JSON.stringify({ level, msg });
const inconsistent = line("fatal", "a3 found data inconsistency with peers");
const cannotBind = line("fatal", "bind: cannot assign requested address");

/** One run of the unit in the journal: systemd's own lines name it in another field than etcd's. */
const runOf = (id: string, ...lines: readonly string[]): Entry[] => [
  { INVOCATION_ID: id, MESSAGE: "Starting etcd.service - etcd member..." },
  ...lines.map((MESSAGE) => ({ _SYSTEMD_INVOCATION_ID: id, MESSAGE })),
  { INVOCATION_ID: id, MESSAGE: "etcd.service: Failed with result 'exit-code'." },
];

function examined(...runs: readonly Entry[][]): Promise<string | undefined> {
  jest.mocked(run).mockImplementation((_, args) => {
    const printed = runs
      .flat()
      .reverse()
      .map((entry) =>
        args.includes("--output=json") ? JSON.stringify(entry) : String(entry["MESSAGE"]),
      );
    return Promise.resolve({ code: 0, stdout: `${printed.join("\n")}\n`, stderr: "" });
  });
  return examine({ facts: () => Promise.resolve(undefined) } as unknown as Log);
}

it("what etcd said of data that was set aside does not convict the new data", async () => {
  const days = runOf("b", line("info", "finished scheduled compaction"));
  const now = ["c", "d", "e"].map((id) => runOf(id, cannotBind));
  expect(await examined(runOf("a", inconsistent), days, ...now)).toBeUndefined();
});

it("nor if the new data's very first runs crash, even without a word", async () => {
  const now = ["b", "c", "d"].map((id) => runOf(id));
  expect(await examined(runOf("a", inconsistent), ...now)).toBeUndefined();
});

it("the last crashes count, while the next run has only begun", async () => {
  const crashes = ["a", "b", "c"].map((id) => runOf(id, inconsistent));
  expect(await examined(...crashes, runOf("d").slice(0, 1))).toBe(inconsistent);
});

it("a line that names no run counts with the run around it, and one that is not text is skipped", async () => {
  const last = [{ MESSAGE: inconsistent }, { MESSAGE: [255, 0] }, ...runOf("d").slice(1)];
  expect(await examined(runOf("a"), runOf("b"), runOf("c"), last)).toBe(inconsistent);
});
