/** Tests the volume watcher and finder together, on a simulated clock, through several machines. */

import { paths } from "../../../../scripts/agent/adapters/os/paths.ts";
import type { VolumeAttachResult } from "../../../../scripts/agent/adapters/volume/attach.ts";
import type { Machine } from "../../../../scripts/agent/adapters/machine/desiredState.ts";
import { config } from "../config.ts";
import { FakeAws, type Input } from "./fakeVolumes.ts";

let aws: FakeAws;
/** The point at which the agent's process ends, once. */
let crashAt: string | undefined;
let etcdStops: number;

const promised =
  <A extends unknown[], R>(call: (...args: A) => R) =>
  (...args: A) =>
    Promise.resolve().then(() => call(...args));

jest.mock("node:timers/promises", () => ({
  setTimeout: (ms: number, value: unknown) => aws.sleep(ms, value),
}));
jest.mock("node:fs/promises", () => ({ rm: promised((path: string) => aws.files.delete(path)) }));
jest.mock("../../../../scripts/agent/adapters/os/files.ts", () => ({
  readFileIfExists: promised((path: string) => aws.files.get(path)),
  writeFileDurably: promised((path: string, text: string) => aws.files.set(path, text)),
}));
jest.mock("../../../../scripts/agent/adapters/os/log.ts", () => ({
  logLine: () => undefined,
  describeError: String,
}));
jest.mock("../../../../scripts/agent/adapters/os/systemd.ts", () => ({
  stopEtcd: promised(() => (etcdStops += 1)),
}));
jest.mock("../../../../scripts/agent/adapters/os/failpoint.ts", () => ({
  withFailpoints: async (name: string, effect: () => Promise<unknown>) => {
    await crashIfAt(`${name}:before`);
    const result = await effect();
    await crashIfAt(`${name}:after`);
    return result;
  },
}));
jest.mock("../../../../scripts/agent/adapters/aws/sdk/ec2.ts", () => {
  const command = (action: string) =>
    function (input: Input) {
      return { action, input };
    };
  const volume = ["AttachVolume", "DetachVolume", "CreateVolume", "DescribeVolumes", "CreateTags"];
  return Object.fromEntries(volume.map((action) => [`${action}Command`, command(action)]));
});
jest.mock("../../../../scripts/agent/rollout/replaceMachine.ts", () => ({
  terminateThisMachine: promised(() => aws.send("TerminateInstances", {})),
}));
jest.mock("../../../../scripts/agent/adapters/aws/imds.ts", () => ({
  readInstanceId: promised(() => aws.instance),
}));
jest.mock("../../../../scripts/agent/adapters/aws/recordStore.ts", () => ({
  requireClusterRecord: promised(() => {
    if (!aws.s3Answers()) throw new Error("S3 does not answer");
    return { record: { roster: aws.roster.map((name) => ({ name, address: name })) } };
  }),
}));
jest.mock("../../../../scripts/agent/adapters/etcd/client.ts", () => ({
  readAgentTls: promised(() => ({})),
  withEtcdClient: (_address: string, ms: number, ask: (etcd: object) => unknown) =>
    ask({
      // A read touches no disk.
      memberList: promised(() => ({})),
      alarms: async () => {
        if (aws.othersCommit()) return [];
        await aws.sleep(ms);
        throw new Error("deadline exceeded");
      },
    }),
}));
jest.mock("../../../../scripts/agent/adapters/machine/agentState.ts", () => ({
  publishVolumeHang: promised((hang?: { reason: string }) => (aws.hang = hang?.reason)),
  readVolumeHangSeconds: promised(() => 0),
}));
jest.mock("../../../../scripts/agent/upkeep/metrics.ts", () => ({
  publishHangMetric: promised(() => (aws.alarmAt = aws.seconds)),
}));
jest.mock("../../../../scripts/agent/adapters/volume/device.ts", () => ({
  isVolumeAttached: promised((id: string) => aws.hasDevice(id)),
  readVolumeIdInUse: promised(() => aws.files.get(paths.volume)?.trim()),
  releaseVolume: promised(() => undefined),
}));
jest.mock("../../../../scripts/agent/adapters/volume/probe.ts", () => ({
  probeVolume: async (id: string) => {
    while (aws.hasDevice(id) && aws.hangs(id)) await aws.sleep(1000);
  },
}));

