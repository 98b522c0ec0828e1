/** Builds the document from which a member's agent learns what to run, and how. */

import * as pulumi from "@pulumi/pulumi";

import type * as aws from "../engine/aws.ts";
import { getInstanceArchitecture, computeSha256Hex } from "../plan/machine/artifacts.ts";
import type { EtcdMemoryArgs } from "../etcdMemoryArgs.ts";
import { buildEtcdEnvironment } from "../plan/machine/etcdEnvironment.ts";
import type { MemberConfig } from "../contract/stored/memberConfig.ts";
import { parseMaintenanceWindow } from "../plan/settings/maintenanceWindow.ts";
import { ownerTagKeys } from "../contract/names/tags.ts";
import { shouldRebootForUpdates, shouldSendAgentMetrics } from "../plan/changes/transition.ts";
import type { MemberMachineArgs } from "./memberMachineArgs.ts";

/**
 * Builds a member's desired state. The AMI comes from the launch template, so a newer published AMI
 * does not change the result.
 */
export function buildDesiredState(
  args: MemberMachineArgs,
  template: aws.ec2.LaunchTemplate,
  userData: pulumi.Output<string>,
): pulumi.Output<MemberConfig> {
  const { options, identity } = args;
  const { member } = identity;
  const maintenanceWindow = parseMaintenanceWindow(options.maintenanceWindow ?? "");
  const known = pulumi
    .output({
      bucket: args.bucketName,
      zone: identity.zone,
      address: identity.address,
      volumeId: identity.volumeId,
      certificates: identity.certificates,
      initialMembers: args.initialMembers,
      kmsKeyArn: args.kmsKeyArn,
      imageId: template.imageId,
      bootText: userData,
      artifacts: args.artifacts,
      etcdVersion: args.allowed.apply(({ shape }) => shape.etcdVersion),
      reboots: args.allowed.apply(({ shape }) =>
        shouldRebootForUpdates(options.rebootForUpdates, shape),
      ),
      metrics: args.allowed.apply(({ shape }) => shouldSendAgentMetrics(options.monitoring, shape)),
      tags: args.extraTags.launched,
      objectTags: options.objectTags,
      copyDestinations: args.late.derive(["backup.copyTo.bucketArn"], ({ backup }) =>
        [backup.secondRegion ?? [], backup.copyTo?.bucketArn ?? []].flat(),
      ),
    })
    .apply(
      ({
        bucket,
        zone,
        address,
        volumeId,
        certificates,
        initialMembers,
        kmsKeyArn,
        imageId,
        bootText,
        artifacts,
        etcdVersion,
        reboots,
        metrics,
        tags,
        objectTags,
        copyDestinations,
      }): MemberConfig => ({
        schema: 1,
        cluster: options.clusterName,
        region: options.region,
        bucket,
        member,
        zone,
        address,
        volume: {
          id: volumeId,
          device: "/dev/sdf",
          sizeGiB: options.volumeSizeGiB,
          iops: options.volumeIops,
          throughputMiBps: options.volumeThroughputMiBps,
          kmsKeyArn,
        },
        machine: {
          imageId: imageId ?? "",
          instanceType: options.instanceType,
          userDataSha256: computeSha256Hex(bootText),
          ...(getInstanceArchitecture(options.instanceType) === "arm64"
            ? { architecture: "arm64" }
            : {}),
        },
        artifacts: {
          node: { sha256: artifacts.node.sha256 },
          agent: { sha256: artifacts.agent.sha256 },
          etcd: { sha256: artifacts.etcd.sha256, version: etcdVersion },
        },
        etcd: {
          environment: buildEtcdEnvironment({
            ...options,
            version: etcdVersion,
            member,
            address,
          }),
          ...omitEmptyMemoryField(options.etcdMemory),
        },
        certificates,
        parameters: identity.parameters,
        initialMembers,
        recovery: { ...options.recovery },
        ...(reboots && { rebootForUpdates: true }),
        ...(!metrics && { metrics }),
        ...(maintenanceWindow && { maintenanceWindow }),
        access: identity.access,
        backup: {
          everyMinutes: options.backup.everyMinutes,
          keepLast: options.backup.keepLast,
          drillEveryHours: options.backup.drillEveryHours,
          ...(options.backup.journalSeconds === 0
            ? {}
            : { journalSeconds: options.backup.journalSeconds }),
          ...(options.backup.hasCopy && { hasCopy: true, copyDestinations }),
        },
        ...omitEmptyTagField("tags", omitAgentManagedTags(tags)),
        ...omitEmptyTagField("objectTags", objectTags),
      }),
    );
  return known;
}

/** Even an empty field would change etcd's part of the desired state, and so restart it. */
function omitEmptyMemoryField(overrides: EtcdMemoryArgs): { memory?: Record<string, number> } {
  const given = Object.entries({ ...overrides }).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, value] as const],
  );
  return given.length === 0 ? {} : { memory: Object.fromEntries(given) };
}

/** Drops the tags that the agent sets itself. */
function omitAgentManagedTags(tags: Record<string, string>): Record<string, string> {
  const own: readonly string[] = ["Name", ownerTagKeys.cluster];
  return Object.fromEntries(Object.entries(tags).filter(([key]) => !own.includes(key)));
}

/**
 * Omits an empty tag field from the desired state, because an older agent rejects fields that it
 * does not know.
 */
function omitEmptyTagField(field: "tags" | "objectTags", tags: Record<string, string>) {
  return Object.keys(tags).length === 0 ? {} : { [field]: tags };
}
