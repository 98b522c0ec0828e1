/** Creates what a cluster's machines stand on: network, key, bucket, authorities and balancer. */

import { askedOf } from "../guards/asked.ts";
import { BackupBucket } from "../resources/backupBucket.ts";
import { BackupCopy } from "../resources/backupCopy.ts";
import { ClusterKey } from "../resources/clusterKey.ts";
import { Firewall } from "../resources/firewall.ts";
import { LoadBalancer } from "../resources/loadBalancer.ts";
import { Network } from "../resources/network.ts";
import type { ResolvedOptions } from "../plan/settings/options.ts";
import { furtherTags } from "../resources/tags.ts";
import { TlsAuthority } from "../resources/tlsAuthority.ts";
import { hostProblems } from "./checks.ts";
import type { ClusterContext } from "./context.ts";

/** Creates the VPC, or takes the existing one, and compares the request with the cluster that exists. */
export function createNetwork(context: ClusterContext): Network {
  const { name, component, args, options, allowed, tags, transition } = context;
  const { region } = options;
  const { places } = transition.allowed;
  // The component itself is registered at once, because it remembers the members' places. Everything inside needs its VPC, and waits for
  // that.
  const network = new Network(
    `${name}-network`,
    { ...options, existing: args.existingNetwork, allowed, places, tags },
    { parent: component },
  );
  transition.ask(
    askedOf(options, args),
    { cluster: component, network },
    {
      region,
      etcdVersion: options.etcdVersion,
      ownProvider: context.providerRegion === undefined,
      tagNames: Object.keys(options.tags),
      ownZone: options.hostedZone === undefined,
      hostProblems: (version) => hostProblems(options, version),
    },
  );
  return network;
}

/** The key, the bucket, and its copy. */
export interface Storage {
  readonly key: ClusterKey;
  readonly bucket: BackupBucket;
  readonly copy: BackupCopy | undefined;
  /** Tags of what machines create. */
  readonly furtherTags: ReturnType<typeof furtherTags>;
}

/** Creates the KMS key, the backup bucket with the machines' artifacts, and the bucket's copy in a second region. */
export function createStorage(context: ClusterContext): Storage {
  const { name, args, options, names, tags, inside, partition, accountId, artifacts } = context;
  const { clusterName, region, deletionProtection } = options;
  const key = new ClusterKey(
    `${name}-key`,
    {
      clusterName,
      alias: names.keyAlias,
      partition,
      accountId,
      deletionProtection,
      tags,
      alarmRegion: hasOwnTopic(options) ? region : undefined,
      existing: args.kmsKeyArn,
      region,
      spot: options.spot,
    },
    inside,
  );
  const further = furtherTags(tags, args.objectTags ?? {}, context.defaultTags, key.arn);
  const bucket = new BackupBucket(
    `${name}-backup`,
    {
      bucketName: accountId.apply(names.bucket),
      keyArn: key.arn,
      artifacts,
      keepDays: options.backup.keepDays,
      deletionProtection,
      tags,
      furtherTags: further,
    },
    inside,
  );
  const { secondRegion } = options.backup;
  const copy =
    secondRegion === undefined
      ? undefined
      : new BackupCopy(
          `${name}-backup-copy`,
          {
            options,
            secondRegion,
            original: bucket,
            keyArn: key.arn,
            partition,
            accountId,
            tags,
          },
          inside,
        );
  return { key, bucket, copy, furtherTags: further };
}

/** Whether alarms notify a topic of the cluster's own. */
function hasOwnTopic({ monitoring }: ResolvedOptions): boolean {
  return monitoring.enabled && monitoring.topicArn === undefined;
}

/** Creates the security groups and their rules. */
export function createFirewall(context: ClusterContext, network: Network): Firewall {
  const { name, args, options, allowed, tags, inside } = context;
  return new Firewall(
    `${name}-firewall`,
    {
      ...options,
      allowed,
      vpcId: network.vpcId,
      existingVpc: args.existingNetwork !== undefined,
      endpointSecurityGroupId: network.endpointSecurityGroupId,
      tags,
    },
    inside,
  );
}

/** Creates the certificate authorities. */
export function createAuthority({ name, options, inside }: ClusterContext): TlsAuthority {
  const { clusterName } = options;
  return new TlsAuthority(
    `${name}-tls`,
    {
      clusterName,
      members: options.memberCertificates,
      clients: {
        validityDays: options.certificateValidityDays,
        renewalDays: options.certificateRenewalDays,
      },
      authorities: options.certificateAuthorities,
    },
    inside,
  );
}

/** Creates the load balancer, without targets. */
export function createBalancer(
  { name, names, tags, inside }: ClusterContext,
  network: Network,
  firewall: Firewall,
): LoadBalancer {
  return new LoadBalancer(
    `${name}-balancer`,
    {
      balancerName: names.balancer,
      targetGroupName: names.targetGroup,
      vpcId: network.vpcId,
      subnetIds: network.subnets.apply((zones) =>
        Object.values(zones).map(({ privateSubnetId }) => privateSubnetId),
      ),
      securityGroupId: firewall.groupIds.balancer,
      tags,
    },
    inside,
  );
}

/** The parts that exist before any machine. */
export interface Foundation {
  readonly network: Network;
  readonly storage: Storage;
  readonly firewall: Firewall;
  readonly authority: TlsAuthority;
  readonly balancer: LoadBalancer;
}
