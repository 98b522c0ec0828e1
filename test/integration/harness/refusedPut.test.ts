/** Tests, with real etcds, that the campaign's judge finds what a refused transaction leaves. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { checkEtcdMinorFlaw } from "../../../components/contract/limits/etcdVersions.ts";
import {
  defaultLabEtcdVersion,
  ensureEtcdBuilt,
  getEtcdBinFolder,
} from "../../../lab/toolchain/artifacts.ts";
import { Endpoint } from "../../e2e/faults/writer/endpoint.ts";
import { judge } from "../../e2e/faults/writer/judge.ts";
import { createTestCa } from "../../support/agent/testCertificates.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { allocateAddress } from "../../support/etcd/addresses.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { prepareTlsListener } from "../../support/etcd/tlsFlags.ts";

const key = "campaign/refused";

for (const [version, diverges] of [
  [defaultLabEtcdVersion, false],
  ["3.6.17", true],
] as const) {
  test(`etcd ${version}: ${diverges ? "the other members store" : "no member stores"} a refused put`, async (context) => {
    const programs = getEtcdBinFolder(await ensureEtcdBuilt(version, () => undefined), version);
    const etcd = new EtcdProcesses(mkdtempSync(join(tmpdir(), "etcd-refused-")), programs);
    const endpoints: Endpoint[] = [];
    context.after(async () => {
      for (const endpoint of endpoints) endpoint.close();
      await etcd.end();
      rmSync(etcd.folder, { recursive: true, force: true });
    });
    const authority = await createTestCa("test");
    const ca = authority.certificate;
    const tls = { ca, ...(await authority.sign("client", [])) };
    const members = ["m1", "m2", "m3"].map((name) => etcd.member(name));
    for (const member of members) {
      const address = allocateAddress();
      const server = await authority.sign(member.name, [address]);
      etcd.start(member, members, "new", prepareTlsListener(member, { address, ca, server }));
      endpoints.push(new Endpoint(address, tls, scaleDeadline(5000)));
    }
    for (const member of members) await etcd.serving(member);
    const [receiver] = endpoints;
    assert.ok(receiver !== undefined);
    await receiver.put("other", "1");

    await receiver.sendRefusedPut(key);
    // The second time, the revision is compacted already.
    await receiver.sendRefusedPut(key);

    const stored = await Promise.all(endpoints.map((endpoint) => endpoint.all("campaign/")));
    assert.deepEqual(
      stored.map((keys) => judge([], keys).strangers),
      diverges ? [[], [key], [key]] : [[], [], []],
    );
    assert.equal(checkEtcdMinorFlaw(version) !== undefined, diverges, "the preview's warning");
  });
}
