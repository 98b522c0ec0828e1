/** The flags with which etcd and etcdctl use mutual TLS. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Pem } from "../agent/testCertificates.ts";
import type { Member } from "./etcdProcesses.ts";

/** Paths of the trusted authorities, a certificate and its key. */
export interface TlsFiles extends Pem {
  readonly ca: string;
}

/** A listener on port 2379 of an address, which admits the clients of the authority `ca` (PEM). */
export interface TlsListener {
  readonly address: string;
  readonly ca: string;
  readonly server: Pem;
}

export function writeTlsFiles(folder: string, pem: Pem, ca: string): TlsFiles {
  mkdirSync(folder, { recursive: true });
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text, { mode: 0o600 });
    return join(folder, name);
  };
  return {
    ca: write("ca.crt", ca),
    certificate: write("own.crt", pem.certificate),
    key: write("own.key", pem.key),
  };
}

export function buildServerFlags(side: "client" | "peer", files: TlsFiles): string[] {
  const prefix = side === "peer" ? "--peer-" : "--";
  return [
    `${prefix}client-cert-auth`,
    `${prefix}trusted-ca-file=${files.ca}`,
    `${prefix}cert-file=${files.certificate}`,
    `${prefix}key-file=${files.key}`,
  ];
}

export function buildClientFlags({ ca, certificate, key }: TlsFiles): string[] {
  return [`--cacert=${ca}`, `--cert=${certificate}`, `--key=${key}`];
}

/** Returns the flags for a second listener. The test's own calls use the first, without TLS. */
export function prepareTlsListener(member: Member, { address, ca, server }: TlsListener): string[] {
  return [
    `--listen-client-urls=${member.clientUrl},https://${address}:2379`,
    ...buildServerFlags("client", writeTlsFiles(`${member.data}-tls`, server, ca)),
  ];
}
