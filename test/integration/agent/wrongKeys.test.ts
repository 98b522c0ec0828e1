/** Tests a roll call on the data of real etcds, of which one has a value that is silently wrong. */

import assert from "node:assert/strict";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it, type TestContext } from "node:test";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import type { ClusterRecord } from "../../../scripts/agent/cluster/record.ts";
import type { AgentAction } from "../../../scripts/agent/decisions/facts.ts";
import {
  AgentMachine,
  buildRollCallRecord,
  clusterUid,
  installStubs,
} from "../../support/agent/agentMachine.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { eventually } from "../../support/poll.ts";

const base = mkdtempSync(join(tmpdir(), "etcd-wrong-keys-"));
const names = ["m1", "m2", "m3"];
let removeStubs: () => void;
let etcdFolder: string;

/** A roll call after m2 has failed etcd's check at its start. `blank` members have no data. */
async function callRoll(t: TestContext, wrong: readonly string[], blank: readonly string[] = []) {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  s3.objects.set("control/cluster.json", Buffer.from(JSON.stringify(buildRollCallRecord())));
  const report = { schema: 1, clusterUid, member: "m2", epoch: 1, holds: "damaged" };
  const where = { instanceId: "i-00000002", volumeId: "vol-00000002" };
  s3.objects.set(bucketKeys.report("m2"), Buffer.from(JSON.stringify({ ...report, ...where })));
  const machines = names.map((name) => new AgentMachine(base, name, s3.client, etcdFolder));
  for (const machine of machines.filter(({ name }) => !blank.includes(name))) {
    const { name: member, volumeId } = machine;
    const data = machine.at("var/lib/etcd/data");
    cpSync(join(base, "cluster", member), data, { recursive: true });
    const marker = { clusterUid, member, volumeId, generation: 1, instanceId: "i-00000009" };
    writeFileSync(join(data, "etcd-cluster.json"), JSON.stringify(marker));
    if (wrong.includes(member)) {
      const file = join(data, "member/snap/db");
      const bytes = readFileSync(file, "latin1");
      assert.ok(bytes.includes("RIGHT-VALUE"));
      writeFileSync(file, bytes.replaceAll("RIGHT-VALUE", `WRONG-ON-${member}`), "latin1");
    }
  }
  const record = () => s3.json("control/cluster.json") as ClusterRecord;
  const last = new Map<string, AgentAction>();
  for (let round = 0; round < 8; round += 1) {
    for (const machine of machines) {
      if (record().phase === "rollCall") last.set(machine.name, await machine.round());
    }
  }
  const marked = machines.filter((machine) =>
    existsSync(machine.at("var/lib/etcd/data/etcd-cluster.damage")),
  );
  return { s3, record: record(), last, marked };
}

describe("a roll call after a mismatch", { timeout: scaleDeadline(300_000) }, () => {
  before(async () => {
    etcdFolder = await ensureDefaultEtcd();
    const etcds = new EtcdProcesses(join(base, "cluster"), etcdFolder);
    try {
      const [first, second, third] = await etcds.form(names);
      assert.ok(first && second && third);
      const put = (key: string, value: string) => eventually(() => etcds.put(first, key, value));
      await put("balance", "RIGHT-VALUE");
      for (let count = 0; count < 20; count += 1) await put(`key-${count % 7}`, `${count}`);
      await etcds.etcdctl(first, "del", "key-3");
      const revision = await put("key-1", "before the compaction");
      // m3 misses a compaction, and the writes after it.
      await etcds.caughtUp(third, first);
      await etcds.stop(third);
      await put("key-2", "after m3 has stopped");
      await etcds.etcdctl(first, "compact", String(revision), "--physical");
      await etcds.caughtUp(second, first);
      await etcds.stop(second);
      await etcds.stop(first);
    } finally {
      await etcds.end();
    }
    removeStubs = installStubs(base);
  });

  after(() => {
    removeStubs();
    rmSync(base, { recursive: true, force: true });
  });

  for (const wrong of [[], ["m1"], ["m2"], ["m3"]]) {
    it(`resumes the generation, and marks ${wrong[0] ?? "no member"}`, async (t) => {
      const { record, marked } = await callRoll(t, wrong);
      assert.deepEqual([record.generation, record.phase], [1, "open"]);
      assert.deepEqual(
        marked.map(({ name }) => name),
        wrong,
      );
    });
  }

  for (const [what, wrong, blank, hashes] of [
    ["one against one", ["m1"], ["m3"], "m1 \\d+, m2 \\d+"],
    ["three different copies", ["m1", "m3"], [], "m1 \\d+, m2 \\d+(, m3 \\d+)?"],
  ] as const) {
    it(`waits for an operator, and marks no member: ${what}`, async (t) => {
      const { record, last, marked } = await callRoll(t, wrong, blank);
      assert.deepEqual([record.generation, record.phase, marked], [1, "rollCall", []]);
      for (const name of names) {
        const action = last.get(name);
        assert.equal(action?.kind, "wait");
        assert.equal(action.name, "damaged");
        const needs = new RegExp(`\\(${hashes}\\).*\`etcd-cluster restore --copy <member>\``);
        assert.match(action.needs, needs);
      }
    });
  }

  it("never begins a generation from a copy that a majority has outvoted", async (t) => {
    const { s3, marked } = await callRoll(t, ["m1"]);
    const [survivor = assert.fail("no member is marked")] = marked;
    s3.objects.set(
      "control/cluster.json",
      Buffer.from(JSON.stringify(buildRollCallRecord({ epoch: 4 }))),
    );
    for (const name of ["m2", "m3"])
      await new AgentMachine(base, name, s3.client, etcdFolder).round();
    const steps = [];
    for (let round = 0; round < 4; round += 1) steps.push(await survivor.round());
    assert.deepEqual(
      steps.map((step) => (step.kind === "wait" ? step.name : step.kind)),
      ["hold", "attest", "propose", "survivor"],
    );
    assert.equal(steps[3]?.kind, "wait");
    assert.match(steps[3].needs, /its keys differ from a majority's$/);
  });
});
