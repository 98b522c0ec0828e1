/** `status`: shows the cluster's health, each member, and what to do next. */

import { signInEarlyForMfa } from "../aws/credentials.ts";
import { getClusterName, readStackOutputs } from "../stack/outputs.ts";
import { getTargetCluster, describeTargetCluster } from "../stack/target.ts";
import { listSuggestedCommands, summarizeClusterHealth } from "../status/advice.ts";
import { describeMemberCondition } from "../status/memberConditions.ts";
import { findNextCertificateExpiry } from "../status/certificates.ts";
import { diagnoseCluster } from "../status/diagnosis.ts";
import { gatherStatusesBySshOrMetrics } from "../status/examine.ts";
import { summarizeQuorum } from "../status/quorum.ts";
import { formatStatusDetails, wrapText } from "../status/report.ts";
import { colourByHealth, exitCodes, printResult, printJson } from "../terminal/output.ts";

export async function runStatusCommand(json: boolean, verbose: boolean): Promise<number> {
  const stack = await readStackOutputs();
  await signInEarlyForMfa();
  const cluster = getClusterName(stack);
  const [members, alarms, bucket, launchBlockers] = await Promise.all([
    gatherStatusesBySshOrMetrics(stack),
    import("../aws/alarms.ts").then(async (aws) =>
      aws.readRaisedAlarms(cluster, { withSubscribers: true }),
    ),
    import("../status/bucket.ts").then(async ({ readBucketStatus }) => readBucketStatus(stack)),
    import("../aws/launches.ts").then(async (aws) =>
      aws.readLaunchBlockers(stack.members, stack.backupBucket),
    ),
  ]);
  const findings = {
    members,
    alarms,
    bucket,
    launchBlockers,
    expiry: findNextCertificateExpiry(stack.issued),
  };
  const diagnosis = diagnoseCluster(findings);
  const { healthy, verdict, isAllWell } = diagnosis;
  const summary = summarizeClusterHealth(cluster, diagnosis, findings);
  const next = listSuggestedCommands(diagnosis, findings);
  const { deletionProtection } = stack;
  const { stack: stackName, account, region } = getTargetCluster();
  const target = { stack: stackName, account, region };
  if (json) {
    const rows = diagnosis.members.map((member) => ({
      ...member.row,
      cause: member.cause,
      condition: describeMemberCondition(member),
    }));
    const facts = {
      members: rows,
      quorum: summarizeQuorum(diagnosis),
      alarms,
      bucket,
      launchBlockers,
      deletionProtection,
      nextExpiry: findings.expiry,
    };
    printJson({ cluster, ...target, healthy, verdict, summary, next, ...facts });
  } else {
    const details = formatStatusDetails(
      { findings, diagnosis, next, deletionProtection },
      Date.now(),
      verbose,
    );
    const where = wrapText(describeTargetCluster(target));
    printResult(`${colourByHealth(wrapText(summary), isAllWell)}\n${where}\n\n${details}`);
  }
  return isAllWell ? exitCodes.ok : exitCodes.unhealthy;
}
