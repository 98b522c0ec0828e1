/** Finds this machine's public address. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { z } from "zod";
import { project } from "./stack.ts";

const fileSchema = z.object({
  config: z.object({ "etcd-cluster:adminCidrs": z.array(z.string()) }),
});

/**
 * The address from which the bastion will see this machine. AWS reports it; an emulation of AWS is on this machine or near it, and the
 * tracked dev stack's setting is right there.
 */
export async function ownAddress(isAws: boolean): Promise<string[]> {
  if (!isAws) {
    const file: unknown = parse(readFileSync(join(project, "Pulumi.dev.yaml"), "utf8"));
    return fileSchema.parse(file).config["etcd-cluster:adminCidrs"];
  }
  try {
    const answer = await fetch("https://checkip.amazonaws.com", {
      signal: AbortSignal.timeout(10_000),
    });
    return [`${z.ipv4().parse((await answer.text()).trim())}/32`];
  } catch (error) {
    throw new Error(
      "checkip.amazonaws.com does not return this machine's public address; set it with: make accept ARGS='--admin-cidr 203.0.113.7/32'",
      { cause: error },
    );
  }
}
