/**
 * A member's desired state: the JSON document in which Pulumi tells the agent how to configure the
 * machine. It is immutable, named by its hash (`config/<member>/<sha256>.json`), and holds no
 * secrets. Unknown fields are errors, so that an older agent rejects the document instead of
 * ignoring a field. Only `extensions` is open.
 */

import { createHash } from "node:crypto";
import { z } from "zod";

import {
  KeyAccess,
  etcdUserNamePattern,
  type AccessControlConfig,
} from "../access/accessControl.ts";
import { parseCaRotation } from "../access/authorities.ts";
import { toCanonicalJson } from "../util/canonicalJson.ts";
import { memberNameSchema } from "../names/memberName.ts";

const sha256HexSchema = z.string().regex(/^[0-9a-f]{64}$/, "64 lower-case hexadecimal digits");
const ipv4Schema = z.ipv4();
const volumeIdSchema = z.string().regex(/^vol-[0-9a-f]{8,17}$/, "an EBS volume id");
const certificatePemSchema = z
  .string()
  .max(16_384)
  .regex(/^-----BEGIN CERTIFICATE-----\n[\s\S]+-----END CERTIFICATE-----\n?$/, "PEM certificates");
const caRotationSchema = z.string().refine((value) => parseCaRotation(value) !== undefined, {
  message: "authorities like 1 or 1+2",
});
const ssmParameterNameSchema = z
  .string()
  .max(1011)
  .regex(/^(\/[a-z0-9-]+){3}$/, "/<cluster>/<member>/<what>");
const accessControlSchema: z.ZodType<AccessControlConfig> = z.strictObject({
  enabled: z.boolean(),
  users: z
    .array(
      z.strictObject({
        name: z.string().regex(etcdUserNamePattern),
        permissions: z.array(
          z.strictObject({ prefix: z.string().max(256), access: z.enum(KeyAccess) }),
        ),
        revokedKeys: z.int().min(0).exactOptional(),
      }),
    )
    .max(100),
  passwordKeys: z.array(ssmParameterNameSchema).exactOptional(),
});

/**
 * Matches a KMS key ARN, including multi-Region keys (`mrk-…`). Aliases are rejected, because IAM
 * policies must name the key itself.
 */
export const kmsKeyArnPattern =
  /^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key\/(?:[0-9a-f-]{1,64}|mrk-[0-9a-f]{32})$/;

/**
 * etcd variables that only the agent may set, from the cluster record. If the desired state set
 * them, a second cluster could form.
 */
const agentOwnedEtcdVariables = [
  "ETCD_INITIAL_CLUSTER",
  "ETCD_INITIAL_CLUSTER_STATE",
  "ETCD_INITIAL_CLUSTER_TOKEN",
] as const;

/**
 * The entries of the environment that the agent reads, and etcd never gets. They are no fields,
 * because the previous release's agent would refuse those when a cluster goes back to it.
 */
export const retentionVariables = {
  minutes: "ETCD_AGENT_RETENTION_MINUTES",
  revisions: "ETCD_AGENT_RETENTION_REVISIONS",
} as const;

/**
 * etcd's environment, which is written to /etc/etcd/etcd.env without `retentionVariables`. Only
 * characters that systemd's EnvironmentFile takes literally are allowed, so no quoting is needed.
 */