const own = config().volume.id;
const byEvidence = { quorum: true, volume: true };
const defaults = config({ recovery: { ...config().recovery, volumeLossSeconds: 600, byEvidence } });
const send = promised((call: { action: string; input: Input }) =>
  aws.send(call.action, call.input),
);
const machine = { ...defaults, clients: { ec2: promised(() => ({ send })) } } as unknown as Machine;

let usedSeconds: number;
let isRunning: boolean;
let roundMs: number;
/** When etcd could run, and on which volume. */
let uses: { at: number; volumeId: string }[];
let lastView: VolumeAttachResult | undefined;

async function crashIfAt(point: string) {
  if (point !== crashAt) return;
  crashAt = undefined;
  void startAgent();
  await new Promise(() => undefined);
}

/** A new process: the watcher, and the volume's part of the main loop. */
async function startAgent() {
  aws.timers = [];
  jest.resetModules();
  const { createTaskRunner } = await import("../../../../scripts/agent/member/taskRunner.ts");
  const { probeVolumeOnce } = await import("../../../../scripts/agent/member/volumeWatch.ts");
  const { VolumeFinder } = await import("../../../../scripts/agent/adapters/volume/attach.ts");
  const { createReplacementVolume } =
    await import("../../../../scripts/agent/adapters/volume/create.ts");
  const finder = new VolumeFinder(machine.clients);
  createTaskRunner([["probe", "booted", 0, 5000, () => probeVolumeOnce(machine)]])("booted", true);
  for (const instanceId = aws.instance; ; await aws.sleep(roundMs)) {
    lastView = await finder.find({
      config: defaults,
      instanceId,
      recorded: own,
      isRunning,
      usedSeconds: promised(() => usedSeconds),
      othersServe: async () => aws.othersCommit() || ((await aws.sleep(2000, false)) as boolean),
    });
    const { kind, volumeId } = lastView;
    if (kind === "gone")
      await createReplacementVolume(machine.clients, defaults, { volumeId, instanceId });
    if (kind !== "attached") continue;
    aws.files.set(paths.volume, volumeId);
    if (aws.hangs(volumeId)) continue;
    aws.files.set(paths.applied, "");
    uses.push({ at: aws.seconds, volumeId });
  }
}

/** Runs the member until then, and replaces each machine that terminates. */
async function runTo(seconds: number) {
  if (aws.timers.length === 0) void startAgent();
  await aws.runTo(seconds);
  while (aws.isTerminated) {
    aws.launch();
    void startAgent();
    await aws.runTo(seconds);
  }
}

const during = (from: number, to: number) => () => aws.seconds >= from && aws.seconds < to;
const calls = () => aws.changes.map(({ call }) => call);
const times = (call: string) => aws.changes.flatMap((each) => (each.call === call ? each.at : []));
const firstUseAfter = (seconds: number) => uses.find(({ at }) => at >= seconds);
const hungAgo = (seconds: number) => ({
  "etcd-cluster:hung-on": "i-0",
  "etcd-cluster:hung-at": new Date(Date.now() - 1000 * seconds).toISOString(),
});

beforeEach(() => {
  aws = new FakeAws();
  aws.addVolume(own);
  [crashAt, etcdStops, usedSeconds, isRunning, uses, roundMs] = [undefined, 0, 1e6, false, [], 500];
  jest.useFakeTimers({ doNotFake: ["setImmediate", "nextTick", "performance"] });
  jest.spyOn(performance, "now").mockImplementation(() => 1000 * aws.seconds);
  const sleep = aws.sleep.bind(aws);
  const start = Date.now();
  aws.sleep = (ms, value) => {
    jest.setSystemTime(start + 1000 * aws.seconds);
    return sleep(ms, value);
  };
});
afterEach(() => {
  jest.useRealTimers();
  jest.restoreAllMocks();
});

describe("a stall of 150 s costs nothing", () => {
  it.each<[string, Partial<FakeAws>]>([
    ["if the others' volumes stall too", { othersCommit: () => !during(10, 160)() }],
    ["if it ends for the others 25 s earlier", { othersCommit: () => !during(10, 135)() }],
    ["in a cluster of one", { roster: ["m1"] }],
    ["in a cluster of two", { roster: ["m1", "m2"] }],
    ["while S3 is down", { s3Answers: () => false }],
  ])("%s", async (_, conditions) => {
    Object.assign(aws, conditions, { hangs: during(10, 160) });
    await runTo(130);
    expect(aws.hang).toMatch(/nothing is replaced.*`etcd-cluster replace-volume`$/);
    await runTo(300);
    expect(calls()).toEqual([`AttachVolume ${own}`]);
    expect([aws.hang, firstUseAfter(10)?.at]).toEqual([undefined, 160]);
  });
});

