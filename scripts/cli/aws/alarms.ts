/** Finds a cluster's alarms in CloudWatch. */

import { CloudWatch, paginateDescribeAlarms, type MetricAlarm } from "@aws-sdk/client-cloudwatch";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { getAwsClientConfig, type AwsRetryMode } from "./credentials.ts";
import { hasConfirmedSubscriber } from "./subscribers.ts";
import { sanitizeToOneLine } from "../terminal/untrustedText.ts";

/**
 * Whether an alarm watches this cluster's metrics, its load balancer or its bastion. The start of
 * the alarm's name is not enough to tell, because one cluster's name may be a prefix of another's.
 */
export function isClusterAlarm(
  cluster: string,
  { AlarmName, Dimensions = [], Metrics = [] }: MetricAlarm,
): boolean {
  const all = [
    ...Dimensions,
    ...Metrics.flatMap((each) => each.MetricStat?.Metric?.Dimensions ?? []),
  ];
  return all.some(
    ({ Name, Value = "" }) =>
      (Name === "Cluster" && Value === cluster) ||
      (Name === "InstanceId" && AlarmName === `${cluster}-bastion-down`) ||
      (Name === "LoadBalancer" && Value.startsWith(`net/${cluster}/`)),
  );
}

export async function listClusterAlarms(
  cluster: string,
  retryMode?: AwsRetryMode,
): Promise<MetricAlarm[]> {
  const all: MetricAlarm[] = [];
  const pages = paginateDescribeAlarms(
    { client: new CloudWatch(getAwsClientConfig(retryMode)) },
    { AlarmNamePrefix: `${cluster}-` },
    retryMode === "quick" ? { abortSignal: AbortSignal.timeout(10_000) } : {},
  );
  for await (const { MetricAlarms = [] } of pages) {
    all.push(...MetricAlarms.filter((alarm) => isClusterAlarm(cluster, alarm)));
  }
  return all;
}

/** Matches a link to the manual in an alarm's description. The last link is the alarm's runbook. */
export const runbookLinkPattern = /docs\/[\w/-]+\.md#([a-z0-9-]+)/g;

/** The alarms in state ALARM, or the error that prevented reading them. */
export interface RaisedAlarms {
  /** The alarms' names have the cluster's prefix removed. */
  readonly raised?: readonly { readonly name: string; readonly runbook?: string | undefined }[];
  /** Whether a confirmed subscriber would get an alarm; undefined if that is not known. */
  readonly hasSubscriber?: boolean | undefined;
  readonly problem?: string;
}

/** Never throws: a CloudWatch error is returned as `problem`, for `status` to show. */
export async function readRaisedAlarms(
  cluster: string,
  { withSubscribers = false } = {},
): Promise<RaisedAlarms> {
  try {
    const all = await listClusterAlarms(cluster, "quick");
    if (all.length === 0) return { problem: "the cluster has none" };
    const raised = all
      .filter(({ StateValue }) => StateValue === "ALARM")
      .map(({ AlarmName = "", AlarmDescription = "" }) => ({
        name: sanitizeToOneLine(AlarmName.replace(`${cluster}-`, "")),
        runbook: [...AlarmDescription.matchAll(runbookLinkPattern)].at(-1)?.[1],
      }));
    const hasSubscriber = withSubscribers ? await hasConfirmedSubscriber(all) : undefined;
    return { raised: raised.sort((a, b) => a.name.localeCompare(b.name)), hasSubscriber };
  } catch (error) {
    return { problem: sanitizeToOneLine(errorMessage(error)) };
  }
}
