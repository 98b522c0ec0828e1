/** Asks Auto Scaling which machines came and went, and why. It keeps that for six weeks. */

import {
  AutoScalingClient,
  paginateDescribeScalingActivities,
  type Activity,
} from "@aws-sdk/client-auto-scaling";
import { sanitizeToOneLine } from "../terminal/untrustedText.ts";
import { getAwsApiConfig } from "./credentials.ts";
import type { EventWithAuthor } from "./events.ts";

/** An activity has no field for its kind or its instance. */
function describeActivity(activity: Activity): string | undefined {
  const { Description: description = "", Cause: cause = "", AutoScalingGroupState } = activity;
  // Only the group's name is known, and a destroyed cluster may have had the same.
  const whose =
    AutoScalingGroupState === "Deleted" ? " (of a removed member or an earlier cluster)" : "";
  const [, launched] = /^Launching a new EC2 instance: (i-\w+)/.exec(description) ?? [];
  if (launched !== undefined) return `Auto Scaling launches ${launched}${whose}`;
  const [, ended] = /^Terminating EC2 instance: (i-\w+)/.exec(description) ?? [];
  return ended && sanitizeToOneLine(`Auto Scaling removes ${ended}${whose}: ${cause}`);
}

/** Includes the deleted groups of this name. A group that never existed has no events. */
export async function readScalingEvents(
  member: string,
  groupName: string,
  since: number,
  until = Infinity,
): Promise<EventWithAuthor[]> {
  const client = new AutoScalingClient(getAwsApiConfig("quick", 4000));
  const request = { AutoScalingGroupName: groupName, IncludeDeletedGroups: true };
  const events: EventWithAuthor[] = [];
  try {
    for await (const { Activities = [] } of paginateDescribeScalingActivities(
      { client },
      request,
    )) {
      for (const activity of Activities) {
        const [at, text] = [Number(activity.StartTime), describeActivity(activity)];
        if (text && at >= since && at <= until)
          events.push({ at, kind: "machine", text, by: member });
      }
      if (Number(Activities.at(-1)?.StartTime) < since) break;
    }
  } catch (error) {
    // An unknown group has no error code of its own, and its name is all that can be invalid here.
    if (!(error instanceof Error && error.name === "ValidationError")) throw error;
  }
  return events.reverse();
}
