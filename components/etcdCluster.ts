/** The component that users import: it checks the arguments, and puts all parts together. */

import * as pulumi from "@pulumi/pulumi";
import * as tls from "@pulumi/tls";

import * as aws from "./engine/aws.ts";
import { BackupBucket } from "./resources/backupBucket.ts";
import { BackupCopy } from "./resources/backupCopy.ts";
import { Bastion } from "./resources/bastion.ts";
import { ClusterKey } from "./resources/clusterKey.ts";
import { connectionOf, type EtcdConnection } from "./resources/connection.ts";
import { consumerNameProblem, operator as operatorName } from "./contract/accessControl.ts";
import { ports } from "./contract/ports.ts";
import { describeProblems, type Problem } from "./contract/problems.ts";
import { identityTags } from "./contract/tags.ts";
import { Discovery } from "./resources/discovery.ts";
import { artifactProblems } from "./artifacts/downloads.ts";
import type { BastionOptions, EtcdClusterArgs } from "./etcdClusterArgs.ts";
import { EtcdNodeGroup } from "./resources/etcdNodeGroup.ts";
import { Firewall } from "./resources/firewall.ts";
import { machineUser, type Gate } from "./resources/jumpHost.ts";
import { LoadBalancer } from "./resources/loadBalancer.ts";
import { agentArtifact, machineScript, resolveArtifact } from "./artifacts/machineFiles.ts";
import { Monitoring } from "./resources/monitoring.ts";
import { Network } from "./resources/network.ts";
import { architectureOf, sourcesOf } from "./plan/machine/artifacts.ts";
import { forms, readForms, withoutBroken, type FormWords } from "./plan/settings/schema.ts";
import type { MemberHealth } from "./plan/machine/health.ts";
import type { MemberSummary } from "./plan/network/layout.ts";
import { physicalNames } from "./plan/names.ts";
import { resolveOptions, type ResolvedOptions } from "./plan/settings/options.ts";
import { prometheusRules } from "./plan/monitoring/prometheusRules.ts";
import { validate } from "./plan/settings/validate.ts";
import { validateArtifacts } from "./plan/settings/validateArtifacts.ts";
import { knownRegion, regionProblems } from "./guards/providerRegion.ts";
import { sshAgentProblems } from "./guards/sshAgent.ts";
import { furtherTags } from "./resources/tags.ts";
import {
  TlsAuthority,
  type ClientCertificateOptions,
  type IssuedCertificate,
} from "./resources/tlsAuthority.ts";
import { DeletionProtection, Replacements } from "./guards/replacements.ts";
import { askedOf, Transition } from "./guards/transition.ts";

/** Signs certificates for a cluster's clients. It is not a field, because other languages see every field as an output, even a private one. */
const signers = new WeakMap<EtcdCluster, TlsAuthority>();

/** The login on a bastion that the cluster did not create. */
export interface BastionLogin {
  /** Port of its sshd. */
  port: number;
  /** Name of the user. */
  user: string;
  /** The user's private key; a secret. */
  privateKey: string;
}

/** A client's own certificate and key, and everything else that its library needs. */
export interface ClientCertificate extends IssuedCertificate {
  /** Endpoints, authorities, certificate and key in one object; a secret. */
  connection: pulumi.Output<EtcdConnection>;
}

/**
 * A self-healing etcd cluster on AWS. It creates:
 *
 * 1. a KMS key, and the backup bucket with the machines' artifacts;
 * 2. a VPC over several zones (or uses yours), and the security groups;
 * 3. two certificate authorities, and every member's certificates;
 * 4. per member: an address, an encrypted volume, an IAM role, and an auto scaling group of one machine;
 * 5. an internal network load balancer, DNS names and SRV records;
 * 6. a bastion, through which Pulumi bootstraps and verifies one member after another;
 * 7. alarms, a topic for their notifications, and a dashboard.
 *
 * You pay for its machines, volumes, NAT gateways, load balancer, metrics and alarms. If any argument is wrong, nothing is created.
 */
