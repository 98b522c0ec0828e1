/** Tests that a move trusts exactly the servers that the real etcdctl trusts. */

import "reflect-metadata";
import assert from "node:assert/strict";
import { mkdtempSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, afterEach, it } from "node:test";
import * as x509 from "@peculiar/x509";
import { execa } from "execa";
import { parseConnectionConfig } from "../../../scripts/cli/migration/externalEtcd.ts";
import {
  buildLeafExtensions,
  generateTestKey,
  getCertificateDefaults,
  type Key,
} from "../../support/agent/testCertificates.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { allocateAddress } from "../../support/etcd/addresses.ts";
import { Ends, type Side } from "../../support/etcd/moveEnds.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const ends = new Ends();
afterEach(async () => ends.stop());
after(async () => ends.end());

interface Issued {
  readonly name: string;
  readonly key: Key;
  readonly pem: string;
}

/** Without an issuer, the certificate signs itself. */
async function issueCertificate(
  name: string,
  extensions: x509.Extension[],
  issuer?: Issued,
): Promise<Issued> {
  const key = await generateTestKey();
  const certificate = await x509.X509CertificateGenerator.create({
    subject: `CN=${name}`,
    issuer: `CN=${issuer?.name ?? name}`,
    ...getCertificateDefaults(),
    publicKey: key.pair.publicKey,
    signingKey: (issuer?.key ?? key).pair.privateKey,
    extensions,
  });
  return { name, key, pem: `${certificate.toString("pem")}\n` };
}

function writePem(...texts: string[]): string {
  const path = join(mkdtempSync(join(ends.folder, "pem-")), "file.pem");
  writeFileSync(path, texts.join(""));
  return path;
}

const address = allocateAddress();
const url = `https://${address}:2379`;
const ofAuthority = [new x509.BasicConstraintsExtension(true, undefined, true)];
const root = await issueCertificate("root", ofAuthority);
const team = await issueCertificate("team", ofAuthority, root);
const otherTeam = await issueCertificate("other team", ofAuthority, root);
const server = await issueCertificate("server", buildLeafExtensions([address]), team);
const sibling = await issueCertificate("sibling", buildLeafExtensions([address]), team);
const misnamed = await issueCertificate("misnamed", buildLeafExtensions(["elsewhere"]), team);
const selfSigned = await issueCertificate("self-signed", buildLeafExtensions([address]));

/** Starts an etcd with a password, because a login has a connection of its own. */
async function serveCertificate(own: Issued, ...chain: Issued[]): Promise<Side> {
  const side = await ends.side();
  const { processes, member } = side;
  await processes.etcdctl(member, "user", "add", "root:secret");
  await processes.etcdctl(member, "user", "grant-role", "root", "root");
  await processes.etcdctl(member, "auth", "enable");
  await processes.stop(member);
  processes.start(member, [member], "new", [
    `--listen-client-urls=${member.clientUrl},${url}`,
    `--cert-file=${writePem(...[own, ...chain].map(({ pem }) => pem))}`,
    `--key-file=${writePem(own.key.pem)}`,
  ]);
  await processes.serving(member);
  return side;
}

const migration = new URL("../../../scripts/cli/migration/", import.meta.url).href;

/** A process of its own, because Node reads the system's authorities once. */
const connectingProgram = `
import { connectToExternalEtcd, parseConnectionConfig } from "${migration}externalEtcd.ts";
import { httpGetFromEtcd } from "${migration}http.ts";
const access = parseConnectionConfig("${url}", process.env);
const etcd = await connectToExternalEtcd(access, new AbortController().signal, console.log);
console.log(await etcd.revision(), (await httpGetFromEtcd(access, "/metrics"))?.status);
process.exit();
`;

const skipping = "ETCDCTL_INSECURE_SKIP_TLS_VERIFY";
const trust = ({ pem }: Issued) => ({ ETCDCTL_CACERT: writePem(pem) });
const [notTrusted, otherName] = [/its certificate is not trusted/, /is for another name/];

for (const [what, served, variables, refusal] of [
  ["an intermediate CA", [server], trust(team), undefined],
  ["an intermediate CA that the server sends too", [server, team], trust(team), undefined],
  ["the root above the server's chain", [server, team], trust(root), undefined],
  ["the server's own certificate", [server], trust(server), undefined],
  ["a self-signed certificate", [selfSigned], trust(selfSigned), undefined],
  ["SSL_CERT_FILE", [server], { SSL_CERT_FILE: writePem(team.pem) }, undefined],
  ["SSL_CERT_DIR", [server], { SSL_CERT_DIR: dirname(writePem(team.pem)) }, undefined],
  [
    "a list in SSL_CERT_DIR",
    [server],
    { SSL_CERT_DIR: `/none:${dirname(writePem("no certificate"))}:${dirname(writePem(team.pem))}` },
    undefined,
  ],
  ["a skipped verification", [misnamed], { [skipping]: "true" }, undefined],
  ["a verification that is not skipped", [server], { [skipping]: "false" }, notTrusted],
  ["another CA under the same root", [server, team, root], trust(otherTeam), notTrusted],
  ["another server's certificate", [server, team], trust(sibling), notTrusted],
  ["a certificate for another name", [misnamed], trust(team), otherName],
  [
    "SSL_CERT_FILE beside another ETCDCTL_CACERT",
    [server],
    { ...trust(otherTeam), SSL_CERT_FILE: writePem(team.pem) },
    notTrusted,
  ],
] as const) {
  const testOptions = refusal !== undefined || what === "an intermediate CA" ? {} : beforeRelease;
  it(`etcdctl and a move both ${refusal ? "refuse" : "accept"} ${what}`, testOptions, async () => {
    const [own, ...chain] = served;
    const { processes } = await serveCertificate(own, ...chain);
    const options = { env: { ...variables, ETCDCTL_USER: "root:secret" }, reject: false };
    const seconds = refusal ? 1 : scaleDeadline(5);
    const timeouts = [`--dial-timeout=${seconds}s`, `--command-timeout=${seconds}s`];
    const etcdctl = join(processes.programs, "etcdctl");
    const [judge, move] = await Promise.all([
      execa(etcdctl, [`--endpoints=${url}`, ...timeouts, "get", "key"], options),
      execa(process.execPath, ["--input-type=module", "--eval", connectingProgram], options),
    ]);
    assert.equal(judge.failed, refusal !== undefined, judge.stderr);
    if (refusal) assert.match(move.stderr, refusal);
    else {
      const note =
        skipping in variables ? `the other etcd's certificate is not checked: ${skipping}\n` : "";
      assert.equal(move.stdout, `${note}1n 200`, move.stderr);
    }
  });
}

it("an endpoint without a scheme uses TLS when etcdctl does", () => {
  const readEndpoints = (variables: Record<string, string>): string =>
    parseConnectionConfig("old:2379", variables).endpoints.join();
  assert.equal(readEndpoints({ [skipping]: "1" }), "https://old:2379");
  assert.equal(readEndpoints({ ETCDCTL_INSECURE_TRANSPORT: "false" }), "https://old:2379");
  assert.equal(readEndpoints({ ETCDCTL_INSECURE_TRANSPORT: "true" }), "http://old:2379");
  assert.throws(() => readEndpoints({ [skipping]: "yes" }), {
    message: `${skipping} is "yes": expected true or false`,
  });
});
