/** The format of the records that one Pulumi run leaves in the stack's state for the next. */

import { z } from "zod";

import { initialCaRotation, parseCaRotation } from "../access/authorities.ts";

/** The `version` of the records that this release writes. Earlier releases wrote none. */
export const runRecordVersion = 1;

/** Pulumi's marker for a value that is not known. */
export const unknownValueMarker = "04da6b54-80e4-46f7-96ec-b56ff0331ba9";

/**
 * Whether an earlier release has stored an unknown value in a record. Where the whole record was
 * unknown, it has one key for each character of the marker.
 */
export function isGarbledRecord(outputs: object): boolean {
  return "0" in outputs || JSON.stringify(outputs).includes(unknownValueMarker);
}

/** Ends the name of the `Stash` that changes only in a run that applies new settings. */
export const appliedStashSuffix = "-applied";

/** Ends the name of the S3 object's resource that holds the key record. */
export const keyRecordResourceName = "key-record";

/** Explains why a stored record cannot be read; undefined if it can. */
export function describeRecordDamage(schema: z.ZodObject, outputs: object): string | undefined {
  if (isGarbledRecord(outputs)) return "a partial or failed run has left unknown values in it";
  if (!Object.keys(outputs).some((key) => key !== "version" && key in schema.shape)) {
    return "it has none of its fields";
  }
  const [issue] = schema.safeParse(outputs).error?.issues ?? [];
  return issue && `its field ${issue.path.join(".")} is invalid`;
}

const rotationSchema = z.string().refine((value) => parseCaRotation(value) !== undefined);

/** The members in the component's outputs from an earlier `pulumi up`. */
export const previousMemberOutputsSchema = z.object({
  members: z
    .array(
      z.object({
        name: z.string(),
        zone: z.string(),
        address: z.string(),
        volumeId: z.string(),
        groupName: z.string(),
      }),
    )
    .default([]),
});

/** The Network component's outputs from an earlier `pulumi up`. */
export const previousNetworkOutputsSchema = z.object({
  vpcId: z.string().optional(),
  privateSubnetIds: z.record(z.string(), z.string()).default({}),
  publicSubnetIds: z.record(z.string(), z.string()).default({}),
  /** Each zone's subnet index in the VPC. Versions up to 0.1 did not record it. */
  blocks: z.record(z.string(), z.number()).optional(),
});

/**
 * What an earlier run recorded in Pulumi's state. Early releases recorded nothing, and an
 * incomplete run records only etcd's version.
 */
export const previousRunSettingsSchema = z.object({
  etcdVersion: z.string().optional(),
  size: z.number().optional(),
  volumeSizeGiB: z.number().optional(),
  certificateAuthorities: rotationSchema.optional(),
  rootAuthorities: rotationSchema.optional(),
  kmsKey: z.string().optional(),
  vpcCidr: z.string().optional(),
  instanceType: z.string().optional(),
  bastionInstanceType: z.string().optional(),
  sshKeyGeneration: z.number().optional(),
  iamPath: z.string().optional(),
  rebootsByDefault: z.boolean().optional(),
  metricsFollowMonitoring: z.boolean().optional(),
  /** Whether the members' agents support a change of architecture. */
  anyProcessor: z.boolean().optional(),
  /** Whether `state repair` has rebuilt the record, so that no `verify` vouches for it. */
  isRebuilt: z.boolean().optional(),
  /** Whether `state repair` has found a volume that Pulumi would not retain. */
  isUnprotected: z.boolean().optional(),
});

/** The settings that choose keys. A run that has begun with them cannot always be taken back. */
export const keySettingsSchema = z.object({
  certificateAuthorities: rotationSchema,
  rootAuthorities: rotationSchema.default(initialCaRotation),
  sshKeyGeneration: z.number().default(1),
});

/** For each removed member, the run that ended with a checked backup after it had left, and when. */
const removedMembersSchema = z.record(z.string(), z.object({ run: z.number(), at: z.number() }));

export type RemovedMembers = z.output<typeof removedMembersSchema>;

/** The kinds in `resourceIds` that everything else stands on. A kind is the last word of a type. */
export const foundationKinds: readonly string[] = ["Vpc", "Key", "Bucket"];

/** The kinds in `resourceIds` that give access, or run machines, for as long as they exist. */
export const accessKinds: readonly string[] = [
  "Group",
  "Instance",
  "KeyPair",
  "RolePolicyAttachment",
  "SecurityGroupEgressRule",
  "SecurityGroupIngressRule",
];

/** A resource's key in `resourceIds`. */
export function formatResourceLabel(type: string, name: string): string {
  return `${type.split(":").at(-1) ?? ""} ${name}`;
}

export function hasResourceKind(label: string, kinds: readonly string[]): boolean {
  return kinds.includes(label.slice(0, label.indexOf(" ")));
}

/** Whether `resourceIds` has this resource for its kind alone, as it has keys for their role. */
export function isWatchedResource(label: string): boolean {
  // `backup.secondRegion` may remove the key and the bucket of the copy.
  const isCopy = /-backup-copy-[a-z]+(-[a-z]+)+-\d+$/.test(label);
  return !isCopy && hasResourceKind(label, [...foundationKinds, ...accessKinds]);
}

