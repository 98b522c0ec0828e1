/** Tests the way out of garbled records with the real engine, and with real certificates. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";

import { unknownValueMarker } from "../../../components/contract/stored/runRecords.ts";
import { getStateResources } from "../../../scripts/cli/stack/deployment.ts";
import { planRecordRepairs } from "../../../scripts/cli/stateRepair/records.ts";
import { StandInStack, type Settings } from "../../support/engine/standInStack.ts";

const created: Settings = {
  size: 1,
  grpcGateway: true,
  clientCertificates: { app: {} },
  accessControl: { enabled: true, users: { app: [{ prefix: "/app/", access: "readwrite" }] } },
};
const revoked: Settings = { ...created, revokedClientKeys: { app: 1 } };

test("garbled records are refused, and rebuilt without AWS; a revoked key stays revoked", async (t) => {
  const stack = await StandInStack.create();
  const deniedAws = createServer((_, response) => response.writeHead(403).end());
  t.after(() => {
    deniedAws.close();
    stack.remove();
  });
  await once(deniedAws.listen(0, "127.0.0.1"), "listening");
  const endpoint = `http://127.0.0.1:${(deniedAws.address() as AddressInfo).port}`;
  await stack.useRealTls();
  const deploy = async (settings: Settings) => {
    const { failed, said } = await stack.run(settings);
    assert.ok(!failed, said);
    return stack.world.applied.get("m1");
  };
  await deploy(created);
  const before = await deploy(revoked);
  assert.equal(before?.certificates.revoked.length, 2, "the client's and the gateway's");

  const state = await stack.exportState();
  for (const each of getStateResources(state)) {
    if (/:(Transition|Begun|Places|Network|Issued)$/.test(each.type)) {
      each.outputs = Object.fromEntries(Object.entries(unknownValueMarker));
    }
  }
  await stack.importState(state);
  const refusal = await stack.run(revoked);
  assert.match(refusal.said, /etcd-cluster state repair/);
  assert.deepEqual([refusal.failed, refusal.operations], [true, []]);

  const plan = await stack.runCli(endpoint, "state", "repair");
  assert.deepEqual(
    [plan.exitCode, plan.stdout.match(/; to be rebuilt/g)?.length],
    [4, 5],
    plan.stderr,
  );
  const repair = await stack.runCli(endpoint, "state", "repair", "--confirm", "etcd");
  assert.deepEqual(
    [repair.exitCode, repair.stdout.match(/; rebuilt/g)?.length],
    [0, 5],
    repair.stderr,
  );

  assert.match((await stack.run(created)).said, /a revocation cannot be undone/);
  const keys = ["tls-client-ca", "tls-passwords", "operator", "m1-ssh-host"];
  const args = keys.flatMap((name) => ["--replace", `**:PrivateKey::etcd-${name}`]);
  const replacement = await stack.run(revoked, { command: ["preview"], args });
  assert.ok(replacement.failed, replacement.said);
  for (const name of keys)
    assert.match(replacement.said, RegExp(`etcd-${name}\\b.*would replace it`));
  assert.deepEqual(await deploy(revoked), before);
  assert.deepEqual(planRecordRepairs(await stack.exportState(), Date.now()), []);
});
