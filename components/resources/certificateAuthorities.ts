/** Creates the root and intermediate CAs of one hierarchy. */

import type * as pulumi from "@pulumi/pulumi";
import * as tls from "@pulumi/tls";

import type { CaRotationState } from "../contract/access/authorities.ts";
import { assignKeyRole } from "../guards/resourceIds.ts";

/** Client and peer certificates have separate CA hierarchies. */
export type CaHierarchyName = "client" | "peer";

/** An intermediate CA, by its number and its root's. Every key belongs to one generation. */
export interface CaGeneration {
  readonly root: number;
  readonly ca: number;
}

/** A CA's private key and certificate. */
export interface CaKeyPair {
  readonly key: tls.PrivateKey;
  readonly certificatePem: pulumi.Output<string>;
}

export interface CaHierarchyArgs {
  readonly clusterName: string;
  readonly roots: CaRotationState;
  readonly authorities: CaRotationState;
  /** The prefix of the resources' names. */
  readonly name: string;
  readonly parent: pulumi.Resource;
  readonly createKey: (what: string, role: "root" | "authority") => tls.PrivateKey;
}

export interface CaHierarchy {
  /** The root and the intermediate CA that sign new certificates. */
  readonly root: CaKeyPair;
  readonly signer: CaKeyPair;
  /** The trusted roots, oldest first whichever signs: another order would restart etcd. */
  readonly rootPems: pulumi.Output<string>[];
  /** Self-signed certificates of the trusted intermediate CAs of clients, the signing one first. */
  readonly bundlePems: pulumi.Output<string>[];
  /** The trusted intermediate CAs, each with its number. */
  readonly trusted: { readonly ca: number; readonly certificatePem: pulumi.Output<string> }[];
  /** The trusted roots, oldest first, each with its number. */
  readonly roots: CaHierarchy["trusted"];
  /** Certificates of the intermediate CAs that were rotated out. */
  readonly droppedPems: pulumi.Output<string>[];
}

/** CAs are long-lived, because they are rotated deliberately, never as a side effect of an `up`. */
const rootCaValidityHours = 30 * 365 * 24;
const intermediateCaValidityHours = 10 * 365 * 24;

const caProperties = {
  isCaCertificate: true,
  setSubjectKeyId: true,
  allowedUses: ["cert_signing", "crl_signing", "digital_signature"],
};

/** A numbered suffix of a name; empty for 1, so that a cluster's first resources have none. */
export function formatNumberSuffix(separator: string, number: number): string {
  return number === 1 ? "" : `${separator}${number}`;
}

/** The suffix for the resources of a key. No client's name contains `~`. */
export function formatResourceSuffix({ root, ca }: CaGeneration): string {
  return formatNumberSuffix("@", ca) + formatNumberSuffix("~root", root);
}

/** The suffix for the SSM parameter of a member's key. */
export function formatParameterSuffix({ root, ca }: CaGeneration): string {
  return formatNumberSuffix("-", ca) + formatNumberSuffix("-root-", root);
}

export function createCaHierarchy(
  hierarchy: CaHierarchyName,
  { clusterName, roots, authorities, name, parent, createKey }: CaHierarchyArgs,
): CaHierarchy {
  const buildSubject = (title: string) => ({
    commonName: `${clusterName} ${hierarchy} ${title}`,
    organization: clusterName,
  });
  const selfSign = (what: string, title: string, key: tls.PrivateKey, hours: number) =>
    new tls.SelfSignedCert(
      `${name}-${what}`,
      {
        privateKeyPem: key.privateKeyPem,
        subject: buildSubject(title),
        validityPeriodHours: hours,
        ...caProperties,
      },
      { parent },
    );
  const createIntermediate = (root: CaKeyPair, generation: CaGeneration) => {
    const [ca, ofRoot] = [generation.ca, formatNumberSuffix("~root", generation.root)];
    const what = `${hierarchy}-ca${formatNumberSuffix("-", ca)}${ofRoot}`;
    const title = `CA${formatNumberSuffix(" ", ca)}${formatNumberSuffix(" of root ", generation.root)}`;
    const key = createKey(what, "authority");
    const request = new tls.CertRequest(
      `${name}-${what}`,
      { privateKeyPem: key.privateKeyPem, subject: buildSubject(title) },
      { parent },
    );
    const certificate = new tls.LocallySignedCert(
      `${name}-${what}`,
      {
        certRequestPem: request.certRequestPem,
        caPrivateKeyPem: root.key.privateKeyPem,
        caCertPem: root.certificatePem,
        validityPeriodHours: intermediateCaValidityHours,
        ...caProperties,
      },
      { parent },
    );
    const isDropped = authorities.dropped.includes(ca);
    assignKeyRole(isDropped ? "droppedCaCertificate" : "caCertificate", certificate);
    return { ca, what, title, key, certificatePem: certificate.certPem };
  };
  const trees = roots.trusted.map((number) => {
    const what = `${hierarchy}-root${formatNumberSuffix("-", number)}`;
    const key = createKey(what, "root");
    const title = `root${formatNumberSuffix(" ", number)}`;
    const certificate = selfSign(what, title, key, rootCaValidityHours);
    const root = { key, certificatePem: assignKeyRole("rootCertificate", certificate).certPem };
    const create = (ca: number) => createIntermediate(root, { root: number, ca });
    const dropped = authorities.dropped.map(create);
    return { number, root, dropped, trusted: authorities.trusted.map(create) };
  });
  const [root, signer] = [trees[0]?.root, trees[0]?.trusted[0]];
  if (root === undefined || signer === undefined) throw new Error("no authority is trusted");
  const oldestFirst = [...trees].sort((a, b) => a.number - b.number);
  return {
    root,
    signer,
    rootPems: oldestFirst.map((tree) => tree.root.certificatePem),
    bundlePems: (hierarchy === "client" ? trees : [])
      .flatMap(({ trusted }) => trusted)
      .map(
        ({ what, title, key }) => selfSign(what, title, key, intermediateCaValidityHours).certPem,
      ),
    trusted: oldestFirst.flatMap(({ trusted }) => trusted),
    roots: oldestFirst.map((tree) => ({
      ca: tree.number,
      certificatePem: tree.root.certificatePem,
    })),
    droppedPems: oldestFirst.flatMap(({ dropped }) => dropped.map((ca) => ca.certificatePem)),
  };
}
