/** Tests the time limits that the agent sets for a database of 8 GiB, here a sparse file. */

import { mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

import { loadUnder } from "./loadUnder.ts";

const mockReportLimit = (seconds: number): Promise<never> =>
  Promise.reject(new Error(`limit: ${seconds} s`));

jest.mock("../../../scripts/agent/adapters/os/process.ts", () => ({
  ...jest.requireActual<object>("../../../scripts/agent/adapters/os/process.ts"),
  runOrThrow: (_file: string, _args: string[], options: { timeoutSeconds: number }) =>
    mockReportLimit(options.timeoutSeconds),
}));
jest.mock("../../../scripts/agent/adapters/os/timeout.ts", () => ({
  withTimeout: (seconds: number) => mockReportLimit(seconds),
}));
jest.mock("../../../components/contract/util/retry.ts", () => ({
  ...jest.requireActual<object>("../../../components/contract/util/retry.ts"),
  withRetries: (policy: { timeoutSeconds: number }) => mockReportLimit(policy.timeoutSeconds),
}));
jest.mock("../../../scripts/agent/adapters/etcd/sandbox.ts", () => ({
  ...jest.requireActual<object>("../../../scripts/agent/adapters/etcd/sandbox.ts"),
  withSandboxedEtcd: (_options: object, use: () => Promise<unknown>) => use(),
}));
jest.mock("../../../scripts/agent/rollout/operatorRequests.ts", () => ({
  restartMember: () => ({}),
}));

type Agent = typeof import("../../../scripts/agent/adapters/os/systemd.ts") &
  typeof import("../../../scripts/agent/adapters/etcd/snapshot.ts") &
  typeof import("../../../scripts/agent/adapters/etcd/restoredEtcd.ts") &
  typeof import("../../../scripts/agent/adapters/etcd/replay.ts") &
  typeof import("../../../scripts/agent/commands/handlers.ts");

const root = mkdtempSync(join(tmpdir(), "etcd-timeouts-"));
const load = (path: string): Agent =>
  loadUnder(root, () => jest.requireActual<Agent>(`../../../scripts/agent/${path}.ts`));
const folders = { folder: root, etcdFolder: root, dataDirectory: join(root, "var/lib/etcd/data") };
const file = join(folders.dataDirectory, "member/snap/db");
const restore = {
  ...folders,
  file,
  member: "",
  initialCluster: "",
  peerUrl: "",
  token: "",
  bump: 0,
};

afterAll(() => {
  rmSync(root, { recursive: true });
});

test.each<[string, number, number, () => Promise<unknown>]>([
  ["etcd's restart", 120, 2520, () => load("adapters/os/systemd").restartEtcd()],
  ["the command restart", 240, 2640, () => load("commands/handlers").commandHandlers.restart([])],
  ["a restore", 600, 3000, () => load("adapters/etcd/snapshot").restoreSnapshot(restore)],
  ["a drill", 300, 1900, () => load("adapters/etcd/restoredEtcd").inspectRestoredData(folders, 1)],
  [
    "a replay",
    900,
    3300,
    () => load("adapters/etcd/replay").replayWalInSandbox({ ...folders, index: 1n }),
  ],
])("%s has %d s when empty, and %d s when full", async (_what, empty, full, run) => {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, "");
  await expect(run()).rejects.toThrow(`limit: ${empty} s`);
  truncateSync(file, 8 * 2 ** 30);
  await expect(run()).rejects.toThrow(`limit: ${full} s`);
});