const etcdEnvironmentSchema = z
  .record(
    z.string().regex(/^ETCD_[A-Z0-9_]+$/, "an ETCD_ variable"),
    z
      .string()
      .max(4096)
      .regex(/^[\x21-\x7e]*$/, "printable ASCII without spaces")
      .regex(/^[^"'\\`]*$/, "no quotes and no backslash"),
  )
  .refine((variables) => agentOwnedEtcdVariables.every((name) => !(name in variables)), {
    message: `${agentOwnedEtcdVariables.join(", ")} come from the cluster record, never from here`,
  });

const tagsSchema = z.record(z.string().min(1).max(128), z.string().max(256));

/** A weekly period in UTC. Day 0 is Sunday, and a period may end on the day after its start. */
const maintenanceWindowSchema = z.strictObject({
  days: z.array(z.int().min(0).max(6)).min(1),
  startMinute: z.int().min(0).max(1439),
  minutes: z.int().min(1).max(1440),
});

export type MaintenanceWindow = z.infer<typeof maintenanceWindowSchema>;

export const memberConfigSchema = z
  .strictObject({
    /** Format version of the desired state; an agent rejects any other number. */
    schema: z.literal(1),
    /** Name of the cluster: lower-case letters, digits and hyphens, at most 24. */
    cluster: z.string().regex(/^[a-z]([a-z0-9-]{0,22}[a-z0-9])?$/),
    /** AWS region, for the endpoints the agent calls. */
    region: z.string().regex(/^[a-z]{2}(-[a-z]+)+-[0-9]$/),
    /** Name of the bucket with artifacts, documents, backups and the cluster record. */
    bucket: z.string().regex(/^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/),
    /** The member's name, which stays the same when its machine is replaced. */
    member: memberNameSchema,
    /** Availability zone of the member's address and volume. */
    zone: z.string().regex(/^[a-z]{2}(-[a-z]+)+-[0-9][a-z]$/),
    /** IPv4 address of the member's network interface, fixed for the interface's life. */
    address: ipv4Schema,
    /**
     * The data volume, attached as `device`. Size, performance and key are used to create a
     * replacement if the volume is lost.
     */
    volume: z.strictObject({
      id: volumeIdSchema,
      device: z.literal("/dev/sdf"),
      sizeGiB: z.int().min(1).max(65_536),
      iops: z.int().min(3000).max(80_000),
      throughputMiBps: z.int().min(125).max(2000),
      kmsKeyArn: z.string().regex(kmsKeyArnPattern),
    }),
    /**
     * How the member's machine is launched. A machine with another AMI or instance type is replaced
     * during the rolling update. Older releases omit this field; then any machine matches.
     */
    machine: z
      .strictObject({
        imageId: z.string().regex(/^ami-[0-9a-z]{8,17}$/, "an image id"),
        instanceType: z.string().regex(/^[a-z][a-z0-9-]*\.[a-z0-9-]+$/, "an instance type"),
        /**
         * Hash of the next machine's user data. Only older agents read it; it is kept so that a
         * downgrade works.
         */
        userDataSha256: sha256HexSchema,
        /**
         * CPU architecture of the artifacts; absent for amd64. A machine of another architecture
         * boots from the `wanted` pointer instead of `approved`.
         */
        architecture: z.literal("arm64").optional(),
      })
      .optional(),
    /** Hashes of the archives that the machine downloads from `artifacts/<sha256>` and verifies. */
    artifacts: z.strictObject({
      node: z.strictObject({ sha256: sha256HexSchema }),
      agent: z.strictObject({ sha256: sha256HexSchema }),
      etcd: z.strictObject({
        sha256: sha256HexSchema,
        version: z.string().regex(/^3\.[0-9]+\.[0-9]+$/),
      }),
    }),
    /**
     * etcd's environment, except the three ETCD_INITIAL_CLUSTER variables, which come from the
     * cluster record.
     */
    etcd: z.strictObject({
      environment: etcdEnvironmentSchema,
      /** Overrides of the memory settings that the agent derives; absent without any. */
      memory: z
        .partialRecord(
          z.enum(["snapshotCount", "snapshotCatchupEntries", "limitMiB"]),
          z.int().min(0),
        )
        .exactOptional(),
    }),
    /** Public certificates, PEM. */
    certificates: z.strictObject({
      /**
       * The CAs that sign and are trusted, for instance `1+2`; see authorities.ts for the rotation
       * steps.
       */
      authorities: caRotationSchema,
      /** The same for the root CAs; absent for `1`. */
      roots: caRotationSchema.optional(),
      /** Root CAs that etcd trusts on 2379 and 2380. etcd reads them only at startup. */
      clientCa: certificatePemSchema,
      peerCa: certificatePemSchema,
      /** Server certificate for 2379, followed by its issuing CA's certificate. */
      server: certificatePemSchema,
      /** Peer certificate for 2380, followed by its issuing CA's certificate. */
      peer: certificatePemSchema,
      /** The agent's client certificate for etcd, followed by its issuing CA's certificate. */
      agent: certificatePemSchema,
      /** Revoked clients, and CAs that were rotated out: etcd rejects all that those signed. */
      revoked: z.array(certificatePemSchema).max(1600),
    }),
    /** Names of the SSM SecureStrings that hold the private keys. */
    parameters: z.strictObject({
      serverKey: ssmParameterNameSchema,
      peerKey: ssmParameterNameSchema,
      agentKey: ssmParameterNameSchema,
      sshHostKey: ssmParameterNameSchema,
    }),
    /**
     * The members that bootstrap the cluster. Only the agent that creates the cluster record reads
     * them.
     */
    initialMembers: z
      .array(
        z.strictObject({ name: memberNameSchema, address: ipv4Schema, volumeId: volumeIdSchema }),
      )
      .min(1)
      .max(7),
    /** How and when the members recover from a lost quorum or volume. */
    recovery: z.strictObject({
      mode: z.enum(["automatic", "manual"]),
      quorumLossSeconds: z.int().min(10).max(86_400),
      /**
       * Seconds for which EC2 must report the member's volume as missing before the agent creates a
       * new one.
       */
      volumeLossSeconds: z.int().min(30).max(86_400),
      /**
       * Whether the agent may cut each timeout short on clear evidence of loss. True for timeouts
       * that the user has not set.
       */
      byEvidence: z.strictObject({ quorum: z.boolean(), volume: z.boolean() }).exactOptional(),
    }),
    /**
     * Reboot, one member at a time, when an OS update requires it. If absent, the agent only
     * reports the pending reboot.
     */
    rebootForUpdates: z.literal(true).exactOptional(),
    /** Present if the agent must not send its metrics to CloudWatch. */
    metrics: z.literal(false).exactOptional(),
    /** When OS updates, their reboots and routine defragmentation may start; if absent, always. */
    maintenanceWindow: maintenanceWindowSchema.exactOptional(),
    /** etcd's users and their permissions. */
    access: accessControlSchema,
    /**
     * The schedule of backups and restore drills. The bucket's lifecycle rules delete expired
     * backups.
     */
    backup: z.strictObject({
      everyMinutes: z.int().min(1).max(1440),
      /** This many of the newest backups are never marked for expiry. */
      keepLast: z.int().min(2).max(10_000),
      drillEveryHours: z.int().min(1).max(720),
      /** Maximum seconds until a write reaches the log archive; absent if the archive is off. */
      journalSeconds: z.int().min(1).max(60).exactOptional(),
      /** Present if S3 replicates the bucket to a second region. */
      hasCopy: z.literal(true).exactOptional(),
      /** The second region and the other account's bucket ARN. Earlier releases wrote none. */
      copyDestinations: z.array(z.string()).exactOptional(),
    }),
    /** Tags for volumes that the agent creates, in addition to the cluster and member tags. */
    tags: tagsSchema.optional(),
    /** Tags for S3 objects that the agent uploads. */
    objectTags: tagsSchema.optional(),
    /**
     * For new settings that an agent may ignore, so that a cluster can go back to a release that
     * does not know them. It stays absent before 0.8.0, because the agents of 0.6.0 reject it.
     */
    extensions: z.looseObject({}).exactOptional(),
  })
  .superRefine((config, context) => {
    const own = config.initialMembers.find((each) => each.name === config.member);
    if (
      own !== undefined &&
      (own.address !== config.address || own.volumeId !== config.volume.id)
    ) {
      context.addIssue({
        code: "custom",
        path: ["initialMembers"],
        message: `${config.member} is listed with another address or volume than its own`,
      });
    }
    for (const field of ["name", "address", "volumeId"] as const) {
      if (
        new Set(config.initialMembers.map((each) => each[field])).size !==
        config.initialMembers.length
      ) {
        context.addIssue({ code: "custom", path: ["initialMembers"], message: `${field} repeats` });
      }
    }
  });

/** One member's desired state. */
export type MemberConfig = z.infer<typeof memberConfigSchema>;

/** A serialized desired state: the exact bytes to store, and the hash that names them. */
export interface RenderedMemberConfig {
  /** Canonical JSON with a final newline. */
  text: string;
  /** SHA-256 of `text`, lower-case hexadecimal. */
  sha256: string;
}

/**
 * Validates and serializes a desired state. Equal values give equal bytes, so that a second `up`
 * changes nothing.
 */
export function renderMemberConfig(config: MemberConfig): RenderedMemberConfig {
  const text = `${toCanonicalJson(memberConfigSchema.parse(config))}\n`;
  return { text, sha256: createHash("sha256").update(text).digest("hex") };
}

/** Parses a stored desired state; throws if its hash is not `sha256`, or a field is unknown. */
export function parseMemberConfig(text: string, sha256: string): MemberConfig {
  const actual = createHash("sha256").update(text).digest("hex");
  if (actual !== sha256) {
    throw new Error(`the desired state named ${sha256} has the hash ${actual}`);
  }
  return memberConfigSchema.parse(JSON.parse(text));
}
