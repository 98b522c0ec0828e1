/** Tests how a member's machines, one after another, notice and report a lost machine or volume. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname } from "node:path";
import { selectLossNotices } from "../../../../components/contract/stored/lossNotices.ts";
import { selectResourceLosses } from "../../../../components/contract/stored/resourceLosses.ts";
import type { Machine } from "../../../../scripts/agent/adapters/machine/desiredState.ts";
import { paths } from "../../../../scripts/agent/adapters/os/paths.ts";
import { removeVolumeClaim } from "../../../../scripts/agent/adapters/volume/claim.ts";
import type { AgentFacts } from "../../../../scripts/agent/decisions/facts.ts";
import {
  noteResourceLosses,
  reportResourceLosses,
} from "../../../../scripts/agent/member/resourceLosses.ts";

const mockConfig: { metrics?: boolean } = {};
jest.mock("../../../../scripts/agent/adapters/machine/desiredState.ts", () => ({
  loadCachedApprovedState: () => Promise.resolve({ config: mockConfig }),
}));

const [a, b, c] = ["i-0000000a", "i-0000000b", "i-0000000c"];
const [oldVolume, newVolume] = ["vol-00000001", "vol-00000002"];
const start = Date.UTC(2027, 0, 1);

let folder: string;
let seconds: number;
let isDown: { cloudWatch?: boolean; s3?: boolean };
/** When CloudWatch took a datum, in seconds. */
let sentAt: number[];
let keys: string[];

const answer = (isFailing: boolean | undefined, keep: () => unknown) =>
  isFailing === true ? Promise.reject(new Error("unreachable")) : Promise.resolve(keep());
const send = () => answer(isDown.cloudWatch, () => sentAt.push(seconds));
const machine = {
  cluster: "etcd",
  member: "m2",
  clients: { cloudWatch: () => Promise.resolve({ send }) },
  bucket: { put: (key: string) => answer(isDown.s3, () => keys.push(key)) },
} as unknown as Machine;

beforeEach(() => {
  folder = mkdtempSync(`${tmpdir()}/losses-`);
  [seconds, isDown, sentAt, keys] = [0, {}, [], []];
  delete mockConfig.metrics;
  Object.assign(paths, { claim: `${folder}/volume/claim.json` });
  jest.spyOn(Date, "now").mockImplementation(() => start + 1000 * seconds);
});
afterEach(() => {
  jest.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

const withData = (lastStartedOn: string) => ({
  kind: "data",
  marker: { instanceId: lastStartedOn },
});

/** A round of the main loop on a machine, which has a root disk of its own. */
async function runRound(instanceId: string, disk: object, volumeId = oldVolume, used = true) {
  Object.assign(paths, { resourceLosses: `${folder}/${instanceId}` });
  const roster = [{ name: "m2", volumeId: oldVolume, used }];
  const record = { kind: "present", record: { roster } };
  const self = { member: "m2", instanceId, volumeId };
  await noteResourceLosses({ self, disk, record } as unknown as AgentFacts);
}

/** Runs the background task for a time. It keeps nothing in memory, as if the agent restarted. */
async function reportFor(duration: number): Promise<void> {
  for (const end = seconds + duration; seconds < end; seconds += 20) {
    await reportResourceLosses(machine).catch((error: unknown) => {
      expect(error).toEqual(new Error("unreachable"));
    });
  }
}

/** A machine takes the volume over, starts etcd, and runs for five minutes. */
async function serve(instanceId: string, after = instanceId): Promise<void> {
  await runRound(instanceId, withData(after));
  await runRound(instanceId, withData(instanceId));
  await reportFor(300);
}

const listLost = () => selectResourceLosses(keys, Date.now()).map(({ id }) => id);

test("a lost machine is sent for two minutes, and stored once", async () => {
  await serve(a);
  await serve(b, a);
  await serve(b);
  expect(sentAt).toEqual([300, 320, 340, 360, 380, 400]);
  expect(keys).toEqual([`events/m2/.losses/0${start + 300_000}-lost-${a}.json`]);
  expect(selectResourceLosses(keys, Date.now())).toEqual([
    { at: start + 300_000, member: "m2", kind: "machine", id: a },
  ]);
  const record = { generation: 1, source: { kind: "new" } };
  expect(selectLossNotices(keys, record, Date.now(), Infinity)).toEqual([]);
});

test("a first boot, a reboot and a planned departure report nothing", async () => {
  await runRound(a, { kind: "blank", formatted: false }, oldVolume, false);
  await serve(a);
  await serve(a);
  await removeVolumeClaim();
  await serve(b, a);
  expect([sentAt, keys]).toEqual([[], []]);
});

test("a departure that a reboot has cancelled does not excuse a later loss", async () => {
  await serve(a);
  await removeVolumeClaim();
  await serve(a);
  await serve(b, a);
  expect(listLost()).toEqual([a]);
});

test("a successor that dies before it starts etcd is a loss too", async () => {
  await serve(a);
  await removeVolumeClaim();
  await runRound(b, withData(a));
  await serve(c, a);
  expect(listLost()).toEqual([b]);
});

test("a machine that dies while its data is set aside is a loss", async () => {
  await serve(a);
  await runRound(b, { kind: "blank", formatted: true });
  await reportFor(20);
  expect(listLost()).toEqual([a]);
});

test("a predecessor whose agent makes no claim is no loss, also after a rollback", async () => {
  await serve(b, a);
  // The older agent on b leaves the claim, and the one on c starts etcd; then c is upgraded.
  await serve(c);
  expect([sentAt, keys]).toEqual([[], []]);
});

test("a lost volume is reported once, whoever creates the next", async () => {
  const blank = { kind: "blank", formatted: false };
  await runRound(a, { kind: "notAttachable" });
  await reportFor(20);
  expect(keys).toEqual([]);
  await runRound(a, { kind: "gone" });
  await reportFor(300);
  await runRound(a, blank, newVolume);
  await reportFor(300);
  expect([sentAt.length, keys.length]).toEqual([6, 1]);
  await runRound(b, blank, newVolume);
  await reportFor(300);
  expect([sentAt.length, keys.length, listLost()]).toEqual([12, 2, [oldVolume]]);
});

test("an outage of CloudWatch only delays the alarm", async () => {
  await serve(a);
  isDown = { cloudWatch: true };
  await serve(b, a);
  expect([sentAt, listLost()]).toEqual([[], [a]]);
  isDown = {};
  await reportFor(300);
  expect(sentAt).toEqual([600, 620, 640, 660, 680, 700]);
});

test("an outage of S3 only delays the notice", async () => {
  await serve(a);
  isDown = { s3: true };
  await serve(b, a);
  expect([sentAt.length, keys]).toEqual([6, []]);
  isDown = {};
  await reportFor(300);
  expect([sentAt.length, listLost()]).toEqual([6, [a]]);
});

test("without metrics, only the notice is stored", async () => {
  mockConfig.metrics = false;
  await serve(a);
  await serve(b, a);
  expect([sentAt, listLost()]).toEqual([[], [a]]);
});

test("a damaged claim is replaced, and a disk that takes no write stops no round", async () => {
  mkdirSync(dirname(paths.claim));
  writeFileSync(paths.claim, "{");
  await serve(a);
  writeFileSync(`${folder}/${b}`, "");
  await runRound(b, withData(a));
  rmSync(`${folder}/${b}`);
  await serve(b);
  await serve(c, b);
  expect(listLost()).toEqual([b]);
});
