/** Manages the replication of buckets. */

import type {
  DeleteMarkerReplicationStatus,
  ReplicationRule,
  ReplicationRuleStatus,
  SseKmsEncryptedObjectsStatus,
} from "@aws-sdk/client-s3";

import { list, number, object, text, type InputsOf } from "../../shared/schema.ts";
import type { Values } from "../../shared/value.ts";
import { setting } from "./settings.ts";

const statusField = object({ status: text({ required: true }) });
const ruleFields = {
  id: text({ required: true }),
  priority: number({ required: true }),
  status: text({ required: true }),
  filter: object({ prefix: text({ required: true }) }, { required: true }),
  deleteMarkerReplication: object({ status: text({ required: true }) }, { required: true }),
  sourceSelectionCriteria: object({ sseKmsEncryptedObjects: statusField }),
  destination: object(
    {
      bucket: text({ required: true }),
      encryptionConfiguration: object({ replicaKmsKeyId: text({ required: true }) }),
    },
    { required: true },
  ),
} as const;

/** aws.s3.BucketReplicationConfig */
export const replication = setting({
  type: "aws:s3/bucketReplicationConfig:BucketReplicationConfig",
  fields: {
    role: text({ required: true }),
    rules: list(object(ruleFields), { required: true }),
  },
  missing: ["ReplicationConfigurationNotFoundError"],
  put: (s3, Bucket, { role, rules }) =>
    s3.putBucketReplication({
      Bucket,
      ReplicationConfiguration: { Role: role, Rules: rules.map(givenRule) },
    }),
  get: async (s3, Bucket) => {
    const { ReplicationConfiguration: found } = await s3.getBucketReplication({ Bucket });
    return { role: found?.Role, rules: (found?.Rules ?? []).map(toldRule) };
  },
  remove: (s3, Bucket) => s3.deleteBucketReplication({ Bucket }),
});

function givenRule(rule: InputsOf<typeof ruleFields>): ReplicationRule {
  const { sseKmsEncryptedObjects: encrypted } = rule.sourceSelectionCriteria ?? {};
  const { bucket, encryptionConfiguration } = rule.destination;
  return {
    ID: rule.id,
    Priority: rule.priority,
    Status: rule.status as ReplicationRuleStatus,
    Filter: { Prefix: rule.filter.prefix },
    DeleteMarkerReplication: {
      Status: rule.deleteMarkerReplication.status as DeleteMarkerReplicationStatus,
    },
    SourceSelectionCriteria: encrypted && {
      SseKmsEncryptedObjects: { Status: encrypted.status as SseKmsEncryptedObjectsStatus },
    },
    Destination: {
      Bucket: bucket,
      EncryptionConfiguration: encryptionConfiguration && {
        ReplicaKmsKeyID: encryptionConfiguration.replicaKmsKeyId,
      },
    },
  };
}

function toldRule(rule: ReplicationRule): Values {
  const encrypted = rule.SourceSelectionCriteria?.SseKmsEncryptedObjects?.Status;
  const replicaKmsKeyId = rule.Destination?.EncryptionConfiguration?.ReplicaKmsKeyID;
  return {
    id: rule.ID ?? "",
    priority: rule.Priority ?? 0,
    status: rule.Status ?? "",
    filter: { prefix: rule.Filter?.Prefix ?? "" },
    deleteMarkerReplication: { status: rule.DeleteMarkerReplication?.Status ?? "" },
    ...(encrypted && {
      sourceSelectionCriteria: { sseKmsEncryptedObjects: { status: encrypted } },
    }),
    destination: {
      bucket: rule.Destination?.Bucket ?? "",
      ...(replicaKmsKeyId && { encryptionConfiguration: { replicaKmsKeyId } }),
    },
  };
}
