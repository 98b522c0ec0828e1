/** Creates the cluster's backup bucket and uploads artifacts to it. */

import { setImmediate } from "node:timers/promises";
import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import { requireMockedValue } from "../engine/mockedValues.ts";
import type { HashedArtifactFile } from "../plan/machine/artifacts.ts";
import { bucketKeys } from "../contract/names/storage.ts";
import { formatExpiryMarker, formatUtcDay } from "../contract/stored/expiryMarker.ts";
import { keyRecordResourceName } from "../contract/stored/runRecords.ts";
import type { BucketOwner } from "../plan/policies/bucketDenials.ts";
import { buildBackupBucketPolicy } from "../plan/policies/resourcePolicies.ts";
import { createPrivateBucket } from "./privateBucket.ts";
import { waitForResources } from "../engine/order.ts";
import { buildBucketLifecycleRules } from "../plan/bucketLifecycle.ts";
import type { ExtraTags, InputTags } from "./tags.ts";
import type { IssuedCertificateWithKeys } from "./tlsAuthority.ts";
import { constructLateChild } from "../engine/lateResource.ts";

export interface BucketResourcesArgs {
  bucketName: pulumi.Input<string>;
  owner: BucketOwner;
  /** ARN of the KMS key that encrypts the bucket's objects. */
  keyArn: pulumi.Output<string>;
  /** Age in days at which a backup that is tagged for expiry is deleted. */
  keepDays: number;
  /** Retain the bucket and its objects when the stack is destroyed. */
  deletionProtection: boolean;
  tags: InputTags;
  /** Tags and encryption arguments for every object that Pulumi uploads. */
  object: ExtraTags["object"];
}

/**
 * The bucket for everything that must outlive the machines:
 *
 * 1. `artifacts/` by hash: etcd, Node and the agent;
 * 2. `config/<member>/`: the members' immutable desired states, and the pointers to the wanted and
 *    the approved one;
 * 3. `backups/`, which expire by their own rule;
 * 4. `control/`: the cluster record, of which nothing can be deleted, and which is written by
 *    conditional put only.
 *
 * It is versioned and encrypted with the cluster's key, and allows neither public access nor access
 * without TLS.
 */
export class BucketResources {
  /**
   * Name of the bucket. It resolves once all access rules are in place, so that nothing is stored
   * earlier.
   */
  readonly bucketName: pulumi.Output<string>;
  readonly bucketArn: pulumi.Output<string>;
  readonly keyArn: pulumi.Output<string>;
  /** The versioning resource. Machines must not write to the bucket before it exists. */
  readonly versioning: pulumi.Resource;

  /** The former members whose objects expire by age; none until a node group says otherwise. */
  readonly removedMembers: pulumi.Output<string[]>;

  private readonly parent: pulumi.Resource;
  private expiringMembers: pulumi.Input<string[]> = [];
  private readonly stored: pulumi.Resource[] = [];
  private uploads: pulumi.Resource[] = [];
  private readonly store: (
    what: string,
    object: Omit<aws.s3.BucketObjectv2Args, "bucket">,
    options?: pulumi.CustomResourceOptions,
  ) => pulumi.Resource;

  constructor(name: string, args: BucketResourcesArgs, parent: pulumi.Resource) {
    this.parent = parent;
    // Wait one event loop turn, in which the program may still add members and certificates,
    // whose objects must precede versioning.
    const beforeVersioning = waitForResources(setImmediate().then(() => [...this.stored]));
    this.removedMembers = pulumi.output(this.awaitExpiringMembers());
    const rules = {
      // The viewer's policy may decrypt some objects only.
      bucketKeyEnabled: false,
      policy: (arn: string) => buildBackupBucketPolicy(arn, args.owner),
      lifecycleRules: this.removedMembers.apply((members) =>
        buildBucketLifecycleRules(args.keepDays, members),
      ),
    };
    const bucket = createPrivateBucket(name, { ...args, ...rules, beforeVersioning }, parent);
    this.bucketName = bucket.bucketName;
    this.bucketArn = bucket.bucketArn;
    this.keyArn = args.keyArn;
    this.versioning = bucket.versioning;
    this.store = (what, object, options = {}) => {
      const all = { bucket: this.bucketName, ...object, ...args.object };
      const stored = new aws.s3.BucketObjectv2(`${name}-${what}`, all, { parent, ...options });
      this.stored.push(stored);
      return stored;
    };
  }

