/** Validates and stores S3 replication configurations, of which moto supports only a part. */

import { XMLParser } from "fast-xml-parser";
import { z } from "zod";
import type { HttpResponse, AwsApiCall } from "../call.ts";
import { AwsApiError } from "../errors.ts";
import { getBucketRegion, type MotoClients } from "../motoClients.ts";
import type { S3ReplicationEmulator, BucketReplicationConfig } from "../replication.ts";
import { validationRule, type ApiRulesByOperation } from "../rule.ts";

const ruleStatusSchema = z.enum(["Enabled", "Disabled"]);
const bucketArnPrefix = "arn:aws:s3:::";
const replicationConfigSchema = z.strictObject({
  Role: z.string(),
  Rule: z
    .array(
      z.strictObject({
        ID: z.string(),
        Priority: z.coerce.number(),
        Status: ruleStatusSchema,
        Filter: z.strictObject({ Prefix: z.string() }),
        DeleteMarkerReplication: z.strictObject({ Status: z.literal("Disabled") }),
        SourceSelectionCriteria: z
          .strictObject({ SseKmsEncryptedObjects: z.strictObject({ Status: ruleStatusSchema }) })
          .optional(),
        Destination: z.strictObject({
          Bucket: z.string().startsWith(bucketArnPrefix),
          EncryptionConfiguration: z.strictObject({ ReplicaKmsKeyID: z.string() }).optional(),
        }),
      }),
    )
    .min(1),
});

const replicationXmlParser = new XMLParser({
  parseTagValue: false,
  ignoreDeclaration: true,
  isArray: (name) => name === "Rule",
});

function invalidRequestError(message: string): AwsApiError {
  return new AwsApiError("InvalidRequest", message);
}

/** Parses a replication configuration, and refuses what AWS or the lab does not support. */
function parseReplicationConfig(xml: string): BucketReplicationConfig {
  const document = replicationXmlParser.parse(xml) as { ReplicationConfiguration?: unknown };
  const { data, error } = replicationConfigSchema.safeParse(document.ReplicationConfiguration);
  if (data === undefined) {
    throw new AwsApiError(
      "LabUnknownParameter",
      `The lab does not know this replication configuration: ${z.prettifyError(error)}`,
    );
  }
  if (new Set(data.Rule.map(({ Priority }) => Priority)).size < data.Rule.length) {
    throw invalidRequestError("Two rules have the same priority.");
  }
  const rules = data.Rule.map((rule) => {
    const isSelected = rule.SourceSelectionCriteria?.SseKmsEncryptedObjects.Status === "Enabled";
    const keyArn = rule.Destination.EncryptionConfiguration?.ReplicaKmsKeyID;
    if (isSelected && keyArn === undefined) {
      throw invalidRequestError(
        "ReplicaKmsKeyID must be specified if SseKmsEncryptedObjects tag is present.",
      );
    }
    if (!isSelected && keyArn !== undefined) {
      throw invalidRequestError(
        "SseKmsEncryptedObjects must be specified if EncryptionConfiguration is present.",
      );
    }
    const { Status, Priority: priority, Filter, Destination } = rule;
    const to = Destination.Bucket.slice(bucketArnPrefix.length);
    return { isEnabled: Status === "Enabled", prefix: Filter.Prefix, priority, to, keyArn };
  });
  return {
    roleName: data.Role.split("/").at(-1) ?? "",
    rules: rules.filter(({ isEnabled }) => isEnabled),
    xml,
  };
}

async function isVersioningEnabled(
  clients: MotoClients,
  region: string,
  Bucket: string,
): Promise<boolean> {
  return (await clients.s3(region).getBucketVersioning({ Bucket })).Status === "Enabled";
}

async function checkReplicationPrerequisites(
  { params, region }: AwsApiCall,
  { roleName, rules }: BucketReplicationConfig,
  clients: MotoClients,
): Promise<void> {
  if (!(await isVersioningEnabled(clients, region, params.text("Bucket") ?? ""))) {
    throw invalidRequestError(
      "Versioning must be 'Enabled' on the bucket to apply a replication configuration",
    );
  }
  for (const to of new Set(rules.map((rule) => rule.to))) {
    const targetRegion = await getBucketRegion(clients, to).catch(() => {
      throw invalidRequestError("Destination bucket must exist.");
    });
    if (!(await isVersioningEnabled(clients, targetRegion, to))) {
      throw invalidRequestError("Destination bucket must have versioning enabled.");
    }
  }
  await clients
    .iam()
    .getRole({ RoleName: roleName })
    .catch(() => {
      throw invalidRequestError(`There is no role ${roleName}.`);
    });
}

const getBucketParam = ({ params }: AwsApiCall): string => params.text("Bucket") ?? "";
const buildS3Response = (code: number, xml = ""): HttpResponse => ({
  status: code,
  headers: { "content-type": "application/xml" },
  body: Buffer.from(xml),
});

export function createReplicationApiRules({
  configurations,
  statuses,
}: S3ReplicationEmulator): ApiRulesByOperation {
  return {
    "s3:PutBucketReplication": {
      instead: async (call, { clients }) => {
        const configuration = parseReplicationConfig(call.request.body.toString());
        await checkReplicationPrerequisites(call, configuration, clients);
        configurations.set(getBucketParam(call), configuration);
        return buildS3Response(200);
      },
    },
    "s3:GetBucketReplication": {
      instead: (call) => {
        const configuration = configurations.get(getBucketParam(call));
        if (configuration !== undefined) return buildS3Response(200, configuration.xml);
        throw new AwsApiError(
          "ReplicationConfigurationNotFoundError",
          "The replication configuration was not found",
          404,
        );
      },
    },
    "s3:HeadObject": {
      after: (response, call) => {
        const status = statuses.get(`${getBucketParam(call)}/${call.params.text("Key") ?? ""}`);
        if (status === undefined || response.status !== 200) return response;
        return {
          ...response,
          headers: { ...response.headers, "x-amz-replication-status": status },
        };
      },
    },
    "s3:DeleteBucketReplication": {
      instead: (call) => {
        configurations.delete(getBucketParam(call));
        return buildS3Response(204);
      },
    },
    "s3:DeleteBucket": {
      after: (response, call) => {
        configurations.delete(getBucketParam(call));
        return response;
      },
    },
    "s3:PutBucketVersioning": validationRule((call) => {
      const isOn = call.request.body.toString().includes("<Status>Enabled</Status>");
      if (isOn || !configurations.has(getBucketParam(call))) return;
      throw new AwsApiError(
        "InvalidBucketState",
        "A replication configuration is present on this bucket, so you cannot change the versioning state. To change the versioning state, first delete the replication configuration.",
        409,
      );
    }),
  };
}
