/** The argument `machines` of `EtcdCluster`. */

import type * as pulumi from "@pulumi/pulumi";

/** Your own software, permissions and security groups, on the members and the cluster's bastion. */
export interface MachinesArgs {
  /**
   * Text of a script that root runs once on each new machine, for instance to install an agent. At
   * most 4,096 bytes. etcd does not wait for it, and it is ended after 15 minutes. It is stored in
   * the user data, so it must contain no secrets. Defaults to none.
   */
  bootScript?: pulumi.Input<string> | undefined;
  /** ARNs of managed policies to attach to every machine's role, at most 10. Defaults to none. */
  policyArns?: pulumi.Input<pulumi.Input<string>[]> | undefined;
  /** Ids of further security groups for every machine, at most 3. Defaults to none. */
  securityGroupIds?: pulumi.Input<string>[] | undefined;
}
