/** The arguments of `EtcdCluster`. The settings reference is generated from these docstrings. */

import type * as pulumi from "@pulumi/pulumi";

import type { AccessControlOptions } from "./contract/access/accessControl.ts";
import type { OperatorOptions } from "./contract/access/operatorOptions.ts";
import type { EtcdMemoryArgs } from "./etcdMemoryArgs.ts";
import type { MachinesArgs } from "./machinesArgs.ts";
import type { ArtifactSource } from "./plan/machine/artifacts.ts";
import type { CompactionMode, Egress, LogLevel, RecoveryMode } from "./plan/settings/choices.ts";

/**
 * The arguments of an EtcdCluster. An `Input` may be another resource's output. All arguments are
 * checked, with their defaults, before anything is created.
 */
export interface EtcdClusterArgs {
  /**
   * AWS region, for instance `eu-central-1`. It must match the AWS provider's region, and cannot
   * change. Defaults to the default provider's region. Required with an explicit provider.
   */
  region?: string | undefined;
  /**
   * CIDR blocks from which administrators, and the machine that runs `pulumi up`, may reach the
   * bastion by SSH. At least one; not `0.0.0.0/0`, unless `allowAdminFromAnywhere` is true. The
   * cluster's own bastion needs a public one.
   */
  adminCidrs: pulumi.Input<pulumi.Input<string>[]>;
  /**
   * Name of the cluster, at most 24 characters; it is part of every physical name and cannot
   * change. Defaults to the component's name.
   */
  clusterName?: string | undefined;
  /** Number of members: 1, 3, 5 or 7. Defaults to 3. */
  size?: number | undefined;
  /**
   * Availability zones for new members; each new member gets the zone with the fewest members.
   * Defaults to the region's first three, or to those of `existingNetwork.subnets`; required in a
   * region that is newer than this package. The list may change at any time: members stay where
   * they are, and removed zones keep their subnets. A cluster can use at most eight zones over its
   * lifetime.
   */
  zones?: string[] | undefined;
  /**
   * CIDR of the new VPC, /16 to /24; each zone gets two sixteenths; it cannot change. Defaults to
   * `10.42.0.0/16`. The default is also the pod range of k3s and RKE2: choose another if they are
   * to use this etcd. Not used with `existingNetwork`.
   */
  vpcCidr?: string | undefined;
  /**
   * How private machines reach the AWS API: `nat`, `natPerZone`, or `vpcEndpoints` (no access to
   * the internet). Defaults to `nat`, one gateway for all zones. Each gateway takes an Elastic IP,
   * as the bastion does, and by default an account has five per region. In an existing network, the
   * network's owner provides the route.
   */
  egress?: Egress;
  /**
   * Build in this VPC and these subnets instead of creating them; members cannot move to others. By
   * default a VPC is created.
   */
  existingNetwork?: ExistingNetworkArgs | undefined;
  /**
   * Addresses of members by name (`m1`), inside their zones' private subnets. By default AWS picks
   * one, which is then fixed.
   */
  memberAddresses?: Record<string, string> | undefined;
  /** Accept `0.0.0.0/0` in `adminCidrs`. Defaults to false. */
  allowAdminFromAnywhere?: boolean | undefined;
  /**
   * How SSH reaches the members: through a bastion that the cluster creates (the default), through
   * one of yours (`host`), or directly (`create: false`), from a machine inside the network or
   * behind a VPN. If the cluster creates no bastion, `adminCidrs` may reach the members directly.
   */
  bastion?: BastionOptions | undefined;
  /**
   * People who log in with their own SSH key, by name; at most 50. Adding or removing one restarts
   * nothing, and removal ends their open connections. Defaults to none.
   */
  operators?: Record<string, OperatorOptions> | undefined;
  /**
   * Raise it by one to replace Pulumi's SSH key, all SSH host keys and the bastion. etcd keeps
   * running, and the output `keyName` keeps its value. Defaults to 1.
   */
  sshKeyGeneration?: number | undefined;
  /**
   * CIDR blocks from which clients may reach etcd, at most 40, in addition to machines in the
   * cluster's `clientSecurityGroup`. Defaults to none.
   */
  clientCidrs?: pulumi.Input<pulumi.Input<string>[]> | undefined;
  /**
   * Whether to create a load balancer, for clients that accept only one endpoint. Defaults to true.
   * Without one, `loadBalancerEndpoint` is empty.
   */
  loadBalancer?: boolean | undefined;
  /**
   * Domain of the private DNS zone, for this cluster only. Defaults to `<clusterName>.internal`. In
   * the VPC the zone hides every other name below the domain, so do not take one that is in use,
   * like `corp.example`. When it changes, the members' certificates lose the old names before the
   * new ones resolve: keep `*.<old domain>` in `endpointNames` until clients use the new ones.
   */
  domain?: pulumi.Input<string> | undefined;
  /**
   * Id of an existing private hosted zone for the members' names, which must contain `domain`; or
   * `none` for no names, as in a VPC that another account shares. Defaults to a new zone.
   */
  hostedZone?: pulumi.Input<string> | undefined;
  /**
   * Your own names by which clients reach etcd, like `etcd.corp.example`, and IPv4 addresses, at
   * most 20. Defaults to none. The members' certificates contain them from the next `up` on,
   * without a restart; you point the names to the members in your DNS. A first label may be `*`.
   */
  endpointNames?: pulumi.Input<pulumi.Input<string>[]> | undefined;
  /**
   * Instance type of the members, on Nitro (not t2, m4, c4, r4 or older). Defaults to `m7i.large`;
   * with Graviton, `m7g.large` costs a fifth less. Burstable types suit only light loads.
   */
  instanceType?: string | undefined;
  /** Instance type of the bastion, independent of `instanceType`. Defaults to `t3.micro`. */
  bastionInstanceType?: string | undefined;
  /**
   * AMI of all machines, Debian 13. By default the newest one at creation, which is then kept;
   * another id replaces machines. Required in the China and GovCloud regions, where Debian
   * publishes no AMIs.
   */
  amiId?: pulumi.Input<string> | undefined;
  /**
   * Run members on spot instances: cheaper, but AWS may reclaim them with two minutes' notice, also
   * all at once. Defaults to false. Data stays on its volumes. Not with `deletionProtection`.
   */
  spot?: boolean | undefined;
  /** Size of the root disks of members and bastion in GiB, 8 to 1024. Defaults to 8. */
  rootVolumeSizeGiB?: number | undefined;
  /**
   * Size of the members' data volumes in GiB, 3 to 65536 and at least three times the quota.
   * Defaults to 20. It can grow, not shrink.
   */
  volumeSizeGiB?: number | undefined;
  /**
   * I/O operations per second of the data volumes, 3000 to 80000 and at most 500 per GiB. Defaults
   * to 3000.
   */
  volumeIops?: number | undefined;
  /**
   * Throughput of the data volumes in MiB/s, 125 to 2000 and at most a quarter of the IOPS.
   * Defaults to 125.
   */
  volumeThroughputMiBps?: number | undefined;
  /** Largest size of etcd's database in GiB, 0.25 to 8 in quarters. Defaults to 2. */
  backendQuotaGiB?: number | undefined;
  /**
   * Let clients use JSON over HTTP on 2379 beside gRPC, with the same certificates: for Patroni and
   * others without gRPC. Off by default; such clients then get `404 page not found`. With
   * `accessControl`, they need the output `gatewayConnections`. etcd reads a whole JSON body before
   * it checks `maxRequestMiB`, so one request of 100 MB takes about 500 MB of a member's memory.
   */
  grpcGateway?: boolean | undefined;
  /**
   * Largest request that etcd accepts in MiB, 1.5 to 10 in halves. Defaults to 1.5. The higher it
   * is, the fewer writes a member keeps in memory for slow followers, and a large write delays
   * all others. Clients have limits too: by default Go's client sends at most 2 MiB, and many
   * others receive at most 4.
   */
  maxRequestMiB?: number | undefined;
  /** etcd's memory settings. By default each member derives them from its machine. */
  etcdMemory?: EtcdMemoryArgs | undefined;
  /**
   * Most operations in a transaction, 128 to 10000. Defaults to 128. A transaction is applied in
   * one piece, and all other writes wait for it, on every member. The whole transaction is one
   * request, so `maxRequestMiB` applies to it.
   */
  maxTxnOps?: number | undefined;
  /**
   * Milliseconds without a heartbeat after which a follower begins an election, at least five
   * heartbeat intervals. Defaults to 1000. When the leader dies, writes stop for one to two
   * timeouts; with a short one, a slow disk causes elections. A lease lasts at least one and a half
   * timeouts.
   */
  electionTimeoutMs?: number | undefined;
  /** Milliseconds between the leader's heartbeats. Defaults to 100. */
  heartbeatIntervalMs?: number | undefined;
  /** Which old revisions are compacted. By default those older than an hour. */
  compaction?: CompactionArgs | undefined;
  /**
   * Seconds between progress notifications to watches that ask for them; kubeadm uses 5. Defaults
   * to 600.
   */
  watchProgressSeconds?: number | undefined;
  /**
   * How much etcd logs: `debug`, `info`, `warn` or `error`. Defaults to `info`. With `debug`, the
   * systemd journal has the keys of all requests, and the values that are written.
   */
  logLevel?: LogLevel;
  /**
   * Version of etcd, changed by one minor at a time. A new cluster gets the package's default,
   * or the version of `artifacts.etcd`; an existing cluster keeps its version. Old versions get a
   * warning or are refused: docs/upgrades.md lists them.
   */
  etcdVersion?: string | undefined;
  /**
   * Where Node and etcd come from, if not from their publishers: a mirror, or local files. Defaults
   * to the publishers' releases, which are checked by the hashes in this package. A release whose
   * hash is not among them is refused until you give it here. Each is downloaded once, to
   * `~/.cache/etcd-cluster/downloads`.
   */
  artifacts?: ArtifactsArgs | undefined;
  /**
   * Whether members reboot when an update needs it, as a new kernel does: one at a time, while all
   * others are healthy, the leader last. Otherwise `status` reports that a reboot is needed.
   * Defaults to true in a new cluster of three or more.
   */
  rebootForUpdates?: boolean | undefined;
  /**
   * When Debian's updates, their reboots and routine defragmentation may start, in UTC, such as
   * `"sun 02:00-05:00"` or `"tue,thu 23:00-01:00"`. Healing and `pulumi up` never wait for it.
   * Defaults to none: each member updates on a weekday of its own, and the rest happens when due.
   */
  maintenanceWindow?: string | undefined;
  /**
   * Validity of certificates in days, 30 to 1825. Defaults to 365 for clients, 1825 for members.
   */
  certificateValidityDays?: number | undefined;
  /**
   * `pulumi up` renews certificates that expire within this many days, without a restart of etcd; 1
   * to `certificateValidityDays`. Defaults to a third of the validity. To renew at once, set it to
   * the validity. Without `certificateValidityDays`, it is at most 365 and applies to clients'
   * certificates; members' certificates are renewed five times as early.
   */
  certificateRenewalDays?: number | undefined;
  /**
   * Which certificate authorities sign and are trusted, the signing one first. Defaults to `1`. An
   * authority is replaced in three steps, an `up` for each: `1+2` (both are trusted), `2+1` (the
   * new one signs), `2` (the old one is rejected). Skipping a step is refused;
   * docs/runbooks/certificates.md says what clients must do.
   */
  certificateAuthorities?: string | undefined;
  /**
   * Which root authorities sign and are trusted, in the same steps as `certificateAuthorities`.
   * Defaults to `1`. A rotation replaces both roots, their authorities, and the TLS keys of all
   * members and clients. The steps `1+2` and `2` each restart etcd, one member at a time.
   */
  rootAuthorities?: string | undefined;
  /**
   * How many of a client's keys are revoked, by the client's name or `operator`. Defaults to none.
   * `{ shop: 1 }` revokes every certificate of shop's first key; if the program still issues a
   * certificate for shop, it gets a second key. A number cannot be lowered. A run that removes a
   * client is refused until its key is revoked here.
   */
  revokedClientKeys?: Record<string, number> | undefined;
  /**
   * Client certificates to issue, by the client's name, which is etcd's user name when access
   * control is on. Defaults to none. The output `clientConnections` has them, with keys and
   * endpoints.
   */
  clientCertificates?: Record<string, ClientCertificateOptions> | undefined;
  /**
   * etcd's own access control, off by default: every client certificate has full access. When
   * `enabled`, the common name of the certificate is the user: `users` gives those of
   * `clientCertificates` permissions on the keys that begin with a prefix (`read`, `write` or
   * `readwrite`), and all others have none. Operators and agents have full access. It can be turned
   * on and off while the cluster runs, and `up` waits until a change is in force. Turning it on
   * deletes all of etcd's users and roles first.
   */
  accessControl?: AccessControlOptions | undefined;
  /** Recovery from a lost quorum or a lost volume. Defaults to automatic recovery. */
  recovery?: RecoveryArgs | undefined;
  /**
   * Backups and restore drills. By default a backup every two hours, a restore drill once a day,
   * and an upload to the log archive every second.
   */
  backup?: BackupArgs | undefined;
  /** Alarms and a dashboard in CloudWatch. On by default, with a new topic. */
  monitoring?: MonitoringArgs | undefined;
  /**
   * ARN of an existing KMS key, in the cluster's region, for disks, secrets, bucket and topic.
   * Defaults to a new key. The key policy must allow the auto scaling service and CloudWatch:
   * docs/security.md has the statements. It cannot change later, because volumes keep their key.
   */
  kmsKeyArn?: pulumi.Input<string> | undefined;
  /**
   * Refuse to destroy the cluster; if it is destroyed nevertheless, keep volumes, bucket and key.
   * Defaults to true. The refusal names the command that allows it.
   */
  deletionProtection?: boolean | undefined;
  /**
   * Path of the machines' roles and instance profiles in IAM, like `/platform/`. Defaults to `/`.
   * It cannot change.
   */
  iamPath?: string | undefined;
  /**
   * ARN of the managed policy to set as every role's permissions boundary, for accounts that
   * require one. Defaults to none.
   */
  permissionsBoundary?: pulumi.Input<string> | undefined;
  /** A boot script, policies and security groups for your own agents. Defaults to none. */
  machines?: MachinesArgs | undefined;
  /**
   * Tags for all resources that support them, at most 45, except objects in the bucket. Defaults to
   * none; the cluster always adds its own tags. Machines, their disks, and volumes that a member
   * creates also get the default tags of the AWS provider. The hosted zone gets only the first
   * nine, less one for each default tag, because Route 53 takes ten at once.
   */
  tags?: Record<string, pulumi.Input<string>> | undefined;
  /**
   * Tags for every object in the bucket, at most 9, for accounts that require them with each
   * upload. Defaults to none: AWS's bills and reports use the bucket's tags.
   */
  objectTags?: Record<string, string> | undefined;
}

