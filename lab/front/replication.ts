/** Emulates S3 replication: copies new objects after a delay, if the replication role may. */

import { CopyObjectCommand } from "@aws-sdk/client-s3";
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "../host/errorMessage.ts";
import { labAccountId } from "../paths.ts";
import type { HttpResponse, AwsApiCall } from "./call.ts";
import type { IamAuthorizer } from "./iam/authorize.ts";
import { evaluatePolicy } from "./iam/evaluate.ts";
import type { IamPolicyCache } from "./iam/policies.ts";
import { buildKmsPermission, type RequiredPermission } from "./iam/requiredPermissions.ts";
import { ApiCallParams } from "./params.ts";
import { createHeaderMiddleware, getBucketRegion, type MotoClients } from "./motoClients.ts";
import { checkKeyUsable } from "./rules/keyStates.ts";
import type { ApiFaultInjector } from "./weather.ts";

export interface S3ReplicationRule {
  readonly prefix: string;
  readonly priority: number;
  /** The name of the destination bucket. */
  readonly to: string;
  /** The KMS key for replicas. Without a key, KMS-encrypted objects are not replicated. */
  readonly keyArn: string | undefined;
}

export interface BucketReplicationConfig {
  readonly roleName: string;
  /** The replication rules that are enabled. */
  readonly rules: readonly S3ReplicationRule[];
  /** The configuration's original XML, which GetBucketReplication returns. */
  readonly xml: string;
}

interface ObjectReplicationJob extends S3ReplicationRule {
  readonly roleName: string;
  readonly bucket: string;
  readonly region: string;
  readonly key: string;
  readonly version: string | undefined;
  /** Whether only the object's tags have changed. */
  readonly tagsOnly: boolean;
}

const objectCreatingOperations = ["PutObject", "CopyObject", "CompleteMultipartUpload"];
const objectTaggingOperations = ["PutObjectTagging", "DeleteObjectTagging"];

/** Replicates the objects of buckets that have a replication configuration. */
export class S3ReplicationEmulator {
  /** Replication configurations by source bucket. */
  readonly configurations = new Map<string, BucketReplicationConfig>();
  /** The replication status of each object's newest version, by `<bucket>/<key>`. */
  readonly statuses = new Map<string, "PENDING" | "COMPLETED" | "FAILED">();
  private readonly copyQueues = new Map<string, Promise<void>>();
  private readonly parts: {
    readonly clients: MotoClients;
    readonly policies: IamPolicyCache;
    readonly authorizer: IamAuthorizer;
    readonly weather: ApiFaultInjector;
    readonly log: (line: string) => void;
  };

  constructor(parts: S3ReplicationEmulator["parts"]) {
    this.parts = parts;
  }

  /** Queues the replication of a stored object. Versions of one object are copied in order. */
  enqueue({ service, operation, region, params }: AwsApiCall, { headers }: HttpResponse): void {
    const tagsOnly = objectTaggingOperations.includes(operation);
    if (service !== "s3" || !(tagsOnly || objectCreatingOperations.includes(operation))) return;
    const [bucket = "", key = ""] = [params.text("Bucket"), params.text("Key")];
    const { roleName, rules = [] } = this.configurations.get(bucket) ?? {};
    // For each destination, the matching rule with the highest priority applies.
    const matching = rules
      .filter(({ prefix }) => key.startsWith(prefix))
      .toSorted((one, other) => one.priority - other.priority);
    const chosen = [...new Map(matching.map((rule) => [rule.to, rule])).values()];
    if (roleName === undefined || chosen.length === 0) return;
    const version = tagsOnly ? params.text("versionId") : headers["x-amz-version-id"]?.toString();
    const place = `${bucket}/${key}`;
    const setStatus = (status: "PENDING" | "COMPLETED" | "FAILED"): void => {
      if (!tagsOnly) this.statuses.set(place, status);
    };
    setStatus("PENDING");
    const turn = (this.copyQueues.get(place) ?? Promise.resolve())
      .then(async () => {
        const copies = chosen.map((rule) =>
          this.copy({ ...rule, roleName, bucket, region, key, version, tagsOnly }).then(
            () => true,
            (error: unknown) => {
              this.parts.log(`S3 did not copy ${place} to ${rule.to}: ${errorMessage(error)}`);
              return false;
            },
          ),
        );
        setStatus((await Promise.all(copies)).includes(false) ? "FAILED" : "COMPLETED");
      })
      .finally(() => {
        if (this.copyQueues.get(place) === turn) this.copyQueues.delete(place);
      });
    this.copyQueues.set(place, turn);
  }