/** `Transition`: the last run that applied everything and verified every member. */
export const completedRunSchema = z.object({
  ...previousRunSettingsSchema.shape,
  ...previousMemberOutputsSchema.shape,
  version: z.number().optional(),
  run: z.number().optional(),
  /** What `etcd-cluster settings` shows. */
  settings: z.record(z.string(), z.string()).optional(),
  /** Hashes, resource options, and the values of settings that are outputs. */
  inputs: z.record(z.string(), z.string()).optional(),
  /** The settings whose values came from the stack's secret config. */
  secretSettings: z.array(z.string()).optional(),
  /** The ids of keys, access rules, machines, the VPC and the bucket. */
  resourceIds: z.record(z.string(), z.string()).optional(),
  /** `run` is the record's own, unless an older release has kept this field without updating it. */
  removed: z.object({ run: z.number(), members: removedMembersSchema }).optional(),
});

/** The highest generation that was given, and taken away, by `<role> <SHA-256 of the SSH key>`. */
export const operatorGrantsSchema = z.record(
  z.string(),
  z.object({ given: z.number(), withdrawn: z.number() }),
);

/** `Begun`: the last run that passed the safety check, and the members that existed before it. */
export const begunRunSchema = z.object({
  ...previousMemberOutputsSchema.shape,
  run: z.number(),
  attempt: z.number().default(0),
  etcdVersion: z.string().optional(),
  /** The last run that was complete when this one began. */
  completedRun: z.number().optional(),
  /** The keys of all runs since then, this run's last. Any machine may have any of them. */
  keys: z.array(keySettingsSchema).default([]),
  /** The settings that those runs have changed; absent if one of them did not record that. */
  changes: z.array(z.string()).optional(),
  /** Absent if there has never been an operator. */
  operatorGrants: operatorGrantsSchema.optional(),
});

/** `Places`: each member's zone, address and volume, as soon as they exist. */
export const placesSchema = z.object({
  ...previousMemberOutputsSchema.shape,
  ...previousRunSettingsSchema.pick({ vpcCidr: true, kmsKey: true, iamPath: true }).shape,
  /** Only a standalone node group records its network here. */
  network: previousNetworkOutputsSchema.optional(),
});

/** `Built`: a standalone part's immutable settings, and a standalone network's subnets. */
export const builtPartSchema = z.object({
  version: z.number().optional(),
  fixed: z.record(z.string(), z.string()).default({}),
  network: previousNetworkOutputsSchema.optional(),
  first: z.string().optional(),
  /** A load balancer's `clientCidrs`, which a preview assumes if it does not know them. */
  settings: completedRunSchema.shape.settings,
  resourceIds: completedRunSchema.shape.resourceIds,
});

const ledgerAuthoritiesSchema = z
  .array(z.object({ ca: z.number(), pem: z.string(), isTakenBack: z.boolean() }))
  .optional();

/** `Issued`: the ledger of the clients' certificates. */
export const clientLedgerSchema = z.object({
  /** The clients' unexpired or last replaced certificates. `key` counts a client's keys, from 1. */
  certificates: z
    .array(z.object({ client: z.string(), key: z.number(), endsAt: z.string(), pem: z.string() }))
    .default([]),
  /** The setting `revokedClientKeys`. */
  revokedKeys: z.record(z.string(), z.number()).default({}),
  /** Each key resource's name, and the client that has the key. */
  keyOwners: z.array(z.tuple([z.string(), z.string()])).default([]),
  /** The intermediate CAs that rotations have created, and whether each was taken back. */
  authorities: ledgerAuthoritiesSchema,
  /** The same for the client roots. */
  roots: ledgerAuthoritiesSchema,
  /** The first client root, PEM, which identifies the authority even after a rotation. */
  firstRoot: z.string().optional(),
});

/** The key record in the bucket: what `Issued` and `Begun` say about keys. It has no secret. */
export const keyRecordSchema = z.looseObject({
  ...clientLedgerSchema.shape,
  /** Changes in a run from an older state, so that Pulumi writes the record in any case. */
  attempt: z.number(),
  keys: keySettingsSchema,
  size: z.number(),
  operatorGrants: operatorGrantsSchema.optional(),
});

/** Keeps the last entry of each CA in the ledger; undefined if there is none. */
export function mergeAuthorities<T extends { pem: string }>(all: readonly T[]): T[] | undefined {
  return all.length === 0 ? undefined : [...new Map(all.map((each) => [each.pem, each])).values()];
}

/** The records' schemas, by the type of the component that has the record as its outputs. */
export const recordSchemas = {
  Transition: completedRunSchema,
  Begun: begunRunSchema,
  Places: placesSchema,
  Network: previousNetworkOutputsSchema,
  Built: builtPartSchema,
  Issued: clientLedgerSchema,
};

export type RecordKind = keyof typeof recordSchemas;
