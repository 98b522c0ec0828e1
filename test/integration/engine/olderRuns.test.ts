/** Tests that an older program, package or state does not undo what a newer run has done. */

import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { getStateResources } from "../../../scripts/cli/stack/deployment.ts";
import { unrelatedUrn, type Settings } from "../../support/engine/standInStack.ts";
import { readObject } from "../../support/engine/world.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { listRevokedClientKeys } from "./judge.ts";
import { ownStack } from "./ownedStack.ts";

const { stack, run, succeed, refuse, empty } = await ownStack({
  size: 1,
  clientCertificates: { app: {} },
});
const scheduled = { env: { ETCD_CLUSTER_RENEW_ONLY: "1" } };
const keyRecord = "config/pulumi/keys.json";
const at = (certificateAuthorities: string) => ({ certificateAuthorities });
const readFields = () => stack.world.resources.get(keyRecord)?.fields ?? assert.fail();
const sshPublicKey = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"A".repeat(43)}`;
const operators = { oncall: { role: "admin", sshPublicKey } } as const;
const readApplied = () => stack.world.applied.get("m1") ?? assert.fail();

/** Deploys each of the settings, then imports the state from before them. */
async function fallBehind(...runs: Settings[]) {
  const state = await stack.exportState();
  for (const settings of runs) await succeed(settings);
  await stack.importState(state);
}

/** Like `fallBehind`, with a state that was copied in the middle of a roll that then finished. */
async function fallBehindInRoll(roll: Settings, later: Settings) {
  const restore = stack.save();
  assert.ok((await run(roll, { failAt: "etcd-m1-converge" })).failed);
  const state = await stack.exportState();
  restore();
  for (const settings of [roll, later]) await succeed(settings);
  await stack.importState(state);
}

async function editRecords(edit: (outputs: Record<string, unknown>) => void) {
  const state = await stack.exportState();
  const records = getStateResources(state).filter(({ type }) =>
    /:(Transition|Begun|Places|Network|Issued)$/.test(type),
  );
  assert.equal(records.length, 5);
  for (const { outputs = {} } of records) edit(outputs);
  await stack.importState(state);
}

/** Makes the state look like one of a release from before the ledger existed. */
async function dropLedger() {
  const state = await stack.exportState();
  for (const resource of getStateResources(state)) {
    if (resource.type.endsWith(":Issued")) resource.outputs = {};
    if (resource.type.endsWith(":Transition")) delete resource.outputs?.["version"];
  }
  await stack.importState(state);
}

test("an older state neither revives a client's key, nor numbers one twice", async () => {
  await fallBehind({ revokedClientKeys: { app: 1 } });
  await refuse(/lacks key 2 of this client.\n.* set to 2,/, { revokedClientKeys: { app: 1 } });
  await succeed({ revokedClientKeys: { app: 2 } });
  assert.deepEqual(
    listRevokedClientKeys(readApplied()).map(({ key }) => key),
    [1, 2],
  );
});

test("the scheduled job refuses other settings", async () => {
  await refuse(/It would change:\n +~ size: from 1 to 3\n +Remedy/, { size: 3 }, scheduled);
});

test("an older state with the older program is refused", async () => {
  await fallBehind({ revokedClientKeys: { app: 1 } });
  await refuse(/state is older than the cluster/, { maxTxnOps: 256 });
});

test("a revocation without the key record takes effect, and warns", beforeRelease, async () => {
  const revocation = { revokedClientKeys: { app: 1 } };
  const warning = /It also leaves out config\/pulumi\/keys.json/;
  const exclude = (name: string) => ({ args: ["--exclude", `**::${name}`] });
  const [restore, state] = [stack.save(), await stack.exportState()];
  assert.doesNotMatch((await succeed(revocation, exclude("etcd-m1-verify"))).said, warning);
  restore();
  assert.match((await succeed(revocation, exclude("etcd-backup-key-record"))).said, warning);
  assert.equal(listRevokedClientKeys(readApplied()).length, 1);
  assert.doesNotMatch((await succeed(revocation)).said, warning);
  await stack.importState(state);
  await refuse(/state is older than the cluster/);
});

test("a state from before the ledger existed erases no revocation", async () => {
  await fallBehind({ revokedClientKeys: { app: 1 } });
  await dropLedger();
  await refuse(/has no record of the keys that were revoked since/);
  stack.world.resources.delete(keyRecord);
  await succeed({}, { args: ["--refresh"] });
});

test("a state from before the ledger existed forgets no certificate", async () => {
  await fallBehind({ certificateValidityDays: 400, certificateAuthorities: "1+2" });
  await dropLedger();
  await succeed();
  const takenBackCas = readApplied().certificates.revoked.length;
  await succeed({ revokedClientKeys: { app: 1 } });
  assert.deepEqual([takenBackCas, listRevokedClientKeys(readApplied()).length], [2, 2]);
});

test(
  "the state's ids tell which expiry markers an older state has left",
  beforeRelease,
  async () => {
    const listMarkers = (text: string) => text.match(/certificates\/\S+/g)?.sort() ?? [];
    const listStored = () => listMarkers([...stack.world.resources.keys()].join(" "));
    await fallBehind({ certificateValidityDays: 400 });
    const stale = listStored();
    // Another validity stands for a renewal on a later day.
    await succeed({ certificateValidityDays: 410 });
    const known = listMarkers(await stack.pulumi("stack", "--show-ids"));
    assert.deepEqual([known.length, listStored()], [2, [...stale, ...known]]);
  },
);

test("an older state follows a rotation whose keys it has", beforeRelease, async () => {
  await succeed({ certificateAuthorities: "1+2" });
  await fallBehind({ certificateAuthorities: "2+1" }, { certificateAuthorities: "2" });
  await refuse(/which is at 2.\n.* set to 2 /, { certificateAuthorities: "2+1" });
  assert.ok((await run({ certificateAuthorities: "2" }, { failAt: "etcd-m1-converge" })).failed);
  await succeed({ certificateAuthorities: "2" });
  assert.equal(readApplied().certificates.revoked.length, 2);
});

test("an older state drops no CA that members use again", beforeRelease, async () => {
  await succeed(at("1+2"));
  await succeed(at("2+1"));
  await fallBehind(at("1+2"));
  await refuse(/key record is at 1\+2.*\n.* set it to 2\+1 or 1\+2,/, at("2"));
  assert.ok((await run(at("2+1"), { failAt: "etcd-m1-converge" })).failed);
  await refuse(/no safe step from there.\n.* set it to 2\+1,/, at("2"));
  await succeed(at("2+1"));
  assert.equal(readApplied().certificates.authorities, "2+1");
  await succeed(at("2"));
});

test("an older state and an older key record lead on to the last step", beforeRelease, async () => {
  await succeed(at("1+2"));
  const { content } = readFields();
  readFields()["content"] = "{";
  await succeed(at("2+1"));
  const state = await stack.exportState();
  await succeed(at("2"));
  readFields()["content"] = content;
  await stack.importState(state);
  await refuse(/set it to 2\+1 or 1\+2,/, at("2"));
  // The agent refuses to trust the dropped CA again; the stand-in has none of its checks.
  assert.ok((await run(at("2+1"), { failAt: "etcd-m1-converge" })).failed);
  await stack.importState(state);
  await succeed(at("2"));
  assert.equal(readApplied().certificates.authorities, "2");
});

test(
  "the runbook leads back from a drop that the members have refused",
  beforeRelease,
  async () => {
    const fail = async (step: string) => {
      assert.ok((await run(at(step), { failAt: "etcd-m1-converge" })).failed);
    };
    await succeed(at("1+2"));
    await succeed(at("2+1"));
    const state = await stack.exportState();
    await succeed(at("1+2"));
    await fail("2+1");
    const { content } = readFields();
    await stack.importState(state);
    await fail("2");
    await refuse(/a-ca-was-dropped-too-early/, at("2+1"));
    await stack.importState(state);
    readFields()["content"] = content;
    for (const step of ["1+2", "2+1", "2"]) {
      await succeed(at(step));
      assert.equal(readApplied().certificates.authorities, step);
    }
  },
);

test("an older state gives up the roots and SSH keys that it lacks", beforeRelease, async () => {
  const newer = { rootAuthorities: "1+2", sshKeyGeneration: 2 };
  await fallBehind(newer);
  await refuse(/rootAuthorities.* set to 1 .*sshKeyGeneration.* set to 3 /s, newer);
  await succeed({ sshKeyGeneration: 3 });
  assert.equal(readApplied().certificates.roots, undefined);
  await succeed({ rootAuthorities: "1+2", sshKeyGeneration: 3 });
});

test("a state from a run that began a change has not got its keys", async () => {
  const newer = { certificateAuthorities: "1+2", sshKeyGeneration: 2 };
  await succeed(newer, { args: ["--target", unrelatedUrn] });
  await fallBehind(newer);
  await refuse(/certificateAuthorities.* set to 1 .*sshKeyGeneration.* set to 3 /s, newer);
  await succeed({ sshKeyGeneration: 3 });
  assert.equal(readApplied().certificates.revoked.length, 2);
});

test("an unreadable key record is kept, with a warning", async () => {
  readFields()["content"] = "{";
  const { said } = await succeed({ revokedClientKeys: { app: 1 } });
  assert.match(said, /warning: config\/pulumi\/keys.json cannot be read/);
  assert.equal(readFields()["content"], "{");
  stack.world.resources.delete(keyRecord);
  await succeed({ revokedClientKeys: { app: 1 } }, { args: ["--refresh"] });
  assert.match(String(readFields()["content"]), /"revokedKeys":\s*\{\s*"app":\s*1/);
});

test(
  "a key record that a failed run has not written is not taken for newer",
  beforeRelease,
  async () => {
    const begun = { certificateAuthorities: "1+2" };
    await succeed(begun);
    assert.ok((await run({}, { failAt: "etcd-m1-converge" })).failed);
    assert.ok((await run(begun, { failAt: "etcd-backup-key-record" })).failed);
    await succeed(begun);
  },
);

test("an older state does not bring back a root that was taken back", async () => {
  await succeed({ rootAuthorities: "1+2" });
  await fallBehind({});
  await refuse(/which is at 1.\n.* set to 1 /, { rootAuthorities: "1+2" });
  await succeed();
});

test("the scheduled job refuses an older state", beforeRelease, async () => {
  await fallBehind({ clientCertificates: { app: {}, web: {} } });
  await refuse(/RENEW_ONLY is "1": Pulumi's state is older/, {}, scheduled);
});

test("an operator whom an older state lacks can be removed", async () => {
  const readLogins = () => readObject(stack.world, "config/m1/logins.json") ?? assert.fail();
  await fallBehind({ operators });
  assert.match(readLogins(), /op-oncall/);
  const restore = stack.save();
  const { operations } = await succeed();
  assert.doesNotMatch(readLogins(), /op-oncall/);
  assert.ok(operations.some(({ name, command }) => name === "etcd-m1-logins" && command));
  assert.deepEqual((await succeed({}, scheduled)).operations, []);
  restore();
  await refuse(/RENEW_ONLY is "1": Pulumi's state is older/, {}, scheduled);
});

test("a state that lacks members is refused, unless the record is deleted", async () => {
  const restore = stack.save();
  assert.ok((await run({ size: 3 }, { failAt: "etcd-resize" })).failed);
  await succeed();
  restore();
  await fallBehind({ size: 3 });
  const refusal = /lacks 2 of its 3 members.*restore.md#when-the-state-is-lost/s;
  await refuse(refusal, { revokedClientKeys: { app: 1 } });
  await refuse(refusal, { size: 3 });
  stack.world.resources.delete(keyRecord);
  await succeed({}, { args: ["--refresh"] });
});

test("a copy from an unfinished roll brings back no root", beforeRelease, async () => {
  const begun = { rootAuthorities: "1+2" };
  await succeed(begun);
  await fallBehindInRoll({ ...begun, maxTxnOps: 256 }, {});
  await refuse(/which is at 1.\n.* set to 1 /, begun);
  await succeed();
  assert.equal(readApplied().certificates.roots, undefined);
});

test("a copy from an unfinished roll is refused if it lacks members", beforeRelease, async () => {
  await fallBehindInRoll({ maxTxnOps: 256 }, { size: 3 });
  await refuse(/lacks 2 of its 3 members/);
});

test("a copy from an unfinished growth is refused once that went on", beforeRelease, async () => {
  await succeed({ size: 3 }, { args: ["--target", "**::etcd-backup-key-record"] });
  assert.match(readObject(stack.world, keyRecord) ?? "", /"size":\s*3/);
  await fallBehind({ size: 3 });
  await refuse(/lacks 2 of its 3 members/);
});

test("a run keeps the fields of a newer release", beforeRelease, async () => {
  await editRecords((outputs) => (outputs["later"] = { kept: [1] }));
  await succeed({ maxTxnOps: 256 });
  await editRecords((outputs) => {
    assert.deepEqual(outputs["later"], { kept: [1] });
  });
});

test("what an older release has dropped from the records comes back", async () => {
  await succeed({ certificateAuthorities: "1+2", operators });
  await succeed();
  const { revoked } = readApplied().certificates;
  await editRecords((outputs) => {
    for (const key of ["authorities", "operatorGrants", "inputs"]) outputs[key] = undefined;
  });
  await refuse(/no completed run has recorded/, {}, scheduled);
  await refuse(/an earlier run took the role admin/, { operators });
  await succeed();
  assert.deepEqual([readApplied().certificates.revoked, revoked.length], [revoked, 2]);
});

test("a lost state is sent to restore --from", beforeRelease, async () => {
  const { world } = stack;
  empty();
  stack.world = world;
  await refuse(/restore --from/);
  // The stand-in has one set of objects for all buckets.
  world.resources.delete("control/cluster.json");
  await succeed({ clusterName: "etcd-again" });
});

test("the scheduled job finishes only its own runs", beforeRelease, async () => {
  const renewal = { args: ["--replace", "**LocallySignedCert::etcd-tls-m1-server"] };
  const failAt = "etcd-m1-converge";
  assert.deepEqual((await succeed({}, scheduled)).operations, []);
  const before = readApplied().certificates.server;
  assert.ok((await run({}, { ...scheduled, ...renewal, failAt })).failed);
  await succeed({}, scheduled);
  assert.notEqual(readApplied().certificates.server, before);
  assert.ok((await run({ maxTxnOps: 256 }, { failAt })).failed);
  await refuse(/a run that changes maxTxnOps has not finished/, {}, scheduled);
});

// This test comes last, because it changes files that no other test restores.
test("the scheduled job refuses another package or artifact", beforeRelease, async () => {
  for (const file of ["etcd", "0/dist/wait.py"]) appendFileSync(join(stack.folder, file), "\n");
  await refuse(
    /change:\n +~ package.sha256: from \w{12} to \w{12}\n +~ artifacts.etcd.sha256: /,
    {},
    scheduled,
  );
});
