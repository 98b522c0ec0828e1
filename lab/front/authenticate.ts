/** Identifies a request's caller, service and operation. */

import {
  isSupportedService,
  protocolByService,
  type AwsApiCall,
  type AwsProtocol,
  type RawHttpRequest,
} from "./call.ts";
import { decodeCborRequest, isCborRequest } from "./cbor.ts";
import type { AwsCredentialStore } from "./credentials.ts";
import { AwsApiError, buildAuthenticationError } from "./errors.ts";
import { ApiCallParams } from "./params.ts";
import { parseRoute53Request } from "./route53Operation.ts";
import { parseS3Request } from "./s3Operation.ts";
import { getRequestHeader, parseSigV4Fields, findSignatureProblem } from "./signature.ts";

/** An error that carries its own protocol, for requests that are refused before they are parsed. */
export class EarlyRejection extends Error {
  readonly protocol: AwsProtocol;
  readonly reason: AwsApiError;

  constructor(protocol: AwsProtocol, reason: AwsApiError) {
    super(reason.message);
    this.protocol = protocol;
    this.reason = reason;
  }
}

function parseOperationAndParams(
  service: AwsApiCall["service"],
  request: RawHttpRequest,
): { operation: string; params: ApiCallParams } {
  switch (protocolByService[service]) {
    case "s3":
      return parseS3Request(request);
    case "rest-xml":
      return parseRoute53Request(request);
    case "json": {
      const target = getRequestHeader(request, "x-amz-target") ?? "";
      const document: unknown =
        request.body.length === 0 ? {} : JSON.parse(request.body.toString());
      return {
        operation: target.slice(target.indexOf(".") + 1),
        params: ApiCallParams.fromJson(document),
      };
    }
    case "ec2":
    case "query": {
      const { target, method } = request;
      const query = target.includes("?") ? target.slice(target.indexOf("?") + 1) : "";
      const params = ApiCallParams.fromForm(method === "GET" ? query : request.body.toString());
      return { operation: params.text("Action") ?? "", params };
    }
  }
}

/**
 * Verifies a request's signature, and parses its caller, service and operation. Throws an
 * `EarlyRejection` with the service's own error code.
 */
export function authenticateRequest(
  request: RawHttpRequest,
  credentials: AwsCredentialStore,
  now = new Date(),
): AwsApiCall {
  const signature = parseSigV4Fields(request);
  if (signature === undefined) {
    throw new EarlyRejection(
      "s3",
      buildAuthenticationError("s3", "unsigned", "The request is not signed (SigV4)."),
    );
  }
  const { service, region, accessKeyId } = signature;
  if (!isSupportedService(service)) {
    throw new EarlyRejection(
      getRequestHeader(request, "x-amz-target") === undefined ? "query" : "json",
      new AwsApiError(
        "LabUnknownService",
        `The lab has no service "${service}" (lab/front/call.ts).`,
        400,
      ),
    );
  }
  const protocol = protocolByService[service];
  const refuse = (
    problem: Parameters<typeof buildAuthenticationError>[1],
    detail: string,
  ): never => {
    throw new EarlyRejection(protocol, buildAuthenticationError(protocol, problem, detail));
  };
  const known = credentials.find(accessKeyId);
  if (known === undefined) {
    return refuse(
      "unknownKey",
      protocol === "ec2"
        ? "AWS was not able to validate the provided access credentials"
        : "The security token included in the request is invalid.",
    );
  }
  if (known.sessionToken !== signature.sessionToken) {
    return refuse("unknownKey", "The security token included in the request is invalid.");
  }
  if (known.expiration !== undefined && known.expiration <= now) {
    return refuse("expired", "The security token included in the request is expired");
  }
  const problem = findSignatureProblem(request, signature, known.secretAccessKey, now);
  if (problem === "expired") return refuse("expired", "Request has expired");
  if (problem === "badSignature") {
    return refuse(
      "badSignature",
      "The request signature we calculated does not match the signature you provided. Check your AWS Secret Access Key and signing method.",
    );
  }
  const plain = isCborRequest(request) ? decodeCborRequest(request) : request;
  return {
    caller: known.caller,
    tokenIssuedAt: known.issuedAt,
    service,
    region,
    request: plain,
    ...parseOperationAndParams(service, plain),
  };
}
