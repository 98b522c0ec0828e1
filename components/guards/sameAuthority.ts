/** Refuses another certificate authority for members that exist. */

import * as pulumi from "@pulumi/pulumi";

import { refuse } from "../engine/refusal.ts";

/**
 * For `dependsOn`: fails unless the root is the one that the members began with. An `EtcdCluster` cannot be given another; a node group can.
 */
export function sameAuthority(
  name: string,
  rootPem: pulumi.Output<string>,
  opts: pulumi.CustomResourceOptions,
): pulumi.Output<pulumi.Resource[]> {
  const first = new pulumi.Stash(
    `${name}-first-root`,
    { input: rootPem },
    { ...opts, ignoreChanges: ["input"] },
  );
  return pulumi.all([first.output as pulumi.Output<string>, rootPem]).apply(([before, now]) => {
    const problem = {
      path: "authority",
      rule: "it is not the one that has issued the members' certificates, and members of two authorities reject each other",
      remedy: "give the earlier one; if it was renamed or moved, give it `aliases`",
    };
    refuse(before === now ? [] : [problem]);
    return [];
  });
}
