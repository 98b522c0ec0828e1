/** Tests what a renewal says and stores, with the real engine and real certificates. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";

import { parseExpiryMarkers } from "../../../components/contract/stored/expiryMarker.ts";
import { quickRunVariables } from "../../support/engine/project.ts";
import { StandInStack, type RunOptions, type Settings } from "../../support/engine/standInStack.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { preview } from "./ownedStack.ts";

async function createStack(t: TestContext, base: Settings, baseOptions: RunOptions = {}) {
  const stack = await StandInStack.create();
  t.after(() => {
    stack.remove();
  });
  await stack.useRealTls();
  const succeed = async (settings: Settings, options: RunOptions = {}): Promise<string> => {
    const all = { size: 1, ...base, ...settings };
    const { failed, said } = await stack.run(all, { ...baseOptions, ...options });
    assert.ok(!failed, said.slice(-4000));
    return said;
  };
  const listMarkers = () =>
    parseExpiryMarkers(
      [...stack.world.resources.keys()].filter((id) => id.startsWith("certificates/")).sort(),
    );
  const listReplaced = () =>
    Object.fromEntries(
      listMarkers().map((each) => [each.name, [each.replacedDays, each.remindWithinDays]]),
    );
  await succeed({ certificateValidityDays: 30 });
  const firstDays = new Map(listMarkers().map(({ name, day }) => [name, day]));
  return { folder: stack.folder, succeed, listReplaced, firstDays };
}

test("a renewal keeps the old certificates' days, and their expiry changes nothing", async (t) => {
  const { folder, succeed, listReplaced, firstDays } = await createStack(t, {
    grpcGateway: true,
    clientCertificates: { app: { leafOnly: true }, till: { parameterName: "/till/etcd" } },
    accessControl: { enabled: true, users: { till: [{ prefix: "/till/", access: "read" }] } },
  });
  const day = firstDays.get("consumer-app");
  assert.match(await succeed({}), RegExp(` app: deliver it before ${day}, when the old one`));
  assert.deepEqual(listReplaced(), {
    "consumer-app": [[day], 30],
    "consumer-till": [[firstDays.get("consumer-till")], undefined],
    "gateway-till": [[firstDays.get("gateway-till")], undefined],
    operator: [[firstDays.get("operator")], 30],
  });
  const clock = join(folder, "later.cjs");
  writeFileSync(clock, "const { now } = Date; Date.now = () => now() + 100 * 86_400_000;");
  const env = { NODE_OPTIONS: `${quickRunVariables.NODE_OPTIONS} --require "${clock}"` };
  assert.doesNotMatch(await succeed({}, { env, args: ["--expect-no-changes"] }), /This run/);
});

test(
  "standalone parts remind of the operator's, until its CA is dropped",
  beforeRelease,
  async (t) => {
    const program: RunOptions["program"] = ({ settings, ...etcd }) => {
      const { region, adminCidrs, artifacts = {}, bastion = {} } = settings;
      const { certificateValidityDays, certificateAuthorities } = settings;
      const network = new etcd.Network("etcd", { region, egress: "nat" });
      const { vpcId, subnetIds } = network;
      const parts = {
        network,
        balancer: new etcd.LoadBalancer("etcd", { vpcId, subnetIds }),
        authority: new etcd.TlsAuthority("etcd", {
          certificateValidityDays,
          certificateAuthorities,
        }),
        bucket: new etcd.BackupBucket("etcd", { region }),
      };
      return new etcd.EtcdNodeGroup("etcd", { ...parts, adminCidrs, artifacts, bastion, size: 1 });
    };
    const { folder, succeed, listReplaced, firstDays } = await createStack(t, {}, { program });
    const [plan, env] = [join(folder, "plan.json"), { PULUMI_EXPERIMENTAL: "true" }];
    for (const certificateAuthorities of ["1", "1+2"]) {
      await succeed({ certificateAuthorities }, { ...preview, env, args: ["--save-plan", plan] });
      await succeed({ certificateAuthorities }, { env, args: ["--plan", plan] });
      assert.deepEqual(listReplaced(), { operator: [[firstDays.get("operator")], 30] });
    }
    assert.match(await succeed({ certificateAuthorities: "2+1" }), / operator: deliver it before/);
    await succeed({ certificateAuthorities: "2" });
    assert.deepEqual(listReplaced(), { operator: [[], undefined] });
  },
);
