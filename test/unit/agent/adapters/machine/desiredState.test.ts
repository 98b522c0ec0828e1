/** Tests which desired state a machine uses. */

import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

import {
  followWantedPointer,
  bucketKeys,
} from "../../../../../components/contract/names/storage.ts";
import type { Machine } from "../../../../../scripts/agent/adapters/machine/desiredState.ts";
import { config } from "../../config.ts";
import { FakeStore } from "../../fakeStore.ts";
import { loadUnder } from "../../loadUnder.ts";

type DesiredState = typeof import("../../../../../scripts/agent/adapters/machine/desiredState.ts");

const root = mkdtempSync(join(tmpdir(), "etcd-desired-"));
const { loadApprovedState } = loadUnder(root, () =>
  jest.requireActual<DesiredState>("../../../../../scripts/agent/adapters/machine/desiredState.ts"),
);
afterAll(() => {
  rmSync(root, { recursive: true });
});

const written = (document: ReturnType<typeof config>): { text: string; sha256: string } => {
  const text = JSON.stringify(document);
  return { text, sha256: createHash("sha256").update(text).digest("hex") };
};

/** m1's machine, with these objects in its bucket. */
async function machineWith(
  objects: readonly (readonly [string, string])[],
): Promise<{ bucket: FakeStore; machine: Machine }> {
  const bucket = new FakeStore();
  for (const [key, value] of objects) {
    await bucket.put(key, value, { ifNoneMatch: "*" });
  }
  return { bucket, machine: { cluster: "test", member: "m1", bucket } as unknown as Machine };
}

it("a member that follows Pulumi continues with the state it read last when the bucket fails half-way", async () => {
  const { text, sha256 } = written(config());
  const { bucket, machine } = await machineWith([
    [bucketKeys.config("m1", sha256), text],
    [bucketKeys.wanted("m1"), sha256],
    [bucketKeys.approved("m1"), followWantedPointer],
  ]);
  const desired = { config: config(), sha256, follows: true };
  expect(await loadApprovedState(machine)).toEqual(desired);
  let gets = 0;
  bucket.before = () => {
    gets += 1;
    if (gets === 2) throw new Error("503 SlowDown");
  };
  expect(await loadApprovedState(machine)).toEqual(desired);
  expect(gets).toBe(2);
});

it("if the approved state is for another processor, the wanted state is used, without counting as approved", async () => {
  const instance = {
    imageId: "ami-00000001",
    instanceType: "m7g.large",
    userDataSha256: "0".repeat(64),
    architecture: "arm64" as const,
  };
  const [here, there] = [written(config()), written(config({ machine: instance }))];
  const { machine } = await machineWith([
    [bucketKeys.config("m1", here.sha256), here.text],
    [bucketKeys.config("m1", there.sha256), there.text],
    [bucketKeys.wanted("m1"), here.sha256],
    [bucketKeys.approved("m1"), there.sha256],
  ]);
  const noted = join(root, "etc/etcd-cluster/approved");
  mkdirSync(dirname(noted), { recursive: true });
  writeFileSync(noted, there.sha256);
  const desired = { config: config(), sha256: here.sha256, follows: true };
  expect(await loadApprovedState(machine)).toEqual(desired);
  expect(readFileSync(noted, "utf8")).toBe(there.sha256);
});

it("a machine that has run etcd keeps its state when its pointer is created anew", async () => {
  const [own, next] = [written(config()), written(config({ rebootForUpdates: true }))];
  const { machine } = await machineWith([
    [bucketKeys.config("m1", own.sha256), own.text],
    [bucketKeys.config("m1", next.sha256), next.text],
    [bucketKeys.wanted("m1"), next.sha256],
    [bucketKeys.approved("m1"), followWantedPointer],
  ]);
  const folder = join(root, "etc/etcd-cluster");
  mkdirSync(folder, { recursive: true });
  for (const name of ["approved", "applied"]) writeFileSync(join(folder, name), `${own.sha256}\n`);
  const loaded = await loadApprovedState(machine);
  rmSync(join(folder, "applied"));
  expect(loaded).toEqual({ config: config(), sha256: own.sha256, follows: true });
});
