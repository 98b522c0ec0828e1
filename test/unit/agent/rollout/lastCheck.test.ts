/** Tests that etcd is not stopped if another member fails during the agent's calls to AWS. */

import { convergeMember } from "../../../../scripts/agent/rollout/converge.ts";
import { drainAndTerminate } from "../../../../scripts/agent/rollout/replaceMachine.ts";
import { config } from "../config.ts";
import { record } from "../facts.ts";

const mockWorld = { down: new Set<string>(), failsInCall: [] as string[], steps: [] as string[] };
const mockRecord = record();
const mockConfig = config();
const mockAwsCall = () => {
  for (const name of mockWorld.failsInCall) mockWorld.down.add(name);
  return Promise.resolve({ record: mockRecord });
};

/** A module whose other functions do nothing. */
function mockModule(functions: Record<string, unknown> = {}) {
  const nothing = () => Promise.resolve();
  return new Proxy(functions, { get: (_, name: string) => functions[name] ?? nothing });
}

jest.mock("../../../../scripts/agent/adapters/etcd/client.ts", () => ({
  ...jest.requireActual<object>("../../../../scripts/agent/adapters/etcd/client.ts"),
  readAgentTls: () => Promise.resolve(),
  withEtcdClient: (address: string, _: number, ask: (etcd: object) => unknown) => {
    const { roster } = mockRecord;
    const id = roster.find((each) => each.address === address)?.name ?? "m1";
    if (mockWorld.down.has(id)) return Promise.reject(new Error("no answer"));
    const members = roster.map(({ name, address }) => ({
      id: name,
      name,
      peerUrls: [`https://${address}:2380`],
    }));
    const status = { id, leader: "m2", raftIndex: 1n, raftAppliedIndex: 1n };
    return Promise.resolve(
      ask(
        mockModule({
          claim: () => Promise.resolve("m1"),
          readWithLeases: () => [],
          putIfOnLease: () => true,
          members: () => members,
          status: () => status,
          alarms: () => [],
        }),
      ),
    );
  },
}));
jest.mock("etcd3", () => ({}));
jest.mock("../../../../scripts/agent/adapters/os/failpoint.ts", () => ({
  withFailpoints: (name: string, action: () => Promise<unknown>) => {
    mockWorld.steps.push(name);
    return name === "converge:install" ? action() : Promise.resolve();
  },
}));
jest.mock("../../../../scripts/agent/adapters/os/files.ts", () =>
  mockModule({
    readFileIfExists: (file: string) =>
      Promise.resolve(file.endsWith("/leave") ? undefined : "old"),
  }),
);
jest.mock("../../../../scripts/agent/adapters/os/systemd.ts", () =>
  mockModule({ queryEtcdServiceState: () => "active" }),
);
jest.mock("../../../../scripts/agent/adapters/aws/recordStore.ts", () => ({
  requireClusterRecord: () => Promise.resolve({ record: mockRecord }),
}));
jest.mock("../../../../scripts/agent/adapters/machine/desiredState.ts", () =>
  mockModule({ loadDesiredState: () => ({ config: mockConfig }) }),
);
jest.mock("../../../../scripts/agent/adapters/machine/tlsFiles.ts", () => ({
  installPki: () => mockAwsCall(),
  findFutureNotBefore: () => undefined,
}));
jest.mock("../../../../scripts/agent/adapters/machine/goodRecord.ts", () => ({
  readLastGoodRecord: () => mockRecord,
}));
jest.mock("../../../../scripts/agent/adapters/volume/filesystem.ts", () => ({
  readVolumeMarker: () => ({ generation: 1 }),
}));
jest.mock("../../../../scripts/agent/rollout/balancer.ts", () =>
  mockModule({ hasLeftLoadBalancer: () => mockAwsCall() }),
);
jest.mock("../../../../scripts/agent/adapters/aws/sdk/ec2.ts", () => ({}));
jest.mock("../../../../scripts/agent/adapters/machine/agentState.ts", () => mockModule());
jest.mock("../../../../scripts/agent/adapters/machine/artifacts.ts", () => mockModule());
jest.mock("../../../../scripts/agent/adapters/machine/eventSpool.ts", () => mockModule());
jest.mock("../../../../scripts/agent/adapters/os/process.ts", () => mockModule());
jest.mock("../../../../scripts/agent/adapters/volume/claim.ts", () =>
  mockModule({ removeVolumeClaim: () => mockWorld.steps.push("unclaim") }),
);
jest.mock("../../../../scripts/agent/adapters/volume/device.ts", () => mockModule());
jest.mock("../../../../scripts/agent/rollout/caRotation.ts", () => mockModule());

const machine = { member: "m1", clients: { ec2: () => undefined } } as never;

function failDuringCall(names: string[]): void {
  Object.assign(mockWorld, { down: new Set(), failsInCall: names, steps: [] });
}

it.each([
  [[], { kind: "done", changed: true }],
  [["m3"], { kind: "wait", needs: "m3, which is not healthy: no answer" }],
])("a restart, if %j fail meanwhile: %j", async (names, outcome) => {
  failDuringCall(names);
  const environment = { ...mockConfig.etcd.environment, ETCD_MAX_TXN_OPS: "512" };
  const changed = { ...mockConfig, machine: undefined, etcd: { environment } };
  const desired = { sha256: "new", config: changed } as never;
  expect(await convergeMember(machine, desired, "converge")).toEqual(outcome);
  expect(mockWorld.steps.includes("converge:restart")).toBe(outcome.kind === "done");
});

it.each([
  [[], true],
  [["m3"], false],
  // There is no quorum to lose, and the cluster may need the next machine.
  [["m2", "m3"], true],
])("a replacement, if %j fail meanwhile: etcd is stopped: %j", async (names, isStopped) => {
  failDuringCall(names);
  await drainAndTerminate(machine, mockConfig, "a test");
  expect(mockWorld.steps.includes("leave:stop")).toBe(isStopped);
  expect(mockWorld.steps.filter((step) => ["unclaim", "leave:unmount"].includes(step))).toEqual(
    isStopped ? ["unclaim", "leave:unmount"] : [],
  );
});
