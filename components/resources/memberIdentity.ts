/** Creates a member's address, volume, role and keys. */

import * as pulumi from "@pulumi/pulumi";
import * as tls from "@pulumi/tls";

import * as aws from "../engine/aws.ts";
import { constructLateChild } from "../engine/lateResource.ts";
import { joinResources } from "../engine/order.ts";
import type { LateSettings } from "../guards/lateSettings.ts";
import { getAgentUserName } from "../contract/access/accessControl.ts";
import { initialCaRotation } from "../contract/access/authorities.ts";
import type { MemberConfig } from "../contract/stored/memberConfig.ts";
import { formatSshKeySuffix } from "../contract/access/operators.ts";
import { memberSecretNames, buildSsmParameterName } from "../contract/names/storage.ts";
import { hungAtTimeTagKey, hungOnInstanceTagKey } from "../contract/names/tags.ts";
import type { VolumePlan } from "../plan/changes/lostVolumes.ts";
import { formatParameterSuffix } from "./certificateAuthorities.ts";
import { MachineRole } from "./machineRole.ts";
import { buildMemberRolePolicy } from "../plan/policies/iamDocuments.ts";
import { parseIpv4Address } from "../plan/network/ipv4.ts";
import { buildPhysicalNames } from "../contract/names/names.ts";
import type { EarlyOptions } from "../plan/settings/lateValues.ts";
import { buildMemberTags, type InputTags } from "./tags.ts";
import type { ApprovedDeployment } from "../guards/transition.ts";
import type { IssuedCertificateWithKeys, CertificateIssuer } from "./tlsAuthority.ts";
import { retainDataIf } from "../guards/deletionProtection.ts";
import { assignKeyRole } from "../guards/resourceIds.ts";

/** The member's secrets that are private keys of TLS certificates. */
const tlsKeySecretNames = ["serverKey", "peerKey", "agentKey"] as const;

/** The arguments that the identities of all members share. */
export interface SharedMemberArgs {
  options: EarlyOptions;
  late: LateSettings;
  /** The result of the safety check. No member changes before it resolves. */
  allowed: pulumi.Output<ApprovedDeployment>;
  partition: pulumi.Output<string>;
  accountId: pulumi.Output<string>;
  kmsKeyArn: pulumi.Output<string>;
  bucketArn: pulumi.Output<string>;
  securityGroupIds: pulumi.Input<string>[];
  authority: CertificateIssuer;
  /** DNS name of the load balancer, if there is one. It is in every server certificate. */
  balancerName: pulumi.Output<string> | undefined;
  tags: InputTags;
}

export interface MemberIdentityArgs extends SharedMemberArgs {
  /** Name of the member: m1, m2, … */
  member: string;
  /** The member's availability zone; `subnetId` is that zone's private subnet. */
  zone: pulumi.Output<string>;
  subnetId: pulumi.Output<string>;
}

/**
 * Everything of a member that outlives its machines:
 *
 * 1. a network interface with its address and the members' security group;
 * 2. the encrypted data volume;
 * 3. the IAM role;
 * 4. its server, peer and agent certificates, its SSH host key, and the SecureStrings with the
 *    private keys.
 */
export class MemberIdentity extends pulumi.ComponentResource {
  readonly member: string;
  readonly zone: pulumi.Output<string>;
  /** The member's fixed private IP address. */
  readonly address: pulumi.Output<string>;
  readonly networkInterfaceId: pulumi.Output<string>;
  readonly volumeId: pulumi.Output<string>;
  readonly role: MachineRole;
  /** SSH host key, `ssh-ed25519 AAAA…`. */
  readonly hostKey: pulumi.Output<string>;
  /** The public certificates that go into the member's desired state. */
  readonly certificates: pulumi.Output<MemberConfig["certificates"]>;
  /** Names of the SSM SecureStrings that hold the member's private keys. */
  readonly parameters: MemberConfig["parameters"];
  /** The access control settings for the member's desired state. */
  readonly access: MemberConfig["access"];
  /** The SSM parameters and IAM policies that must exist before the member's machine boots. */
  readonly bootDependencies: Promise<pulumi.Resource[]>;

