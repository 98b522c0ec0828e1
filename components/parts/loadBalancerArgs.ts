/** The arguments of `LoadBalancer`. */

import type * as pulumi from "@pulumi/pulumi";

/** The arguments of a LoadBalancer. */
export interface LoadBalancerArgs {
  /** Id of the VPC. */
  vpcId: pulumi.Input<string>;
  /** Ids of the load balancer's subnets, one per zone. */
  subnetIds: pulumi.Input<pulumi.Input<string>[]>;
  /** Name of the load balancer. Defaults to the component's name. It cannot change. */
  clusterName?: string | undefined;
  /** Id of an existing security group for the load balancer. By default one is created. */
  securityGroupId?: pulumi.Input<string> | undefined;
  /**
   * Addresses of your own etcd members by name. Defaults to none: a node group adds its members
   * itself.
   */
  targets?: Record<string, pulumi.Input<string>> | undefined;
  /**
   * CIDR blocks from which clients may reach `targets`, at most 40. Defaults to none: a node group
   * has its own `clientCidrs`.
   */
  clientCidrs?: pulumi.Input<pulumi.Input<string>[]> | undefined;
  /** Tags for all resources, in addition to the cluster's name tag. Defaults to none. */
  tags?: Record<string, pulumi.Input<string>> | undefined;
}
