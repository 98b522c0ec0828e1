/** The expired-certificate fault: re-signs members' certificates with a past expiry date. */

import "reflect-metadata";
import { createPrivateKey, webcrypto, X509Certificate } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import * as x509 from "@peculiar/x509";
import { execa } from "execa";
import { killEtcd } from "./actions.ts";
import { resolveMachinePath, type LabMember } from "./members.ts";

/**
 * Replaces members' certificates with expired ones, and kills their etcd because open connections
 * are not verified again. Returns a function that restores the valid certificates.
 */
export async function expireCertificates(
  members: readonly LabMember[],
  environment: Record<string, string>,
  folder = ".",
): Promise<() => Promise<void>> {
  const keys = await readStackPrivateKeys(environment, folder);
  const files: { path: string; valid: string; ended: string }[] = [];
  for (const member of members) {
    for (const name of ["server", "peer", "agent"]) {
      const path = resolveMachinePath(member, `etc/etcd/pki/${name}.crt`);
      const valid = readFileSync(path, "utf8");
      files.push({ path, valid, ended: await signExpiredCertificate(valid, keys) });
    }
  }
  for (const { path, ended } of files) writeFileSync(path, ended);
  await killEtcd(members);
  return () => {
    for (const { path, valid, ended } of files) {
      // Restore a certificate only if its machine still exists and it has not been renewed since.
      if (existsSync(path) && readFileSync(path, "utf8") === ended) writeFileSync(path, valid);
    }
    return Promise.resolve();
  };
}

/** Reads all EC private keys from the stack's state, including the CAs' keys. */
async function readStackPrivateKeys(env: Record<string, string>, cwd: string): Promise<string[]> {
  const args = ["stack", "export", "--show-secrets"];
  // Do not let execa throw: its error message would quote the output, which contains secrets.
  const { stdout, stderr, failed } = await execa("pulumi", args, { env, cwd, reject: false });
  if (failed) throw new Error(`cannot read the stack's state: ${stderr}`);
  const keys = stdout.match(/-----BEGIN EC PRIVATE KEY-----.*?-----END EC PRIVATE KEY-----/g) ?? [];
  return [...new Set(keys.map((key) => key.replaceAll(/\\+n/g, "\n")))];
}

/** Returns a chain whose leaf certificate expired one second after it became valid. */
async function signExpiredCertificate(chain: string, keys: readonly string[]): Promise<string> {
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
