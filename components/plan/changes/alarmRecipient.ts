/** Warns of a new alarm topic that has no subscriber. */

import type { ResolvedMonitoringSettings } from "../settings/monitoring.ts";
import type { RecordedClusterState } from "./runRecords.ts";

/** Only the run that creates the topic warns, because people may subscribe to it by other means. */
export function listAlarmRecipientWarnings(
  {
    enabled,
    topicArn,
    email,
  }: Partial<Record<"topicArn" | "email", unknown>> & Pick<ResolvedMonitoringSettings, "enabled">,
  { lastCompleted, memberNames }: Pick<RecordedClusterState, "lastCompleted" | "memberNames">,
): string[] {
  if (!enabled || topicArn !== undefined || email !== undefined) return [];
  // The first releases did not record their settings, and monitoring was on by default.
  const before = lastCompleted?.settings ?? {};
  const hadTopic =
    memberNames.length > 0 &&
    before["monitoring.enabled"] !== "false" &&
    !("monitoring.topicArn" in before);
  return hadTopic
    ? []
    : [
        "monitoring.email is not set, so the alarms of the new topic reach no one. Remedy: set it, or subscribe to the output alarmTopicArn: `etcd-cluster runbook subscribe`.",
      ];
}
