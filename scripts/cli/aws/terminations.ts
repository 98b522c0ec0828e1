/** Asks Auto Scaling why a member's machines ended. It keeps its activities for six weeks. */

import { AutoScalingClient, paginateDescribeScalingActivities } from "@aws-sdk/client-auto-scaling";
import type { StackMember } from "../stack/outputs.ts";
import { sanitizeToOneLine } from "../terminal/untrustedText.ts";
import { getAwsApiConfig } from "./credentials.ts";
import type { EventWithAuthor } from "./events.ts";

export async function readTerminations(
  { name, groupName }: StackMember,
  since: number,
  until = Infinity,
): Promise<EventWithAuthor[]> {
  const client = new AutoScalingClient(getAwsApiConfig("quick", 4000));
  const pages = paginateDescribeScalingActivities({ client }, { AutoScalingGroupName: groupName });
  const events: EventWithAuthor[] = [];
  for await (const { Activities = [] } of pages) {
    for (const { Description = "", Cause = "", StartTime } of Activities) {
      const at = Number(StartTime);
      // An activity has no field for its kind or its instance.
      const [, id] = /^Terminating EC2 instance: (i-\w+)/.exec(Description) ?? [];
      const text = sanitizeToOneLine(`Auto Scaling removes ${id ?? ""}: ${Cause}`);
      if (id && at >= since && at <= until) events.push({ at, kind: "machine", text, by: name });
    }
    if (Number(Activities.at(-1)?.StartTime) < since) break;
  }
  return events;
}
