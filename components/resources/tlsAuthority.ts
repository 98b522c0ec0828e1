/** Issues the certificates of members and clients. */

import * as pulumi from "@pulumi/pulumi";
import * as tls from "@pulumi/tls";

import { checkClientName, operatorUserName } from "../contract/access/accessControl.ts";
import { parseCaRotationOrThrow } from "../contract/access/authorities.ts";
import { deriveGatewayLogin } from "../contract/access/gatewayLogin.ts";
import { markAsRunError } from "../engine/refusal.ts";
import type { ClientCertificateOptions } from "../etcdClusterArgs.ts";
import { certificatePathPrefix } from "../plan/changes/changeLines.ts";
import { countRevokedKeys } from "../plan/changes/revocation.ts";
import { checkConnectionParameter } from "../plan/settings/validateCertificates.ts";
import {
  createCaHierarchy,
  formatNumberSuffix,
  formatResourceSuffix,
  type CaGeneration,
  type CaHierarchy,
  type CaHierarchyName,
} from "./certificateAuthorities.ts";
import { ClientLedgerStore } from "./clientLedger.ts";
import { assignKeyRole } from "../guards/resourceIds.ts";
import type { KeyRole } from "../plan/changes/replacedKeys.ts";

export interface CertificateLifetime {
  readonly validityDays: number;
  /** `pulumi up` renews the certificate this many days before it expires. */
  readonly renewalDays: number;
}

export interface CertificateIssuerArgs {
  /** A `dependsOn` value that fails if the safety check refuses the change. */
  allowed: pulumi.Output<pulumi.Resource[]>;
  /** How many of each client's keys are revoked. */
  revokedClientKeys: Readonly<Record<string, number>>;
  /** Whether another record shows that an earlier run has stored the ledger. */
  hasLedger?: pulumi.Input<boolean>;
  /** Cluster name, used in the certificates' subjects. */
  clusterName: string;
  /** Lifetime of the members' server, peer and agent certificates. */
  members: CertificateLifetime;
  /** Lifetime of all other client certificates. */
  clients: CertificateLifetime;
  /** The CAs that sign and are trusted, for instance `1` or `1+2`; see contract/access/authorities.ts. */
  authorities: string;
  /** The roots that sign and are trusted, in the same form. */
  roots: string;
  /** Whether the settings are the stack's config, and not arguments in a program. */
  fromStackConfig?: boolean;
}

/** A certificate and its private key. */
export interface IssuedCertificate {
  /**
   * The certificate followed by its issuing CA's certificate, PEM. Clients must present both,
   * because members trust only the root.
   */
  certificatePem: pulumi.Output<string>;
  /** Private key, PEM (PKCS 8); always a secret. */
  privateKeyPem: pulumi.Output<string>;
}

/**
 * An issued certificate with one private key per trusted CA, because during a rotation the old and
 * new desired states use different keys.
 */
export interface IssuedCertificateWithKeys extends IssuedCertificate {
  /** Private keys by their issuing CA, PEM (PKCS 8); always secrets. */
  privateKeyPems: ReadonlyMap<CaGeneration, pulumi.Output<string>>;
  /** When the certificate expires, in RFC 3339. */
  endsAt: pulumi.Output<string>;
  /** The last days of the client's earlier certificates that are not revoked. */
  readReplaced: () => Promise<{ days: string[]; needsReminder: boolean }>;
}

export interface CertificateRequest {
  /** Common name of the subject; etcd's user name when access control is on. */
  commonName: pulumi.Input<string>;
  /** DNS names to include as subject alternative names. */
  dnsNames?: pulumi.Input<pulumi.Input<string>[]>;
  /** IP addresses to include as subject alternative names. */
  ipAddresses?: pulumi.Input<pulumi.Input<string>[]>;
}

/** A certificate's key usages and lifetime. */
interface CertificateProfile {
  readonly uses: readonly string[];
  readonly lifetime: CertificateLifetime;
  /** Set for a client: its certificates can be revoked, and the root may sign them directly. */
  readonly client?: ClientCertificateOptions & { readonly name: string };
  /** Leaves the common name out of the subject; the ledger still records it. */
  readonly isNameless?: true;
}

