/** Bundles the endpoints and credentials that an etcd client needs to connect. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import type { InputTags } from "./tags.ts";
import type { IssuedCertificate, IssuedConsumer } from "./tlsAuthority.ts";

/** The endpoints and TLS credentials that an etcd client library needs. */
export interface EtcdConnection {
  /**
   * `https://<address>:2379` of every member. With all of them, a client survives the loss of any
   * one.
   */
  endpoints: string[];
  /** The load balancer's endpoint, for clients that accept only one; empty without one. */
  loadBalancerEndpoint: string;
  /** CA certificates that clients use to verify the members, PEM: one, or two during a rotation. */
  caCertificate: string;
  /** The client's certificate, followed by its issuing CA's certificate, PEM. */
  certificate: string;
  /** The key of the client's certificate, PEM (PKCS 8). */
  key: string;
}

/**
 * What a client of the JSON gateway needs under access control. etcd's gateway refuses a certificate
 * with a common name, so this one has none, and the client logs in with a password.
 */
export interface GatewayConnection extends EtcdConnection {
  /** The login's name: the user's, with a suffix that changes whenever the password does. */
  username: string;
  /** The login's password. */
  password: string;
}

/** A client's certificate and key, with a ready-to-use connection. */
export interface ClientCertificate extends IssuedCertificate {
  /** Endpoints, CA certificates, certificate and key in one object; a secret. */
  connection: pulumi.Output<EtcdConnection>;
}

/** A cluster's endpoints, and the CA certificates that clients use to verify them. */
export interface ClientEndpoints {
  clientEndpoints: pulumi.Output<string[]>;
  loadBalancerEndpoint: pulumi.Output<string>;
  caCertificate: pulumi.Output<string>;
}

/**
 * Builds the connection for a client certificate. The whole object is a secret, because it contains
 * the private key.
 */
export function buildEtcdConnection(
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

/** Stores a client's connection as a SecureString of JSON, if the client names a parameter. */
export function deliverConnection(
  name: string,
  { name: client, options: { parameterName }, issued }: IssuedConsumer,
  cluster: ClientEndpoints & { readonly keyArn: pulumi.Output<string>; readonly tags: InputTags },
  opts: pulumi.CustomResourceOptions,
): void {
  if (parameterName === undefined) return;
  new aws.ssm.Parameter(
    // Name the resource after the parameter, so that a renamed client takes it over in place.
    `${name}-connection-${parameterName}`,
    {
      name: parameterName,
      description: `etcd connection of ${client}`,
      type: "SecureString",
      keyId: cluster.keyArn,
      value: pulumi.jsonStringify(buildEtcdConnection(cluster, issued)),
      tags: cluster.tags,
    },
    opts,
  );
}