export class EtcdCluster extends pulumi.ComponentResource {
  /** The members' endpoints, `https://<address>:2379`; the best choice for clients. */
  readonly clientEndpoints: pulumi.Output<string[]>;
  /** The load balancer's endpoint, for clients that accept only one. */
  readonly loadBalancerEndpoint: pulumi.Output<string>;
  /** Certificate authorities of the members, PEM: one, or two while one is being replaced. */
  readonly caCertificate: pulumi.Output<string>;
  /** A client certificate for operators, PEM. */
  readonly clientCertificate: pulumi.Output<string>;
  /** Its key, PEM; a secret. */
  readonly clientKey: pulumi.Output<string>;
  /** The members. */
  readonly members: pulumi.Output<MemberSummary[]>;
  /** Name of the bucket. */
  readonly backupBucket: pulumi.Output<string>;
  /** Name of the bucket with its copy in `backup.secondRegion`; empty without one. */
  readonly backupCopy: pulumi.Output<string>;
  /** Public address of the bastion, or the host of your own; empty if members are reached directly. */
  readonly bastionHost: pulumi.Output<string>;
  /** SSH host key of the bastion; empty without one. */
  readonly bastionHostKey: pulumi.Output<string>;
  /** The login on your own bastion; a secret, and undefined if the cluster created the bastion. */
  readonly bastionLogin: pulumi.Output<BastionLogin> | undefined;
  /** SSH host keys of the members by name. */
  readonly memberHostKeys: pulumi.Output<Record<string, string>>;
  /** The operator's SSH key, OpenSSH format; a secret. */
  readonly sshPrivateKey: pulumi.Output<string>;
  /** Name of the operators' key pair in EC2, for other machines that they should be able to log in to. */
  readonly keyName: pulumi.Output<string>;
  /** Id of the security group whose machines may reach etcd. */
  readonly clientSecurityGroup: pulumi.Output<string>;
  /**
   * Id of the bastion's security group. To reach another machine through the bastion, admit this group there, and add a rule that lets the
   * bastion connect to it.
   */
  readonly bastionSecurityGroup: pulumi.Output<string>;
  /** Ids of the private subnets by zone, for machines beside the cluster. */
  readonly privateSubnetIds: Readonly<Record<string, pulumi.Output<string>>>;
  /**
   * The operators' connection: endpoints, authorities, certificate and key in one object; a secret. Other clients have their own:
   * `issueClientCertificate("app").connection`.
   */
  readonly connection: pulumi.Output<EtcdConnection>;
  /** Version of etcd: the configured one, or the one that the cluster already has. */
  readonly etcdVersion: pulumi.Output<string>;
  /** Id of the VPC. */
  readonly vpcId: pulumi.Output<string>;
  /** ARN of the topic that gets the alarms' notifications; undefined without monitoring. */
  readonly alarmTopicArn: pulumi.Output<string> | undefined;
  /** URL of the dashboard in CloudWatch's console; undefined without monitoring. */
  readonly dashboardUrl: pulumi.Output<string> | undefined;
  /** The alarms as a Prometheus rules file, YAML. */
  readonly prometheusRules: string;
  /** Every member's health at its last verification; resolves only after all are verified. */
  readonly health: pulumi.Output<MemberHealth[]>;

