/** Tests what the command `status` says of upkeep. */

import {
  readNoSpaceState,
  readUpkeepState,
  type NoSpaceClearingState,
  type UpkeepState,
} from "../../../../scripts/agent/upkeep/upkeepState.ts";
import { collectMachineStatus } from "../../../../scripts/agent/commands/status.ts";

jest.mock("../../../../scripts/agent/adapters/aws/imds.ts", () => ({
  readInstanceId: () => Promise.resolve("i-1"),
}));
jest.mock("../../../../scripts/agent/commands/etcdStatus.ts", () => ({
  queryEtcdStatus: () => Promise.resolve({}),
}));
jest.mock("../../../../scripts/agent/adapters/machine/agentState.ts", () => ({
  readAgentState: jest.fn(),
}));
jest.mock("../../../../scripts/agent/adapters/machine/desiredState.ts", () => ({
  loadMachineIdentity: jest.fn(),
  loadCachedApprovedState: () =>
    Promise.resolve({
      config: {
        member: "m1",
        volume: { id: "vol-1" },
        etcd: { environment: {} },
        backup: { drillEveryHours: 24 },
      },
    }),
}));
jest.mock("../../../../scripts/agent/adapters/os/files.ts", () => ({
  readFileIfExists: jest.fn(),
}));
jest.mock("../../../../scripts/agent/adapters/os/systemd.ts", () => ({
  EtcdServiceWatch: class {
    look = jest.fn();
  },
}));
jest.mock("../../../../scripts/agent/adapters/volume/device.ts", () => ({
  readVolumeIdInUse: () => Promise.resolve("vol-1"),
}));
jest.mock("../../../../scripts/agent/upkeep/upkeepState.ts", () => ({
  readUpkeepState: jest.fn(),
  readNoSpaceState: jest.fn(),
}));

const state: UpkeepState = { schema: 1, at: 9, problems: {}, newestSeen: {}, defragmentedAt: {} };

async function printed(upkeep: UpkeepState, noSpace: NoSpaceClearingState = {}): Promise<unknown> {
  jest.mocked(readNoSpaceState).mockResolvedValue(noSpace);
  jest.mocked(readUpkeepState).mockResolvedValue(upkeep);
  return JSON.parse(JSON.stringify((await collectMachineStatus()).upkeep));
}

test("the last defragmentation is printed", async () => {
  const last = { at: 7, said: "defragmented m2" };
  expect(await printed({ ...state, defragmentation: last })).toEqual({
    ...state,
    defragmentation: last,
  });
});

test("the later of a defragmentation and a cleared NOSPACE is printed", async () => {
  const [early, late] = [
    { at: 7, said: "early" },
    { at: 8, said: "late" },
  ];
  for (const [one, other] of [
    [early, late],
    [late, early],
  ]) {
    expect(await printed({ ...state, defragmentation: one }, { defragmentation: other })).toEqual({
      ...state,
      defragmentation: late,
    });
  }
});

test("why NOSPACE stays is a problem of defragmentation, even before the first upkeep", async () => {
  const attempts = { curedAt: 5, failedCures: 2 };
  expect(await printed({ ...state, at: 0 }, { ...attempts, problem: "live data" })).toEqual({
    ...state,
    ...attempts,
    at: 5,
    problems: { defragmentation: "live data" },
  });
});

test("before the first defragmentation there is neither", async () => {
  expect(await printed(state)).toEqual(state);
});
