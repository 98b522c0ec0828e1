/** Checks the cluster's region against the AWS provider's. */

import * as pulumi from "@pulumi/pulumi";

import type { Problem } from "../contract/problems.ts";

/**
 * The region of a component's AWS provider, if it is known without a call to AWS: for the default provider, it is in the config or the
 * environment. An explicit provider has its region only as an output.
 */
export function knownRegion(component: pulumi.ComponentResource): string | undefined {
  const { AWS_REGION, AWS_DEFAULT_REGION } = process.env;
  const region = new pulumi.Config("aws").get("region") ?? (AWS_REGION || AWS_DEFAULT_REGION);
  return component.getProvider("aws:index:getRegion") === undefined
    ? region || undefined
    : undefined;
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
