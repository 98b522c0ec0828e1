/** Creates the cluster's certificate authorities, and issues certificates. */

import * as pulumi from "@pulumi/pulumi";
import * as tls from "@pulumi/tls";

import { consumerNameProblem } from "../contract/accessControl.ts";
import { authoritiesOf, type Authorities } from "../contract/authorities.ts";
import { printedPlainly } from "../engine/refusal.ts";
import type { ClientCertificateOptions } from "../etcdClusterArgs.ts";

/** How long a certificate lasts. */
export interface Lifetime {
  readonly validityDays: number;
  /** An `up` renews it this many days before it expires. */
  readonly renewalDays: number;
}

/** What the authorities are built from. */
export interface AuthorityPlan {
  /** Fails when the requested change is not allowed. */
  allowed: pulumi.Output<pulumi.Resource[]>;
  /** Name of the cluster; it becomes part of the subjects. */
  clusterName: string;
  /** Of members' certificates: server, peer and agent. */
  members: Lifetime;
  /** Of all other clients' certificates. */
  clients: Lifetime;
  /** The authorities that sign and are trusted, for instance `1` or `1+2`; see contract/authorities.ts. */
  authorities: string;
}

/** A certificate and its private key. */
export interface IssuedCertificate {
  /** The certificate followed by that of the authority that signed it, PEM. Both must be presented, because members have only the root. */
  certificatePem: pulumi.Output<string>;
  /** Private key, PEM (PKCS 8); always a secret. */
  privateKeyPem: pulumi.Output<string>;
}

/** The same with the keys for all trusted authorities, because during a rotation desired states use both. */
export interface IssuedForMember extends IssuedCertificate {
  /** Private keys by the number of the authority that certified them, PEM (PKCS 8); always secrets. */
  privateKeyPems: ReadonlyMap<number, pulumi.Output<string>>;
  /** When the certificate expires, in RFC 3339. */
  endsAt: pulumi.Output<string>;
}

/** Contents of a certificate. */
export interface CertificateRequest {
  /** Common name of the subject; etcd's user name when access control is on. */
  commonName: string;
  /** DNS names it is valid for. */
  dnsNames?: pulumi.Input<string>[];
  /** IP addresses it is valid for. */
  ipAddresses?: pulumi.Input<string>[];
}

/** A cluster has two trees of certificates. */
type Tree = "client" | "peer";

/**
 * A root signs authorities, and certificates of clients that cannot present an authority's. A running etcd cannot learn a new root, so a
 * root is valid for much longer.
 */
const rootValidityHours = 30 * 365 * 24;
/** Replacing an authority is an operation of its own (docs/runbooks/certificates.md), never a side effect of an `up`. */
const authorityValidityHours = 10 * 365 * 24;

const signing = ["cert_signing", "crl_signing", "digital_signature"];

/** An authority: its key, and its certificate by the root. */
interface Authority {
  readonly key: tls.PrivateKey;
  readonly certificate: { readonly certPem: pulumi.Output<string> };
}

/** What a certificate may be used for, for how long, and the root if that signs it. */
interface Purpose {
  readonly uses: readonly string[];
  readonly lifetime: Lifetime;
  readonly root?: Authority | undefined;
}

const bothWays = ["server_auth", "client_auth"];

/** Suffix for the names of an authority's resources; none for the first. No consumer's name can end like it. */
export function ofAuthority(number: number, separator: "-" | "@" = "-"): string {
  return number === 1 ? "" : `${separator}${number}`;
}

/**
 * The cluster's certificates, in two trees, so that no client certificate is accepted on the peer port:
 *
 * 1. client: server certificates for 2379, and the certificates of agents and clients;
 * 2. peer: certificates for 2380.
 *
 * In each tree a root signs the authorities, and these sign everything else. etcd reads its trusted certificates only when it starts, but
 * its own certificate and the revocation list at every handshake. So members trust the root, and present their authority's certificate
 * together with their own. An authority can then be rotated without a restart: the same root signs the new one, and the old one's
 * certificate is revoked. Clients do not see the root. They trust the authorities' self-signed certificates, which are in `caBundlePem`.
 *
 * Keys are ECDSA P-256. They are stored as secrets in Pulumi's state and, for members, as SecureStrings, and nowhere else.
 */
export class CertificateIssuer {
  /** Root of the client tree, PEM: what members trust on 2379. */
  readonly clientRootPem: pulumi.Output<string>;
  /** Root of the peer tree, PEM: what members trust on 2380. */
  readonly peerRootPem: pulumi.Output<string>;
  /** Certificates of the authorities that clients should trust, PEM, the one that signs first. */
  readonly caBundlePem: pulumi.Output<string>;
  /** Certificates of the dropped authorities, PEM. */
  readonly revokedPems: pulumi.Output<string[]>;
  /** The arguments. */
  readonly authorities: Authorities;

