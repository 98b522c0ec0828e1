/** Creates the cluster's bucket. */

import { setImmediate } from "node:timers/promises";
import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import type { Artifact } from "../plan/machine/artifacts.ts";
import { storage } from "../contract/storage.ts";
import { bucketPolicy } from "../plan/policies/resourcePolicies.ts";
import { lockedBucket } from "./lockedBucket.ts";
import { after } from "../engine/order.ts";
import { lifecycleRules } from "../plan/lifecycle.ts";
import type { FurtherTags, GivenTags } from "./tags.ts";

/** What a BackupBucket needs. */
export interface BackupBucketArgs {
  /** Name of the bucket. */
  bucketName: pulumi.Input<string>;
  /** ARN of the key that encrypts what is stored. */
  keyArn: pulumi.Input<string>;
  /** Files that the machines download. */
  artifacts: Readonly<Record<string, pulumi.Input<Artifact>>>;
  /** Age in days at which a backup that its member has marked expires. */
  keepDays: number;
  /** Keeps the bucket and what is in it when the stack is destroyed. */
  deletionProtection: boolean;
  tags: GivenTags;
  furtherTags: FurtherTags;
}

/**
 * The bucket for everything that must outlive the machines:
 *
 * 1. `artifacts/` by hash: etcd, Node and the agent;
 * 2. `config/<member>/`: the members' immutable desired states, and the pointers to the wanted and the approved one;
 * 3. `backups/`, which expire by their own rule;
 * 4. `control/`: the cluster record, of which nothing can be deleted, and which is written by conditional put only.
 *
 * It is versioned and encrypted with the cluster's key, and allows neither public access nor access without TLS.
 */
export class BackupBucket extends pulumi.ComponentResource {
  /** Name of the bucket. It resolves once all access rules are in place, so that nothing is stored earlier. */
  readonly bucketName: pulumi.Output<string>;
  /** ARN of the bucket. */
  readonly bucketArn: pulumi.Output<string>;
  /** The uploaded artifacts; a machine cannot boot before they are there. */
  readonly artifacts: aws.s3.BucketObjectv2[];
  /** Done when the bucket keeps versions; no machine may write before. */
  readonly versioning: pulumi.Resource;
  /**
   * Enables versioning once the artifacts and these objects are stored; must be called once. For 15 minutes afterwards S3 may not find new
   * objects, and the provider fails if it cannot read one that it has just stored.
   */
  readonly versionAfter: (objects: readonly pulumi.Resource[]) => void;
  /** Tells the members when a client's certificate expires, so that their alarm covers it. */
  readonly noteExpiry: (client: string, endsAt: pulumi.Output<string>) => void;

  constructor(name: string, args: BackupBucketArgs, opts?: pulumi.ComponentResourceOptions) {
    super("etcd-cluster:index:BackupBucket", name, {}, opts);
    const [beforeVersioning, resolve] = pulumi.deferredOutput<pulumi.Resource[]>();
    const expiries: pulumi.Resource[] = [];
    this.versionAfter = (objects) => {
      // After the program's present turn, in which it may issue certificates.
      resolve(
        pulumi
          .output(setImmediate(true))
          .apply(() => after([...this.artifacts, ...objects, ...expiries])),
      );
    };
    this.noteExpiry = (client, endsAt) => {
      const time = endsAt.apply((text) => new Date(text).toISOString().slice(0, 10));
      const object = {
        bucket: this.bucketName,
        key: pulumi.interpolate`${storage.certificates}${time}/${client}`,
        contentType: "text/plain",
        content: `The certificate of ${client} expires on the day in this object's key.\n`,
        ...args.furtherTags.object,
      };
      expiries.push(
        new aws.s3.BucketObjectv2(`${name}-expiry-${client}`, object, { parent: this }),
      );
    };
    const { bucketName, bucketArn, versioning } = lockedBucket(
      name,
      {
        ...args,
        beforeVersioning,
        policy: bucketPolicy,
        lifecycleRules: lifecycleRules(args.keepDays),
      },
      this,
    );
    this.bucketName = bucketName;
    this.bucketArn = bucketArn;
    this.versioning = versioning;
    this.artifacts = Object.entries(args.artifacts).map(
      ([what, artifact]) =>
        new aws.s3.BucketObjectv2(
          `${name}-artifact-${what}`,
          {
            bucket: this.bucketName,
            key: pulumi.output(artifact).apply(({ sha256 }) => storage.artifact(sha256)),
            contentType: "application/octet-stream",
            source: pulumi.output(artifact).apply(({ path }) => new pulumi.asset.FileAsset(path)),
            ...args.furtherTags.object,
          },
          // Machines that run an older desired state still boot from the artifacts it names.
          { parent: this, retainOnDelete: true },
        ),
    );
    this.registerOutputs({ bucketName: this.bucketName, bucketArn: this.bucketArn });
  }
}
