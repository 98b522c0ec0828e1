/** The `TlsAuthority` component: the CAs for mutual TLS, standalone or in a cluster. */

import * as pulumi from "@pulumi/pulumi";

import { throwOnInvalidArgs } from "../assembly/checks.ts";
import type { ClientCertificateOptions } from "../etcdClusterArgs.ts";
import { keepKnownOutputs, preserveOutputs } from "../engine/lastRun.ts";
import { ReplacementGuard } from "../guards/replacements.ts";
import { pickSettings } from "../plan/settings/entry.ts";
import { settingsTable } from "../plan/settings/table.ts";
import { checkServerCertificateNames } from "../plan/settings/validateNetwork.ts";
import { parseIpv4Address } from "../plan/network/ipv4.ts";
import { CertificateIssuer, type IssuedCertificate } from "../resources/tlsAuthority.ts";
import type { PartClusterInputs } from "./clusterInputs.ts";
import {
  validatePartArgs,
  getPartInternals,
  isStandalone,
  createStandaloneContext,
  type PartInternals,
  type StandalonePartContext,
} from "./context.ts";
import { reviewResourceIds } from "../guards/resourceIds.ts";
import { protectPart } from "../assembly/protection.ts";

/** The arguments of a TlsAuthority. */
export interface TlsAuthorityArgs {
  /**
   * Cluster name used in the certificates' subjects. Defaults to the component's name. It cannot
   * change.
   */
  clusterName?: string | undefined;
  /**
   * Validity of certificates in days, 30 to 1825. Defaults to 1825 for servers' certificates, and
   * to 365 for clients'.
   */
  certificateValidityDays?: number | undefined;
  /**
   * `pulumi up` renews certificates that expire within this many days. Defaults to a third of their
   * validity.
   */
  certificateRenewalDays?: number | undefined;
  /**
   * Which CAs sign and are trusted. Rotate a CA in the steps `1+2`, `2+1`, `2`. Defaults to `1`.
   */
  certificateAuthorities?: string | undefined;
  /**
   * Which root CAs sign and are trusted, in the same steps. A rotation replaces every key, and
   * servers must restart to load `rootCertificate`. Defaults to `1`.
   */
  rootAuthorities?: string | undefined;
  /**
   * How many of a client's keys an `EtcdNodeGroup` rejects, by the client's name. The client gets
   * the next key. Defaults to none.
   */
  revokedClientKeys?: Record<string, number> | undefined;
  /** Client certificates to issue, by the client's name. Defaults to none. */
  clientCertificates?: Record<string, ClientCertificateOptions> | undefined;
}

/** A certificate and its key, PEM. */
export interface CertificateAndKey {
  /** The certificate, followed by the certificate of its issuing CA. */
  certificate: string;
  /** The private key, PKCS 8. */
  key: string;
}

const tlsAuthoritySettings = pickSettings(settingsTable, [
  "clusterName",
  "certificateValidityDays",
  "certificateRenewalDays",
  "certificateAuthorities",
  "rootAuthorities",
  "revokedClientKeys",
  "clientCertificates",
]);

/**
 * The internals of each `TlsAuthority`, for the node group that uses it.
 * @internal
 */
export const tlsAuthorityInternals = new WeakMap<TlsAuthority, PartInternals<CertificateIssuer>>();

/**
 * Certificate authorities for mutual TLS, which can be rotated without restarting a server. Their
 * keys are only in Pulumi's state.
 */
export class TlsAuthority extends pulumi.ComponentResource {
  /** CA certificates that clients use to verify servers, PEM: one, or two during a rotation. */
  readonly caCertificate: pulumi.Output<string>;
  /** Root certificate that servers use to verify clients, PEM: two during a rotation. */
  readonly rootCertificate: pulumi.Output<string>;
  /** The certificates of `clientCertificates` by name; a secret. */
  readonly certificates: pulumi.Output<Record<string, CertificateAndKey>>;