  private readonly base: string;
  private readonly parent: pulumi.Resource;
  private readonly args: AuthorityPlan;
  private readonly consumers = new Map<string, { leafOnly: boolean; issued: IssuedForMember }>();
  private onConsumer: (name: string, issued: IssuedForMember) => void = () => undefined;
  private readonly signers: Readonly<Record<Tree, Authority>>;
  private readonly clientRoot: Authority;

  constructor(name: string, args: AuthorityPlan, parent: pulumi.Resource) {
    this.parent = parent;
    this.base = name;
    this.args = args;
    this.authorities = authoritiesOf(args.authorities);
    const { signer, trusted, dropped } = this.authorities;
    const revoked: pulumi.Output<string>[] = [];
    const tree = (which: Tree) => {
      const rootKey = this.key(`${which}-root`);
      const root = this.selfSigned(`${which}-root`, rootKey, rootValidityHours);
      const made = new Map(
        [...dropped, ...trusted].map((number) => [
          number,
          this.authority(which, number, { key: rootKey, certificate: root }),
        ]),
      );
      const at = (number: number): Authority => {
        const authority = made.get(number);
        if (authority === undefined) {
          throw new Error(`there is no authority ${number} in ${args.authorities}`);
        }
        return authority;
      };
      revoked.push(...dropped.map((number) => at(number).certificate.certPem));
      return { root: { key: rootKey, certificate: root }, at, signer: at(signer) };
    };
    const client = tree("client");
    const peer = tree("peer");
    this.signers = { client: client.signer, peer: peer.signer };
    this.clientRoot = client.root;
    this.clientRootPem = client.root.certificate.certPem;
    this.peerRootPem = peer.root.certificate.certPem;
    this.caBundlePem = pulumi
      .all(
        trusted.map((number) => {
          const { key } = client.at(number);
          const what = `client-ca${ofAuthority(number)}`;
          return this.selfSigned(what, key, authorityValidityHours).certPem;
        }),
      )
      .apply((pems) => pems.join(""));
    this.revokedPems = pulumi.all(revoked);
  }

  /** A certificate for a member's client port. It is also valid for client authentication, because in places etcd calls itself with it. */
  issueServer(what: string, request: CertificateRequest): IssuedForMember {
    return this.issue("client", what, request, { uses: bothWays, lifetime: this.args.members });
  }

  /** A certificate for a member's peer port, where every member is server and client. */
  issuePeer(what: string, request: CertificateRequest): IssuedForMember {
    return this.issue("peer", what, request, { uses: bothWays, lifetime: this.args.members });
  }

  /** A certificate with which a member's agent calls etcd. */
  issueAgent(what: string, request: CertificateRequest): IssuedForMember {
    return this.issue("client", what, request, {
      uses: ["client_auth"],
      lifetime: this.args.members,
    });
  }

  /** A certificate for a client of etcd; it is valid for nothing else. */
  issueClient(
    what: string,
    request: CertificateRequest,
    { leafOnly = false }: ClientCertificateOptions = {},
  ): IssuedForMember {
    const root = leafOnly ? this.clientRoot : undefined;
    return this.issue("client", what, request, {
      uses: ["client_auth"],
      lifetime: this.args.clients,
      root,
    });
  }

  /** The certificate of a named client; the same one each time. Throws if the name cannot be a client's. */
  issueConsumer(
    name: string,
    { leafOnly = false }: ClientCertificateOptions = {},
  ): IssuedForMember {
    const known = this.consumers.get(name);
    const problem =
      known !== undefined && known.leafOnly !== leafOnly
        ? { rule: "it has a certificate with another leafOnly", remedy: "choose another name" }
        : consumerNameProblem(name);
    if (problem !== undefined) {
      const reason = `${JSON.stringify(name)}: ${problem.rule}; ${problem.remedy}`;
      throw printedPlainly(new pulumi.InputPropertyError({ propertyPath: "consumer", reason }));
    }
    const issued =
      known?.issued ?? this.issueClient(`consumer-${name}`, { commonName: name }, { leafOnly });
    this.consumers.set(name, { leafOnly, issued });
    if (known === undefined) this.onConsumer(name, issued);
    return issued;
  }

