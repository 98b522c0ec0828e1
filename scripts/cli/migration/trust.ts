/** Makes Node trust the servers that etcdctl trusts. */

import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext, getCACertificates, type SecureContext } from "node:tls";
import { credentials as grpcCredentials, type ChannelCredentials } from "@grpc/grpc-js";
import type { Etcd3, IOptions } from "etcd3";

/** Without a `rootCertificate`, the system's authorities are trusted. */
export type TlsCredentials = NonNullable<IOptions["credentials"]> & {
  readonly skipsVerification?: boolean;
};

/** Node reads SSL_CERT_FILE, and SSL_CERT_DIR as one folder. For etcdctl, that is a list. */
function listSystemAuthorities(): string[] {
  const folders = process.env["SSL_CERT_DIR"]?.split(":").filter(Boolean) ?? [];
  const files = folders
    .filter((folder) => existsSync(folder))
    .flatMap((folder) => readdirSync(folder).map((name) => join(folder, name)))
    .filter((file) => statSync(file, { throwIfNoEntry: false })?.isFile());
  return [
    ...getCACertificates("default"),
    ...getCACertificates("system"),
    ...files.map((file) => readFileSync(file, "utf8")),
  ];
}

/** The options of `tls.connect` for these credentials. */
export function buildTlsOptions(tls: TlsCredentials): {
  secureContext: SecureContext;
  rejectUnauthorized: boolean;
} {
  const ca = tls.rootCertificate as Buffer | undefined;
  const secureContext = createSecureContext({
    ca: ca ?? listSystemAuthorities(),
    cert: tls.certChain,
    key: tls.privateKey,
    // Go ends a chain at any trusted certificate; OpenSSL by default only at a self-signed one.
    allowPartialTrustChain: true,
  });
  return { secureContext, rejectUnauthorized: tls.skipsVerification !== true };
}

/** The private fields in which etcd3 keeps the credentials of its calls, and of its login. */
interface Etcd3Internals {
  readonly pool: {
    readonly hosts: readonly { channelCredentials: ChannelCredentials }[];
    readonly authenticator: { credentials: ChannelCredentials };
  };
}

/** Sets the TLS of a client that has not connected yet. etcd3 has no option for a TLS context. */
export function setClientTls(client: Etcd3, tls: TlsCredentials): void {
  const { secureContext, ...verification } = buildTlsOptions(tls);
  const credentials = grpcCredentials.createFromSecureContext(secureContext, verification);
  const { hosts, authenticator } = (client as unknown as Etcd3Internals).pool;
  for (const host of hosts) host.channelCredentials = credentials;
  authenticator.credentials = credentials;
}
