/** Bundles the endpoints and credentials that an etcd client needs to connect. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import { abortProgram } from "../engine/refusal.ts";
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

/** Returns a function that stores a client's connections as JSON, if it names a parameter. */
export function createConnectionDelivery(
  name: string,
  cluster: ClientEndpoints & { readonly keyArn: pulumi.Output<string>; readonly tags: InputTags },
  opts: pulumi.CustomResourceOptions,
): (consumer: IssuedConsumer, gateway: pulumi.Output<GatewayConnection> | undefined) => void {
  const clientByParameter = new Map<string, string>();
  const storeConnection = (
    client: string,
    parameterName: string,
    connection: pulumi.Output<EtcdConnection>,
  ): void => {
    const other = clientByParameter.get(parameterName);
    if (other !== undefined) {
      abortProgram(
        `${parameterName} would hold the connections of both ${other} and ${client}; choose a parameterName that does not end in .gateway`,
      );
    }
    clientByParameter.set(parameterName, client);
    new aws.ssm.Parameter(
      // Name the resource after the parameter, so that a renamed client takes it over in place.
      `${name}-connection-${parameterName}`,
      {
        name: parameterName,
        description: `etcd connection of ${client}`,
        type: "SecureString",
        keyId: cluster.keyArn,
        value: pulumi.jsonStringify(connection),
        tags: cluster.tags,
      },
      opts,
    );
  };
  return ({ name: client, options: { parameterName }, issued }, gateway) => {
    if (parameterName === undefined) return;
    storeConnection(client, parameterName, buildEtcdConnection(cluster, issued));
    // The gateway needs another certificate than gRPC, and a parameter's 4 KB do not hold both.
    if (gateway !== undefined) storeConnection(client, `${parameterName}.gateway`, gateway);
  };
}