describe("a volume that hangs for good is replaced within six minutes", () => {
  const moved = [`AttachVolume ${own}`, "CreateTags hung-on", "TerminateInstances"];
  const onSecond = [`AttachVolume ${own}`, "CreateTags member", "TerminateInstances"];
  it.each<[string, Partial<FakeAws>, string[]]>([
    ["if its device appears", {}, onSecond],
    ["if its device never appears", { showsHangingDevice: false }, onSecond],
    ["if it stays detaching", { staysDetaching: true }, ["CreateTags member"]],
  ])("%s", async (_, conditions, expected) => {
    Object.assign(aws, conditions, { hangs: (id: string) => id === own && aws.seconds >= 10 });
    await runTo(370);
    expect(calls()).toEqual([...moved, ...expected, "CreateVolume", "AttachVolume vol-new1"]);
    expect([firstUseAfter(10)?.volumeId, aws.hang]).toEqual(["vol-new1", undefined]);
  });
});

it("a volume that a dead machine does not release is abandoned; this machine stays", async () => {
  Object.assign(aws.volumes.get(own) ?? {}, { on: "i-0", state: "detaching" });
  await runTo(149);
  expect(calls()).toEqual([]);
  await runTo(180);
  expect(calls()).toEqual(["CreateTags member", "CreateVolume", "AttachVolume vol-new1"]);
});

describe("a healthy volume that is slow to leave its last machine costs nothing", () => {
  it.each<[string, number, () => unknown]>([
    [
      "if it hung there, and takes 100 s",
      100,
      () => {
        aws.addVolume(own, hungAgo(60));
      },
    ],
    ["if it takes 145 s, and 10 s to attach", 145, () => (aws.hangs = during(0, 155))],
    [
      "if EC2's API then fails for three minutes",
      10,
      () => (aws.fails = () => (during(5, 201)() ? "before" : undefined)),
    ],
  ])("%s", async (_, released, arrange) => {
    arrange();
    // The main loop slows down after a long wait.
    [aws.showsHangingDevice, roundMs] = [false, 5000];
    Object.assign(aws.volumes.get(own) ?? {}, { on: "i-0", state: "detaching" });
    await runTo(released - 1);
    Object.assign(aws.volumes.get(own) ?? {}, { on: undefined, state: "attached" });
    await runTo(300);
    expect([calls(), uses[0]?.volumeId]).toEqual([[`AttachVolume ${own}`], own]);
  });
});

it("a volume that an operator has attached elsewhere is left alone", async () => {
  Object.assign(aws.volumes.get(own) ?? {}, { on: "i-0" });
  await runTo(400);
  expect([calls(), aws.hang]).toEqual([[], undefined]);
});

it("without a device or a quorum, status names the command", async () => {
  Object.assign(aws, { hangs: () => true, showsHangingDevice: false, othersCommit: () => false });
  await runTo(400);
  expect(calls()).toEqual([`AttachVolume ${own}`]);
  expect(aws.hang).toMatch(/`etcd-cluster replace-volume`$/);
});

