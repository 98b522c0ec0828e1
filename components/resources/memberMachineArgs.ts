/** The arguments of a member's machine, and of its desired state. */

import type * as pulumi from "@pulumi/pulumi";

import type { HashedArtifactFile } from "../plan/machine/artifacts.ts";
import type { MemberConfig } from "../contract/stored/memberConfig.ts";
import type { EarlyOptions } from "../plan/settings/lateValues.ts";
import type { MemberIdentity } from "./memberIdentity.ts";
import type { ExtraTags, InputTags } from "./tags.ts";
import type { ApprovedDeployment } from "../guards/transition.ts";
import type { LateSettings } from "../guards/lateSettings.ts";

/** The arguments that the machines of all members share. */
export interface SharedMachineArgs {
  options: EarlyOptions;
  late: LateSettings;
  /** The result of the safety check; rejects if the change is refused. */
  allowed: pulumi.Output<ApprovedDeployment>;
  bucketName: pulumi.Output<string>;
  kmsKeyArn: pulumi.Output<string>;
  artifacts: Readonly<Record<"node" | "agent" | "etcd", pulumi.Input<HashedArtifactFile>>>;
  /** Template of the boot script. */
  bootScript: string;
  imageId: pulumi.Output<string>;
  /** Whether `amiId` is set. Only then does a change of AMI replace machines. */
  imageIsPinned: boolean;
  keyName: pulumi.Output<string>;
  /** The public SSH key with which Pulumi logs in. */
  pulumiKey: pulumi.Output<string>;
  /** The key record, which is written before any member can learn of a change of keys. */
  keyRecord: Promise<pulumi.Resource>;
  /** Shared resources that must exist before any member's machine boots. */
  bootDependencies: Promise<pulumi.Resource[]>;
  tags: InputTags;
  extraTags: ExtraTags;
}

export interface MemberMachineArgs extends SharedMachineArgs {
  identity: MemberIdentity;
  /** The members that bootstrap the cluster. */
  initialMembers: pulumi.Output<MemberConfig["initialMembers"]>;
}
