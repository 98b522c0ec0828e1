/** Tests that maintenance waits for a successor that can boot, and that a spot interruption does not. */

import type { InstanceNotices } from "../../../../scripts/agent/cluster/notices.ts";
import { InstanceNoticeHandler } from "../../../../scripts/agent/member/notices.ts";

const mockWorld = {
  notices: { atRisk: false } as InstanceNotices,
  refusal: undefined as string | undefined,
  done: [] as string[],
};

jest.mock("../../../../scripts/agent/adapters/aws/imds.ts", () => ({
  isSpotInstance: () => Promise.resolve(true),
  readInstanceNotices: () => mockWorld.notices,
}));
jest.mock("../../../../scripts/agent/adapters/aws/recordStore.ts", () => ({
  requireClusterRecord: () => ({ record: { roster: [{}, {}, {}] } }),
}));
jest.mock("../../../../scripts/agent/adapters/machine/desiredState.ts", () => ({
  loadApprovedState: () => ({}),
  loadCachedApprovedState: () => ({}),
}));
jest.mock("../../../../scripts/agent/adapters/machine/eventSpool.ts", () => ({
  recordEvent: (_: string, text: string) => mockWorld.done.push(`event: ${text}`),
}));
jest.mock("../../../../scripts/agent/adapters/os/files.ts", () => ({
  writeFileDurably: (_: string, text: string) => mockWorld.done.push(`status: ${text.trim()}`),
}));
jest.mock("../../../../scripts/agent/adapters/os/log.ts");
jest.mock("../../../../scripts/agent/adapters/os/process.ts", () => ({
  runOrThrow: () => mockWorld.done.push("replace"),
}));
jest.mock("../../../../scripts/agent/rollout/bootObjects.ts", () => ({
  SuccessorCheck: class {
    findRefusal = () => mockWorld.refusal;
  },
}));
jest.mock("../../../../scripts/agent/rollout/updateLock.ts", () => ({}));
jest.mock("../../../../scripts/agent/rollout/moveLeader.ts", () => ({
  transferLeadership: () => true,
}));
jest.mock("../../../../scripts/agent/rollout/replaceMachine.ts", () => ({
  readReplacementRequest: () => undefined,
  requestMachineReplacement: () => mockWorld.done.push("leave"),
}));

beforeEach(() => {
  jest.useFakeTimers();
  mockWorld.notices = { atRisk: false, event: { code: "instance-retirement", notBefore: 0 } };
  mockWorld.refusal = "m1 keeps its machine";
});
afterEach(() => jest.useRealTimers());

/** What the handler does in this many minutes. */
async function runFor(handler: InstanceNoticeHandler, minutes: number): Promise<string[]> {
  mockWorld.done = [];
  for (let minute = 0; minute < minutes; minute += 1) {
    await handler.tick(() => undefined);
    jest.advanceTimersByTime(60_000);
  }
  return mockWorld.done;
}

const notice = "AWS has scheduled instance-retirement for this machine at 1970-01-01T00:00:00.000Z";

it("tells of a refusal once, and replaces the machine after the repair", async () => {
  const handler = new InstanceNoticeHandler({} as never);
  const refused = `${notice}; m1 keeps its machine`;
  expect(await runFor(handler, 20)).toEqual([`event: ${refused}`, `status: ${refused}`]);
  mockWorld.refusal = undefined;
  expect(await runFor(handler, 1)).toEqual([`event: ${notice}`, `status: ${notice}`, "replace"]);
});

it("leaves before a spot interruption, although maintenance was refused", async () => {
  const handler = new InstanceNoticeHandler({} as never);
  await runFor(handler, 1);
  mockWorld.notices = { ...mockWorld.notices, interruptedAt: 0 };
  const reclaimed = "AWS reclaims this spot instance at 1970-01-01T00:00:00.000Z";
  expect(await runFor(handler, 1)).toEqual([
    `event: ${reclaimed}`,
    `status: ${reclaimed}`,
    "leave",
  ]);
});
