/** Creates a member's desired state, launch template and auto scaling group. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import { getArchitectureSuffix } from "../plan/machine/artifacts.ts";
import { renderMemberConfig } from "../contract/stored/memberConfig.ts";
import { listOperatorAccounts, type MemberLogins } from "../contract/access/operators.ts";
import { buildPhysicalNames } from "../contract/names/names.ts";
import {
  followWantedPointer,
  bucketKeys,
  keepDaysMetadataField,
} from "../contract/names/storage.ts";
import { renderUserData } from "../plan/machine/userData.ts";
import { buildMemberTags, type InputTags } from "./tags.ts";
import { countWithdrawals } from "../plan/changes/operatorGrants.ts";
import { joinResources, waitForResources } from "../engine/order.ts";
import { buildDesiredState } from "./desiredState.ts";
import type { MemberMachineArgs } from "./memberMachineArgs.ts";

/**
 * Launches a member's machine, and replaces it when it dies. It creates:
 *
 * 1. the member's desired state in the bucket, with the `wanted` pointer, which Pulumi updates, and
 * the `approved` pointer, which the member updates;
 * 2. a launch template with the member's network interface and version-independent user data;
 * 3. an auto scaling group of exactly one instance.
 */
export class MemberMachine extends pulumi.ComponentResource {
  /** Name of the auto scaling group. */
  readonly groupName: pulumi.Output<string>;
  /** The image of the launch template, which may be older than the newest one. */
  readonly imageId: pulumi.Output<string>;
  /** SHA-256 of the member's desired state. */
  readonly configSha256: pulumi.Output<string>;
  /** The S3 objects of the desired state, its two pointers, and the logins. */
  readonly documents: readonly pulumi.Resource[];

  constructor(name: string, args: MemberMachineArgs, opts?: pulumi.ComponentResourceOptions) {
    super("etcd-cluster:index:MemberMachine", name, {}, opts);
    const { options, identity } = args;
    const names = buildPhysicalNames(options.clusterName, options.region);
    const userData = renderMemberUserData(args);
    const kind = getArchitectureSuffix(options.instanceType);
    const template = this.createLaunchTemplate(
      name + kind,
      args,
      names.launchTemplate(identity.member) + kind,
      userData,
    );
    this.imageId = template.imageId.apply((id) => id ?? "");
    const rendered = buildDesiredState(args, template, userData).apply(renderMemberConfig);
    this.configSha256 = rendered.sha256;
    const afterKeyRecord = {
      parent: this,
      dependsOn: waitForResources(Promise.all([args.keyRecord])),
    };
    this.documents = [
      new aws.s3.BucketObjectv2(
        `${name}-config`,
        {
          bucket: args.bucketName,
          key: rendered.sha256.apply((sha256) => bucketKeys.config(identity.member, sha256)),
          contentType: "application/json",
          content: rendered.text,
          ...args.extraTags.object,
        },
        // Retain the old desired state: a member that is not updated yet still boots from it.
        { parent: this, retainOnDelete: true },
      ),
      new aws.s3.BucketObjectv2(
        `${name}-wanted`,
        {
          bucket: args.bucketName,
          key: bucketKeys.wanted(identity.member),
          metadata: { [keepDaysMetadataField]: String(args.options.backup.keepDays) },
          contentType: "text/plain",
          content: pulumi.interpolate`${rendered.sha256}\n`,
          ...args.extraTags.object,
        },
        afterKeyRecord,
      ),
      new aws.s3.BucketObjectv2(
        `${name}-approved`,
        {
          bucket: args.bucketName,
          key: bucketKeys.approved(identity.member),
          contentType: "text/plain",
          content: `${followWantedPointer}\n`,
          ...args.extraTags.object,
          // Skip default tags: the member rewrites this object without them, which a refresh
          // would report as drift.
          overrideProvider: args.allowed.apply(({ defaultTags }) =>
            Object.keys(defaultTags).length === 0 ? undefined : { defaultTags: { tags: {} } },
          ),
        },
        // After its first start only the member moves the `approved` pointer, when that is safe.
        // If `up` moved it, any reboot could apply the change out of turn. A new KMS key would also
        // make the provider rewrite the object.
        { parent: this, ignoreChanges: ["content", "kmsKeyId"] },
      ),
      new aws.s3.BucketObjectv2(
        `${name}-logins`,
        {
          bucket: args.bucketName,
          key: bucketKeys.logins(identity.member),
          contentType: "application/json",
          content: renderLogins(args),
          ...args.extraTags.object,
        },
        afterKeyRecord,
      ),
    ];
    const group = new aws.autoscaling.Group(
      name,
      {
        name: names.group(identity.member),
        // Use zones, not subnets: only then may the launch template name an existing network
        // interface.
        availabilityZones: [identity.zone],
        minSize: 1,
        maxSize: 1,
        desiredCapacity: 1,
        launchTemplate: { id: template.id, version: template.latestVersion.apply(String) },
        healthCheckType: "EC2",
        healthCheckGracePeriod: 30,
        // Terminate before launching: the network interface and the volume attach to only one
        // instance at a time.
        instanceMaintenancePolicy: { minHealthyPercentage: 0, maxHealthyPercentage: 100 },
        // Do not wait for capacity: the later wait for sshd is stricter, and AWS retries a
        // failed launch.
        waitForCapacityTimeout: "0",
        // Add the provider's default tags by hand, because it does not apply them to auto
        // scaling groups.
        tags: args.extraTags.launched.apply((tags) =>
          Object.entries(buildMemberTags(tags, options.clusterName, identity.member)).map(
            ([key, value]) => ({ key, value, propagateAtLaunch: false }),
          ),
        ),
      },
      {
        parent: this,
        // Delete the old group first: two groups would compete for the member's network
        // interface.
        deleteBeforeReplace: true,
        // A capacity of 0 fences the member, which a run after a refresh must not undo.
        ignoreChanges: ["minSize", "maxSize", "desiredCapacity"],
        dependsOn: joinResources(this.documents, identity.bootDependencies, args.bootDependencies),
      },
    );
    this.groupName = group.name;
    const { launched: tags } = args.extraTags;
    this.registerOutputs({ groupName: this.groupName, configSha256: this.configSha256, tags });
  }

