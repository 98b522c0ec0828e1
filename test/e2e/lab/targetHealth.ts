/** Asks the lab's only load balancer what it thinks of its targets. */

import assert from "node:assert/strict";
import { ElasticLoadBalancingV2 } from "@aws-sdk/client-elastic-load-balancing-v2";
import { labAdminCredentials, labApiEndpoint } from "../../../lab/paths.ts";
import { waitFor } from "../../support/poll.ts";

export async function untilTargetIs(
  address: string,
  wanted: "healthy" | "unhealthy",
  seconds = 60,
): Promise<void> {
  const balancing = new ElasticLoadBalancingV2({
    region: "eu-central-1",
    endpoint: labApiEndpoint,
    credentials: labAdminCredentials,
  });
  await waitFor(`the balancer to find ${address} ${wanted}`, seconds, async () => {
    const { TargetGroups: [group] = [] } = await balancing.describeTargetGroups({});
    const { TargetHealthDescriptions = [] } = await balancing.describeTargetHealth({
      TargetGroupArn: group?.TargetGroupArn,
    });
    const target = TargetHealthDescriptions.find(({ Target }) => Target?.Id === address);
    assert.equal(target?.TargetHealth?.State, wanted);
    return true;
  });
}
