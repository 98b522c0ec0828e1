/** Pulumi's provider `aws`, as a wrapper of terraform-provider-aws that reaches only the lab. */

import awsPackage from "@pulumi/aws/package.json" with { type: "json" };

import { labAdminCredentials, labApiEndpoint } from "../../paths.ts";
import { ProviderUserError } from "../shared/errors.ts";
import {
  booleanField,
  listField,
  mapField,
  numberField,
  objectField,
  stringField,
} from "../shared/schema.ts";
import type { BridgedProviderDefinition } from "../terraform/definition.ts";

/**
 * Settings passed on to the Terraform provider. Settings that could point it away from the lab,
 * such as `endpoints` or `assumeRoles`, are rejected.
 */
const forwardedProviderSettings = {
  region: stringField({ replaces: true }),
  allowedAccountIds: listField(stringField()),
  forbiddenAccountIds: listField(stringField()),
  defaultTags: objectField({ tags: mapField(stringField()) }),
  ignoreTags: objectField({
    keys: listField(stringField()),
    keyPrefixes: listField(stringField()),
  }),
  maxRetries: numberField(),
  retryMode: stringField(),
  skipCredentialsValidation: booleanField(),
  skipRegionValidation: booleanField(),
  skipRequestingAccountId: booleanField(),
} as const;

/** Settings for accessing a real account. A program may set them, but the lab ignores them. */
const ignoredProviderSettings = {
  accessKey: stringField(),
  secretKey: stringField(),
  token: stringField(),
  profile: stringField(),
  skipMetadataApiCheck: booleanField(),
  s3UsePathStyle: booleanField(),
} as const;

/** This provider must never reach the real AWS, whatever the shell's environment says. */
function requireLoopbackEndpoint(): string {
  const endpoint = process.env["AWS_ENDPOINT_URL"] ?? labApiEndpoint;
  if (!/^(127\.\d+\.\d+\.\d+|localhost|\[::1\])$/.test(new URL(endpoint).hostname)) {
    throw new ProviderUserError(
      `the lab's aws provider calls a lab on this machine only, but AWS_ENDPOINT_URL is ${endpoint}`,
    );
  }
  return endpoint;
}

export const awsProviderDefinition: BridgedProviderDefinition = {
  name: "aws",
  version: awsPackage.version,
  conda: {
    version: "6.46.0",
    sha256: "63a69da2df254f8d5c4ce76162ad9b1f56f065877875d35cf95828fa5e6af7a7",
  },
  overrides: {
    "aws:cloudwatch/metricAlarm:MetricAlarm": { renames: { alarm_name: "name" } },
    "aws:ec2/keyPair:KeyPair": { autoname: { field: "keyName" } },
    "aws:ec2/routeTableAssociation:RouteTableAssociation": { deleteBeforeReplace: true },
    "aws:iam/role:Role": { autoname: { maxLength: 64 } },
    "aws:kms/alias:Alias": { autoname: { prefix: "alias/" } },
    "aws:lb/loadBalancer:LoadBalancer": { name: "aws_lb", autoname: { maxLength: 32 } },
    "aws:lb/targetGroup:TargetGroup": { autoname: { maxLength: 32 } },
    "aws:route53/record:Record": { deleteBeforeReplace: true },
    "aws:s3/bucket:Bucket": { autoname: { field: "bucket", maxLength: 63, lowerCase: true } },
    "aws:s3/bucketObjectv2:BucketObjectv2": { name: "aws_s3_object" },
    "aws:s3/bucketReplicationConfig:BucketReplicationConfig": {
      name: "aws_s3_bucket_replication_configuration",
    },
    "aws:sns/topicSubscription:TopicSubscription": { renames: { topic_arn: "topic" } },
  },
  config: { ...forwardedProviderSettings, ...ignoredProviderSettings },
  launch(config) {
    const { env } = process;
    const endpoint = requireLoopbackEndpoint();
    const region = config["region"] ?? env["AWS_REGION"] ?? env["AWS_DEFAULT_REGION"] ?? "";
    if (region === "") {
      throw new ProviderUserError(
        "no region: set aws:region in the stack's configuration, or AWS_REGION",
      );
    }
    return {
      settings: {
        // With the provider's default of 25 retries, a call to a stopped lab would block for an
        // hour.
        maxRetries: Number(env["AWS_MAX_ATTEMPTS"] ?? (env["WEATHER"] ? 25 : 3)),
        ...Object.fromEntries(
          Object.entries(config).filter(([name]) => name in forwardedProviderSettings),
        ),
        region,
        skipMetadataApiCheck: true,
        s3UsePathStyle: true,
      },
      environment: {
        AWS_ACCESS_KEY_ID: env["AWS_ACCESS_KEY_ID"] ?? labAdminCredentials.accessKeyId,
        AWS_SECRET_ACCESS_KEY: env["AWS_SECRET_ACCESS_KEY"] ?? labAdminCredentials.secretAccessKey,
        // The administrator has no session: a token beside that key is left from a real account.
        AWS_SESSION_TOKEN:
          env["AWS_ACCESS_KEY_ID"]?.startsWith("ASIA") === true
            ? (env["AWS_SESSION_TOKEN"] ?? "")
            : "",
        AWS_EC2_METADATA_DISABLED: "true",
        AWS_ENDPOINT_URL: endpoint,
        // Proxy every other host to the lab too: S3 Control prefixes the host name with the account
        // id.
        HTTP_PROXY: endpoint,
        HTTPS_PROXY: endpoint,
        // Replay mode skips the waiters' delays. lab/front/pacing.ts keeps the provider from busy
        // polling.
        VCR_MODE: "REPLAY_ONLY",
        VCR_PATH: "/nonexistent",
        TF_LOG_AWS_BASE: "OFF",
        TF_LOG_PROVIDER_AWS: "OFF",
      },
    };
  },
};
