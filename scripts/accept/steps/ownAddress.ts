/** Finds this machine's public address. */

import { z } from "zod";

/** Reserved for benchmarks and never routed on the internet; in the lab it is the link between the host and the VPC. */
const labLink = "198.18.0.0/15";

/**
 * The address from which the bastion will see this machine. AWS reports it; an emulation of AWS is taken for the lab.
 */
export async function ownAddress(isAws: boolean): Promise<string[]> {
  if (!isAws) return [labLink];
  try {
    const answer = await fetch("https://checkip.amazonaws.com", {
      signal: AbortSignal.timeout(10_000),
    });
    return [`${z.ipv4().parse((await answer.text()).trim())}/32`];
  } catch (error) {
    throw new Error(
      "checkip.amazonaws.com does not return this machine's public address; set it with: etcd-cluster accept --admin-cidr 203.0.113.7/32",
      { cause: error },
    );
  }
}
