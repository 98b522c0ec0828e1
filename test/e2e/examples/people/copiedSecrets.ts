/** Copies every private key from the state, and tries each one with plain ssh, curl and openssl. */

import assert from "node:assert/strict";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must, run } from "../../lab/support.ts";
import type { ExampleStack } from "../harness/stack.ts";
import { findMachinePid, readOutputs, runFrom, ssh, type ShopOutputs } from "./shop.ts";

/** A key's resource name, and its file: an SSH key, or a TLS key after its certificate chain. */
export interface CopiedKey {
  readonly name: string;
  readonly file: string;
  /** Set for an SSH key. */
  readonly publicKey?: string;
}

interface StateResource {
  readonly urn: string;
  readonly type: string;
  readonly outputs?: Readonly<Record<string, string | { plaintext: string }>>;
}

export async function exportState(stack: ExampleStack): Promise<string> {
  return (await stack.pulumi(["stack", "export", "--show-secrets"])).stdout;
}

function readField({ outputs }: StateResource, field: string): string {
  const value = outputs?.[field] ?? "";
  return typeof value === "string" ? value : (JSON.parse(value.plaintext) as string);
}

/** Writes a file for each key. A CA's key signs a certificate that would pass for m2's. */
export async function copyKeys(stack: ExampleStack, state: string): Promise<CopiedKey[]> {
  const { resources } = (JSON.parse(state) as { deployment: { resources: StateResource[] } })
    .deployment;
  const certificates = resources
    .filter(({ type }) => /^tls:.*Cert$/.test(type))
    .map((each) => new X509Certificate(readField(each, "certPem")));
  const intermediates = certificates.filter((each) => each.ca && each.subject !== each.issuer);
  const addChain = (pem: string): string =>
    pem + intermediates.filter((ca) => new X509Certificate(pem).verify(ca.publicKey)).join("");
  const folder = join(stack.folder, "copied");
  mkdirSync(folder, { recursive: true });
  const address = (await readOutputs(stack)).members[1]?.address ?? "";
  const copied: CopiedKey[] = [];
  for (const resource of resources.filter(({ type }) => type.endsWith(":PrivateKey"))) {
    const name = resource.urn.split("::").at(-1) ?? "";
    const isSsh = readField(resource, "algorithm") === "ED25519";
    const file = join(folder, `${name}.${isSsh ? "ssh" : "pem"}`);
    const key = readField(resource, isSsh ? "privateKeyOpenssh" : "privateKeyPem");
    writeFileSync(file, key, { mode: 0o600 });
    if (isSsh) {
      copied.push({ name, file, publicKey: readField(resource, "publicKeyOpenssh").trim() });
      continue;
    }
    const own = certificates.find((each) => each.checkPrivateKey(createPrivateKey(key)));
    writeFileSync(file, `${String(own)}${key}`);
    const signing = [
      "req",
      "-x509",
      "-CA",
      file,
      "-CAkey",
      file,
      "-key",
      file,
      "-subj",
      "/CN=root",
    ];
    const extensions = [`subjectAltName=IP:${address}`, "basicConstraints=CA:FALSE"];
    const leaf = own?.ca
      ? `${(await must("openssl", [...signing, ...extensions.flatMap((each) => ["-addext", each])])).stdout}\n`
      : String(own);
    writeFileSync(file, addChain(leaf) + key);
    copied.push({ name, file });
  }
  return copied;
}

/** What each key still opens or passes for. Keys that are of no use are left out. */
export async function tryKeys(
  stack: ExampleStack,
  keys: readonly CopiedKey[],
  members?: readonly string[],
): Promise<Record<string, string[]>> {
  const all = await readOutputs(stack);
  const outputs = { ...all, members: all.members.filter((m) => members?.includes(m.name) ?? true) };
  const trusted = join(stack.folder, "trusted.pem");
  writeFileSync(trusted, outputs.clientConnections["app"]?.caCertificate ?? "");
  // The peer port compares the caller's address with its certificate, so a member's key is tried
  // from that member's machine.
  const uses: Record<string, string[]> = {};
  for (const key of keys) {
    const owner = /-(m\d)-/.exec(key.name)?.[1] ?? "m2";
    const from = all.members.find(({ name }) => name === owner)?.address ?? "";
    const found = await (key.publicKey === undefined
      ? tryTlsKey(outputs, key, await findMachinePid(from), trusted)
      : trySshKey(outputs, key, key.publicKey));
    if (found.length > 0) uses[key.name] = found;
  }
  return uses;
}

async function tryTlsKey(outputs: ShopOutputs, { file }: CopiedKey, from: number, trusted: string) {
  const found: string[] = [];
  for (const { name, address } of outputs.members) {
    for (const port of [2379, 2380]) {
      const curl = ["curl", "-sk", "--http1.1", "--noproxy", "*", "-m", "20", "--cert", file];
      const { stdout } = await runFrom(from, [...curl, `https://${address}:${port}/version`]);
      if (stdout.includes("etcdserver")) found.push(`${name}:${port}`);
    }
  }
  const verified = await run("openssl", ["verify", "-CAfile", trusted, "-untrusted", file, file]);
  return verified.code === 0 ? [...found, "trusted by clients"] : found;
}

async function trySshKey(outputs: ShopOutputs, { file }: CopiedKey, publicKey: string) {
  const found: string[] = [];
  const bastion = await findMachinePid(outputs.bastionHost);
  const hosts = [{ name: "bastion", address: outputs.bastionHost }, ...outputs.members];
  for (const { name, address } of hosts) {
    for (const login of ["admin", "op-lea"]) {
      const to = { host: address, login, keyFile: file };
      const { code, stderr } = await ssh(outputs, to, "true");
      if (code !== 0) assert.match(stderr, /Permission denied/);
      else found.push(`${login}@${name}`);
    }
    const scan = ["ssh-keyscan", "-t", "ed25519", name === "bastion" ? "127.0.0.1" : address];
    const known = outputs.memberHostKeys[name] ?? outputs.bastionHostKey;
    if (`${known}\n${(await runFrom(bastion, scan)).stdout}`.includes(publicKey))
      found.push(`host key of ${name}`);
  }
  return found;
}
