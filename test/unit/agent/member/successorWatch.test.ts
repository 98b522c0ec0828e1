/** Tests when the agent checks for a successor, and what one check leaves for the next. */

import { rmSync, writeFileSync } from "node:fs";

import {
  readSuccessorProblem,
  storeSuccessorProblem,
} from "../../../../scripts/agent/adapters/machine/successorProblem.ts";
import { recordEvent } from "../../../../scripts/agent/adapters/machine/eventSpool.ts";
import { paths } from "../../../../scripts/agent/adapters/os/paths.ts";
import { runCheckSuccessorCommand } from "../../../../scripts/agent/commands/checkSuccessor.ts";
import { createSuccessorTick } from "../../../../scripts/agent/member/successorWatch.ts";
import { config } from "../config.ts";

const mockWorld = {
  config: { ...config(), machine: undefined },
  sha256: "old",
  /** When the agent has started the check, in minutes. */
  checks: [] as number[],
  exitCode: 0,
};

jest.mock("../../../../scripts/agent/adapters/os/paths.ts", () => {
  const { mkdtempSync } = jest.requireActual<typeof import("node:fs")>("node:fs");
  const { tmpdir } = jest.requireActual<typeof import("node:os")>("node:os");
  const base = mkdtempSync(`${tmpdir()}/etcd-successor-`);
  return { paths: { base, approved: `${base}/approved`, successorProblem: `${base}/problem` } };
});
jest.mock("../../../../scripts/agent/adapters/os/log.ts");
jest.mock("../../../../scripts/agent/adapters/machine/eventSpool.ts", () => ({
  recordEvent: jest.fn(),
}));
jest.mock("../../../../scripts/agent/adapters/machine/desiredState.ts", () => ({
  loadCachedApprovedState: () => ({ config: mockWorld.config, sha256: mockWorld.sha256 }),
}));
jest.mock("../../../../scripts/agent/adapters/os/process.ts", () => ({
  ProgramFailed: Error,
  runProgram: () => {
    mockWorld.checks.push(performance.now() / 60_000);
    return { code: mockWorld.exitCode, stderr: "" };
  },
}));

const missing = new Set<string>();
let isAwsDown = false;
let duringLookup: () => void;

function lookUp(subject: string): Promise<boolean> {
  duringLookup();
  return isAwsDown ? Promise.reject(new Error("timeout")) : Promise.resolve(!missing.has(subject));
}

const notFound = Object.assign(new Error(), { name: "ParameterNotFound" });
const machine = {
  member: "m1",
  bucket: {
    get: (key: string) => lookUp(key).then(() => ({ text: "wanted\n" })),
    probe: async (key: string) => ((await lookUp(key)) ? "readable" : "missing"),
  },
  clients: {
    ssm: () => ({
      send: async ({ input }: { input: { Name: string } }) => {
        if (!(await lookUp(input.Name))) throw notFound;
        return { Parameter: { Value: "PRIVATE KEY-----" } };
      },
    }),
  },
} as never;

async function check(): Promise<string | undefined> {
  await runCheckSuccessorCommand(machine);
  return (await readSuccessorProblem())?.reason;
}

beforeEach(async () => {
  jest.restoreAllMocks().clearAllMocks();
  missing.clear();
  isAwsDown = false;
  duringLookup = () => undefined;
  Object.assign(mockWorld, { sha256: "old", checks: [], exitCode: 0 });
  writeFileSync(paths.approved, "old\n");
  await storeSuccessorProblem(undefined);
});

afterAll(() => {
  rmSync(paths.base, { recursive: true });
});

const { peerKey } = mockWorld.config.parameters;
const remedy = "Remedy: run `pulumi up --refresh`";

it.each([
  [peerKey, `Parameter Store lacks ${peerKey}. ${remedy}`],
  ["config/m1/wanted", `the bucket lacks config/m1/wanted, which it boots from. ${remedy}`],
])("failed lookups neither raise nor clear the lack of %s", async (subject, reason) => {
  missing.add(subject);
  const found = [];
  for (isAwsDown of [true, false, true, true]) found.push(await check());
  expect(found).toEqual([undefined, reason, reason, reason]);
  isAwsDown = false;
  missing.clear();
  expect(await check()).toBeUndefined();
  expect(jest.mocked(recordEvent).mock.calls).toEqual([
    ["machine", `could not be replaced: ${reason}`],
    ["machine", "can be replaced again"],
  ]);
});

it("reports nothing that an update deletes during the check", async () => {
  duringLookup = () => {
    mockWorld.sha256 = "new";
    missing.add("config/m1/old.json");
  };
  expect(await check()).toBeUndefined();
});

it("replaces a file that it cannot parse", async () => {
  writeFileSync(paths.successorProblem, "{");
  missing.add(peerKey);
  expect(await check()).toBe(`Parameter Store lacks ${peerKey}. ${remedy}`);
});

async function tickUntil(lastMinute: number, before?: (minute: number) => Promise<void>) {
  const clock = jest.spyOn(performance, "now").mockReturnValue(0);
  const tick = createSuccessorTick();
  for (let minute = 1; minute <= lastMinute; minute += 2) {
    clock.mockReturnValue(60_000 * minute);
    await before?.(minute);
    await tick().catch(() => undefined);
  }
  return mockWorld.checks;
}

it.each([0, 1])("checks hourly if the check exits with %i", async (exitCode) => {
  mockWorld.exitCode = exitCode;
  expect(await tickUntil(140)).toEqual([11, 71, 131]);
});

it("checks at every tick while a problem is known, also one from before its start", async () => {
  const repairAfterFive = (minute: number) =>
    storeSuccessorProblem(minute <= 5 ? { reason: "gone", faults: {} } : undefined);
  expect(await tickUntil(70, repairAfterFive)).toEqual([1, 3, 5, 65]);
});
