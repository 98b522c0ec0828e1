/** Tests what the command `status` says of upkeep. */

import { readUpkeepState, type UpkeepState } from "../../../../scripts/agent/maintenance/lastRun";
import { status } from "../../../../scripts/agent/member/status";

jest.mock("../../../../scripts/agent/adapters/aws/imds", () => ({
  instanceId: () => Promise.resolve("i-1"),
}));
jest.mock("../../../../scripts/agent/adapters/etcd/client", () => ({ throughEndpoint: jest.fn() }));
jest.mock("../../../../scripts/agent/adapters/machine/agentState", () => ({
  announced: jest.fn(),
}));
jest.mock("../../../../scripts/agent/adapters/machine/desiredState", () => ({
  thisMachine: jest.fn(),
  approvedState: () => Promise.resolve({ config: { member: "m1", volume: { id: "vol-1" } } }),
}));
jest.mock("../../../../scripts/agent/adapters/os/files", () => ({ readIfThere: jest.fn() }));
jest.mock("../../../../scripts/agent/adapters/os/systemd", () => ({ etcdState: jest.fn() }));
jest.mock("../../../../scripts/agent/adapters/volume/device", () => ({ volumeInUse: jest.fn() }));
jest.mock("../../../../scripts/agent/maintenance/lastRun", () => ({ readUpkeepState: jest.fn() }));

const state: UpkeepState = { schema: 1, at: 9, problems: {}, newestSeen: {}, defragmentedAt: {} };

async function printed(upkeep: UpkeepState): Promise<unknown> {
  jest.mocked(readUpkeepState).mockResolvedValue(upkeep);
  return JSON.parse(JSON.stringify((await status())["upkeep"]));
}

test("the last defragmentation is also printed under its earlier name, budget", async () => {
  const last = { at: 7, said: "defragmented m2" };
  expect(await printed({ ...state, defragmentation: last })).toEqual({
    ...state,
    defragmentation: last,
    budget: last,
  });
});

test("before the first defragmentation there is neither", async () => {
  expect(await printed(state)).toEqual(state);
});
