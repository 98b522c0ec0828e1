/** Installs etcd's keys and certificates. */

import { createPrivateKey, randomUUID, X509Certificate } from "node:crypto";
import { lstat, mkdir, open, readdir, readFile, rename, rm, stat, symlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import type { pkiFiles } from "../../../../components/contract/names/machinePaths.ts";
import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import type { AwsClients } from "../aws/clients.ts";
import { readPrivateKeyParameter } from "../aws/parameterStore.ts";
import { isErrno, readFileIfExists, syncFolder, writeNewFile } from "../os/files.ts";
import { paths } from "../os/paths.ts";
import { lookUpEtcdUser } from "../os/systemd.ts";
import { buildRevocationList } from "./revocationList.ts";

/** The private keys that belong to the certificates of a desired state, PEM. */
export interface PrivateKeys {
  readonly serverKey: string;
  readonly peerKey: string;
  readonly agentKey: string;
}

/** The certificates of a desired state that machines install. */
type PublicCertificates = Pick<
  MemberConfig["certificates"],
  "clientCa" | "peerCa" | "server" | "peer" | "agent"
>;

/** Contents of all files with keys and certificates. */
export type PkiContents = Readonly<Record<keyof typeof pkiFiles, Buffer>>;

/**
 * Builds the contents of the TLS files. Throws if a key does not match its certificate, because
 * etcd could not accept connections with that pair.
 */
async function buildPkiContents(
  { certificates, parameters }: MemberConfig,
  keys: PrivateKeys,
): Promise<PkiContents> {
  const pairs = [
    ["server", "serverKey"],
    ["peer", "peerKey"],
    ["agent", "agentKey"],
  ] as const;
  for (const [what, key] of pairs) {
    if (!new X509Certificate(certificates[what]).checkPrivateKey(createPrivateKey(keys[key]))) {
      throw new Error(
        `the parameter ${parameters[key]} does not hold the key of the desired state's ${what} certificate; run \`pulumi up\``,
      );
    }
  }
  return {
    clientCa: Buffer.from(certificates.clientCa),
    peerCa: Buffer.from(certificates.peerCa),
    serverCertificate: Buffer.from(certificates.server),
    serverKey: Buffer.from(keys.serverKey),
    peerCertificate: Buffer.from(certificates.peer),
    peerKey: Buffer.from(keys.peerKey),
    agentCertificate: Buffer.from(certificates.agent),
    agentKey: Buffer.from(keys.agentKey),
    revoked: await buildMemberRevocationList({ certificates }),
  };
}

/** Lists what a desired state revokes, and the clients that a newer one has revoked since. */
export async function buildMemberRevocationList({
  certificates,
}: Pick<MemberConfig, "certificates">): Promise<Buffer> {
  const clients = (await readFileIfExists(paths.revokedClients))?.match(/\S+/g) ?? [];
  return buildRevocationList([...getSerialNumbers(certificates.revoked), ...clients]);
}

/** Whether another revocation list is installed; false before the TLS files exist. */
export async function isRevocationListOutdated(content: Buffer): Promise<boolean> {
  const path = paths.pkiFiles.revoked;
  return (await readFileIfExists(path)) !== undefined && !(await fileHasContent({ path, content }));
}

/** Installs the current revocation list beside the present keys. Returns whether it has changed. */
export async function refreshRevocationList(config: MemberConfig): Promise<boolean> {
  const revoked = await buildMemberRevocationList(config);
  const files = await Promise.all(
    Object.entries(paths.pkiFiles).map(async ([what, path]) => [what, await readFile(path)]),
  );
  const installed = Object.fromEntries(files) as PkiContents;
  return installTlsFiles({ ...installed, revoked }, await stat(paths.pkiFiles.revoked));
}

export function splitPemCertificates(text: string): readonly string[] {
  return text.match(/-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/g) ?? [];
}

/**
 * When the last certificate of a desired state becomes valid, if that is in the future.
 * Certificates start by the clock of the machine that ran `pulumi up`.
 */
export function findFutureNotBefore(
  { clientCa, peerCa, server, peer, agent }: PublicCertificates,
  now: number,
): string | undefined {
  const starts = [clientCa, peerCa, server, peer, agent]
    .flatMap(splitPemCertificates)
    .map((pem) => Date.parse(new X509Certificate(pem).validFrom));
  const last = Math.max(...starts);
  return last > now ? new Date(last).toISOString() : undefined;
}

/**
 * The earliest expiry of the installed certificates, in milliseconds since 1970; undefined if they
 * cannot be read.
 */
export async function readEarliestCertificateExpiry(): Promise<number | undefined> {
  const { clientCa, peerCa, serverCertificate, peerCertificate, agentCertificate } = paths.pkiFiles;
  const files = [clientCa, peerCa, serverCertificate, peerCertificate, agentCertificate];
  try {
    const ends = (await Promise.all(files.map(readFileIfExists)))
      .flatMap((text) => splitPemCertificates(text ?? ""))
      .map((pem) => Date.parse(new X509Certificate(pem).validTo));
    return ends.length === 0 ? undefined : Math.min(...ends);
  } catch {
    return undefined;
  }
}

/**
 * Serial numbers of certificates, hexadecimal.
 *
 * @public bundled by the tests of certificates
 */
export function getSerialNumbers(pems: readonly string[]): string[] {
  return pems.map((pem) => new X509Certificate(pem).serialNumber);
}

/**
 * Replaces all certificate files at once. etcd reads a certificate and then its key at every
 * handshake, so files replaced one by one would not match for a moment. Instead a new folder is
 * written beside the old one, and the link in etcd's settings is switched to it. (A handshake may
 * still read one file before and the other after the switch. That matters only when the key
 * changes, and then the client retries.) Returns whether anything has changed.
 *
 * @public bundled by the tests of certificates
 */
export async function installTlsFiles(
  contents: PkiContents,
  owner: { readonly uid: number; readonly gid: number },
): Promise<boolean> {
  const wanted = Object.entries(contents).map(([what, content]) => ({
    path: paths.pkiFiles[what as keyof typeof pkiFiles],
    content,
  }));
  if ((await Promise.all(wanted.map(fileHasContent))).every(Boolean)) {
    return false;
  }
  const folder = join(paths.pkiStore, randomUUID());
  await mkdir(paths.pkiStore, { recursive: true });
  await mkdir(folder, { mode: 0o700 });
  await setOwnerAndMode(paths.pkiStore, 0o750, { uid: 0, gid: owner.gid });
  for (const { path, content } of wanted) {
    await writeNewFile(join(folder, basename(path)), content, { mode: 0o600, owner });
  }
  await setOwnerAndMode(folder, 0o750, { uid: 0, gid: owner.gid });
  await syncFolder(folder);
  await syncFolder(paths.pkiStore);
  await switchPkiSymlink(folder);
  // The old certificate folders can be deleted at once, because etcd never keeps the files open.
  const old = (await readdir(paths.pkiStore)).filter((name) => name !== basename(folder));
  await Promise.all(old.map((name) => rm(join(paths.pkiStore, name), { recursive: true })));
  return true;
}

async function fileHasContent({
  path,
  content,
}: {
  path: string;
  content: Buffer;
}): Promise<boolean> {
  try {
    return (await readFile(path)).equals(content);
  } catch (error) {
    if (isErrno(error, "ENOENT") || isErrno(error, "ENOTDIR")) {
      return false;
    }
    throw error;
  }
}

async function setOwnerAndMode(
  path: string,
  mode: number,
  { uid, gid }: { readonly uid: number; readonly gid: number },
): Promise<void> {
  const handle = await open(path, "r");
  try {
    await handle.chown(uid, gid);
    await handle.chmod(mode);
  } finally {
    await handle.close();
  }
}

async function switchPkiSymlink(folder: string): Promise<void> {
  const tempLink = `${paths.pki}.new`;
  await rm(tempLink, { force: true });
  await symlink(join(basename(paths.pkiStore), basename(folder)), tempLink);
  const there = await lstat(paths.pki).catch((error: unknown) => {
    if (isErrno(error, "ENOENT")) {
      return undefined;
    }
    throw error;
  });
  if (there?.isDirectory() === true) {
    // Older agents had a folder here, and a link cannot be renamed over a folder.
    await rename(paths.pki, join(paths.pkiStore, "before"));
  }
  await rename(tempLink, paths.pki);
  await syncFolder(dirname(paths.pki));
}

/**
 * Installs keys and certificates where etcd's settings expect them. Returns whether anything has
 * changed.
 */
export async function installPki(clients: AwsClients, config: MemberConfig): Promise<boolean> {
  return installPrivateKeys(config, await fetchPrivateKeys(clients, config));
}

/** Installs these keys with the desired state's certificates; returns whether anything changed. */
export async function installPrivateKeys(
  config: MemberConfig,
  keys: PrivateKeys,
): Promise<boolean> {
  return installTlsFiles(await buildPkiContents(config, keys), await lookUpEtcdUser());
}

async function fetchPrivateKeys(clients: AwsClients, config: MemberConfig): Promise<PrivateKeys> {
  const [serverKey, peerKey, agentKey] = await Promise.all([
    readPrivateKeyParameter(clients, config.parameters.serverKey),
    readPrivateKeyParameter(clients, config.parameters.peerKey),
    readPrivateKeyParameter(clients, config.parameters.agentKey),
  ]);
  return { serverKey, peerKey, agentKey };
}

/** The installed keys, if they fit the desired state's certificates; otherwise Parameter Store's. */
export async function loadPrivateKeys(
  clients: AwsClients,
  config: MemberConfig,
): Promise<PrivateKeys> {
  try {
    const keys = {
      serverKey: await readFile(paths.pkiFiles.serverKey, "utf8"),
      peerKey: await readFile(paths.pkiFiles.peerKey, "utf8"),
      agentKey: await readFile(paths.pkiFiles.agentKey, "utf8"),
    };
    await buildPkiContents(config, keys);
    return keys;
  } catch {
    return fetchPrivateKeys(clients, config);
  }
}