/** Which old revisions are compacted. */
export interface CompactionArgs {
  /**
   * `periodic` keeps revisions for a time, `revision` keeps a number of revisions, and `off` leaves
   * compaction to a client such as kube-apiserver. Defaults to `periodic`, or to `revision` if
   * `retentionRevisions` is set. In every mode, a database that reaches its quota is compacted up
   * to the present, so that writes go on. Unless the mode is `off`, its oldest revisions are
   * compacted shortly before that.
   */
  mode?: CompactionMode;
  /** Minutes for which old revisions are kept, in the mode `periodic`. Defaults to 60. */
  retentionMinutes?: number | undefined;
  /** Number of revisions that are kept. Required in the mode `revision`. */
  retentionRevisions?: number | undefined;
}

/** Options of a client's certificate. */
export interface ClientCertificateOptions {
  /**
   * Sign the certificate directly with the root CA, for clients that do not send the intermediate
   * CA's certificate (such as .NET), which etcd otherwise rejects with `unknown certificate
   * authority`. A CA rotation does not revoke such a certificate; `revokedClientKeys` does. Off by
   * default.
   */
  leafOnly?: boolean | undefined;
  /**
   * Name of an SSM SecureString, such as `/shop/etcd-connection`, in which the cluster keeps the
   * client's connection as JSON, through every renewal and rotation. Its entry in
   * `gatewayConnections`, if any, goes into `<parameterName>.gateway`. Defaults to none. A
   * `TlsAuthority` without an `EtcdNodeGroup` has no connection to store.
   */
  parameterName?: string | undefined;
}