/** A named client's certificate, and the options that it was issued with. */
export interface IssuedConsumer {
  readonly name: string;
  readonly options: ClientCertificateOptions;
  readonly issued: IssuedCertificateWithKeys;
}

const serverAndClientAuth = ["server_auth", "client_auth"];

/**
 * Issues the cluster's certificates from two CA hierarchies, so that the peer port accepts no
 * client certificate:
 *
 * 1. client: server certificates for 2379, and the certificates of agents and clients;
 * 2. peer: certificates for 2380.
 *
 * In each hierarchy a root signs intermediate CAs, which sign everything else. etcd reads its
 * trusted CAs only at startup, but rereads its own certificate and the CRL on every handshake. So
 * members trust the root and present the intermediate with their own certificate, and an
 * intermediate can be rotated without a restart: the root signs the new one, and the old one is
 * revoked. Clients do not see the root; they trust self-signed certificates of the intermediates,
 * from `caBundlePem`. A new root comes with new intermediates, and takes two restarts: one to trust
 * it, and one to drop the old one.
 *
 * Keys are ECDSA P-256. They are stored only as secrets in Pulumi's state and, for members, as SSM
 * SecureStrings.
 */
export class CertificateIssuer {
  /** Roots of the client tree, PEM: what members trust on 2379. Two during a rotation. */
  readonly clientRootPem: pulumi.Output<string>;
  /** Roots of the peer tree, PEM: what members trust on 2380. */
  readonly peerRootPem: pulumi.Output<string>;
  /** The first root of the client tree, PEM, even if it has been rotated out. */
  readonly firstRootPem: pulumi.Output<string>;
  /** The CA certificates that clients should trust, PEM, with the signing CA first. */
  readonly caBundlePem: pulumi.Output<string>;
  /** Certificates of the CAs that were rotated out or taken back, and of revoked clients, PEM. */
  readonly revokedPems: pulumi.Output<string[]>;
  /** The CA that signs new certificates. */
  readonly signer: CaGeneration;
  /** @internal Its types come from zod, which Pulumi's template cannot compile. */
  readonly ledger: ClientLedgerStore;

  private readonly namePrefix: string;
  private readonly parent: pulumi.Resource;
  private readonly args: CertificateIssuerArgs;
  private readonly consumers = new Map<string, IssuedConsumer>();
  private onConsumer: (consumer: IssuedConsumer) => void = () => undefined;
  private readonly hierarchies: Readonly<Record<CaHierarchyName, CaHierarchy>>;
  private readonly trusted: readonly CaGeneration[];
  private passwordKeys: ReadonlyMap<CaGeneration, pulumi.Output<string>> | undefined;

  constructor(name: string, args: CertificateIssuerArgs, parent: pulumi.Resource) {
    this.parent = parent;
    this.namePrefix = name;
    this.args = args;
    const authorities = parseCaRotationOrThrow(args.authorities);
    const roots = parseCaRotationOrThrow(args.roots);
    this.signer = { root: roots.signer, ca: authorities.signer };
    this.trusted = roots.trusted.flatMap((root) => authorities.trusted.map((ca) => ({ root, ca })));
    const getParameterName = (client: string): string | undefined =>
      this.consumers.get(client)?.options.parameterName;
    this.ledger = new ClientLedgerStore(name, { ...args, getParameterName }, parent);
    const createKey = this.createKey.bind(this);
    const shared = { clusterName: args.clusterName, roots, authorities, name, parent, createKey };
    const client = createCaHierarchy("client", shared);
    const peer = createCaHierarchy("peer", shared);
    this.hierarchies = { client, peer };
    this.clientRootPem = pulumi.concat(...client.rootPems);
    this.peerRootPem = pulumi.concat(...peer.rootPems);
    this.caBundlePem = pulumi.concat(...client.bundlePems);
    this.firstRootPem = this.ledger.recordRoots(client.roots);
    this.revokedPems = pulumi
      .all([
        pulumi.all([...client.droppedPems, ...peer.droppedPems]),
        this.ledger.recordAuthorities([...client.trusted, ...peer.trusted]),
        this.ledger.revokedPems,
      ])
      .apply((lists) => [...new Set(lists.flat())]);
  }