  constructor(name: string, args: MemberIdentityArgs, opts?: pulumi.ComponentResourceOptions) {
    super("etcd-cluster:index:MemberIdentity", name, {}, opts);
    const { options } = args;
    this.member = args.member;
    this.zone = args.zone;
    const tags = buildMemberTags(args.tags, options.clusterName, args.member);
    const networkInterface = constructLateChild(this, args.allowed, (allowed) => {
      const recorded = allowed?.previousMembers.find((each) => each.name === args.member);
      return this.createNetworkInterface(name, args, tags, recorded?.address);
    });
    this.networkInterfaceId = pulumi.output(networkInterface.then(({ id }) => id));
    this.address = pulumi.output(networkInterface.then(({ privateIp }) => privateIp));
    const volume = constructLateChild(this, args.allowed, (allowed) =>
      this.createDataVolume(name, args, tags, allowed?.volumePlans[args.member]),
    );
    this.volumeId = pulumi.output(volume.then(({ id }) => id));
    const role = new MachineRole(
      name,
      {
        roleName: buildPhysicalNames(options.clusterName, options.region).role(args.member),
        policy: pulumi
          .all([args.partition, args.accountId, args.bucketArn, args.kmsKeyArn, args.zone])
          .apply(([partition, accountId, bucketArn, keyArn, zone]) =>
            buildMemberRolePolicy({
              partition,
              accountId,
              bucketArn,
              keyArn,
              region: options.region,
              cluster: options.clusterName,
              member: args.member,
              zone,
              volumeSizeGiB: options.volumeSizeGiB,
              objectTags: Object.keys(options.objectTags),
              journal: options.backup.journalSeconds > 0,
            }),
          ),
        options,
        late: args.late,
        tags,
      },
      { parent: this },
    );
    this.role = role;
    const hostKey = new tls.PrivateKey(
      `${name}-ssh-host${formatSshKeySuffix(options.sshKeyGeneration)}`,
      { algorithm: "ED25519" },
      { parent: this },
    );
    assignKeyRole("ssh", hostKey);
    this.hostKey = hostKey.publicKeyOpenssh.apply((key) => key.trim());
    const issued = this.issueCertificates(args);
    const { authority } = args;
    this.certificates = pulumi
      .all([
        authority.clientRootPem,
        authority.peerRootPem,
        issued.serverKey.certificatePem,
        issued.peerKey.certificatePem,
        issued.agentKey.certificatePem,
        authority.revokedPems,
      ])
      .apply(([clientCa, peerCa, server, peer, agent, revoked]) => ({
        authorities: options.certificateAuthorities,
        ...(options.rootAuthorities !== initialCaRotation && { roots: options.rootAuthorities }),
        clientCa,
        peerCa,
        server,
        peer,
        agent,
        revoked,
      }));
    const parameter = (what: string, value: pulumi.Output<string>): aws.ssm.Parameter =>
      new aws.ssm.Parameter(
        `${name}-${what}`,
        {
          name: buildSsmParameterName(options.clusterName, args.member, what),
          type: "SecureString",
          keyId: args.kmsKeyArn,
          value: pulumi.secret(value),
          tags,
        },
        { parent: this },
      );
    const parameters = [
      parameter(memberSecretNames.sshHostKey, hostKey.privateKeyOpenssh),
      // Give each CA's key its own parameter and never overwrite it, so that a machine that
      // boots from the previous desired state still finds its key.
      ...tlsKeySecretNames.flatMap((secret) =>
        [...issued[secret].privateKeyPems].map(([generation, key]) =>
          parameter(`${memberSecretNames[secret]}${formatParameterSuffix(generation)}`, key),
        ),
      ),
    ];
    const ofSigner = formatParameterSuffix(authority.signer);
    const at = (secret: keyof typeof memberSecretNames, suffix = ""): string =>
      buildSsmParameterName(
        options.clusterName,
        args.member,
        `${memberSecretNames[secret]}${suffix}`,
      );
    this.parameters = {
      serverKey: at("serverKey", ofSigner),
      peerKey: at("peerKey", ofSigner),
      agentKey: at("agentKey", ofSigner),
      sshHostKey: at("sshHostKey"),
    };
    this.access = options.accessControl;
    if (options.grpcGateway && this.access.users.length > 0) {
      const passwordKeys = [...authority.getPasswordKeys()].map(([generation, key]) => {
        const suffix = formatParameterSuffix(generation);
        parameters.push(parameter(memberSecretNames.passwordKey + suffix, key));
        return at("passwordKey", suffix);
      });
      const users = this.access.users.map((user) => ({
        ...user,
        revokedKeys: authority.countRevokedKeys(user.name),
      }));
      this.access = { ...this.access, users, passwordKeys };
    }
    this.bootDependencies = joinResources(role.policies, parameters);
    this.registerOutputs({ address: this.address, volumeId: this.volumeId, hostKey: this.hostKey });
  }

