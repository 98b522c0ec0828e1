/** Asks SNS whether anyone would be notified of a cluster's alarms. */

import type { MetricAlarm } from "@aws-sdk/client-cloudwatch";
import { GetTopicAttributesCommand, NotFoundException, SNSClient } from "@aws-sdk/client-sns";
import { getAwsClientConfig } from "./credentials.ts";

/** Undefined if that is not known: a call has failed, or an alarm's action is not a topic. */
export async function hasConfirmedSubscriber(
  alarms: readonly MetricAlarm[],
): Promise<boolean | undefined> {
  const actions = new Set(alarms.flatMap(({ AlarmActions = [] }) => AlarmActions));
  const answers = await Promise.all([...actions].map(isTopicSubscribed));
  if (answers.includes(true)) return true;
  return answers.length === 0 || answers.includes(undefined) ? undefined : false;
}

/** Reads only the count, because a list of subscriptions would show viewers a pager's secret URL. */
async function isTopicSubscribed(TopicArn: string): Promise<boolean | undefined> {
  if (TopicArn.split(":")[2] !== "sns") return undefined;
  try {
    const { Attributes = {} } = await new SNSClient(getAwsClientConfig("quick")).send(
      new GetTopicAttributesCommand({ TopicArn }),
      { abortSignal: AbortSignal.timeout(5000) },
    );
    const count = Attributes["SubscriptionsConfirmed"];
    return count === undefined ? undefined : count !== "0";
  } catch (error) {
    return error instanceof NotFoundException ? false : undefined;
  }
}
