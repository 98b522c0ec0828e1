/** Checks the cluster's region against the AWS provider's. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import type { Problem } from "../contract/problems.ts";

/**
 * The region of a component's AWS provider, if it is known without a call to AWS: for the default provider, it is in the config or the
 * environment. An explicit provider has its region only as an output.
 */
export function knownRegion(component: pulumi.ComponentResource): string | undefined {
  return component.getProvider("aws:index:getRegion") === undefined ? aws.config.region : undefined;
}

/** What is wrong with a region that is not the provider's. */
export function regionProblems(asked: string, provided: string | undefined): Problem[] {
  return provided === undefined || provided === asked
    ? []
    : [
        {
          path: "region",
          value: asked,
          rule: `the AWS provider in use is for ${provided}, so everything would be built there, but with names and policies for ${asked}`,
          remedy: `set region to ${provided}, or give the component a provider for ${asked}`,
        },
      ];
}
