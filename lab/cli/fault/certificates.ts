/** Certificates that have expired. The lab cannot wait for a year, so their authority signs them again with a past expiry date. */

import "reflect-metadata";
import { createPrivateKey, webcrypto, X509Certificate } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import * as x509 from "@peculiar/x509";
import { execa } from "execa";
import { killEtcd } from "./actions.ts";
import { folderIn, type Member } from "./members.ts";

/**
 * Lets members' certificates expire, and ends their etcd, because connections that are open are not checked again. Returns how to put the
 * valid ones back.
 */
export async function expireCertificates(
  members: readonly Member[],
  environment: Record<string, string>,
): Promise<() => Promise<void>> {
  const keys = await privateKeys(environment);
  const files: { path: string; valid: string; ended: string }[] = [];
  for (const member of members) {
    for (const name of ["server", "peer", "agent"]) {
      const path = folderIn(member, `etc/etcd/pki/${name}.crt`);
      const valid = readFileSync(path, "utf8");
      files.push({ path, valid, ended: await expired(valid, keys) });
    }
  }
  for (const { path, ended } of files) writeFileSync(path, ended);
  await killEtcd(members);
  return () => {
    for (const { path, valid, ended } of files) {
      // Unless the machine is gone, or they were renewed meanwhile.
      if (existsSync(path) && readFileSync(path, "utf8") === ended) writeFileSync(path, valid);
    }
    return Promise.resolve();
  };
}

/** The keys in the stack's state, those of the authorities among them. */
async function privateKeys(env: Record<string, string>): Promise<string[]> {
  const words = ["stack", "export", "--show-secrets"];
  // execa's own error would quote the output.
  const { stdout, stderr, failed } = await execa("pulumi", words, { env, reject: false });
  if (failed) throw new Error(`cannot read the stack's state: ${stderr}`);
  const keys = stdout.match(/-----BEGIN EC PRIVATE KEY-----.*?-----END EC PRIVATE KEY-----/g) ?? [];
  return [...new Set(keys.map((key) => key.replaceAll(/\\+n/g, "\n")))];
}

/** A certificate that expired a second after it became valid, followed by its authority's. */
async function expired(chain: string, keys: readonly string[]): Promise<string> {
  const [first = "", authority = ""] = chain.split(/(?=-----BEGIN CERTIFICATE)/);
  const issuer = new X509Certificate(authority);
  const key = keys.find((each) => issuer.checkPrivateKey(createPrivateKey(each)));
  if (key === undefined) throw new Error(`the state does not have the key of ${issuer.subject}`);
  const jwk = createPrivateKey(key).export({ format: "jwk" });
  const curve = { name: "ECDSA", namedCurve: jwk.crv ?? "" };
  const leaf = new x509.X509Certificate(first);
  const ended = await x509.X509CertificateGenerator.create({
    serialNumber: leaf.serialNumber,
    subject: leaf.subjectName,
    issuer: leaf.issuerName,
    notBefore: leaf.notBefore,
    notAfter: new Date(leaf.notBefore.getTime() + 1000),
    publicKey: leaf.publicKey,
    extensions: leaf.extensions,
    signingKey: await webcrypto.subtle.importKey("jwk", jwk, curve, false, ["sign"]),
    signingAlgorithm: { name: "ECDSA", hash: "SHA-256" },
  });
  return `${ended.toString("pem")}\n${authority}`;
}