  /** Has something called for every named client, also for those that have their certificates already. */
  forEachConsumer(listener: (name: string, issued: IssuedForMember) => void): void {
    this.onConsumer = listener;
    for (const [name, { issued }] of this.consumers) listener(name, issued);
  }

  private key(what: string): tls.PrivateKey {
    return new tls.PrivateKey(
      `${this.base}-${what}`,
      { algorithm: "ECDSA", ecdsaCurve: "P256" },
      // Every certificate needs a key, and so waits with it.
      { parent: this.parent, dependsOn: this.args.allowed },
    );
  }

  private subject(what: string): { commonName: string; organization: string } {
    const { clusterName } = this.args;
    const [tree, kind = "", number = ""] = what.split("-");
    const named = kind === "ca" ? `CA${number === "" ? "" : ` ${number}`}` : kind;
    return { commonName: `${clusterName} ${tree} ${named}`, organization: clusterName };
  }

  private selfSigned(
    what: string,
    key: tls.PrivateKey,
    validityPeriodHours: number,
  ): tls.SelfSignedCert {
    return new tls.SelfSignedCert(
      `${this.base}-${what}`,
      {
        privateKeyPem: key.privateKeyPem,
        subject: this.subject(what),
        isCaCertificate: true,
        setSubjectKeyId: true,
        validityPeriodHours,
        allowedUses: signing,
      },
      { parent: this.parent },
    );
  }

  /** The root's certificate for an authority. It has the same subject and key as the self-signed one that clients trust. */
  private authority(
    tree: Tree,
    number: number,
    root: { key: tls.PrivateKey; certificate: tls.SelfSignedCert },
  ): Authority {
    const what = `${tree}-ca${ofAuthority(number)}`;
    const key = this.key(what);
    const request = new tls.CertRequest(
      `${this.base}-${what}`,
      { privateKeyPem: key.privateKeyPem, subject: this.subject(what) },
      { parent: this.parent },
    );
    const certificate = new tls.LocallySignedCert(
      `${this.base}-${what}`,
      {
        certRequestPem: request.certRequestPem,
        caPrivateKeyPem: root.key.privateKeyPem,
        caCertPem: root.certificate.certPem,
        isCaCertificate: true,
        setSubjectKeyId: true,
        allowedUses: signing,
        validityPeriodHours: authorityValidityHours,
      },
      { parent: this.parent },
    );
    return { key, certificate };
  }

  private issue(
    tree: Tree,
    what: string,
    request: CertificateRequest,
    { uses, lifetime, root }: Purpose,
  ): IssuedForMember {
    const { signer, trusted } = this.authorities;
    // A renewed certificate keeps its key, so that a process that reads one of the two files before the other never has a pair that does
    // not match. A new authority means a new key, in case the old one was the reason for the replacement.
    const keys = new Map(
      trusted.map((number) => [number, this.key(`${what}${ofAuthority(number, "@")}`)]),
    );
    const key = keys.get(signer);
    if (key === undefined) {
      throw new Error(`authority ${signer} signs, but is not trusted`);
    }
    const csr = new tls.CertRequest(
      `${this.base}-${what}${ofAuthority(signer, "@")}`,
      {
        privateKeyPem: key.privateKeyPem,
        subject: { commonName: request.commonName, organization: this.args.clusterName },
        ...(request.dnsNames === undefined ? {} : { dnsNames: request.dnsNames }),
        ...(request.ipAddresses === undefined ? {} : { ipAddresses: request.ipAddresses }),
      },
      { parent: this.parent },
    );
    const authority = root ?? this.signers[tree];
    const certificate = new tls.LocallySignedCert(
      `${this.base}-${what}${ofAuthority(signer, "@")}`,
      {
        certRequestPem: csr.certRequestPem,
        caPrivateKeyPem: authority.key.privateKeyPem,
        caCertPem: authority.certificate.certPem,
        allowedUses: ["digital_signature", ...uses],
        validityPeriodHours: lifetime.validityDays * 24,
        // The provider compares with the clock at every update, not only at a refresh, so any `up` within this time renews the certificate.
        earlyRenewalHours: lifetime.renewalDays * 24,
      },
      { parent: this.parent },
    );
    return {
      certificatePem:
        root === undefined
          ? pulumi.interpolate`${certificate.certPem}${authority.certificate.certPem}`
          : certificate.certPem,
      privateKeyPem: pulumi.secret(key.privateKeyPemPkcs8),
      endsAt: certificate.validityEndTime,
      privateKeyPems: new Map(
        [...keys].map(([number, each]) => [number, pulumi.secret(each.privateKeyPemPkcs8)]),
      ),
    };
  }
}
