/** How SSH logs in to the bastion and the machines. */

import type * as pulumi from "@pulumi/pulumi";

/** User in Debian's images. */
export const machineUser = "admin";

/** The host through which SSH reaches the members. */
export interface JumpHost {
  readonly host: pulumi.Input<string>;
  readonly port: number;
  readonly user: string;
  /** Its SSH host key. */
  readonly hostKey: pulumi.Input<string>;
  /** The user's private key, OpenSSH format; a secret. */
  readonly privateKey: pulumi.Input<string>;
}
