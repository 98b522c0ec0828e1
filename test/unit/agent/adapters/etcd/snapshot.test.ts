/** Tests the time that a backup gets, with a stand-in for an etcdctl that takes long. */

import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { saveDatedSnapshot } from "../../../../../scripts/agent/adapters/etcd/snapshot.ts";

const mockEtcdctl = jest.fn<Promise<void>, []>();
jest.mock("../../../../../scripts/agent/adapters/os/process.ts", () => ({
  ...jest.requireActual<object>("../../../../../scripts/agent/adapters/os/process.ts"),
  runAtLowPriority: () => mockEtcdctl(),
}));

const folder = mkdtempSync(join(tmpdir(), "etcd-snapshot-"));
afterAll(() => {
  rmSync(folder, { recursive: true });
});

it("is that of the snapshot's first bytes, not of its last, nor of an aborted attempt's", async () => {
  const file = join(folder, "snapshot.db");
  const now = jest.spyOn(Date, "now").mockReturnValue(1000);
  writeFileSync(`${file}.part`, "aborted");
  mockEtcdctl.mockImplementation(async () => {
    await sleep(100);
    writeFileSync(`${file}.part`, "");
    await sleep(100);
    now.mockClear().mockReturnValue(2000);
    writeFileSync(`${file}.part`, "first");
    for (let left = 300; left > 0 && now.mock.calls.length === 0; left -= 1) await sleep(10);
    now.mockReturnValue(3000);
    renameSync(`${file}.part`, file);
  });
  expect(await saveDatedSnapshot("127.0.0.1", file, new AbortController().signal)).toBe(2000);
});
