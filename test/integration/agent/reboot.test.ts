/** Tests the real agent's start of etcd on a machine that has served before. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { after, describe, it } from "node:test";
import { readWal } from "../../../scripts/agent/adapters/datadir/wal/log.ts";
import { RebootedMachine } from "../../support/agent/rebootedMachine.ts";
import { createTestCa } from "../../support/agent/testCertificates.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const cluster = new UpkeepCluster(1, 2 ** 28);
await cluster.start();
const served = await RebootedMachine.prepare(cluster);
after(() => cluster.stop());

const start = (machine: RebootedMachine) => machine.bootUntil(() => machine.countStarts() > 0);
const readState = (machine: RebootedMachine) => machine.read("run/etcd-cluster/state.json");
const data = "var/lib/etcd/data/etcd-cluster";
const assetTag = "sys/class/dmi/id/board_asset_tag";
const readRecord = "GET /test-bucket/control/cluster.json";
const issueCertificate = async () => (await (await createTestCa("ca")).sign("app", [])).certificate;

function rebootWithoutS3() {
  const machine = served.reboot();
  machine.cloud.storeIsDown = true;
  return machine;
}

const recorded = served.reboot();
await start(recorded);

describe("etcd starts", { concurrency: 3 }, () => {
  it("after calls that were recorded", () => {
    assert.ok(recorded.cloud.seen.has(readRecord));
  });

  for (const call of [...recorded.cloud.seen, "every call"]) {
    for (const fault of ["hangs", 403, 503] as const) {
      const isMainCase = fault === "hangs" && [readRecord, "every call"].includes(call);
      it(`if ${call}: ${fault}`, isMainCase ? {} : beforeRelease, async () => {
        const machine = served.reboot();
        machine.cloud.chooseFault = (each) =>
          [each, "every call"].includes(call) ? fault : undefined;
        await start(machine);
      });
    }
  }

  it("without a write to the root disk", beforeRelease, async () => {
    const machine = served.reboot();
    const listFiles = () =>
      String(
        execFileSync("find", ["etc/etcd", "etc/etcd-cluster", "opt", "-printf", "%p %i %T@\n"], {
          cwd: machine.root,
        }),
      );
    const before = listFiles();
    await start(machine);
    assert.equal(listFiles(), before);
  });

  it("by the metadata service's word, on hardware that shows no id", beforeRelease, async () => {
    const machine = rebootWithoutS3();
    machine.write(assetTag, "Not Specified\n");
    await start(machine);
  });

  it("on a new machine, although S3 refuses to list attestations", beforeRelease, async () => {
    const machine = served.reboot();
    machine.write(assetTag, "i-00000002\n");
    machine.cloud.chooseFault = (call) => (call.includes("attest") ? 503 : undefined);
    await start(machine);
  });

  it("with a key revoked meanwhile, which stays revoked without AWS", async () => {
    const certificate = await issueCertificate();
    const serial = Buffer.from(new X509Certificate(certificate).serialNumber, "hex");
    const isRevoked = (machine: RebootedMachine) =>
      machine.read("etc/etcd/pki/revoked.crl").includes(serial.toString("latin1"));
    const first = served.reboot();
    first.publish({ revoked: [certificate] });
    first.cloud.chooseFault = (call) => (call.includes("SSM") ? 503 : undefined);
    await start(first);
    const second = first.reboot();
    second.cloud.chooseFault = () => 503;
    await start(second);
    assert.deepEqual([served, first, second].map(isRevoked), [false, true, true]);
  });

  it("behind a block, if access control is not enforced yet, also without AWS", async () => {
    const first = served.reboot();
    first.publish({}, { enabled: true, users: [] });
    await start(first);
    const second = first.reboot();
    second.write("var/lib/etcd/upkeep/unenforced.json", JSON.stringify("newData"));
    second.cloud.chooseFault = () => 503;
    await start(second);
    assert.ok(existsSync(`${second.root}/run/etcd-cluster/clients-blocked`));
  });

  it("once, and as before, if the keys of an interrupted update cannot be fetched", async () => {
    const machine = served.reboot();
    const sha256 = machine.publish({ server: await issueCertificate() });
    machine.write("etc/etcd-cluster/approved", `${sha256}\n`);
    machine.cloud.put("config/m1/approved", sha256);
    machine.cloud.chooseFault = (call) => (call.includes("SSM") ? 403 : undefined);
    await machine.bootUntil(() => readState(machine).includes('"quorum"'));
    const applied = "etc/etcd-cluster/applied";
    assert.deepEqual([machine.countStarts(), machine.read(applied)], [1, served.read(applied)]);
  });

  it("and stops again, when the record comes late with a roll call", async () => {
    const machine = served.reboot();
    openRollCall(machine);
    machine.cloud.chooseFault = () => (machine.countStarts() === 0 ? 503 : undefined);
    await machine.bootUntil(() => machine.read(`${data}.held`) === "2\n");
    assert.equal(machine.countStarts(), 1);
  });
});

function openRollCall({ cloud }: RebootedMachine) {
  const record = cloud.json("control/cluster.json") as object;
  cloud.put("control/cluster.json", JSON.stringify({ ...record, epoch: 2, phase: "rollCall" }));
}

describe("etcd does not start", { concurrency: 2 }, () => {
  async function assertNoStart(machine: RebootedMachine, path: string, text: string) {
    await machine.bootUntil(() => machine.read(path).includes(text) || machine.countStarts() > 0);
    assert.equal(machine.countStarts(), 0);
  }

  for (const [what, path, text, wait] of [
    ["after it has attested", `${data}.held`, "2\n", "record"],
    ["on damaged data", `${data}.damage`, "a wrong checksum\n", "record"],
    ["on a log that has lost its end", `${data}.commit`, "9999\n", "record"],
    ["on an abandoned volume", "etc/etcd-cluster/abandoning", "vol-00000001", "volume"],
    ["on another machine with copies of the disks", assetTag, "i-00000002\n", "record"],
  ] as const) {
    it(`without S3, ${what}`, async () => {
      const machine = rebootWithoutS3();
      machine.write(path, text);
      await assertNoStart(machine, "run/etcd-cluster/state.json", `"wait":"${wait}"`);
    });
  }

  it("if neither the hardware nor the metadata service names the machine", async () => {
    const machine = served.reboot();
    machine.write(assetTag, "");
    machine.cloud.chooseFault = (call) => (call.endsWith("instance-id") ? "hangs" : undefined);
    await assertNoStart(
      machine,
      "run/etcd-cluster/state.json",
      "the metadata service does not answer",
    );
  });

  it("in a roll call", async () => {
    const machine = served.reboot();
    openRollCall(machine);
    await assertNoStart(machine, `${data}.held`, "2");
  });

  async function rebootOnOlderVolume() {
    const machine = served.reboot();
    const { memberId: id } = await readWal(`${machine.root}/var/lib/etcd/data`);
    const marker = {
      ...(JSON.parse(machine.read(`${data}.json`)) as object),
      generation: undefined,
    };
    const report = {
      ...marker,
      schema: 1,
      epoch: 1,
      holds: "withdrawn",
      reached: { id, index: 999 },
    };
    machine.cloud.put(bucketKeys.report("m1"), JSON.stringify(report));
    return machine;
  }

  it("on a volume that is older than the member's last report", async () => {
    await assertNoStart(await rebootOnOlderVolume(), `${data}.damage`, "999");
  });

  const hasStopped = (machine: RebootedMachine) =>
    /^stop etcd/m.test(machine.read("run/systemctl"));

  for (const path of ["the disks", "an ordinary round"]) {
    it(`again on an older volume, after a start from ${path} without S3 and a new agent`, async () => {
      const machine = await rebootOnOlderVolume();
      if (path !== "the disks") rmSync(`${machine.root}/etc/etcd-cluster/applied`);
      machine.cloud.storeIsDown = true;
      await start(machine);
      machine.write("etc/etcd-cluster/applied", served.read("etc/etcd-cluster/applied"));
      machine.write("run/systemctl", "");
      machine.cloud.storeIsDown = false;
      await machine.bootUntil(() => hasStopped(machine));
      assert.match(machine.read(`${data}.damage`), /had reached entry 999/);
      assert.equal(machine.countStarts(), 0);
    });
  }

  it("again on an older volume: the agent does not exit as if a silent etcd were up", async () => {
    const machine = await rebootOnOlderVolume();
    machine.cloud.storeIsDown = true;
    await machine.bootUntil(() => {
      if (readState(machine).includes("does not answer yet")) machine.cloud.storeIsDown = false;
      return hasStopped(machine);
    }, 45);
    assert.match(machine.read(`${data}.damage`), /had reached entry 999/);
  });

  it("again, once a late report shows that its volume is older", async () => {
    const machine = await rebootOnOlderVolume();
    machine.cloud.chooseFault = (call) =>
      call.includes(bucketKeys.report("m1")) && machine.countStarts() === 0 ? 503 : undefined;
    await machine.bootUntil(() => hasStopped(machine));
    assert.match(machine.read(`${data}.damage`), /had reached entry 999/);
    assert.equal(machine.countStarts(), 1);
  });
});
