/** Creates a cluster's machines: the bastion and the members. */

import * as pulumi from "@pulumi/pulumi";
import * as tls from "@pulumi/tls";

import * as aws from "../engine/aws.ts";
import { Bastion } from "../resources/bastion.ts";
import { formatSshKeySuffix } from "../contract/access/operators.ts";
import { joinResources, waitForResources } from "../engine/order.ts";
import { tcpPorts } from "../contract/names/ports.ts";
import { ClusterMembers, type ClusterMembersOptions } from "../resources/members.ts";
import { buildExtraTags } from "../resources/tags.ts";
import { defaultSshUser, type JumpHost } from "../resources/jumpHost.ts";
import { readMachineScript } from "../artifacts/machineFiles.ts";
import { listExpiringMembers } from "../plan/changes/removedMembers.ts";
import { getInstanceArchitecture } from "../plan/machine/artifacts.ts";
import type { ClusterContext } from "./context.ts";
import type { ClusterInfrastructure } from "./foundation.ts";
import { keySettingsSchema } from "../contract/stored/runRecords.ts";
import { assignKeyRole } from "../guards/resourceIds.ts";

/** A cluster's members and bastion, and the SSH key that operators log in with. */
export interface ClusterMachines {
  /** The operators' SSH key. */
  readonly operator: tls.PrivateKey;
  /** Name of the EC2 key pair; resolves once the key pair exists. */
  readonly keyName: pulumi.Output<string>;
  /** Undefined if the cluster does not create a bastion. */
  readonly bastion: Bastion | undefined;
  /** The cluster's bastion or the user's own; undefined if SSH reaches the members directly. */
  readonly jumpHost: JumpHost | undefined;
  readonly nodes: ClusterMembers;
}

export function createMachines(
  context: ClusterContext,
  foundation: ClusterInfrastructure,
  memberOptions: ClusterMembersOptions,
): ClusterMachines {
  const { name, args, options, names, tags, inside, transition, partition, accountId, artifacts } =
    context;
  const { network, firewall, authority, balancer, bucket } = foundation;
  const { keyArn } = bucket;
  const extra = buildExtraTags(tags, args.objectTags ?? {}, context.defaultTags, keyArn);
  const uploads = bucket.uploadArtifacts(artifacts);
  const { places } = transition.allowed;
  const operator = new tls.PrivateKey(
    `${name}-operator${formatSshKeySuffix(options.sshKeyGeneration)}`,
    { algorithm: "ED25519" },
    inside,
  );
  assignKeyRole("ssh", operator);
  const pulumiKey = operator.publicKeyOpenssh.apply((key) => key.trim());
  const keyPair = new aws.ec2.KeyPair(
    `${name}-operator`,
    { keyName: names.keyPair, publicKey: pulumiKey, tags },
    // Delete the old key pair first, because the new one has the same name.
    { ...inside, deleteBeforeReplace: true },
  );
  // Record no dependency on the key pair. Otherwise, before replacing it, the engine would delete
  // every instance that uses its name, the user's own included.
  const keyName = pulumi.output(waitForResources([keyPair]).then(() => names.keyPair));
  const machines = {
    options,
    late: context.late,
    allowed: transition.allowed,
    partition,
    accountId,
    kmsKeyArn: keyArn,
    imageIsPinned: args.amiId !== undefined,
    keyName,
    bootDependencies: joinResources(firewall.rules, network.egressResources),
    tags,
    extraTags: extra,
  };
  const extraGroupIds = [...new Set<pulumi.Input<string>>(args.machines?.securityGroupIds)];
  const imageFor = createAmiSelector(context);
  const bastion = options.bastion.create
    ? new Bastion(
        `${name}-bastion`,
        {
          ...machines,
          imageId: imageFor(options.bastionInstanceType),
          subnetId: network.getSubnetId(places.first, "publicSubnetId"),
          // The bastion joins the clients' security group so that operators can tunnel to etcd.
          securityGroupIds: [
            firewall.groupIds.bastion,
            firewall.groupIds.clients,
            ...extraGroupIds,
          ],
        },
        inside,
      )
    : undefined;
  const jumpHost =
    bastion?.toJumpHost(operator.privateKeyOpenssh) ?? resolveExistingBastion(context);
  const keyRecord = bucket.storeKeyRecord(
    authority.ledger.renderKeyRecord(
      transition.allowed.apply(({ attempt, shape, operatorGrants }) => ({
        attempt,
        keys: keySettingsSchema.parse(shape),
        size: shape.size,
        operatorGrants,
      })),
    ),
    transition.allowed.isKeyRecordUnreadable,
  );
  const nodes = new ClusterMembers(
    name,
    {
      foundation: {
        ...machines,
        bucketArn: bucket.bucketArn,
        securityGroupIds: [firewall.groupIds.members, ...extraGroupIds],
        authority,
        balancerName: balancer?.dnsName,
      },
      machines: {
        ...machines,
        imageId: imageFor(options.instanceType),
        bucketName: bucket.bucketName,
        pulumiKey,
        keyRecord,
        artifacts,
        bootScript: readMachineScript("boot.sh"),
        bootDependencies: joinResources(machines.bootDependencies, uploads, [bucket.versioning]),
      },
      network,
      ssh: { jumpHost, bastionId: bastion?.instanceId, privateKey: operator.privateKeyOpenssh },
    },
    memberOptions,
  );
  bucket.enableVersioningAfter(nodes.documents);
  bucket.expireObjectsOf(
    pulumi
      .unsecret(transition.allowed)
      .apply(({ removals }) => listExpiringMembers(removals, options.backup.keepDays, Date.now())),
  );
  return { operator, keyName, bastion, jumpHost, nodes };
}

/**
 * Returns a function that picks the AMI for an instance type. Each architecture is looked up once.
 */
function createAmiSelector({
  args,
  options,
  transition,
}: ClusterContext): (type: string) => pulumi.Output<string> {
  const named =
    args.amiId === undefined ? undefined : transition.image(args.amiId, options.instanceType);
  const hasBastion = options.bastion.create;
  const types = [options.instanceType, ...(hasBastion ? [options.bastionInstanceType] : [])];
  const images = new Map(
    [...new Set(types.map(getInstanceArchitecture))].map((each) => [
      each,
      named ?? transition.newestImage(each),
    ]),
  );
  return (type) => pulumi.output(images.get(getInstanceArchitecture(type)) ?? "");
}

/** SSH login for the user's own bastion; undefined if `bastion.host` is not set. */
function resolveExistingBastion({ args: { bastion }, late }: ClusterContext): JumpHost | undefined {
  if (bastion?.host === undefined) return undefined;
  const { port = tcpPorts.ssh, user = defaultSshUser, privateKey = "" } = bastion;
  const [host, hostKey] = [late.readText("bastion.host"), late.readText("bastion.hostKey")];
  return { host, port, user, hostKey, privateKey: pulumi.secret(privateKey) };
}