it.each([true, false])("a zone's long stall costs two machines and one volume", async (shows) => {
  Object.assign(aws, { hangs: during(10, 1210), showsHangingDevice: shows });
  await runTo(1200);
  expect(aws.hang).toMatch(/so did the member's previous volume/);
  expect(aws.alarmAt).toBeGreaterThan(1190);
  await runTo(1220);
  expect([times("TerminateInstances").length, times("CreateVolume").length]).toEqual([2, 1]);
  expect(firstUseAfter(10)?.volumeId).toBe("vol-new1");
});

describe("evidence of an earlier hang", () => {
  it.each([
    ["expires after an hour", () => hungAgo(3601)],
    ["does not count without a time", () => ({ "etcd-cluster:hung-on": "i-0" })],
  ])("%s", async (_, tags) => {
    aws.addVolume(own, tags());
    aws.hangs = during(0, 100);
    await runTo(200);
    expect(calls()).toEqual([`AttachVolume ${own}`]);
  });

  it("costs the volume if it hangs for two minutes again, after etcd has started", async () => {
    aws.addVolume(own, hungAgo(600));
    aws.hangs = (id) => id === own && aws.seconds >= 10;
    await runTo(129);
    expect(calls()).toEqual([`AttachVolume ${own}`]);
    await runTo(145);
    expect(calls().slice(1, 3)).toEqual(["CreateTags member", "TerminateInstances"]);
    expect(etcdStops).toBe(1);
  });
});

describe("abandoning a volume ends the same way", () => {
  const failOnce = (failing: string, when: "before" | "after") => () => {
    let count = 0;
    aws.fails = (action) => (action === failing && (count += 1) === 1 ? when : undefined);
  };
  const interruptions = [
    ["after a failed termination", failOnce("TerminateInstances", "before")],
    ["after a failed tag", failOnce("CreateTags", "before")],
    ["after a tag whose answer was lost", failOnce("CreateTags", "after")],
    ...["hang:note:after", "hang:tag:before", "hang:tag:after", "hang:terminate:before"].map(
      (point) => [`after a crash at ${point}`, () => (crashAt = point)] as const,
    ),
  ] as const;

  describe.each([
    ["if it keeps hanging", () => true],
    ["if it answers once it is tagged", () => times("CreateTags member").length === 0],
  ])("%s", (_, stillHangs) => {
    it.each(interruptions)("%s", async (_name, interrupt) => {
      aws.addVolume(own, hungAgo(60));
      aws.hangs = (id) => id === own && stillHangs();
      interrupt();
      await runTo(200);
      expect(calls().slice(1, 4)).toEqual([
        "CreateTags member",
        "TerminateInstances",
        "CreateVolume",
      ]);
      expect([crashAt, uses[0]?.volumeId]).toEqual([undefined, "vol-new1"]);
    });
  });
});

it("a volume that answers again before EC2 has accepted the tag serves a minute later", async () => {
  aws.addVolume(own, hungAgo(60));
  aws.hangs = during(0, 100);
  aws.fails = (action) => (action === "CreateTags" ? "before" : undefined);
  await runTo(170);
  expect(calls()).toEqual([`AttachVolume ${own}`]);
  expect(uses[0]?.volumeId).toBe(own);
  expect(uses[0]?.at).toBeGreaterThan(150);
});

describe("a volume that EC2 denies", () => {
  beforeEach(() => {
    aws.othersCommit = () => false;
    aws.denies = (_, id) => id === own;
  });

  it("is replaced after 30 s, and no later, without a quorum", async () => {
    await runTo(40);
    expect([times("CreateVolume"), uses[0]?.at]).toEqual([[30], 30.5]);
  });

  it("is counted from the start after an error", async () => {
    aws.fails = () => (during(20, 21)() ? "before" : undefined);
    await runTo(60);
    expect(times("CreateVolume")).toEqual([51]);
  });

  it("is used if AttachVolume knows it", async () => {
    aws.denies = (action, id) => id === own && action === "DescribeVolumes";
    await runTo(120);
    expect([calls(), uses[0]?.volumeId]).toEqual([[`AttachVolume ${own}`], own]);
  });

  it("is not replaced while AttachVolume fails for another reason", async () => {
    aws.fails = (action) => (action === "AttachVolume" ? "before" : undefined);
    await runTo(120);
    expect(calls()).toEqual([]);
  });

  it("is used as soon as EC2 retracts, and the blank one needs new evidence", async () => {
    aws.denies = (_, id) => id === own && (aws.seconds < 32 || aws.seconds >= 100);
    await runTo(100);
    expect(firstUseAfter(32)).toEqual({ at: 32.5, volumeId: own });
    aws.launch();
    aws.timers = [];
    await runTo(200);
    expect(firstUseAfter(101)).toEqual({ at: 190, volumeId: "vol-new1" });
  });

  it("does not displace a volume on which etcd runs", async () => {
    aws.denies = (_, id) => id === own && aws.seconds < 32;
    isRunning = true;
    await runTo(60);
    expect(calls()).toEqual(["CreateVolume", "AttachVolume vol-new1"]);
  });

  it.each([
    ["30 s while the others serve", true, 30],
    ["ten minutes otherwise", false, 600],
  ])("and is young waits %s", async (_, serve, seconds) => {
    usedSeconds = 10;
    aws.othersCommit = () => serve;
    await runTo(seconds + 5);
    expect(times("CreateVolume").map(Math.floor)).toEqual([seconds]);
  });
});