  /**
   * Issues a certificate for a member's client port. It also allows client authentication, because
   * etcd uses it to call itself.
   */
  issueServer(what: string, request: CertificateRequest): IssuedCertificateWithKeys {
    return this.issue("client", what, request, {
      uses: serverAndClientAuth,
      lifetime: this.args.members,
    });
  }

  /** Issues a certificate for a member's peer port, where each member is both server and client. */
  issuePeer(what: string, request: CertificateRequest): IssuedCertificateWithKeys {
    return this.issue("peer", what, request, {
      uses: serverAndClientAuth,
      lifetime: this.args.members,
    });
  }

  /** Issues the client certificate that a member's agent uses to call etcd. */
  issueAgent(what: string, request: CertificateRequest): IssuedCertificateWithKeys {
    return this.issue("client", what, request, {
      uses: ["client_auth"],
      lifetime: this.args.members,
    });
  }

  /** Issues the operators' client certificate. */
  issueOperator(): IssuedCertificateWithKeys {
    return this.issueClient("operator", operatorUserName, {});
  }

  /**
   * Issues what a user needs at etcd's JSON gateway: a certificate without a common name, and a
   * login. The login changes whenever the certificate's key does.
   */
  issueGatewayClient(user: string): {
    issued: IssuedCertificateWithKeys;
    login: pulumi.Output<ReturnType<typeof deriveGatewayLogin>>;
  } {
    const profile = { uses: ["client_auth"], lifetime: this.args.clients, client: { name: user } };
    const request = { commonName: user };
    const [key] = this.getPasswordKeys().values();
    if (key === undefined) throw new Error("no authority is trusted");
    return {
      issued: this.issue("client", `gateway-${user}`, request, { ...profile, isNameless: true }),
      login: key.apply((pem) => deriveGatewayLogin(pem, user, this.countRevokedKeys(user))),
    };
  }

  /** The secrets behind the gateway's logins: one for each trusted CA, the signing one first. */
  getPasswordKeys(): ReadonlyMap<CaGeneration, pulumi.Output<string>> {
    return (this.passwordKeys ??= new Map(
      this.trusted.map((each) => [
        each,
        pulumi.secret(
          this.createKey(`passwords${formatResourceSuffix(each)}`, "passwords").privateKeyPemPkcs8,
        ),
      ]),
    ));
  }

  countRevokedKeys(client: string): number {
    return countRevokedKeys(this.args.revokedClientKeys, client);
  }

  /**
   * Issues a named client's certificate once, and returns the same one on later calls. Throws if
   * the name is invalid or reserved.
   */
  issueConsumer(name: string, options: ClientCertificateOptions = {}): IssuedCertificateWithKeys {
    const known = this.consumers.get(name);
    const problem =
      known === undefined
        ? (checkClientName(name) ??
          checkConnectionParameter(
            options.parameterName,
            this.args.clusterName,
            [...this.consumers.values()].map((other) => other.options.parameterName),
          ))
        : checkSameOptions(known.options, options);
    if (problem !== undefined) {
      const reason = `${JSON.stringify(name)}: ${problem.rule}; ${problem.remedy}`;
      throw markAsRunError(new pulumi.InputPropertyError({ propertyPath: "consumer", reason }));
    }
    if (known !== undefined) return known.issued;
    const issued = this.issueClient(`consumer-${name}`, name, options);
    this.consumers.set(name, { name, options, issued });
    this.onConsumer({ name, options, issued });
    return issued;
  }

  /** The named clients so far and their options, as flat settings that runs can compare. */
  describeConsumers(): Record<string, string> {
    return Object.fromEntries(
      [...this.consumers.values()].map(({ name, options: { leafOnly, parameterName } }) => [
        certificatePathPrefix + name,
        `issued${leafOnly ? " by the root" : ""}${parameterName ? ` into ${parameterName}` : ""}`,
      ]),
    );
  }

  listConsumerNames(): string[] {
    return [...this.consumers.values()].map(({ name }) => name);
  }

  /** Calls the listener for every named client, both those already issued and future ones. */
  forEachConsumer(listener: (consumer: IssuedConsumer) => void): void {
    this.onConsumer = listener;
    for (const consumer of this.consumers.values()) listener(consumer);
  }