  private async copy(job: ObjectReplicationJob): Promise<void> {
    const { clients, policies, weather } = this.parts;
    const { bucket, region, key, version, to, keyArn } = job;
    await sleep(weather.copyDelayMs(`${key} ${version}`), undefined, { ref: false });
    const original = { Bucket: bucket, Key: key, VersionId: version };
    const found = await clients.s3(region).headObject(original);
    const isEncrypted = found.ServerSideEncryption === "aws:kms";
    if (isEncrypted && keyArn === undefined) {
      throw new Error(
        "it is encrypted with a key of KMS, and the rule does not select such objects",
      );
    }
    const target = await getBucketRegion(clients, to);
    await this.check(job, target, isEncrypted ? found.SSEKMSKeyId : undefined);
    const s3 = clients.s3(target);
    if (job.tagsOnly) {
      const { TagSet } = await clients.s3(region).getObjectTagging(original);
      const copy = { Bucket: to, Key: key, VersionId: found.VersionId };
      await s3.putObjectTagging({ ...copy, Tagging: { TagSet } }).catch((error: unknown) => {
        // An object that was stored before the replication rule existed has no replica to tag.
        if (!(error instanceof Error && /^NoSuch(Key|Version)$/.test(error.name))) throw error;
      });
      return;
    }
    if (isEncrypted) {
      await checkKeyUsable(policies, { service: "s3", region }, found.SSEKMSKeyId);
      await checkKeyUsable(policies, { service: "s3", region: target }, keyArn);
    }
    const from = [bucket, ...key.split("/")].map(encodeURIComponent).join("/");
    const command = new CopyObjectCommand({
      Bucket: to,
      Key: key,
      CopySource: `${from}?versionId=${found.VersionId}`,
      ...(isEncrypted ? { ServerSideEncryption: "aws:kms", SSEKMSKeyId: keyArn } : {}),
    });
    // moto wants a checksum header for a bucket with Object Lock, and does not read it.
    for (const name of ["x-lab-replica", "content-md5"])
      command.middlewareStack.add(createHeaderMiddleware(name), { step: "build", name });
    await s3.send(command);
  }

  /**
   * Throws unless S3 may assume the role, and the role may read the source and write the replica.
   */
  private async check(
    job: ObjectReplicationJob,
    target: string,
    originalKey: string | undefined,
  ): Promise<void> {
    const { roleName, bucket, key, to, region } = job;
    const trust = await this.parts.policies.getTrustPolicy(roleName);
    const s3Statements = trust.filter(({ principals = [] }) =>
      principals.includes("service:s3.amazonaws.com"),
    );
    const context = {
      "aws:sourceaccount": [labAccountId],
      "aws:sourcearn": [`arn:aws:s3:::${bucket}`],
    };
    if (
      evaluatePolicy(s3Statements, { action: "sts:AssumeRole", resource: roleName, context }) !==
      "allow"
    ) {
      throw new Error(`the role ${roleName} does not let S3 assume it`);
    }
    const on = (resource: string, ...actions: readonly string[]): RequiredPermission[] =>
      actions.map((action) => ({
        action: `s3:${action}`,
        resource: `arn:aws:s3:::${resource}`,
        context: {},
      }));
    const keyNeeds = (place: string, keyId: string | undefined, ...actions: readonly string[]) =>
      keyId === undefined
        ? []
        : actions.map((action) =>
            buildKmsPermission({ region: place }, `kms:${action}`, keyId, "s3"),
          );
    const copyKey = originalKey === undefined ? undefined : job.keyArn;
    await this.parts.authorizer.checkPermissions(buildReplicationCall(roleName, region, bucket), [
      ...on(bucket, "GetReplicationConfiguration", "ListBucket"),
      ...on(`${bucket}/${key}`, "GetObjectVersionForReplication", "GetObjectVersionAcl"),
      ...on(`${bucket}/${key}`, "GetObjectVersionTagging"),
      ...keyNeeds(region, originalKey, "Decrypt"),
    ]);
    await this.parts.authorizer.checkPermissions(buildReplicationCall(roleName, target, to), [
      ...on(`${to}/${key}`, "ReplicateObject", "ReplicateTags"),
      // The KMS permissions that AWS documents for replicas, plus those that users report needing.
      ...keyNeeds(target, copyKey, "Encrypt", "Decrypt", "GenerateDataKey"),
    ]);
  }
}

/** Builds the call that S3 itself makes on a bucket under the replication role, for authorising. */
function buildReplicationCall(roleName: string, region: string, bucket: string): AwsApiCall {
  return {
    caller: { kind: "role", roleName, instanceId: "s3-replication", region },
    service: "s3",
    region,
    operation: "ReplicateObject",
    params: ApiCallParams.fromJson({ Bucket: bucket }),
    request: { method: "", target: "", headers: {}, body: Buffer.alloc(0), fromMachine: false },
  };
}