  constructor(name: string, args: EtcdClusterArgs, opts?: pulumi.ComponentResourceOptions) {
    const replacements = new Replacements();
    const transformations = [...(opts?.transformations ?? []), replacements.see];
    super("etcd-cluster:index:EtcdCluster", name, {}, { ...opts, transformations });
    const provided = knownRegion(this);
    const options = validated(name, args, provided);
    const { clusterName, region, deletionProtection } = options;
    const names = physicalNames(clusterName, region);
    const tags = {
      ...(options.tags as EtcdClusterArgs["tags"]),
      [identityTags.cluster]: clusterName,
    };
    const agent = agentArtifact();
    // Nothing may throw from here on: if a component's constructor does not finish, its outputs in the state are lost.
    const transition = new Transition(name, this);
    const allowed = transition.allowed.apply((): pulumi.Resource[] => []);
    const { accountId, living, places } = transition.allowed;
    const etcdVersion = transition.allowed.apply(({ shape }) => shape.etcdVersion);
    const sources = etcdVersion.apply((version) => sourcesOf(options, version));
    const artifacts = {
      node: sources.apply(({ node }) => resolveArtifact(node)),
      etcd: sources.apply(({ etcd }) => resolveArtifact(etcd)),
      agent,
    };
    // The children of a component are registered after it, and so wait as well.
    const inside = { parent: this, dependsOn: allowed };
    // The component itself is registered at once, because it remembers the members' places. Everything inside needs its VPC, and waits for
    // that.
    const network = new Network(
      `${name}-network`,
      { ...options, existing: args.existingNetwork, allowed, places, tags },
      { parent: this },
    );
    transition.ask(
      askedOf(options, args),
      { cluster: this, network },
      {
        region,
        etcdVersion: options.etcdVersion,
        ownProvider: provided === undefined,
        tagNames: Object.keys(options.tags),
        ownZone: options.hostedZone === undefined,
        hostProblems: (version) => hostProblems(options, version),
      },
    );
    const partition = aws.getPartitionOutput({}, inside).partition;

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
    const defaults = transition.allowed.apply(({ defaultTags }) => defaultTags);
    const further = furtherTags(tags, args.objectTags ?? {}, defaults, key.arn);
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
    const firewall = new Firewall(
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
    const authority = new TlsAuthority(
      `${name}-tls`,
      {
        clusterName,
        validityDays: options.certificateValidityDays,
        renewalDays: options.certificateRenewalDays,
        authorities: options.certificateAuthorities,
      },
      inside,
    );
    const balancer = new LoadBalancer(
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
    const operator = new tls.PrivateKey(`${name}-operator`, { algorithm: "ED25519" }, inside);
    const keyPair = new aws.ec2.KeyPair(
      `${name}-operator`,
      {
        keyName: names.keyPair,
        publicKey: operator.publicKeyOpenssh.apply((pem) => pem.trim()),
        tags,
      },
      inside,
    );
    const machines = {
      options,
      allowed: transition.allowed,
      partition,
      accountId,
      kmsKeyArn: key.arn,
      imageIsPinned: args.amiId !== undefined,
      keyName: keyPair.keyName,
      bootNeeds: [...firewall.rules, ...network.waysOut],
      tags,
      furtherTags: further,
    };
    const named =
      args.amiId === undefined ? undefined : transition.image(args.amiId, options.instanceType);
    const hasBastion = options.bastion.create;
    const types = [options.instanceType, ...(hasBastion ? [options.bastionInstanceType] : [])];
    const images = new Map(
      [...new Set(types.map(architectureOf))].map((each) => [
        each,
        named ?? transition.newestImage(each),
      ]),
    );
    const imageFor = (type: string) => pulumi.output(images.get(architectureOf(type)) ?? "");
    const bastion = hasBastion
      ? new Bastion(
          `${name}-bastion`,
          {
            ...machines,
            imageId: imageFor(options.bastionInstanceType),
            subnetId: network.subnetOf(places.first, "publicSubnetId"),
            // A client like any other, so that operators can reach etcd through a tunnel.
            securityGroupIds: [firewall.groupIds.bastion, firewall.groupIds.clients],
          },
          inside,
        )
      : undefined;
    const gate = bastion?.login(operator.privateKeyOpenssh) ?? ownGate(args.bastion);
    const nodes = new EtcdNodeGroup(
      name,
      {
        foundation: {
          ...machines,
          bucketArn: bucket.bucketArn,
          securityGroupId: firewall.groupIds.members,
          authority,
          balancerName: balancer.dnsName,
        },
        machines: {
          ...machines,
          imageId: imageFor(options.instanceType),
          bucketName: bucket.bucketName,
          artifacts,
          bootScript: machineScript("boot.sh"),
          bootNeeds: [...machines.bootNeeds, ...bucket.artifacts, bucket.versioning],
        },
        network,
        ssh: { gate, bastionId: bastion?.instanceId, privateKey: operator.privateKeyOpenssh },
      },
      inside,
    );
    bucket.versionAfter(nodes.documents);
    for (const { member, address } of nodes.identities) {
      balancer.attach(member, address, nodes.inService);
    }
    new Discovery(
      `${name}-names`,
      {
        vpcId: network.vpcId,
        domain: options.domain,
        members: nodes.identities,
        tags,
        hostedZone: options.hostedZone,
        defaultTags: defaults,
        inService: nodes.inService,
      },
      inside,
    );
    const { topicArn } = args.monitoring ?? {};
    const monitoring = options.monitoring.enabled
      ? new Monitoring(
          `${name}-monitoring`,
          {
            basis: options,
            region,
            partition,
            accountId,
            keyArn: key.arn,
            topicArn,
            tags,
            email: options.monitoring.email,
            verified: nodes.verified,
          },
          inside,
        )
      : undefined;
    const client = authority.issueClient("operator", { commonName: operatorName });

    signers.set(this, authority);
    this.clientEndpoints = pulumi
      .all(nodes.identities.map(({ address }) => address))
      .apply((addresses) => addresses.map((address) => `https://${address}:${ports.client}`));
    this.loadBalancerEndpoint = balancer.endpoint;
    this.caCertificate = authority.caBundlePem;
    this.clientCertificate = client.certificatePem;
    this.clientKey = client.privateKeyPem;
    this.connection = connectionOf(this, client);
    this.members = nodes.members;
    this.backupBucket = bucket.bucketName;
    this.backupCopy = copy?.bucketName ?? pulumi.output("");
    this.bastionHost = pulumi.output(gate?.host ?? "");
    this.bastionHostKey = pulumi.output(gate?.hostKey ?? "");
    this.bastionLogin =
      bastion !== undefined || gate === undefined
        ? undefined
        : pulumi.secret({ port: gate.port, user: gate.user, privateKey: gate.privateKey });
    this.memberHostKeys = pulumi.all(
      Object.fromEntries(nodes.identities.map(({ member, hostKey }) => [member, hostKey])),
    );
    this.sshPrivateKey = pulumi.secret(operator.privateKeyOpenssh);
    this.keyName = keyPair.keyName;
    this.clientSecurityGroup = firewall.groupIds.clients;
    this.bastionSecurityGroup = firewall.groupIds.bastion;
    this.privateSubnetIds = network.privateSubnetIds;
    this.etcdVersion = etcdVersion;
    this.vpcId = network.vpcId;
    this.alarmTopicArn = monitoring?.topicArn;
    this.dashboardUrl = monitoring?.dashboardUrl;
    this.prometheusRules = prometheusRules(options);
    this.health = nodes.health;
    transition.settle(nodes.homes);
    transition.finish(nodes.members, nodes.health);
    // Done separately: resources to be replaced have no ids in a preview, and Pulumi skips `apply` for unknown values.
    const refuseFor = replacements.complete();
    const intact = living.apply(refuseFor);
    new DeletionProtection(
      transition.innermost,
      {
        enabled: deletionProtection,
        foundation: pulumi
          .all([network.vpcId, key.arn, bucket.bucketArn, intact])
          .apply(([vpcId, keyArn, bucketArn]) => ({ vpcId, keyArn, bucketArn })),
        everything: replacements.everythingAfter(network.subnets),
      },
      transition.places,
    );
    this.registerOutputs({
      clientEndpoints: this.clientEndpoints,
      loadBalancerEndpoint: this.loadBalancerEndpoint,
      members: this.members,
      health: this.health,
    });
  }

  /**
   * Issues a client certificate for a consumer, for instance `issueClientCertificate("patroni")`. The name becomes the certificate's common
   * name, which is etcd's user name when access control is on: `accessControl.users` gives it permissions. The result's `connection` has
   * everything that the consumer needs. `{ leafOnly: true }` is for clients that present only a single certificate.
   */
  issueClientCertificate(consumer: string, options?: ClientCertificateOptions): ClientCertificate {
    const problem = consumerNameProblem(consumer);
    if (problem !== undefined) {
      throw new pulumi.InputPropertyError({
        propertyPath: "consumer",
        reason: `${JSON.stringify(consumer)}: ${problem.rule}; ${problem.remedy}`,
      });
    }
    const issued = signers
      .get(this)
      ?.issueClient(`consumer-${consumer}`, { commonName: consumer }, options);
    if (issued === undefined) {
      throw new Error("the cluster was not built, so it has no certificate authority");
    }
    const { certificatePem, privateKeyPem } = issued;
    return { certificatePem, privateKeyPem, connection: connectionOf(this, issued) };
  }
}

/** The login on an existing bastion; undefined if there is none. */
function ownGate({ host, ...login }: BastionOptions = {}): Gate | undefined {
  const { port = ports.ssh, user = machineUser, hostKey = "", privateKey = "" } = login;
  return host === undefined
    ? undefined
    : { host, port, user, hostKey, privateKey: pulumi.secret(privateKey) };
}

/** The form of every argument; a new argument without one does not compile. */
const argumentForms: Readonly<Record<keyof EtcdClusterArgs, unknown>> = forms;

/** The words for arguments in messages. */
const words: FormWords = {
  thing: "argument",
  names: Object.keys(argumentForms) as (keyof EtcdClusterArgs)[],
  remedy: "correct it; docs/reference/etcdCluster.md has every argument",
};

/**
 * Checks everything that can be checked before anything is created, and fills in the defaults. Programs are not always type-checked, or
 * written in TypeScript.
 */
function validated(
  name: string,
  args: EtcdClusterArgs,
  providerRegion: string | undefined,
): ResolvedOptions {
  const form = readForms(Object(args) as Record<string, unknown>, words);
  const options = resolveOptions(name, { region: "", adminCidrs: [], ...form.values });
  const found = [...validate(options), ...regionProblems(options.region, providerRegion)];
  const problems = [...form.problems, ...withoutBroken(found, form.problems)];
  if (problems.length > 0) {
    throw new pulumi.InputPropertiesError({
      message: describeProblems(problems),
      errors: problems.map(({ path, rule, remedy }) => ({
        propertyPath: path,
        reason: `${rule}; ${remedy}`,
      })),
    });
  }
  return options;
}

/** Problems on the machine that runs this program: missing files for the members, or the shell's SSH agent. */
async function hostProblems(options: ResolvedOptions, etcdVersion: string): Promise<Problem[]> {
  const wrong = validateArtifacts(options, etcdVersion);
  if (wrong.length > 0) {
    return wrong;
  }
  // Under Pulumi's mocks there are none: a program's unit tests upload nothing and run no command.
  const isReal = pulumi.runtime.getEngine() !== undefined;
  const sources = sourcesOf(options, etcdVersion);
  const found = await Promise.all([
    artifactProblems(sources, { download: isReal }),
    isReal ? sshAgentProblems() : [],
  ]);
  if (found.flat().length > 0) {
    return found.flat();
  }
  // Checked again, because now the local files' hashes are known, and may be those of another release.
  const artifacts = { node: resolveArtifact(sources.node), etcd: resolveArtifact(sources.etcd) };
  return validateArtifacts({ ...options, artifacts }, etcdVersion);
}

/** Whether alarms notify a topic of the cluster's own. */
function hasOwnTopic({ monitoring }: ResolvedOptions): boolean {
  return monitoring.enabled && monitoring.topicArn === undefined;
}
