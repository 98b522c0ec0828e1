/** The passwords of etcd's users, which clients of the JSON gateway need under access control. */

import { createHmac } from "node:crypto";

/**
 * Derives a user's password from the cluster's password key, a PEM private key. Pulumi and the
 * agents compute it independently, and may be of different releases, so the formula cannot change.
 */
export function deriveUserPassword(passwordKey: string, user: string): string {
  return createHmac("sha256", passwordKey.trim()).update(user).digest("base64url");
}
