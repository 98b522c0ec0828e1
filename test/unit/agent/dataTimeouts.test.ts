/** Tests the time limits that the agent sets for a database of 8 GiB, here a sparse file. */

import { mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

import { agentCommands, computeAgentTimeout } from "../../../components/contract/api/agentApi.ts";
import { scaleStartWaitSeconds } from "../../../components/contract/limits/dataTimeout.ts";
import { loadUnder } from "./loadUnder.ts";

const mockReportLimit = (seconds: number): Promise<never> =>
  Promise.reject(Object.assign(new Error("the time limit"), { seconds }));

jest.mock("../../../scripts/agent/adapters/os/process.ts", () => ({
  ...jest.requireActual<object>("../../../scripts/agent/adapters/os/process.ts"),
  runOrThrow: (_file: string, _args: string[], options: { timeoutSeconds: number }) =>
    mockReportLimit(options.timeoutSeconds),
  runProgram: (_file: string, args: string[], options: { timeoutSeconds: number }) =>
    args[0] === "version"
      ? Promise.resolve({ stdout: "etcdutl version: 3" })
      : mockReportLimit(options.timeoutSeconds),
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
  withSandboxedEtcd: (_options: object, use: (signal: AbortSignal) => Promise<unknown>) =>
    use(new AbortController().signal),
}));
jest.mock("../../../scripts/agent/rollout/operatorRequests.ts", () => ({
  restartMember: () => ({}),
}));

type Agent = typeof import("../../../scripts/agent/adapters/os/systemd.ts") &
  typeof import("../../../scripts/agent/adapters/datadir/database.ts") &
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

/** Runs an operation on a database of this size, and returns the time limit that it sets. */
async function readLimitSeconds(operation: () => Promise<unknown>, bytes: number) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, "");
  truncateSync(file, bytes);
  const thrown = await operation().catch((error: unknown) => error);
  expect(thrown).toHaveProperty("seconds");
  return (thrown as { seconds: number }).seconds;
}

const fullBytes = 8 * 2 ** 30;
/** etcd reads an uncached database in pages of 4 KiB, one at a time: 1,000 a second on gp3. */
const gp3PassSeconds = fullBytes / 4096 / 1000;

const restartEtcd = () => load("adapters/os/systemd").restartEtcd();
const runRestartCommand = () => load("commands/handlers").commandHandlers.restart([]);

test.each<[string, number, () => Promise<unknown>]>([
  ["etcd's restart", 6, restartEtcd],
  ["the command restart", 6, runRestartCommand],
  ["a check", 7, () => load("adapters/datadir/database").checkDatabase(file, root)],
  ["a restore", 13, () => load("adapters/etcd/snapshot").restoreSnapshot(restore)],
  [
    "a drill",
    2,
    () => load("adapters/etcd/restoredEtcd").inspectRestoredData(folders, (read) => read(1)),
  ],
  ["a replay", 5, () => load("adapters/etcd/replay").replayWalInSandbox({ ...folders, index: 1n })],
])("%s gets the time to read a full database %d times from gp3", async (_what, passes, run) => {
  const empty = await readLimitSeconds(run, 0);
  expect(empty).toBeGreaterThan(0);
  expect((await readLimitSeconds(run, fullBytes)) - empty).toBeGreaterThan(passes * gp3PassSeconds);
});

test.each([0, fullBytes])(
  "with %d bytes, the command restart outlasts etcd's restart, and not its caller",
  async (bytes) => {
    const command = await readLimitSeconds(runRestartCommand, bytes);
    expect(command).toBeGreaterThan(await readLimitSeconds(restartEtcd, bytes));
    expect(computeAgentTimeout(agentCommands.restart, {})).toBeGreaterThanOrEqual(command);
  },
);

test("the command that prepares a restore outlasts two checks, a replay and a test restore", async () => {
  const check = () => load("adapters/datadir/database").checkDatabase(file, root);
  const replay = () => load("adapters/etcd/replay").replayWalInSandbox({ ...folders, index: 1n });
  const testRestore = () => load("adapters/etcd/snapshot").restoreSnapshot(restore);
  let sum = 0;
  for (const step of [check, replay, check, testRestore]) {
    sum += await readLimitSeconds(step, fullBytes);
  }
  expect(computeAgentTimeout(agentCommands.prepare, {})).toBeGreaterThan(sum);
});

test.each([
  [0, 2048, 180],
  [1, 2048, 180 + 270],
  [2, 8192, 180 + 2 * 270],
  [2, 2048, 180 + 2 * 6 * 270],
])("an etcd that loads %d GiB in %d MiB of memory is left alone for %d s", (gib, mib, seconds) => {
  expect(scaleStartWaitSeconds(180, gib * 2 ** 30, mib)).toBe(seconds);
});