  private issueClient(
    what: string,
    commonName: string,
    client: ClientCertificateOptions,
  ): IssuedCertificateWithKeys {
    const profile = {
      uses: ["client_auth"],
      lifetime: this.args.clients,
      client: { ...client, name: commonName },
    };
    return this.issue("client", what, { commonName }, profile);
  }

  private createKey(what: string, role: KeyRole): tls.PrivateKey {
    const key = new tls.PrivateKey(
      `${this.namePrefix}-${what}`,
      { algorithm: "ECDSA", ecdsaCurve: "P256" },
      // Every certificate depends on a key, so certificates also wait for the safety check.
      { parent: this.parent, dependsOn: this.ledger.allowed },
    );
    return assignKeyRole(role, key);
  }

  private issue(
    hierarchy: CaHierarchyName,
    what: string,
    request: CertificateRequest,
    { uses, lifetime, client, isNameless }: CertificateProfile,
  ): IssuedCertificateWithKeys {
    if (client !== undefined) this.ledger.assertOpenFor(client.name);
    const { commonName } = request;
    const keyNumber = 1 + (client ? this.countRevokedKeys(client.name) : 0);
    const formatName = (generation: CaGeneration): string =>
      what + formatResourceSuffix(generation) + formatNumberSuffix("~key", keyNumber);
    // A renewal keeps the key, so that a process never reads a mismatched certificate and key. A
    // new CA gets a new key, in case the old key was compromised.
    const keys = new Map(
      this.trusted.map((each) => [
        each,
        this.createKey(formatName(each), client ? "client" : "server"),
      ]),
    );
    // The signing CA is the first of the trusted ones.
    const [key] = keys.values();
    if (key === undefined) throw new Error("no authority is trusted");
    const name = `${this.namePrefix}-${formatName(this.signer)}`;
    const csr = new tls.CertRequest(
      name,
      {
        privateKeyPem: key.privateKeyPem,
        subject: { commonName: isNameless ? "" : commonName, organization: this.args.clusterName },
        ...(request.dnsNames === undefined ? {} : { dnsNames: request.dnsNames }),
        ...(request.ipAddresses === undefined ? {} : { ipAddresses: request.ipAddresses }),
      },
      { parent: this.parent },
    );
    const leafOnly = client?.leafOnly === true;
    const authority = this.hierarchies[hierarchy][leafOnly ? "root" : "signer"];
    const { certPem: pem, validityEndTime: endsAt } = new tls.LocallySignedCert(
      name,
      {
        certRequestPem: csr.certRequestPem,
        caPrivateKeyPem: authority.key.privateKeyPem,
        caCertPem: authority.certificatePem,
        allowedUses: ["digital_signature", ...uses],
        validityPeriodHours: lifetime.validityDays * 24,
        // The provider checks expiry on every update, not only on refresh, so any `up` in this
        // window renews the certificate.
        earlyRenewalHours: lifetime.renewalDays * 24,
      },
      { parent: this.parent },
    );
    const { validityDays } = lifetime;
    const entry = pulumi.output({ client: commonName, key: keyNumber, endsAt, pem, validityDays });
    if (client !== undefined) {
      const holder = { client: client.name, isNameless: isNameless === true };
      this.ledger.recordCertificate(holder, entry, this.trusted.map(formatName));
    }
    const chain = leafOnly ? pem : pulumi.concat(pem, authority.certificatePem);
    return {
      certificatePem: client === undefined ? chain : this.ledger.waitUntilStored(chain),
      privateKeyPem: pulumi.secret(key.privateKeyPemPkcs8),
      endsAt,
      readReplaced: () => this.ledger.readReplaced(entry),
      privateKeyPems: new Map(
        [...keys].map(([generation, each]) => [generation, pulumi.secret(each.privateKeyPemPkcs8)]),
      ),
    };
  }
}

/** Explains why a client cannot be issued again with these options; undefined if it can. */
function checkSameOptions(
  first: ClientCertificateOptions,
  { leafOnly = false, parameterName = first.parameterName }: ClientCertificateOptions,
): { readonly rule: string; readonly remedy: string } | undefined {
  const remedy = "choose another name";
  if (leafOnly !== (first.leafOnly ?? false)) {
    return { rule: "it has a certificate with another leafOnly", remedy };
  }
  return parameterName === first.parameterName
    ? undefined
    : { rule: "it has a certificate with another parameterName", remedy };
}
