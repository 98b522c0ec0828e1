/** Parses the output of a member's `verify`. */

import { z } from "zod";

/** Whether a member is the leader. */
export const MemberRole = {
  leader: "leader",
  follower: "follower",
} as const;
/** Whether a member is the leader. */
export type MemberRole = (typeof MemberRole)[keyof typeof MemberRole];

/** A member's health at its last verification, through its own endpoint. */
export interface MemberHealth {
  /** Name of the member. */
  name: string;
  /** etcd's id of the member, hexadecimal. */
  id: string;
  /** etcd's id of the cluster, hexadecimal; the same for all members. */
  clusterId: string;
  /** `leader` or `follower`. */
  role: MemberRole;
  /** Version of etcd. */
  version: string;
  /** Revision of the key-value store. */
  revision: number;
  /** Size of the database file in bytes. */
  dbSizeBytes: number;
  /** When it was verified, RFC 3339. */
  checkedAt: string;
}

const count = z.union([z.number(), z.string().regex(/^\d+$/).transform(Number)]);

const id = z.string().regex(/^[0-9a-f]{1,16}$/);

/**
 * The output of `verify`: one line about one member. It is checked strictly, because a compromised machine may have written it, and it goes
 * into Pulumi's state and outputs.
 */
const verifySchema: z.ZodType<MemberHealth> = z.object({
  name: z.string(),
  id,
  clusterId: id,
  role: z.enum(MemberRole),
  version: z.string().regex(/^[0-9.]{1,20}$/),
  revision: count,
  dbSizeBytes: count,
  checkedAt: z.iso.datetime(),
});

/** Parses the output of `verify`. Anything but one valid line about the right member is an error that shows the output. */
export function parseHealth(member: string, stdout: string): MemberHealth {
  try {
    const health = verifySchema.parse(JSON.parse(stdout));
    if (health.name !== member) {
      throw new Error(`the answer is about ${health.name}`);
    }
    return health;
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    const shown = `(${reason.slice(0, 500)}): ${stdout.slice(0, 500)}`;
    // Control characters are removed, because Pulumi prints errors unchanged.
    throw new Error(
      `cannot read the output of verify on ${member}: ${shown.replace(/[^ -~]+/g, " ")}`,
    );
  }
}
