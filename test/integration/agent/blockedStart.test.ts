/** Tests that clients are blocked before etcd starts on new data, and again after a reboot. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import {
  AgentMachine,
  buildRollCallRecord,
  installStubs,
} from "../../support/agent/agentMachine.ts";
import { putBackupFile } from "../../support/agent/archiveSupport.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-blocked-start-"));
const etcdFolder = await ensureDefaultEtcd();
const etcd = new EtcdProcesses(join(folder, "etcd"), etcdFolder);
const [source = assert.fail()] = await etcd.form(["m1"]);
await etcd.put(source, "key", "value");
const snapshots = { off: join(folder, "off.db"), on: join(folder, "on.db") };
await etcd.etcdctl(source, "snapshot", "save", snapshots.off);
await etcd.etcdctl(source, "user", "add", "root:known");
await etcd.etcdctl(source, "auth", "enable");
await etcd.etcdctl(source, "--user=root:known", "snapshot", "save", snapshots.on);
after(installStubs(folder));
after(async () => {
  await etcd.end();
  rmSync(folder, { recursive: true, force: true });
});

// The stub notes the rules that are in place when etcd starts.
const rulesAtStart = join(folder, "rules");
const systemctl = join(folder, "bin/systemctl");
writeFileSync(
  systemctl,
  `${readFileSync(systemctl, "utf8")}[ "$1" != restart ] || ip rule list priority 2379 > ${rulesAtStart}\n`,
);
const wasBlockedAtStart = () => readFileSync(rulesAtStart, "utf8").includes("blackhole");

const roster = buildRollCallRecord().roster.slice(0, 1);

function reboot(machine: AgentMachine): void {
  execFileSync("sh", ["-c", "while ip rule delete priority 2379; do :; done"], { stdio: "ignore" });
  rmSync(machine.at("run/etcd-cluster"), { recursive: true });
  rmSync(rulesAtStart, { force: true });
}

async function createMachine(t: TestContext, enabled: boolean, changes: object) {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  s3.put(
    "control/cluster.json",
    JSON.stringify(buildRollCallRecord({ initial: ["m1"], joined: ["m1"], roster, ...changes })),
  );
  const machine = new AgentMachine(folder, "m1", s3.client, etcdFolder);
  const config = { ...machine.config(), access: { enabled, users: [] } };
  machine.config = () => config;
  mkdirSync(machine.at("etc/etcd/pki"), { recursive: true });
  writeFileSync(machine.agent.paths.pkiFiles.serverKey, "");
  reboot(machine);
  return { s3, machine };
}

for (const enabled of [true, false]) {
  test(`a new cluster with access control ${enabled ? "blocks" : "off admits"} clients`, async (t) => {
    const { machine } = await createMachine(t, enabled, {
      phase: "open",
      joined: [],
      formed: false,
    });
    assert.equal((await machine.round()).kind, "formFirst");
    assert.equal(wasBlockedAtStart(), enabled);
  });
}

for (const [auth, metadata, reason] of [
  ["off", {}, "wasOff"],
  ["on", {}, "newData"],
  ["on", { "marker-role": "required" }, "wasOff"],
] as const) {
  test(`restored data (${auth}, ${reason}) blocks clients, also after a reboot, until it is enforced`, async (t) => {
    const { s3, machine } = await createMachine(t, true, {});
    const origin = { member: "m1", generation: 1, takenAt: Date.now() };
    s3.objectMetadata.set((await putBackupFile(snapshots[auth], origin, s3)).key, metadata);
    for (const kind of ["attest", "propose", "restore"])
      assert.equal((await machine.round()).kind, kind);
    assert.equal(wasBlockedAtStart(), true);
    assert.equal(readFileSync(machine.agent.paths.unenforced, "utf8"), JSON.stringify(reason));

    reboot(machine);
    assert.equal((await machine.round()).kind, "start");
    assert.equal(wasBlockedAtStart(), true);

    reboot(machine);
    rmSync(machine.agent.paths.unenforced);
    assert.equal((await machine.round()).kind, "start");
    assert.deepEqual(
      [wasBlockedAtStart(), existsSync(machine.agent.paths.clientsBlocked)],
      [false, false],
    );
  });
}
