/**
 * The description that Pulumi publishes in the bucket, so that `etcd-cluster` works without the
 * state. It has no secret. It pins the SSH host keys, so no machine's role may write it.
 */

import { z } from "zod";

import { memberNameSchema } from "../names/memberName.ts";

const sshPublicKeySchema = z
  .string()
  .transform((text) => text.trim())
  .pipe(z.string().regex(/^(ssh-ed25519|ecdsa-sha2-nistp256|ssh-rsa) [A-Za-z0-9+/=]+( \S+)?$/));

export const loginNameSchema = z.string().regex(/^[a-z_][a-z0-9_.-]*$/);

const memberPlacementSchema = z.object({
  name: memberNameSchema,
  zone: z.string().regex(/^[a-z0-9-]+$/),
  address: z.ipv4(),
  volumeId: z.string().regex(/^vol-[0-9a-f]+$/),
  groupName: z.string().regex(/^[A-Za-z0-9._-]+$/),
});

/**
 * The values are validated, because they become host names and lines of ssh's configuration.
 * Unknown fields are ignored, so that an older command reads a newer release's description.
 */
export const clusterDescriptionSchema = z.object({
  members: z.array(memberPlacementSchema).min(1),
  memberHostKeys: z.record(z.string(), sshPublicKeySchema),
  /** The bastion's host and host key are empty if members are reached directly. */
  bastionHost: z.union([z.literal(""), z.ipv4(), z.string().regex(/^[a-z0-9][a-z0-9.-]{0,252}$/)]),
  bastionHostKey: z.union([z.literal(""), sshPublicKeySchema]),
  /** Set only for a bastion that the cluster did not create. */
  bastionLogin: z.object({ port: z.int().min(1).max(65_535), user: loginNameSchema }).optional(),
  deletionProtection: z.boolean(),
  /** The archives that the newest desired states name. Earlier releases omit them. */
  artifacts: z
    .record(z.string(), z.object({ sha256: z.string().regex(/^[0-9a-f]{64}$/) }))
    .optional(),
  /** The named operators, by name. */
  operators: z.record(
    z.string(),
    z.object({ role: z.string(), login: loginNameSchema, sshPublicKey: z.string() }),
  ),
});

export type ClusterDescription = z.infer<typeof clusterDescriptionSchema>;
