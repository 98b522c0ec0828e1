/** Deletes a cluster's resources in the lab, without telling Pulumi. */

import assert from "node:assert/strict";
import { ownerTagKeys } from "../../../../components/contract/names/tags.ts";
import { buildPhysicalNames } from "../../../../components/contract/names/names.ts";
import { tcpPorts } from "../../../../components/contract/names/ports.ts";
import { labAccountId, labApiEndpoint } from "../../../../lab/paths.ts";
import { createAwsClients, type Clients } from "../../../support/lab/frontSupport.ts";
import { eventually } from "../../../support/poll.ts";
import type { Cluster } from "../../faults/harness/cluster.ts";

/** Every call is repeated until it succeeds, because the lab's AWS fails some on purpose. */
export class Janitor {
  readonly #aws: Clients;
  readonly #cluster: string;
  readonly #names: ReturnType<typeof buildPhysicalNames>;

  constructor({ name, region }: Cluster) {
    this.#aws = createAwsClients(labApiEndpoint, undefined, region);
    this.#cluster = name;
    this.#names = buildPhysicalNames(name, region);
  }

  async deleteInterface(member: string): Promise<void> {
    const Filters = [{ Name: `tag:${ownerTagKeys.member}`, Values: [member] }];
    await eventually(async () => {
      const { NetworkInterfaces } = await this.#aws.ec2.describeNetworkInterfaces({ Filters });
      const { NetworkInterfaceId } = NetworkInterfaces?.[0] ?? assert.fail("no interface");
      await this.#aws.ec2.deleteNetworkInterface({ NetworkInterfaceId });
    });
  }

  async deleteGroup(member: string): Promise<void> {
    const { autoscaling } = this.#aws;
    const name = this.#names.group(member);
    await eventually(() =>
      autoscaling.deleteAutoScalingGroup({ AutoScalingGroupName: name, ForceDelete: true }),
    );
    await eventually(async () => {
      const left = await autoscaling.describeAutoScalingGroups({ AutoScalingGroupNames: [name] });
      assert.deepEqual(left.AutoScalingGroups, []);
    }, 120);
  }

  async deleteTemplate(member: string): Promise<void> {
    const LaunchTemplateName = this.#names.launchTemplate(member);
    await eventually(() => this.#aws.ec2.deleteLaunchTemplate({ LaunchTemplateName }));
  }

  async deleteProfile(member: string): Promise<void> {
    const RoleName = this.#names.role(member);
    const profile = { InstanceProfileName: RoleName };
    await eventually(() => this.#aws.iam.removeRoleFromInstanceProfile({ ...profile, RoleName }));
    await eventually(() => this.#aws.iam.deleteInstanceProfile(profile));
  }

  async deletePeerKey(member: string): Promise<void> {
    await eventually(async () => {
      const Path = `/${this.#cluster}/${member}`;
      const { Parameters = [] } = await this.#aws.ssm.getParametersByPath({ Path });
      const key = Parameters.find(({ Name }) => Name?.includes("peer-key"));
      await this.#aws.ssm.deleteParameter({ Name: key?.Name });
    });
  }

  async deletePeerRule(): Promise<void> {
    await eventually(async () => {
      const { SecurityGroupRules = [] } = await this.#aws.ec2.describeSecurityGroupRules({});
      const { GroupId, SecurityGroupRuleId = "" } =
        SecurityGroupRules.find((each) => !each.IsEgress && each.FromPort === tcpPorts.peer) ?? {};
      await this.#aws.ec2.revokeSecurityGroupIngress({
        GroupId,
        SecurityGroupRuleIds: [SecurityGroupRuleId],
      });
    });
  }

  async deleteDnsRecord(member: string): Promise<void> {
    const { route53 } = this.#aws;
    await eventually(async () => {
      const { HostedZones = [] } = await route53.listHostedZones({});
      const HostedZoneId = HostedZones.find(({ Name }) => Name?.startsWith(this.#names.domain))?.Id;
      const { ResourceRecordSets = [] } = await route53.listResourceRecordSets({ HostedZoneId });
      const ResourceRecordSet = ResourceRecordSets.find(({ Name }) =>
        Name?.startsWith(`${member}.`),
      );
      await route53.changeResourceRecordSets({
        HostedZoneId,
        ChangeBatch: { Changes: [{ Action: "DELETE", ResourceRecordSet }] },
      });
    });
  }

  async deleteObject(Key: string): Promise<void> {
    const Bucket = this.#names.bucket(labAccountId);
    await eventually(() => this.#aws.s3.deleteObject({ Bucket, Key }));
  }

  async readObject(Key: string): Promise<string> {
    const Bucket = this.#names.bucket(labAccountId);
    const { Body } = await eventually(() => this.#aws.s3.getObject({ Bucket, Key }));
    return ((await Body?.transformToString()) ?? "").trim();
  }
}
