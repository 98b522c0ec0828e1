/** Parses a member's health from the output of `etcd-agent verify`. */

import { verifyResponseSchema } from "../../contract/api/agentResponses.ts";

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

/** Throws, quoting the output, unless it is one valid line of JSON about the expected member. */
export function parseMemberHealth(member: string, stdout: string): MemberHealth {
  try {
    const health = verifyResponseSchema.parse(JSON.parse(stdout));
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
