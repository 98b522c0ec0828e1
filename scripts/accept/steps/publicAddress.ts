/** Finds this machine's public address. */

import { z } from "zod";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";

/** The range of the link between the lab's host and its VPC; never routed on the internet. */
const labHostLinkCidr = "198.18.0.0/15";

/**
 * Returns the CIDR from which the bastion sees this machine. Any emulated AWS counts as the lab.
 */
export async function detectPublicCidr(isAws: boolean): Promise<string[]> {
  if (!isAws) return [labHostLinkCidr];
  try {
    const answer = await fetch("https://checkip.amazonaws.com", {
      signal: AbortSignal.timeout(10_000),
    });
    return [`${z.ipv4().parse((await answer.text()).trim())}/32`];
  } catch (error) {
    // `fetch` says only "fetch failed", and has the network's error as its cause.
    const reason = errorMessage(error instanceof TypeError ? (error.cause ?? error) : error);
    throw new Error(
      `checkip.amazonaws.com does not return this machine's public address (${reason}); set it with: etcd-cluster accept --admin-cidr 203.0.113.7/32`,
      { cause: error },
    );
  }
}