  /**
   * Delays enabling versioning until these objects exist. For 15 minutes after versioning is
   * enabled S3 may not find new objects, and the provider fails if it cannot read back an upload.
   */
  enableVersioningAfter(objects: readonly pulumi.Resource[]): void {
    this.stored.push(...objects);
  }

  /** Lets the backups and the log of these former members expire by age. */
  expireObjectsOf(members: pulumi.Input<string[]>): void {
    this.expiringMembers = members;
  }

  private async awaitExpiringMembers(): Promise<pulumi.Input<string[]>> {
    await setImmediate();
    return this.expiringMembers;
  }

  /** Uploads etcd, Node and the agent. No machine can boot before these uploads finish. */
  uploadArtifacts(
    artifacts: Readonly<Record<string, pulumi.Input<HashedArtifactFile>>>,
  ): pulumi.Resource[] {
    this.uploads = Object.entries(artifacts).map(([what, artifact]) =>
      this.store(
        `artifact-${what}`,
        {
          key: pulumi.output(artifact).apply(({ sha256 }) => bucketKeys.artifact(sha256)),
          contentType: "application/octet-stream",
          source: pulumi.output(artifact).apply(({ path }) => new pulumi.asset.FileAsset(path)),
        },
        // Retain old artifacts: machines on an older desired state still boot from them.
        { retainOnDelete: true },
      ),
    );
    return this.uploads;
  }

  /** Stores the description from which `etcd-cluster` works without the state. */
  storeDescription(content: pulumi.Output<string>): void {
    const object = { key: bucketKeys.description, contentType: "application/json", content };
    // `status` would report an artifact as missing that is described but still being uploaded.
    this.store("description", object, { dependsOn: waitForResources(this.uploads) });
  }

  /**
   * Stores the key record. It is retained, so that it outlasts a run of an older release. A run
   * that could not read it leaves it as it is, because it may be newer than the state.
   */
  storeKeyRecord(
    content: pulumi.Output<string>,
    isUnreadable: pulumi.Output<boolean>,
  ): Promise<pulumi.Resource> {
    const object = { key: bucketKeys.keyRecord, contentType: "application/json", content };
    return constructLateChild(this.parent, isUnreadable, (isKept) =>
      this.store(keyRecordResourceName, object, {
        retainOnDelete: true,
        ignoreChanges: isKept ? ["content"] : [],
      }),
    );
  }

  /**
   * Stores a marker with a client certificate's expiry date, so that the members' certificate alarm
   * covers it and those that it has replaced.
   */
  recordCertificateExpiry(
    client: string,
    { endsAt, readReplaced }: IssuedCertificateWithKeys,
    alarmDays: number,
  ): void {
    const key = requireMockedValue(endsAt).apply(async (time) => {
      const { days, needsReminder } = await readReplaced();
      return formatExpiryMarker({
        name: client,
        day: formatUtcDay(time),
        replacedDays: days,
        remindWithinDays: needsReminder ? alarmDays : undefined,
      });
    });
    this.store(
      `expiry-${client}`,
      {
        key,
        contentType: "text/plain",
        content: pulumi.interpolate`The certificate of ${client} expires at ${endsAt}.\n`,
      },
      // A saved plan expects a replacement for every new certificate, even if the day is the same.
      // A retained marker would raise the alarm for a certificate that has been renewed.
      { replaceOnChanges: ["content"], deleteBeforeReplace: true, retainOnDelete: false },
    );
  }
}
