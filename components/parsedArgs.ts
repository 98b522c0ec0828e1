/** The types of the arguments once they are parsed. The package does not export them. */

import type { EtcdClusterArgs, ExistingNetworkArgs } from "./etcdClusterArgs.ts";
import type { ClusterOptions } from "./plan/settings/options.ts";

/** An existing network with its subnets listed by zone, however they were given. */
export type ZonedNetwork = ExistingNetworkArgs & {
  subnets: NonNullable<ExistingNetworkArgs["subnets"]>;
};

/** Arguments in which only ids, tags and the bastion's private key may still be outputs. */
export type ParsedArgs = EtcdClusterArgs &
  ClusterOptions & { region: string; existingNetwork?: ZonedNetwork | undefined };