/** How SSH reaches the members. */
export interface BastionOptions {
  /**
   * Whether the cluster creates a bastion. Defaults to true, unless `host` is set. Without a
   * bastion, the machine that runs Pulumi needs Python 3.7 or later and `ssh-keyscan`.
   */
  create?: boolean | undefined;
  /**
   * Name or IPv4 address of your own bastion. Defaults to none. It needs Python 3.7 or later and
   * `ssh-keyscan`, and has to forward TCP connections to the members.
   */
  host?: pulumi.Input<string> | undefined;
  /** SSH port of your own bastion. Defaults to 22. */
  port?: number | undefined;
  /** User on your own bastion. Defaults to `admin`. */
  user?: string | undefined;
  /** SSH host key of your own bastion, `ssh-ed25519 AAAA…`. Required with `host`. */
  hostKey?: pulumi.Input<string> | undefined;
  /**
   * Private key of the user on your own bastion, in OpenSSH's format; a secret. Required with
   * `host`.
   */
  privateKey?: pulumi.Input<string> | undefined;
}

/** The sources of the programs that the machines install. */
export interface ArtifactsArgs {
  /** The Node.js runtime for the agent. Defaults to nodejs.org's release. */
  node?: ArtifactSource | undefined;
  /** etcd, etcdctl and etcdutl of `etcdVersion`. Defaults to the project's release on GitHub. */
  etcd?: ArtifactSource | undefined;
}

