/** Creates the bastion. */

import * as pulumi from "@pulumi/pulumi";
import * as tls from "@pulumi/tls";

import * as aws from "../engine/aws.ts";
import { ports } from "../contract/ports.ts";
import { machineUser, type JumpHost } from "./jumpHost.ts";
import { machineScript } from "../artifacts/machineFiles.ts";
import { MachineRole } from "./machineRole.ts";
import { suffixOf } from "../plan/machine/artifacts.ts";
import { bastionRolePolicy } from "../plan/policies/iamDocuments.ts";
import { physicalNames } from "../plan/names.ts";
import type { ResolvedOptions } from "../plan/settings/options.ts";
import { memberSecrets, parameterName } from "../contract/storage.ts";
import type { FurtherTags, GivenTags } from "./tags.ts";
import { renderUserData } from "../plan/machine/userData.ts";

/** What a Bastion needs. */
export interface BastionArgs {
  options: ResolvedOptions;
  partition: pulumi.Output<string>;
  accountId: pulumi.Output<string>;
  kmsKeyArn: pulumi.Output<string>;
  /** Public subnet of the bastion. */
  subnetId: pulumi.Input<string>;
  securityGroupIds: pulumi.Input<string>[];
  /** Image; the newest at creation unless the caller pins one. */
  imageId: pulumi.Output<string>;
  /** Whether another image replaces the bastion. */
  imageIsPinned: boolean;
  /** Name of the key pair of the operators. */
  keyName: pulumi.Output<string>;
  /** What the first boot needs: the security group, and a route to the internet. */
  bootNeeds: pulumi.Resource[];
  tags: GivenTags;
  furtherTags: FurtherTags;
}

/**
 * The only machine that can be reached from outside, by SSH only and from the administrators' blocks only:
 *
 * 1. its SSH host key as a SecureString, which the machine reads with its own role: user data contains no key;
 * 2. a network interface with an elastic address, both independent of the machine, so that a new machine keeps the old address;
 * 3. the machine.
 */
export class Bastion extends pulumi.ComponentResource {
  /** Public address. It resolves when the machine exists. */
  readonly publicIp: pulumi.Output<string>;
  /** Id of its machine. */
  readonly instanceId: pulumi.Output<string>;
  /** SSH host key, `ssh-ed25519 AAAA…`. */
  readonly hostKey: pulumi.Output<string>;

  constructor(name: string, args: BastionArgs, opts?: pulumi.ComponentResourceOptions) {
    super("etcd-cluster:index:Bastion", name, {}, opts);
    const tags = { ...args.tags, Name: `${args.options.clusterName}-bastion` };
    const role = this.role(name, args);
    const { hostKey, parameter } = this.hostKeyPair(name, args);
    // Another processor needs another image, which this machine ignores. So it is another machine, with its own interface.
    const machineName = name + suffixOf(args.options.bastionInstanceType);
    const networkInterface = new aws.ec2.NetworkInterface(
      machineName,
      {
        subnetId: args.subnetId,
        securityGroups: args.securityGroupIds,
        description: `bastion of ${args.options.clusterName}`,
        tags,
      },
      // If an image is refused, the address stays where it is.
      { parent: this, dependsOn: args.imageId.apply((): pulumi.Resource[] => []) },
    );
    const address = new aws.ec2.Eip(
      name,
      { domain: "vpc", networkInterface: networkInterface.id, tags },
      // AWS refuses the address while the VPC has no route to the internet.
      { parent: this, dependsOn: args.bootNeeds },
    );
    const machine = new aws.ec2.Instance(
      machineName,
      {
        ami: args.imageId,
        instanceType: args.options.bastionInstanceType,
        primaryNetworkInterface: { networkInterfaceId: networkInterface.id },
        keyName: args.keyName,
        iamInstanceProfile: role.profileName,
        userDataBase64: userData(args.options),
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
        // Not `rootBlockDevice.tags`: those are set after the creation, which an account's policies may have denied by then.
        volumeTags: args.furtherTags.launched.apply((launched) => ({
          ...launched,
          Name: tags.Name,
        })),
        tags,
      },
      {
        parent: this,
        // An interface can be attached to one machine at a time.
        deleteBeforeReplace: true,
        // A disk cannot shrink, so its size is for the next machine. A newer default image must not replace this one during an unrelated
        // update.
        ignoreChanges: ["rootBlockDevice.volumeSize", ...(args.imageIsPinned ? [] : ["ami"])],
        dependsOn: [...args.bootNeeds, role.policy, parameter, address],
      },
    );
    this.publicIp = pulumi.all([address.publicIp, machine.id]).apply(([publicIp]) => publicIp);
    this.instanceId = machine.id;
    this.hostKey = hostKey;
    this.registerOutputs({ publicIp: this.publicIp, hostKey: this.hostKey });
  }

  /** The login for the owner of the operators' key. */
  login(privateKey: pulumi.Output<string>): JumpHost {
    const { publicIp: host, hostKey } = this;
    return { host, port: ports.ssh, user: machineUser, hostKey, privateKey };
  }

  private role(name: string, args: BastionArgs): MachineRole {
    const { clusterName, region } = args.options;
    return new MachineRole(
      name,
      {
        roleName: physicalNames(clusterName, region).role("bastion"),
        policy: pulumi
          .all([args.partition, args.accountId, args.kmsKeyArn])
          .apply(([partition, accountId, keyArn]) =>
            bastionRolePolicy({ partition, accountId, keyArn, region, cluster: clusterName }),
          ),
        options: args.options,
        tags: args.tags,
      },
      { parent: this },
    );
  }

  private hostKeyPair(
    name: string,
    args: BastionArgs,
  ): { hostKey: pulumi.Output<string>; parameter: aws.ssm.Parameter } {
    const pair = new tls.PrivateKey(`${name}-ssh-host`, { algorithm: "ED25519" }, { parent: this });
    const parameter = new aws.ssm.Parameter(
      `${name}-${memberSecrets.sshHostKey}`,
      {
        name: parameterName(args.options.clusterName, "bastion", memberSecrets.sshHostKey),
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

function userData(options: ResolvedOptions): string {
  const script = machineScript("bastion.sh");
  const values = { CLUSTER: options.clusterName, REGION: options.region };
  return Buffer.from(renderUserData(script, values)).toString("base64");
}
