/** Creates the bastion host through which Pulumi and operators reach the members by SSH. */

import * as pulumi from "@pulumi/pulumi";
import * as tls from "@pulumi/tls";

import * as aws from "../engine/aws.ts";
import { joinResources } from "../engine/order.ts";
import type { LateSettings } from "../guards/lateSettings.ts";
import { formatSshKeySuffix } from "../contract/access/operators.ts";
import { tcpPorts } from "../contract/names/ports.ts";
import { defaultSshUser, type JumpHost } from "./jumpHost.ts";
import { readMachineScript } from "../artifacts/machineFiles.ts";
import { MachineRole } from "./machineRole.ts";
import { getArchitectureSuffix } from "../plan/machine/artifacts.ts";
import { buildBastionRolePolicy } from "../plan/policies/iamDocuments.ts";
import { buildPhysicalNames } from "../contract/names/names.ts";
import type { EarlyOptions } from "../plan/settings/lateValues.ts";
import type { ResolvedClusterOptions } from "../plan/settings/options.ts";
import { memberSecretNames, buildSsmParameterName } from "../contract/names/storage.ts";
import type { ExtraTags, InputTags } from "./tags.ts";
import { renderUserData } from "../plan/machine/userData.ts";
import { assignKeyRole } from "../guards/resourceIds.ts";

export interface BastionArgs {
  options: EarlyOptions;
  late: LateSettings;
  partition: pulumi.Output<string>;
  accountId: pulumi.Output<string>;
  kmsKeyArn: pulumi.Output<string>;
  /** The bastion's subnet, which must be public. */
  subnetId: pulumi.Input<string>;
  securityGroupIds: pulumi.Input<string>[];
  /** The AMI: the newest at creation, unless `amiId` pins one. */
  imageId: pulumi.Output<string>;
  /** Whether `amiId` is set. Only then does a change of AMI replace the bastion. */
  imageIsPinned: boolean;
  /** Name of the operators' EC2 key pair. */
  keyName: pulumi.Output<string>;
  /**
   * Resources that must exist before the first boot: security group rules and a route to the
   * internet.
   */
  bootDependencies: Promise<pulumi.Resource[]>;
  tags: InputTags;
  extraTags: ExtraTags;
}

/**
 * The only machine that is reachable from the internet, by SSH from `adminCidrs` only. It creates:
 *
 * 1. an SSH host key in a SecureString, which the instance reads with its role, so that user data
 * contains no key;
 * 2. a network interface with an Elastic IP, so that a replacement instance keeps the address;
 * 3. the instance.
 */
export class Bastion extends pulumi.ComponentResource {
  /** The bastion's public IP. It resolves only once the instance exists. */
  readonly publicIp: pulumi.Output<string>;
  /** The same address, known before the machine exists. */
  readonly elasticIp: pulumi.Output<string>;
  readonly instanceId: pulumi.Output<string>;
  /** SSH host key, `ssh-ed25519 AAAA…`. */
  readonly hostKey: pulumi.Output<string>;
  readonly role: MachineRole;

