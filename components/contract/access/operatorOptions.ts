/**
 * The public types of the setting `operators`. This file must not import zod, whose declarations do
 * not compile in Pulumi's own project template.
 */

/** What a named operator may do on the cluster's machines. */
export const OperatorRole = {
  /** Reads the live status and the logs. Gets no shell, no tunnel and no values. */
  viewer: "viewer",
  /** Has a shell with sudo on the members and the bastion. */
  admin: "admin",
} as const;
/** What a named operator may do on the cluster's machines. */
export type OperatorRole = (typeof OperatorRole)[keyof typeof OperatorRole];

/** A person who logs in with their own SSH key. */
export interface OperatorOptions {
  /** The person's public key, as in `~/.ssh/id_ed25519.pub`: Ed25519, ECDSA or RSA. */
  sshPublicKey: string;
  /** `viewer` reads the live status and the logs; `admin` is root on the machines. */
  role: OperatorRole;
  /** Raise it to give this key a role again that was taken from it. Defaults to 1. */
  generation?: number | undefined;
}