/** Recovery from a lost quorum or a lost volume. */
export interface RecoveryArgs {
  /**
   * `automatic`: the members begin a new generation from the best surviving copy. `manual`: they
   * wait for the operator. Defaults to automatic.
   */
  mode?: RecoveryMode;
  /**
   * Seconds without a quorum after which members report their data, 10 to 86400; a low value only
   * causes needless roll calls. By default 180, more while etcd loads a large database, and no wait
   * once a majority has reported that its data is lost. A value that you set always applies.
   */
  quorumLossSeconds?: number | undefined;
  /**
   * Seconds for which EC2 must report a member's volume as missing before the member creates a new
   * one, 30 to 86400. By default 600, and less if EC2's answers leave no doubt. A value that you
   * set always applies.
   */
  volumeLossSeconds?: number | undefined;
}

/** Backups, how long they are kept, and how they are tested. */
export interface BackupArgs {
  /**
   * Minutes between backups, which the leader uploads to the bucket, 1 to 1440. Defaults to 120,
   * or 15 without the log.
   */
  everyMinutes?: number | undefined;
  /**
   * Number of each member's newest backups that never expire, whatever their age, 2 to 10000. All
   * backups of the last day are kept too. Defaults to 7.
   */
  keepLast?: number | undefined;
  /**
   * Age in days at which older backups and other copies of the keys expire, 1 to 3650. Until then,
   * one backup a day is kept, and the log between them. Defaults to 30.
   */
  keepDays?: number | undefined;
  /**
   * Hours between two drills, in which a member restores the newest backup and compares it with the
   * cluster, 1 to 720. Defaults to 24.
   */
  drillEveryHours?: number | undefined;
  /**
   * Seconds after which a write is in the bucket's log archive, 0 to 60; this bounds the loss if
   * all volumes are lost. 0 turns the archive off. Defaults to 1.
   */
  journalSeconds?: number | undefined;
  /**
   * Another AWS region, to which S3 copies everything that is needed to recover. Defaults to none.
   */
  secondRegion?: string | undefined;
  /** A bucket of another account, to which S3 copies the same. Defaults to none. */
  copyTo?: BackupCopyArgs | undefined;
}

