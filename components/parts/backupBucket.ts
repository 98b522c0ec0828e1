/** The `BackupBucket` component: an encrypted, versioned S3 bucket, standalone or in a cluster. */

import * as pulumi from "@pulumi/pulumi";

import type { AwsAccountInfo } from "../assembly/context.ts";
import { createKmsKey } from "../assembly/foundation.ts";
import * as aws from "../engine/aws.ts";
import { requireMockedValue } from "../engine/mockedValues.ts";
import { AwsInventory } from "../guards/inventory.ts";
import { ReplacementGuard } from "../guards/replacements.ts";
import { pickSettings } from "../plan/settings/entry.ts";
import { settingsTable } from "../plan/settings/table.ts";
import { BucketResources } from "../resources/backupBucket.ts";
import { buildExtraTags } from "../resources/tags.ts";
import type { PartClusterInputs } from "./clusterInputs.ts";
import {
  validatePartArgs,
  isStandalone,
  createStandaloneContext,
  checkResolvedTags,
  type PartInternals,
  type StandalonePartContext,
} from "./context.ts";
import { protectPart } from "../assembly/protection.ts";

/** The arguments of a BackupBucket. */
export interface BackupBucketArgs {
  /**
   * The bucket is named `<clusterName>-<account>-<region>`. Defaults to the component's name. It
   * cannot change.
   */
  clusterName?: string | undefined;
  /** Region of the AWS provider in use. Defaults to `aws:region`. It cannot change. */
  region?: string | undefined;
  /** ARN of an existing KMS key. By default one is created. It cannot change. */
  kmsKeyArn?: pulumi.Input<string> | undefined;
  /**
   * Age in days at which backups that are tagged for expiry are deleted, 1 to 3650. Defaults to 30.
   */
  keepDays?: number | undefined;
  /** Keep bucket and key when the stack is destroyed. Defaults to true. */
  deletionProtection?: boolean | undefined;
  /** Tags for the bucket and its key, in addition to the cluster's name tag. Defaults to none. */
  tags?: Record<string, pulumi.Input<string>> | undefined;
  /** Tags for every object that a node group stores, at most 9. Defaults to none. */
  objectTags?: Record<string, string> | undefined;
}

const bucketSettings = {
  ...pickSettings(settingsTable, [
    "clusterName",
    "region",
    "kmsKeyArn",
    "deletionProtection",
    "tags",
    "objectTags",
  ]),
  ...pickSettings(settingsTable.backup.fields, ["keepDays"]),
};

/**
 * The internals of each `BackupBucket`, for the node group that uses it.
 * @internal
 */
export const bucketInternals = new WeakMap<BackupBucket, PartInternals<BucketResources>>();

/** A versioned, KMS-encrypted bucket for backups. It blocks public access and requires TLS. */
export class BackupBucket extends pulumi.ComponentResource {
  /** Name of the bucket. It resolves once all access rules are in place. */
  readonly bucketName: pulumi.Output<string>;
  /** ARN of the bucket. */
  readonly bucketArn: pulumi.Output<string>;
  /** ARN of the bucket's KMS key, which a node group also uses to encrypt disks and secrets. */
  readonly kmsKeyArn: pulumi.Output<string>;

  constructor(
    name: string,
    args: BackupBucketArgs = {},
    opts?: pulumi.ComponentResourceOptions,
    /** @internal Passed by the enclosing `EtcdCluster`, which has validated the settings. */
    cluster?: PartClusterInputs,
  ) {
    const replacements = new ReplacementGuard();
    super("etcd-cluster:index:BackupBucket", name, {}, replacements.attachTo(opts));
    const context = cluster?.context ?? createStandaloneBucketContext(this, name, args);
    const { options, names, tags, allowed, defaultTags } = context;
    // Only a standalone bucket creates the KMS key; an `EtcdCluster` passes in its own.
    const keyArn = isStandalone(context)
      ? createKmsKey(name, context, { parent: this, dependsOn: allowed })
      : pulumi.output(args.kmsKeyArn ?? "");
    const resources = new BucketResources(
      name,
      {
        bucketName: context.accountId.apply(names.bucket),
        owner: { cluster: options.clusterName, region: options.region },
        keyArn,
        keepDays: options.backup.keepDays,
        deletionProtection: options.deletionProtection,
        tags,
        object: buildExtraTags(tags, options.objectTags, defaultTags, keyArn).object,
      },
      this,
    );
    bucketInternals.set(this, { resources, context, replacements });
    this.bucketName = resources.bucketName;
    this.bucketArn = resources.bucketArn;
    this.kmsKeyArn = keyArn;
    const outputs = { bucketName: this.bucketName, bucketArn: this.bucketArn };
    this.registerOutputs(outputs);
    if (!isStandalone(context)) return;
    context.remember();
    protectPart(this, name, replacements, allowed);
  }
}

function createStandaloneBucketContext(
  component: BackupBucket,
  name: string,
  given: BackupBucketArgs,
): StandalonePartContext & AwsAccountInfo {
  const checked = validatePartArgs(component, name, given, {
    table: bucketSettings,
    // Assume spot instances, so that the key policy fits any node group that may use the bucket.
    asSettings: ({ keepDays, ...values }) => ({ ...values, backup: { keepDays }, spot: true }),
  });
  const { clusterName, region } = checked.options;
  const kmsKeyArn = checked.args.kmsKeyArn ?? "";
  const context = createStandaloneContext(component, name, checked, {
    clusterName,
    region,
    kmsKeyArn,
  });
  const inventory = new AwsInventory(component);
  const accountId = requireMockedValue(
    context.allowed.apply(async () => (await inventory.accountId()) ?? ""),
  );
  const dependsOn = accountId.apply((): pulumi.Resource[] => []);
  return {
    ...context,
    accountId,
    partition: aws.getPartitionOutput({}, { parent: component, dependsOn }).partition,
    defaultTags: accountId.apply(async () => {
      const defaults = await inventory.defaultTags();
      await checkResolvedTags(checked, defaults);
      return defaults;
    }),
  };
}
