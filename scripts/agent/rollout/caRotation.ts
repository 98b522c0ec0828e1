/** Refuses steps of a rotation of certificate authorities that would cut members off. */

import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { connect, type DetailedPeerCertificate } from "node:tls";

import {
  checkCaRotationStep,
  initialCaRotation,
  isForbiddenCaRollback,
  parseCaRotationOrThrow,
  staleStateMessage,
} from "../../../components/contract/access/authorities.ts";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { tcpPorts } from "../../../components/contract/names/ports.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { formatProblem } from "../../../components/contract/util/problems.ts";
import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import { paths } from "../adapters/os/paths.ts";
import { splitPemCertificates } from "../adapters/machine/tlsFiles.ts";
import type { ClusterRecord } from "../cluster/record.ts";

const tlsHandshakeTimeoutMs = 5000;

/** The settings that rotate CAs, by their field in a desired state. */
const rotationSettings = [
  { field: "authorities", path: "certificateAuthorities", what: "certificate authorities" },
  { field: "roots", path: "rootAuthorities", what: "root authorities" },
] as const;

/** Once a run has begun the last step of a rotation, the preview refuses every earlier value. */
const lastStepRemedy =
  "no setting alone leads back from this step: follow `etcd-cluster runbook a-ca-was-dropped-too-early`";

/** Refuses a CA rotation that skips a step, or that goes back to a dropped CA. */
export function refuseBadCaRotation(old: MemberConfig, desired: MemberConfig): void {
  for (const { field, path, what } of rotationSettings) {
    const from = old.certificates[field] ?? initialCaRotation;
    const to = desired.certificates[field] ?? initialCaRotation;
    if (isForbiddenCaRollback(from, to)) {
      throw new NonRetryableError(
        `${desired.member}: its ${what} are at ${from}, and Pulumi wants ${to}. If a run with ${from} was interrupted, set ${path} to ${from} again. Otherwise ${staleStateMessage}`,
      );
    }
    const problem = checkCaRotationStep(from, to, path);
    if (problem !== undefined) {
      const remedy =
        parseCaRotationOrThrow(to).trusted.length > 1 ? problem.remedy : lastStepRemedy;
      throw new NonRetryableError(`${desired.member}: ${formatProblem({ ...problem, remedy })}`);
    }
  }
}

/** The CAs that only the old state accepts, each with what to do if a member still uses it. */
function listDroppedCas(
  { certificates: old }: MemberConfig,
  { certificates: desired }: MemberConfig,
): { readonly certificate: X509Certificate; readonly remedy: string }[] {
  const listRoots = ({ clientCa, peerCa }: MemberConfig["certificates"]): readonly string[] =>
    splitPemCertificates(clientCa + peerCa);
  const subtract = (
    all: readonly string[],
    others: readonly string[],
    { field, path }: (typeof rotationSettings)[number],
  ) => {
    const from = old[field] ?? initialCaRotation;
    const remedy = isForbiddenCaRollback(desired[field] ?? initialCaRotation, from)
      ? lastStepRemedy
      : `set ${path} to ${from} and run \`pulumi up\`, so that every member gets a new certificate first`;
    return all
      .filter((pem) => !others.includes(pem))
      .map((pem) => ({ certificate: new X509Certificate(pem), remedy }));
  };
  const [authorities, roots] = rotationSettings;
  return [
    ...subtract(listRoots(old), listRoots(desired), roots),
    // A revoked client's certificate is no member's, so it must not wait for a silent member.
    ...subtract(desired.revoked, old.revoked, authorities).filter(
      ({ certificate }) => certificate.ca,
    ),
  ];
}

/**
 * Refuses to drop a CA while another member still uses a certificate that it signed, because this
 * member would reject that certificate. It checks the certificate that each member presents, not
 * the member's desired state.
 */
export async function checkDroppedCaUnused(
  old: MemberConfig,
  desired: MemberConfig,
  { roster }: Pick<ClusterRecord, "roster">,
): Promise<void> {
  const dropped = listDroppedCas(old, desired);
  if (dropped.length === 0) {
    return;
  }
  // Skip this member: its new certificate comes with the desired state, and its etcd may be down.
  for (const { name, address } of roster.filter(({ name: each }) => each !== desired.member)) {
    for (const [port, pair] of tlsPortsWithKeyPairs) {
      const chain = await readPresentedChain(address, port, pair).catch((error: unknown) => {
        throw new Error(
          `${desired.member}: a certificate authority can be dropped only when no member uses it any more, and ${name} does not answer (${errorMessage(error)})`,
          { cause: error },
        );
      });
      const used = dropped.find(({ certificate }) =>
        chain.some((each) => each.verify(certificate.publicKey)),
      );
      if (used !== undefined) {
        throw new NonRetryableError(
          `${desired.member}: on port ${port}, ${name} still uses a certificate signed by the authority that is to be dropped. Remedy: ${used.remedy}`,
        );
      }
    }
  }
}

const { serverCertificate, serverKey, peerCertificate, peerKey } = paths.pkiFiles;
/** Ports where members present certificates, and the key pair of ours that each port accepts. */
const tlsPortsWithKeyPairs: readonly (readonly [number, KeyPairPaths])[] = [
  [tcpPorts.client, { certificate: serverCertificate, key: serverKey }],
  [tcpPorts.peer, { certificate: peerCertificate, key: peerKey }],
];

interface KeyPairPaths {
  readonly certificate: string;
  readonly key: string;
}

/** The certificates that a member presents, trusted or not. */
async function readPresentedChain(
  address: string,
  port: number,
  pair: KeyPairPaths,
): Promise<X509Certificate[]> {
  const [cert, key] = await Promise.all([readFile(pair.certificate), readFile(pair.key)]);
  return new Promise((resolve, reject) => {
    const socket = connect({ host: address, port, cert, key, rejectUnauthorized: false }, () => {
      resolve(listChain(socket.getPeerCertificate(true)));
      socket.end();
    });
    socket.setTimeout(tlsHandshakeTimeoutMs, () =>
      socket.destroy(new Error("no handshake in time")),
    );
    socket.on("error", reject);
  });
}

/** Flattens a certificate chain. In Node, the last is its own issuer or has no issuer. */
function listChain(first: Partial<DetailedPeerCertificate>): X509Certificate[] {
  const chain = new Set<Buffer>();
  let each: Partial<DetailedPeerCertificate> | undefined = first;
  while (each?.raw !== undefined && !chain.has(each.raw)) {
    chain.add(each.raw);
    each = each.issuerCertificate;
  }
  return [...chain].map((raw) => new X509Certificate(raw));
}