  private createNetworkInterface(
    name: string,
    { member, options, subnetId, securityGroupIds }: MemberIdentityArgs,
    tags: InputTags,
    recordedAddress: string | undefined,
  ): aws.ec2.NetworkInterface {
    const address = recordedAddress ?? options.memberAddresses[member];
    return new aws.ec2.NetworkInterface(
      name,
      {
        subnetId,
        securityGroups: securityGroupIds,
        ...(address === undefined ? {} : { privateIps: [address] }),
        description: `etcd member ${member} of ${options.clusterName}`,
        tags,
      },
      {
        parent: this,
        // Delete the old interface first: a fixed address can belong to only one interface at a
        // time.
        deleteBeforeReplace: true,
        // The recorded address is for an interface that was deleted. It must neither change nor
        // replace one that exists.
        ignoreChanges: recordedAddress === undefined ? [] : ["privateIps"],
      },
    );
  }

  private createDataVolume(
    name: string,
    args: MemberIdentityArgs,
    tags: InputTags,
    { importId, keepsSize, isGivenUp, hasHangTags }: VolumePlan = {},
  ): aws.ebs.Volume {
    // The member's next machine reads these tags, so a refresh must not lead to their removal.
    // The provider matches only dotted paths, and derives `tagsAll` before it drops them. The
    // engine prints a notice about a path in `tagsAll` in every run, so add those only if needed.
    const maps = hasHangTags || importId !== undefined ? ["tags", "tagsAll"] : ["tags"];
    const hangTags = maps.flatMap((map) => [
      `${map}.${hungOnInstanceTagKey}`,
      `${map}.${hungAtTimeTagKey}`,
    ]);
    return new aws.ebs.Volume(
      name,
      {
        availabilityZone: args.zone,
        type: "gp3",
        size: args.allowed.shape.volumeSizeGiB,
        iops: args.options.volumeIops,
        throughput: args.options.volumeThroughputMiBps,
        encrypted: true,
        kmsKeyId: args.kmsKeyArn,
        tags,
      },
      {
        parent: this,
        // Retain the volume when the stack is destroyed. `protect` would also block a planned
        // replacement of the volume.
        ...retainDataIf(isGivenUp ?? args.options.deletionProtection),
        // Putting the member tag back on an abandoned volume would return it to the member.
        ignoreChanges: isGivenUp
          ? ["type", "size", "iops", "throughput", "tags", "tagsAll"]
          : [...hangTags, ...(keepsSize ? ["size"] : [])],
        ...(importId !== undefined && { import: importId }),
      },
    );
  }

  private issueCertificates(
    args: MemberIdentityArgs,
  ): Record<(typeof tlsKeySecretNames)[number], IssuedCertificateWithKeys> {
    const { member, authority, late } = args;
    const own = late.derive(["domain"], ({ domain }) => `${member}.${domain}`);
    const domain = late.readText("domain");
    const isAddress = (name: string): boolean => parseIpv4Address(name) !== undefined;
    const balancerNames = args.balancerName === undefined ? [] : [args.balancerName];
    return {
      serverKey: authority.issueServer(`${member}-server`, {
        commonName: own,
        // Clients that use `--discovery-srv` verify the certificate against the bare domain.
        dnsNames: late.derive(["endpointNames"], ({ endpointNames }) => [
          own,
          domain,
          ...balancerNames,
          "localhost",
          ...endpointNames.filter((name) => !isAddress(name)),
        ]),
        ipAddresses: late.derive(["endpointNames"], ({ endpointNames }) => [
          this.address,
          "127.0.0.1",
          ...endpointNames.filter(isAddress),
        ]),
      }),
      peerKey: authority.issuePeer(`${member}-peer`, {
        commonName: own,
        dnsNames: [own, domain],
        ipAddresses: [this.address],
      }),
      agentKey: authority.issueAgent(`${member}-agent`, { commonName: getAgentUserName(member) }),
    };
  }
}
