/** The provider's configuration and AWS clients. */

import type { AutoScaling } from "@aws-sdk/client-auto-scaling";
import type { CloudWatch } from "@aws-sdk/client-cloudwatch";
import type { EC2 } from "@aws-sdk/client-ec2";
import type { ElasticLoadBalancingV2 } from "@aws-sdk/client-elastic-load-balancing-v2";
import type { IAM } from "@aws-sdk/client-iam";
import type { KMS } from "@aws-sdk/client-kms";
import type { Route53 } from "@aws-sdk/client-route-53";
import type { S3 } from "@aws-sdk/client-s3";
import type { SNS } from "@aws-sdk/client-sns";
import type { SSM } from "@aws-sdk/client-ssm";

import { accountId, adminCredentials, frontEndpoint } from "../../paths.ts";
import { UserError } from "../shared/errors.ts";
import { list, map, object, text, type InputsOf } from "../shared/schema.ts";
import { flag, number } from "../shared/schema.ts";
import type { Values } from "../shared/value.ts";

/** The provider's settings that matter here. Those that only tune access to the real AWS are accepted and ignored. */
export const configFields = {
  region: text({ replaces: true }),
  accessKey: text(),
  secretKey: text(),
  token: text(),
  profile: text(),
  allowedAccountIds: list(text()),
  forbiddenAccountIds: list(text()),
  defaultTags: object({ tags: map(text()) }),
  maxRetries: number(),
  retryMode: text(),
  skipCredentialsValidation: flag(),
  skipMetadataApiCheck: flag(),
  skipRegionValidation: flag(),
  skipRequestingAccountId: flag(),
  s3UsePathStyle: flag(),
} as const;

/** What the resources work with. */
export interface Aws {
  readonly region: string;
  readonly accountId: string;
  readonly partition: string;
  readonly defaultTags: Readonly<Record<string, string>>;
  readonly endpoint: string;
  readonly ec2: EC2;
  readonly autoscaling: AutoScaling;
  readonly balancing: ElasticLoadBalancingV2;
  readonly cloudWatch: CloudWatch;
  readonly iam: IAM;
  readonly kms: KMS;
  readonly route53: Route53;
  readonly s3: S3;
  readonly sns: SNS;
  readonly ssm: SSM;
  /** The same for another region. */
  readonly at: (region: string) => Aws;
}

/** Prepares the clients. Calls nothing: a preview of a new stack works without a lab. */
export function configure(values: Values): Aws {
  const config = values as InputsOf<typeof configFields>;
  checkAccount(config);
  const region = config.region ?? process.env["AWS_REGION"] ?? process.env["AWS_DEFAULT_REGION"];
  if (region === undefined || region === "") {
    throw new UserError("no region: set aws:region in the stack's configuration, or AWS_REGION");
  }
  return clientsIn(region, config.defaultTags?.tags ?? {}, new Map());
}

/** The clients for one region; `made` has those of all regions so far. */
function clientsIn(region: string, defaultTags: Aws["defaultTags"], made: Map<string, Aws>): Aws {
  const endpoint = labEndpoint();
  const options = {
    region,
    endpoint,
    credentials: {
      accessKeyId: process.env["AWS_ACCESS_KEY_ID"] ?? adminCredentials.accessKeyId,
      secretAccessKey: process.env["AWS_SECRET_ACCESS_KEY"] ?? adminCredentials.secretAccessKey,
    },
    // The real provider retries 25 times unless this is set; here that would mean minutes of waiting for a lab that has ended.
    maxAttempts: Number(process.env["AWS_MAX_ATTEMPTS"] ?? (process.env["WEATHER"] ? 25 : 3)),
  };
  const aws: Aws = {
    region,
    accountId,
    partition: "aws",
    defaultTags,
    endpoint,
    ec2: lazy(async () => new (await import("@aws-sdk/client-ec2")).EC2(options)),
    autoscaling: lazy(
      async () => new (await import("@aws-sdk/client-auto-scaling")).AutoScaling(options),
    ),
    balancing: lazy(async () => {
      const module = await import("@aws-sdk/client-elastic-load-balancing-v2");
      return new module.ElasticLoadBalancingV2(options);
    }),
    cloudWatch: lazy(
      async () => new (await import("@aws-sdk/client-cloudwatch")).CloudWatch(options),
    ),
    iam: lazy(async () => new (await import("@aws-sdk/client-iam")).IAM(options)),
    kms: lazy(async () => new (await import("@aws-sdk/client-kms")).KMS(options)),
    route53: lazy(async () => new (await import("@aws-sdk/client-route-53")).Route53(options)),
    s3: lazy(async () => {
      const { S3 } = await import("@aws-sdk/client-s3");
      const checksums = { requestChecksumCalculation: "WHEN_REQUIRED" } as const;
      return new S3({ ...options, forcePathStyle: true, ...checksums });
    }),
    sns: lazy(async () => new (await import("@aws-sdk/client-sns")).SNS(options)),
    ssm: lazy(async () => new (await import("@aws-sdk/client-ssm")).SSM(options)),
    at: (other) => made.get(other) ?? clientsIn(other, defaultTags, made),
  };
  made.set(region, aws);
  return aws;
}

/** This provider must never reach the real AWS, whatever the shell's environment says. */
function labEndpoint(): string {
  const endpoint = process.env["AWS_ENDPOINT_URL"] ?? frontEndpoint;
  const { hostname } = new URL(endpoint);
  if (!/^(127\.\d+\.\d+\.\d+|localhost|\[::1\])$/.test(hostname)) {
    throw new UserError(
      `the lab's aws provider calls a lab on this machine only, but AWS_ENDPOINT_URL is ${endpoint}`,
    );
  }
  return endpoint;
}

function checkAccount(config: InputsOf<typeof configFields>): void {
  const { allowedAccountIds = [], forbiddenAccountIds = [] } = config;
  const allowed = allowedAccountIds.length === 0 || allowedAccountIds.includes(accountId);
  if (!allowed || forbiddenAccountIds.includes(accountId)) {
    throw new UserError(`AWS account ID not allowed: ${accountId}`);
  }
}

/** A client that is loaded by its first call, so that a preview costs no memory for any. */
function lazy<Client extends object>(load: () => Promise<Client>): Client {
  let loaded: Promise<Client> | undefined;
  return new Proxy({} as Client, {
    get:
      (_client, operation) =>
      async (request: unknown): Promise<unknown> => {
        const client = (await (loaded ??= load())) as Record<
          string | symbol,
          (request: unknown) => Promise<unknown>
        >;
        return client[operation]?.(request);
      },
  });
}

/** `arn:aws:ec2:eu-central-1:123456789012:vpc/vpc-…` */
export function arn(aws: Aws, service: string, resource: string): string {
  return `arn:${aws.partition}:${service}:${aws.region}:${aws.accountId}:${resource}`;
}