  constructor(name: string, args: BastionArgs, opts?: pulumi.ComponentResourceOptions) {
    super("etcd-cluster:index:Bastion", name, {}, opts);
    const tags = { ...args.tags, Name: `${args.options.clusterName}-bastion` };
    const role = this.createRole(name, args);
    this.role = role;
    const { hostKey, parameter } = this.createHostKey(name, args);
    // The instance ignores AMI changes, but another architecture needs another AMI. So the name
    // includes the architecture, which forces a new instance and interface.
    const machineName = name + getArchitectureSuffix(args.options.bastionInstanceType);
    const networkInterface = new aws.ec2.NetworkInterface(
      machineName,
      {
        subnetId: args.subnetId,
        securityGroups: args.securityGroupIds,
        description: `bastion of ${args.options.clusterName}`,
        tags,
      },
      // Wait for the AMI check, so that the Elastic IP does not move if the AMI is refused.
      { parent: this, dependsOn: args.imageId.apply((): pulumi.Resource[] => []) },
    );
    const address = new aws.ec2.Eip(
      name,
      { domain: "vpc", networkInterface: networkInterface.id, tags },
      // AWS rejects an Elastic IP while the VPC has no route to the internet.
      { parent: this, dependsOn: args.bootDependencies },
    );
    const machine = new aws.ec2.Instance(
      machineName,
      {
        ami: args.imageId,
        instanceType: args.options.bastionInstanceType,
        primaryNetworkInterface: { networkInterfaceId: networkInterface.id },
        keyName: args.keyName,
        iamInstanceProfile: role.profileName,
        userDataBase64: args.late.derive(["machines.bootScript"], renderBastionUserData),
        userDataReplaceOnChange: true,
        metadataOptions: {
          httpEndpoint: "enabled",
          httpTokens: "required",
          httpPutResponseHopLimit: 1,
        },
        rootBlockDevice: {
          encrypted: true,
          kmsKeyId: args.kmsKeyArn,
          volumeType: "gp3",
          volumeSize: args.options.rootVolumeSizeGiB,
          deleteOnTermination: true,
        },
        // Avoid `rootBlockDevice.tags`: they are applied after creation, too late for accounts
        // whose policies require tags on create.
        volumeTags: args.extraTags.launched.apply((launched) => ({
          ...launched,
          Name: tags.Name,
        })),
        tags,
      },
      {
        parent: this,
        // Delete the old instance first: a network interface attaches to only one instance at a
        // time.
        deleteBeforeReplace: true,
        // A root disk cannot shrink, so a new size applies only to the next instance. A newer
        // default AMI must not replace the bastion during an unrelated update.
        ignoreChanges: ["rootBlockDevice.volumeSize", ...(args.imageIsPinned ? [] : ["ami"])],
        dependsOn: joinResources(args.bootDependencies, role.policies, [parameter, address]),
      },
    );
    this.elasticIp = address.publicIp;
    this.publicIp = pulumi.all([address.publicIp, machine.id]).apply(([publicIp]) => publicIp);
    this.instanceId = machine.id;
    this.hostKey = hostKey;
    this.registerOutputs({ publicIp: this.publicIp, hostKey: this.hostKey });
  }

  /** The bastion's SSH connection details, with the operators' private key. */
  toJumpHost(privateKey: pulumi.Output<string>): JumpHost {
    const { publicIp: host, hostKey } = this;
    return { host, port: tcpPorts.ssh, user: defaultSshUser, hostKey, privateKey };
  }

  private createRole(name: string, args: BastionArgs): MachineRole {
    const { clusterName, region } = args.options;
    return new MachineRole(
      name,
      {
        roleName: buildPhysicalNames(clusterName, region).role("bastion"),
        policy: pulumi
          .all([args.partition, args.accountId, args.kmsKeyArn])
          .apply(([partition, accountId, keyArn]) =>
            buildBastionRolePolicy({ partition, accountId, keyArn, region, cluster: clusterName }),
          ),
        options: args.options,
        late: args.late,
        tags: args.tags,
      },
      { parent: this },
    );
  }

  private createHostKey(
    name: string,
    args: BastionArgs,
  ): { hostKey: pulumi.Output<string>; parameter: aws.ssm.Parameter } {
    const pair = new tls.PrivateKey(
      `${name}-ssh-host${formatSshKeySuffix(args.options.sshKeyGeneration)}`,
      { algorithm: "ED25519" },
      { parent: this },
    );
    assignKeyRole("bastion", pair);
    const parameter = new aws.ssm.Parameter(
      `${name}-${memberSecretNames.sshHostKey}`,
      {
        name: buildSsmParameterName(
          args.options.clusterName,
          "bastion",
          memberSecretNames.sshHostKey,
        ),
        type: "SecureString",
        keyId: args.kmsKeyArn,
        value: pulumi.secret(pair.privateKeyOpenssh),
        tags: args.tags,
      },
      { parent: this },
    );
    return { hostKey: pair.publicKeyOpenssh.apply((key) => key.trim()), parameter };
  }
}

function renderBastionUserData(options: ResolvedClusterOptions): string {
  const { sshKeyGeneration } = options;
  // The bastion gets its keys only at its first boot. Other user data replaces it.
  const generation = sshKeyGeneration === 1 ? "" : `# SSH key generation ${sshKeyGeneration}\n`;
  const script = readMachineScript("bastion.sh") + generation;
  const values = { CLUSTER: options.clusterName, REGION: options.region };
  const userData = renderUserData(script, values, options.machines.bootScript);
  return Buffer.from(userData).toString("base64");
}