  constructor(
    name: string,
    args: TlsAuthorityArgs = {},
    opts?: pulumi.ComponentResourceOptions,
    /** @internal Passed by the enclosing `EtcdCluster`, which has validated the settings. */
    cluster?: PartClusterInputs,
  ) {
    const replacements = new ReplacementGuard();
    super(
      "etcd-cluster:index:TlsAuthority",
      name,
      {},
      preserveOutputs(replacements.attachTo(opts)),
    );
    const context = cluster?.context ?? createStandaloneTlsContext(this, name, args);
    const { options, allowed } = context;
    const { clusterName, certificateValidityDays, certificateRenewalDays } = options;
    const resources = new CertificateIssuer(
      name,
      {
        allowed,
        clusterName,
        members: options.memberCertificates,
        clients: { validityDays: certificateValidityDays, renewalDays: certificateRenewalDays },
        authorities: options.certificateAuthorities,
        roots: options.rootAuthorities,
        revokedClientKeys: options.revokedClientKeys,
        fromStackConfig: cluster?.context.fromStackConfig === true,
        hasLedger:
          isStandalone(context) && context.last.then(({ version }) => version !== undefined),
      },
      this,
    );
    tlsAuthorityInternals.set(this, { resources, context, replacements });
    const { clientRootPem, peerRootPem, caBundlePem } = resources;
    this.caCertificate = caBundlePem;
    this.rootCertificate = clientRootPem;
    const issued = Object.entries(options.clientCertificates).map(([client, how]) => {
      const { certificatePem, privateKeyPem } = resources.issueConsumer(client, how);
      return [client, { certificate: certificatePem, key: privateKeyPem }] as const;
    });
    this.certificates = pulumi.secret(Object.fromEntries(issued));
    const outputs = { clientRootPem, peerRootPem, caBundlePem };
    this.registerOutputs(keepKnownOutputs(this, outputs));
    if (!isStandalone(context)) return;
    const resourceIds = Promise.all([
      replacements.listRegistrationsAfter(allowed),
      context.last,
    ]).then(([all, last]) => reviewResourceIds(all, last.resourceIds));
    // Store the record after the ledger, so that it proves that there is one.
    context.remember(
      pulumi.all([resourceIds, resources.revokedPems]).apply(([ids]) => ({ resourceIds: ids })),
    );
    protectPart(this, name, replacements, allowed);
  }

  /** Issues a client certificate with `client` as its common name. */
  issueClientCertificate(client: string, options?: ClientCertificateOptions): IssuedCertificate {
    const { resources } = getPartInternals(tlsAuthorityInternals, this);
    const { certificatePem, privateKeyPem } = resources.issueConsumer(client, options);
    return { certificatePem, privateKeyPem };
  }

  /**
   * Issues a server certificate for `server` and any extra DNS names and IPv4 addresses. It is also
   * valid for client authentication.
   */
  issueServerCertificate(server: string, extraNames: string[] = []): IssuedCertificate {
    const names = [server, ...extraNames];
    throwOnInvalidArgs(checkServerCertificateNames(server, extraNames));
    const isAddress = (each: string): boolean => parseIpv4Address(each) !== undefined;
    const { resources } = getPartInternals(tlsAuthorityInternals, this);
    const { certificatePem, privateKeyPem } = resources.issueServer(`server-${server}`, {
      commonName: server,
      dnsNames: names.filter((each) => !isAddress(each)),
      ipAddresses: names.filter(isAddress),
    });
    return { certificatePem, privateKeyPem };
  }
}

function createStandaloneTlsContext(
  component: TlsAuthority,
  name: string,
  given: TlsAuthorityArgs,
): StandalonePartContext {
  const checked = validatePartArgs(component, name, given, {
    table: tlsAuthoritySettings,
    asSettings: (values) => values,
  });
  return createStandaloneContext(component, name, checked, {
    clusterName: checked.options.clusterName,
  });
}
