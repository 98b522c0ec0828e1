/** The logins that clients of etcd's JSON gateway need under access control. */

import { createHmac } from "node:crypto";

/**
 * Derives a user's login, an etcd user of its own, from a password key, which is a PEM private key.
 * Another password comes with another name, so old and new logins can overlap, and an agent never
 * has to check or change a password. No configured user's name contains `~`.
 *
 * Pulumi and the agents compute it independently, and may be of different releases, so the formula
 * cannot change.
 * @param revokedKeys how many of the user's keys are revoked
 */
export function deriveGatewayLogin(
  passwordKey: string,
  user: string,
  revokedKeys = 0,
): { username: string; password: string } {
  const digest = createHmac("sha256", passwordKey.trim())
    .update(`${user}~${revokedKeys}`)
    .digest("hex");
  return { username: `${user}~${digest.slice(0, 8)}`, password: digest.slice(8) };
}
