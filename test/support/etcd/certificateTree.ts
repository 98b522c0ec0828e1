/**
 * Certificates like the component's: a root signs authorities, and these sign the rest; and whether
 * etcd accepts them.
 */

import { connect } from "node:tls";
import {
  getCertificateDefaults,
  buildLeafExtensions,
  generateTestKey,
  type Key,
} from "../agent/testCertificates.ts";
import * as x509 from "@peculiar/x509";
import { scaleDeadline } from "../deadline.ts";

async function buildCaExtensions(key: Key): Promise<x509.Extension[]> {
  return [
    new x509.BasicConstraintsExtension(true, undefined, true),
    await x509.SubjectKeyIdentifierExtension.create(key.pair.publicKey),
  ];
}

/** An authority that a root has signed. */
export interface SignedAuthority {
  /**
   * Its root-signed certificate, PEM: presented with every certificate, and revoked when it is
   * dropped.
   */
  readonly certificate: string;
  /** Its self-signed certificate, PEM: what clients trust. */
  readonly selfSigned: string;
  /** A certificate for a key, followed by the authority's own, PEM. */
  sign(name: string, key: Key, addresses?: readonly string[]): Promise<string>;
}

/** A root. */
export interface Root {
  readonly certificate: string;
  authority(name: string): Promise<SignedAuthority>;
  /** A certificate for a key, signed without an authority between, PEM. */
  sign(name: string, key: Key): Promise<string>;
}

/** Makes a root. */
export async function createRootCa(name: string): Promise<Root> {
  const key = await generateTestKey();
  const root = await x509.X509CertificateGenerator.createSelfSigned({
    name: `CN=${name}`,
    ...getCertificateDefaults(),
    keys: key.pair,
    extensions: await buildCaExtensions(key),
  });
  return {
    certificate: `${root.toString("pem")}\n`,
    authority: async (subject) => createIntermediateCa(subject, root, key),
    sign: async (subject, own) => signLeaf(subject, own, [], `CN=${name}`, key),
  };
}

async function signLeaf(
  subject: string,
  own: Key,
  addresses: readonly string[],
  issuer: string,
  signer: Key,
): Promise<string> {
  const leaf = await x509.X509CertificateGenerator.create({
    subject: `CN=${subject}`,
    issuer,
    ...getCertificateDefaults(),
    publicKey: own.pair.publicKey,
    signingKey: signer.pair.privateKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      ...buildLeafExtensions(addresses),
    ],
  });
  return `${leaf.toString("pem")}\n`;
}

async function createIntermediateCa(
  name: string,
  root: x509.X509Certificate,
  rootKey: Key,
): Promise<SignedAuthority> {
  const key = await generateTestKey();
  const signed = await x509.X509CertificateGenerator.create({
    subject: `CN=${name}`,
    issuer: root.subject,
    ...getCertificateDefaults(),
    publicKey: key.pair.publicKey,
    signingKey: rootKey.pair.privateKey,
    extensions: await buildCaExtensions(key),
  });
  const selfSigned = await x509.X509CertificateGenerator.createSelfSigned({
    name: `CN=${name}`,
    keys: key.pair,
    ...getCertificateDefaults(),
    extensions: await buildCaExtensions(key),
  });
  const certificate = `${signed.toString("pem")}\n`;
  return {
    certificate,
    selfSigned: `${selfSigned.toString("pem")}\n`,
    sign: async (subject, own, addresses = []) =>
      `${await signLeaf(subject, own, addresses, `CN=${name}`, key)}${certificate}`,
  };
}

/** What a caller presents and trusts, PEM. */
export interface Caller {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/**
 * Whether etcd admits a certificate on a client port (HTTP/2) or a peer port (HTTP/1.1): undefined,
 * or why not. In TLS 1.3 the server checks the certificate after the client has finished its
 * handshake, so only an answer proves that it was accepted.
 */
export async function findTlsRejection(
  address: string,
  port: 2379 | 2380,
  caller: Caller,
): Promise<string | undefined> {
  const http2 = port === 2379;
  return new Promise((resolve) => {
    const socket = connect({
      host: address,
      port,
      ...caller,
      ...(http2 ? { ALPNProtocols: ["h2"] } : {}),
    });
    const end = (reason: string | undefined): void => {
      socket.destroy();
      resolve(reason);
    };
    socket.once("secureConnect", () => {
      if (http2) {
        // The preface, and empty settings.
        socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
        socket.write(Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]));
      } else {
        socket.write(`GET /version HTTP/1.1\r\nHost: ${address}\r\n\r\n`);
      }
    });
    socket.once("data", () => {
      end(undefined);
    });
    socket.once("error", (error: Error) => {
      end(error.message);
    });
    socket.once("close", () => {
      end("closed");
    });
    socket.setTimeout(scaleDeadline(10_000), () => {
      end("no answer in time");
    });
  });
}