  private createLaunchTemplate(
    name: string,
    args: MemberMachineArgs,
    templateName: string,
    userData: pulumi.Output<string>,
  ): aws.ec2.LaunchTemplate {
    const { options, identity } = args;
    const { launched } = args.extraTags;
    const addMemberTags = (tags: InputTags) =>
      buildMemberTags(tags, options.clusterName, identity.member);
    // Keep the member tags off the root disk, or the agent could mistake it for the data volume.
    const rootDiskTags = launched.apply((tags) => ({ ...tags, Name: `${templateName}-root` }));
    return new aws.ec2.LaunchTemplate(
      name,
      {
        name: templateName,
        imageId: args.imageId,
        instanceType: options.instanceType,
        ...(options.spot ? { instanceMarketOptions: { marketType: "spot" } } : {}),
        keyName: args.keyName,
        iamInstanceProfile: { name: identity.role.profileName },
        networkInterfaces: [
          {
            deviceIndex: 0,
            networkInterfaceId: identity.networkInterfaceId,
            deleteOnTermination: "false",
          },
        ],
        blockDeviceMappings: [
          {
            deviceName: "/dev/xvda",
            ebs: {
              volumeType: "gp3",
              volumeSize: options.rootVolumeSizeGiB,
              encrypted: "true",
              kmsKeyId: args.kmsKeyArn,
              deleteOnTermination: "true",
            },
          },
        ],
        metadataOptions: {
          httpEndpoint: "enabled",
          httpTokens: "required",
          httpPutResponseHopLimit: 1,
        },
        userData: userData.apply((text) => Buffer.from(text).toString("base64")),
        updateDefaultVersion: true,
        tagSpecifications: [
          { resourceType: "instance", tags: launched.apply(addMemberTags) },
          { resourceType: "volume", tags: rootDiskTags },
          ...(options.spot ? [{ resourceType: "spot-instances-request", tags: rootDiskTags }] : []),
        ],
        tags: addMemberTags(args.tags),
      },
      {
        parent: this,
        // A newer default AMI must not replace machines during an unrelated update; a changed
        // `amiId` does, one member at a time. Another architecture needs another AMI, so it gets
        // its own template.
        ignoreChanges: args.imageIsPinned ? [] : ["imageId"],
      },
    );
  }
}

/**
 * The agent ignores `withdrawals`. It makes Pulumi write the object when a run removes an operator
 * whom its state lacks, because the state is an older copy.
 */
function renderLogins(args: MemberMachineArgs): pulumi.Output<string> {
  const operators = listOperatorAccounts(args.options.operators);
  return pulumi
    .all([args.identity.hostKey, args.pulumiKey, pulumi.unsecret(args.allowed)])
    .apply(([hostKey, pulumiKey, { operatorGrants }]) => {
      const logins: MemberLogins = { hostKey, pulumiKey, operators };
      return JSON.stringify({ ...logins, withdrawals: countWithdrawals(operatorGrants) });
    });
}

/** The user data is the same for every version, so that an upgrade does not replace the machine. */
function renderMemberUserData(args: MemberMachineArgs): pulumi.Output<string> {
  const own = args.late.derive(["machines.bootScript"], ({ machines }) => machines.bootScript);
  return pulumi.all([args.bucketName, own]).apply(([bucket, script]) =>
    renderUserData(
      args.bootScript,
      {
        CLUSTER: args.options.clusterName,
        MEMBER: args.identity.member,
        BUCKET: bucket,
        REGION: args.options.region,
      },
      script,
    ),
  );
}
