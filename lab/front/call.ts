/** Types for the requests, callers and responses of the lab's AWS API. */

import type { IncomingHttpHeaders } from "node:http";
import type { Readable } from "node:stream";
import { labAccountId } from "../paths.ts";
import type { ApiCallParams } from "./params.ts";

/** The wire format of an AWS service's requests and responses. */
export type AwsProtocol = "ec2" | "query" | "json" | "s3" | "rest-xml";

/** The protocol of each AWS service that the lab supports, by the service's signing name. */
export const protocolByService = {
  ec2: "ec2",
  autoscaling: "query",
  elasticloadbalancing: "query",
  iam: "query",
  sts: "query",
  monitoring: "json",
  sns: "query",
  kms: "json",
  ssm: "json",
  s3: "s3",
  route53: "rest-xml",
  servicequotas: "json",
} as const satisfies Record<string, AwsProtocol>;

/** An AWS service's name in the credential scope of a SigV4 signature. */
export type AwsServiceName = keyof typeof protocolByService;

export function isSupportedService(name: string): name is AwsServiceName {
  return Object.hasOwn(protocolByService, name);
}

/** An HTTP request as it arrived, with its whole body read. */
export interface RawHttpRequest {
  readonly method: string;
  /** Path and query exactly as sent, because the signature covers them. */
  readonly target: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** Whether the request came through the machines' router, not over the host's loopback. */
  readonly fromMachine: boolean;
  /** The calling machine's address, if the request came through the router. */
  readonly sourceAddress?: string;
  /** The calling machine's VPC, if the request came through the router. */
  readonly sourceVpc?: string;
}

/** Whether Pulumi's provider `aws` sent a request. */
export function isProviderRequest({ headers }: RawHttpRequest): boolean {
  return headers["user-agent"]?.includes("terraform-provider-aws") === true;
}

/** The identity that signed a request. */
export type AwsCaller =
  | { readonly kind: "admin"; readonly by?: "official provider" }
  | {
      readonly kind: "role";
      readonly roleName: string;
      readonly instanceId: string;
      readonly region: string;
    }
  /** An AWS service that acts for the account: Auto Scaling, when it launches or terminates. */
  | { readonly kind: "service"; readonly name: string };

/** A parsed request: the caller, the service, and the operation. */
export interface AwsApiCall {
  readonly caller: AwsCaller;
  /** When the caller's credentials were issued, if they are temporary. */
  readonly tokenIssuedAt?: Date | undefined;
  readonly service: AwsServiceName;
  readonly region: string;
  readonly operation: string;
  readonly params: ApiCallParams;
  readonly request: RawHttpRequest;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[]>>;
  readonly body: Buffer;
  /** The body as a stream, for objects that may be large; `body` is empty then. */
  readonly stream?: Readable;
}

/** A caller's ARN, as policies and errors name it. */
export function formatCallerArn(caller: AwsCaller): string {
  switch (caller.kind) {
    case "admin":
      return `arn:aws:iam::${labAccountId}:user/lab-admin`;
    case "role":
      return `arn:aws:sts::${labAccountId}:assumed-role/${caller.roleName}/${caller.instanceId}`;
    case "service":
      return `arn:aws:sts::${labAccountId}:assumed-role/AWSServiceRoleForAutoScaling/AutoScaling`;
  }
}
