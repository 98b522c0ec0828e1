/**
 * AWS clients, each loaded when first used, because the agent must stay small and EC2's client
 * alone takes 80 MiB. Every request has a time limit, and the SDK retries a failed one twice.
 */

import { Readable } from "node:stream";

import type { CloudWatchClient } from "@aws-sdk/client-cloudwatch";
import type { EC2Client } from "@aws-sdk/client-ec2";
import type { CompleteMultipartUploadRequest, S3Client } from "@aws-sdk/client-s3";
import type { SSMClient } from "@aws-sdk/client-ssm";

import { memoizeAsync } from "../os/memoize.ts";
import { fetchInstanceCredentials } from "./imds.ts";
import { retryWhileThrottled } from "./throttling.ts";
import { createDnsLookup } from "./dns.ts";
import { scaleTimeoutSeconds } from "../../../../components/contract/limits/dataTimeout.ts";

const awsClientDefaults = {
  credentials: fetchInstanceCredentials,
  maxAttempts: 3,
  requestHandler: {
    httpsAgent: { lookup: createDnsLookup(2000) },
    connectionTimeout: 2200,
    requestTimeout: 8000,
    throwOnRequestTimeout: true,
    // Catches a download that stalls half-way.
    socketTimeout: 20_000,
  },
};

/** Timeout for the transfer of one file to or from S3. */
export const computeTransferTimeoutMs = (bytes = 0): number =>
  1000 * scaleTimeoutSeconds(600, bytes, 1);

/**
 * Options for a put from memory. A chunk of the log shares a slow link with a backup's parts, and
 * would never arrive within the usual limit. A stalled connection still ends by `socketTimeout`.
 */
export function buildPutOptions(bytes: number): { readonly requestTimeout?: number } {
  const requestTimeout = Math.ceil(bytes / minPutBytesPerMs);
  return requestTimeout > awsClientDefaults.requestHandler.requestTimeout ? { requestTimeout } : {};
}

const minPutBytesPerMs = 64;

/** S3 may take minutes to assemble the parts of an upload before it answers. */
const multipartUploadTimeouts = { requestTimeout: 600_000, socketTimeout: 120_000 };

let isS3RetryEnabled = false;

/**
 * Makes every later S3 call of this process wait out throttling. This is for an operator's
 * commands: they make dozens of calls and, unlike the main loop's rounds, are not repeated. A
 * restore that fails half-way leaves the cluster stopped.
 */
export function enableS3ThrottleRetries(): void {
  isS3RetryEnabled = true;
}

/** Middleware for the `build` step. Without it, the SDK hashes the body for the signature. */
export function declarePayloadHash(value: string) {
  return <Call extends { readonly request: unknown }, Result>(next: (call: Call) => Result) =>
    (call: Call): Result => {
      (call.request as { headers: Record<string, string> }).headers["x-amz-content-sha256"] = value;
      return next(call);
    };
}

/** Creates the clients of one region. `uploads` is an S3 client with longer timeouts. */
export function createAwsClients(region: string): {
  readonly s3: () => Promise<S3Client>;
  readonly s3WithoutRetries: () => Promise<S3Client>;
  readonly uploads: () => Promise<S3Client>;
  readonly ec2: () => Promise<EC2Client>;
  readonly ssm: () => Promise<SSMClient>;
  readonly cloudWatch: () => Promise<CloudWatchClient>;
} {
  const s3 = (
    changes: Partial<typeof multipartUploadTimeouts>,
    maxAttempts = awsClientDefaults.maxAttempts,
  ): (() => Promise<S3Client>) =>
    memoizeAsync(async () => {
      const { S3Client } = await import("./sdk/s3.ts");
      const client = new S3Client({
        region,
        ...awsClientDefaults,
        maxAttempts,
        requestHandler: { ...awsClientDefaults.requestHandler, ...changes },
        // Only the checksums that S3 requires: TLS and our own hashes already protect the content.
        requestChecksumCalculation: "WHEN_REQUIRED",
        responseChecksumValidation: "WHEN_REQUIRED",
      });
      client.middlewareStack.add((next) => (call) => {
        // A request with a stream body cannot be retried, because the stream is consumed.
        const isStream = "Body" in call.input && call.input.Body instanceof Readable;
        return isS3RetryEnabled && !isStream ? retryWhileThrottled(() => next(call)) : next(call);
      });
      return client;
    });
  const completions = s3(multipartUploadTimeouts, 10);
  return {
    s3: s3({}),
    s3WithoutRetries: s3({}, 1),
    uploads: memoizeAsync(async () => {
      const { CompleteMultipartUploadCommand } = await import("./sdk/s3Upload.ts");
      // Many attempts, because one part that fails for good costs the whole upload.
      const client = await s3({ requestTimeout: 120_000 }, 10)();
      // Only the completion gets the long timeouts, so that a stalled part is soon sent again.
      client.middlewareStack.add((next, { commandName }) => async (call) => {
        if (commandName !== "CompleteMultipartUploadCommand") return next(call);
        const command = new CompleteMultipartUploadCommand(
          call.input as CompleteMultipartUploadRequest,
        );
        return { output: await (await completions()).send(command), response: undefined };
      });
      // The caller hashes the whole file, and reads it back, so the signature need not hash each part.
      client.middlewareStack.add(declarePayloadHash("UNSIGNED-PAYLOAD"), { step: "build" });
      return client;
    }),
    ec2: memoizeAsync(async () => {
      const { EC2Client } = await import("./sdk/ec2.ts");
      return new EC2Client({ region, ...awsClientDefaults });
    }),
    ssm: memoizeAsync(async () => {
      const { SSMClient } = await import("./sdk/ssm.ts");
      return new SSMClient({ region, ...awsClientDefaults });
    }),
    cloudWatch: memoizeAsync(async () => {
      const { CloudWatchClient } = await import("./sdk/cloudWatch.ts");
      return new CloudWatchClient({ region, ...awsClientDefaults });
    }),
  };
}

export type AwsClients = ReturnType<typeof createAwsClients>;
