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

/** What a bucket is built from. */
export interface BucketPlan {
  /** Name of the bucket. */
  bucketName: pulumi.Input<string>;
  /** ARN of the key that encrypts what is stored. */
  keyArn: pulumi.Output<string>;
  /** Age in days at which a backup that its member has marked expires. */
  keepDays: number;
  /** Keeps the bucket and what is in it when the stack is destroyed. */
  deletionProtection: boolean;
  tags: GivenTags;
  /** Arguments of every object. */
  object: FurtherTags["object"];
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
export class BucketResources {
  /** Name of the bucket. It resolves once all access rules are in place, so that nothing is stored earlier. */
  readonly bucketName: pulumi.Output<string>;
  /** ARN of the bucket. */
  readonly bucketArn: pulumi.Output<string>;
  /** ARN of its key. */
  readonly keyArn: pulumi.Output<string>;
  /** Done when the bucket keeps versions; no machine may write before. */
  readonly versioning: pulumi.Resource;

  private readonly stored: pulumi.Resource[] = [];
  private readonly store: (
    what: string,
    object: Omit<aws.s3.BucketObjectv2Args, "bucket">,
    options?: pulumi.CustomResourceOptions,
  ) => pulumi.Resource;

  constructor(name: string, args: BucketPlan, parent: pulumi.Resource) {
    // After the program's present turn, in which it may add members and issue certificates.
    const beforeVersioning = pulumi.output(setImmediate(true)).apply(() => after(this.stored));
    const rules = { policy: bucketPolicy, lifecycleRules: lifecycleRules(args.keepDays) };
    const made = lockedBucket(name, { ...args, ...rules, beforeVersioning }, parent);
    this.bucketName = made.bucketName;
    this.bucketArn = made.bucketArn;
    this.keyArn = args.keyArn;
    this.versioning = made.versioning;
    this.store = (what, object, options = {}) => {
      const all = { bucket: this.bucketName, ...object, ...args.object };
      const stored = new aws.s3.BucketObjectv2(`${name}-${what}`, all, { parent, ...options });
      this.stored.push(stored);
      return stored;
    };
  }

  /**
   * Has versioning wait for these objects too. For 15 minutes after it is enabled S3 may not find new objects, and the provider fails if it
   * cannot read one that it has just stored.
   */
  versionAfter(objects: readonly pulumi.Resource[]): void {
    this.stored.push(...objects);
  }

  /** Uploads the files that the machines download; none can boot before they are there. */
  storeArtifacts(artifacts: Readonly<Record<string, pulumi.Input<Artifact>>>): pulumi.Resource[] {
    return Object.entries(artifacts).map(([what, artifact]) =>
      this.store(
        `artifact-${what}`,
        {
          key: pulumi.output(artifact).apply(({ sha256 }) => storage.artifact(sha256)),
          contentType: "application/octet-stream",
          source: pulumi.output(artifact).apply(({ path }) => new pulumi.asset.FileAsset(path)),
        },
        // Machines that run an older desired state still boot from the artifacts it names.
        { retainOnDelete: true },
      ),
    );
  }

  /** Tells the members when a client's certificate expires, so that their alarm covers it. */
  noteExpiry(client: string, endsAt: pulumi.Output<string>): void {
    const time = endsAt.apply((text) => new Date(text).toISOString().slice(0, 10));
    this.store(`expiry-${client}`, {
      key: pulumi.interpolate`${storage.certificates}${time}/${client}`,
      contentType: "text/plain",
      content: `The certificate of ${client} expires on the day in this object's key.\n`,
    });
  }
}