/** An existing, versioned bucket that receives one cluster's backups and log archive. */
export interface BackupCopyArgs {
  /** ARN of the bucket. */
  bucketArn: pulumi.Input<string>;
  /** ARN of the KMS key that encrypts the copies, in the bucket's account and region. */
  kmsKeyArn: pulumi.Input<string>;
}

/** Alarms and a dashboard in CloudWatch. */
export interface MonitoringArgs {
  /** Whether the alarms and the dashboard are created. Defaults to true. */
  enabled?: boolean | undefined;
  /**
   * ARN of an existing SNS topic in the cluster's region for alarm notifications. Defaults to a new
   * encrypted one.
   */
  topicArn?: pulumi.Input<string> | undefined;
  /**
   * An e-mail address to subscribe to the new topic; its owner has to confirm. Not with `topicArn`.
   * Defaults to none.
   */
  email?: pulumi.Input<string> | undefined;
  /**
   * CIDR blocks that may scrape etcd's metrics on port 2381, at most 10. The port needs no
   * certificate, and serves no keys. Defaults to none. Works without `enabled` too.
   */
  scrapeCidrs?: pulumi.Input<pulumi.Input<string>[]> | undefined;
  /**
   * Whether the agents send their metrics to CloudWatch, which the alarms need. Defaults to
   * `enabled` in a new cluster.
   */
  agentMetrics?: boolean | undefined;
  /**
   * Age of the newest backup in minutes that raises an alarm, above `backup.everyMinutes`, at most
   * 14400. Defaults to 2 × `backup.everyMinutes` + 15.
   */
  backupAgeMinutes?: number | undefined;
  /**
   * Hours without a successful restore drill that raise an alarm, above `backup.drillEveryHours`,
   * at most 2160. Defaults to 2 × `backup.drillEveryHours` + 1.
   */
  drillAgeHours?: number | undefined;
  /**
   * The alarm fires when a certificate expires within this many days, 1 to
   * `certificateRenewalDays`. Defaults to 30, or to half of `certificateRenewalDays` if that is
   * less.
   */
  certificateDaysLeft?: number | undefined;
}

