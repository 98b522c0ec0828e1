/** Revokes a client with the real engine and TLS provider, whose state the ledger lives in. */

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { buildSync } from "esbuild";

import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { RealEngine } from "../../support/lab/realEngine.ts";
import { beforeRelease } from "../../support/repetitions.ts";

/** With `fails`, the run ends in an error after the certificates, as when a member is down. */
const contents = `
import { writeFileSync } from "node:fs";
import { local } from "@pulumi/command";
import { ComponentResource, output } from "@pulumi/pulumi";
import { CertificateIssuer } from "./components/resources/tlsAuthority";

const { days = 365, others = [], fails, ...settings } = JSON.parse(process.env.SETTINGS);
const lifetime = { validityDays: days, renewalDays: 10 };
const issuer = new CertificateIssuer("tls", {
  allowed: output([]), clusterName: "etcd", members: lifetime, clients: lifetime,
  authorities: "1", roots: "1", revokedClientKeys: {}, ...settings,
}, new ComponentResource("test:index:Parent", "parent"));
const shop = issuer.issueConsumer("shop", { leafOnly: true }).certificatePem;
for (const name of others) issuer.issueConsumer(name);
const agent = issuer.issueAgent("agent", { commonName: "agent-m1" }).certificatePem;
const peer = issuer.issuePeer("peer", { commonName: "m1" }).certificatePem;
const { revokedPems, clientRootPem, firstRootPem } = issuer;
const seen = output({ shop, agent, peer, revokedPems, clientRootPem, firstRootPem })
  .apply((all) => writeFileSync("seen.json", JSON.stringify(all)));
if (fails) new local.Command("wait", { create: seen.apply(() => "false"), addPreviousOutputInEnv: false });
`;

interface Seen {
  shop: string;
  agent: string;
  peer: string;
  revokedPems: string[];
  clientRootPem: string;
  firstRootPem: string;
}

/** Creates a stack, and returns its `pulumi up`. */
async function createStack(t: TestContext) {
  // The program calls no AWS API.
  const engine = await RealEngine.create("http://127.0.0.1:9");
  t.after(() => {
    engine.remove();
  });
  const place = join(engine.folder, "ledger");
  mkdirSync(place);
  symlinkSync(join(repositoryRoot, "node_modules"), join(place, "node_modules"));
  const runtime = { name: "nodejs", options: { typescript: false } };
  writeFileSync(join(place, "Pulumi.yaml"), JSON.stringify({ name: "ledger", runtime }));
  writeFileSync(join(place, "package.json"), JSON.stringify({ main: "index.js" }));
  buildSync({
    stdin: { contents, resolveDir: repositoryRoot },
    bundle: true,
    packages: "external",
    platform: "node",
    outfile: join(place, "index.js"),
  });
  await engine.pulumi(place, ["stack", "init", "dev"]);
  return async (settings: object, error?: RegExp): Promise<Seen> => {
    const env = { SETTINGS: JSON.stringify(settings) };
    const { failed, said } = await engine.pulumi(place, ["up", "--yes", "--skip-preview"], env);
    assert.equal(failed, error !== undefined, said);
    if (error) assert.match(said, error);
    return JSON.parse(readFileSync(join(place, "seen.json"), "utf8")) as Seen;
  };
}

void test(
  "a CA whose rotation was taken back stays revoked, unless it is in use again",
  beforeRelease,
  async (t) => {
    const up = await createStack(t);
    const listIssuers = ({ agent, peer }: Seen) =>
      [agent, peer].map((chain) => chain.slice(chain.lastIndexOf("-----BEGIN")));
    const first = listIssuers(await up({ authorities: "2+1" }));
    assert.deepEqual((await up({ fails: true }, /exit status 1/)).revokedPems, first);
    // A failed run deletes nothing, so the same CA comes back.
    const resumed = await up({ authorities: "2+1" });
    assert.deepEqual([listIssuers(resumed), resumed.revokedPems], [first, []]);
    const original = listIssuers(await up({}));
    assert.deepEqual((await up({ authorities: "2" })).revokedPems, [...original, ...first]);
  },
);

void test(
  "a client may leave with its CA, which the check knows by its real name",
  beforeRelease,
  async (t) => {
    const up = await createStack(t);
    await up({ others: ["till"], authorities: "2", roots: "2" });
    await up({ authorities: "3+2", roots: "2" }, /revokedClientKeys: \{ till: 1 \},/);
    await up({ authorities: "3", roots: "2" });
  },
);

void test("a revocation takes all of a key's certificates, across failed runs", async (t) => {
  const up = await createStack(t);
  const keyOf = ({ shop }: Seen) => new X509Certificate(shop).publicKey;

  const others = ["shop@2"];
  const first = await up({ others });
  await up({ authorities: "1+2" }, /both would use the key consumer-shop@2/);
  const renewed = await up({ others, days: 400, fails: true }, /exit status 1/);
  assert.ok(keyOf(renewed).equals(keyOf(first)));
  const revokedClientKeys = { shop: 1 };
  const revoked = await up({ others, revokedClientKeys, roots: "2+1" });
  assert.deepEqual(revoked.revokedPems, [first.shop, renewed.shop]);
  assert.ok(!keyOf(revoked).equals(keyOf(first)));
  const last = await up({ others, revokedClientKeys, roots: "2" });
  assert.deepEqual(last.revokedPems, revoked.revokedPems);
  assert.equal(last.shop, revoked.shop);
  assert.equal(revoked.clientRootPem, first.clientRootPem + last.clientRootPem);
  assert.ok(
    new X509Certificate(last.shop).verify(new X509Certificate(last.clientRootPem).publicKey),
  );
  assert.equal(last.firstRootPem, first.clientRootPem);
});
