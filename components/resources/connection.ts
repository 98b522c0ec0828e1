/** Collects what a client needs to connect. */

import * as pulumi from "@pulumi/pulumi";

import type { IssuedCertificate } from "./tlsAuthority.ts";

/** Everything that a client needs, in the form that its library takes. */
export interface EtcdConnection {
  /** `https://<address>:2379` of every member. With all of them, a client survives the loss of any one. */
  endpoints: string[];
  /** The same cluster through the load balancer, for clients that accept only one endpoint. */
  loadBalancerEndpoint: string;
  /** Certificate authorities of the members, PEM: one, or two while one is being replaced. */
  caCertificate: string;
  /** The client's certificate with that of its authority, PEM. */
  certificate: string;
  /** The key of the client's certificate, PEM (PKCS 8). */
  key: string;
}

/** A client's own certificate and key, and everything else that its library needs. */
export interface ClientCertificate extends IssuedCertificate {
  /** Endpoints, authorities, certificate and key in one object; a secret. */
  connection: pulumi.Output<EtcdConnection>;
}

/** The endpoints of a cluster, and the certificate authority of its members. */
export interface ClientEndpoints {
  clientEndpoints: pulumi.Output<string[]>;
  loadBalancerEndpoint: pulumi.Output<string>;
  caCertificate: pulumi.Output<string>;
}

/** The connection for a client certificate. All of it is secret, because it contains the key. */
export function connectionOf(
  cluster: ClientEndpoints,
  issued: IssuedCertificate,
): pulumi.Output<EtcdConnection> {
  const parts = pulumi.all([
    cluster.clientEndpoints,
    cluster.loadBalancerEndpoint,
    cluster.caCertificate,
    issued.certificatePem,
    issued.privateKeyPem,
  ]);
  return pulumi.secret(
    parts.apply(([endpoints, loadBalancerEndpoint, caCertificate, certificate, key]) => ({
      endpoints,
      loadBalancerEndpoint,
      caCertificate,
      certificate,
      key,
    })),
  );
}