/** An existing VPC to build in. */
export interface ExistingNetworkArgs {
  /** Id of the VPC. It needs DNS support and DNS host names, for the private zone. */
  vpcId: pulumi.Input<string>;
  /**
   * Subnets, one entry for each zone; their zones are the cluster's zones unless `zones` lists some
   * of them. Required without `privateSubnetIds`.
   */
  subnets?: ExistingSubnetsArgs[] | undefined;
  /**
   * Private subnets in any order, in place of `subnets`; needs `zones`, and ignores other zones.
   * Two in one zone are refused, unless one is in use. Defaults to none.
   */
  privateSubnetIds?: pulumi.Input<pulumi.Input<string>[]> | undefined;
  /** Public subnets for the bastion, chosen like `privateSubnetIds`. Defaults to none. */
  publicSubnetIds?: pulumi.Input<pulumi.Input<string>[]> | undefined;
}

/** Existing subnets of one zone. */
export interface ExistingSubnetsArgs {
  /** Availability zone, for instance `eu-central-1a`. */
  zone: string;
  /**
   * Subnet for members and the load balancer. Its route to the AWS API is up to the VPC's owner.
   */
  privateSubnetId: pulumi.Input<string>;
  /**
   * Subnet for the bastion, with a route to an internet gateway. Defaults to none; it is only
   * needed if the cluster creates a bastion.
   */
  publicSubnetId?: pulumi.Input<string> | undefined;
}
