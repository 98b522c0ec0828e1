/** `replace-volume`: gives members empty volumes, and keeps the old ones in EC2. */

import { EC2 } from "@aws-sdk/client-ec2";
import { formatAbandonedVolumeTag, ownerTagKeys } from "../../../components/contract/names/tags.ts";
import { readClusterNameTag, fenceMembers, unfenceMembers } from "../aws/fencing.ts";
import { callAgentVerify } from "../remote/verification.ts";
import { resolveMemberNames } from "../stack/outputs.ts";
import {
  formatCliCommand,
  formatPulumiCommand,
  addStackFlagsToCommands,
} from "../stack/suggestedCommands.ts";
import { diagnoseCluster, listHangingMembers } from "../status/diagnosis.ts";
import { gatherMemberStatuses } from "../status/examine.ts";
import { listDivergedCopyNotes } from "../status/members.ts";
import { describeRemainingQuorum, describeVolumeLossRisk } from "../status/quorum.ts";
import { requireSuccessor } from "../status/successor.ts";
import type { OperatorConfirmation } from "../stack/confirmation.ts";
import { UsageError } from "../terminal/errors.ts";
import { exitCodes, printResult, printProgress } from "../terminal/output.ts";
import { setInterruptionReport } from "../terminal/interruption.ts";
import { progressReporter } from "../terminal/progress.ts";
import { getAwsApiConfig } from "../aws/credentials.ts";
import { openCluster } from "../remote/openCluster.ts";

/** Finds a member's data volumes by tag, including any that is not in Pulumi's state yet. */
async function listMemberDataVolumes(ec2: EC2, cluster: string, member: string): Promise<string[]> {
  const Filters = [
    { Name: `tag:${ownerTagKeys.cluster}`, Values: [cluster] },
    { Name: `tag:${ownerTagKeys.member}`, Values: [member] },
  ];
  const { Volumes = [] } = await ec2.describeVolumes({ Filters });
  return Volumes.filter(
    ({ Attachments = [] }) => !Attachments.some((each) => each.DeleteOnTermination),
  ).flatMap(({ VolumeId }) => VolumeId ?? []);
}

/** Without member names, replaces the volume of every member that reports a hung volume. */
export async function runReplaceVolumeCommand(
  named: readonly string[],
  seconds: number,
  confirmation: OperatorConfirmation,
): Promise<number> {
  const { stack, session } = await openCluster();
  const cluster = await readClusterNameTag(stack.members);
  confirmation.check(cluster);
  const rows = await gatherMemberStatuses(session, stack.members);
  const hanging = listHangingMembers(rows);
  const members = resolveMemberNames(
    stack,
    named.length > 0 ? named : hanging.map(({ name }) => name),
  );
  if (members.length === 0) throw new UsageError("no member reports a volume that hangs: name one");
  const names = members.map(({ name }) => name);
  const diagnosis = diagnoseCluster({ members: rows });
  printProgress(`without ${names.join(", ")}, ${describeRemainingQuorum(diagnosis, names)}`);
  const risk = describeVolumeLossRisk(diagnosis, names);
  if (risk === undefined) {
    throw new Error(
      `${cluster} serves, and would have no quorum without ${names.join(", ")}: replace one volume at a time, while all other members are healthy`,
    );
  }
  for (const row of rows) {
    const member = members.find(({ name }) => name === row.name);
    if (member === undefined) continue;
    await requireSuccessor({ cluster, member, bucket: stack.backupBucket }, { row }, "ec2");
  }
  const ec2 = new EC2(getAwsApiConfig());
  const volumes = await Promise.all(
    names.map(async (name) => listMemberDataVolumes(ec2, cluster, name)),
  );
  for (const [at, name] of names.entries()) {
    printResult(
      `${name} gets another machine and an empty volume; kept in EC2: ${volumes[at]?.join(", ") || "nothing"}`,
    );
  }
  printResult(risk);
  for (const note of listDivergedCopyNotes(rows.filter(({ name }) => names.includes(name)))) {
    printResult(addStackFlagsToCommands(note));
  }
  if (!(await confirmation.ask(cluster, "replace the volumes"))) return exitCodes.notConfirmed;
  const resume = formatCliCommand("replace-volume", ...names);
  printProgress(`if this is interrupted now, run: ${resume}`);
  setInterruptionReport({
    known: "no member has a new volume yet",
    unknown: `whether the fencing of ${names.join(", ")} is complete`,
    next: `\`${resume}\``,
  });
  await fenceMembers(members, seconds, hanging);
  for (const [at, name] of names.entries()) {
    const Resources = volumes[at] ?? [];
    const Tags = [{ Key: ownerTagKeys.member, Value: formatAbandonedVolumeTag(name) }];
    if (Resources.length === 0) continue;
    await progressReporter.during(`${name}: waiting for AWS`, async () =>
      ec2.createTags({ Resources, Tags }),
    );
  }
  setInterruptionReport({
    known: "the volumes are given up, and another `replace-volume` would give up the new ones too",
    unknown: "whether every member serves again",
    next: `\`${formatCliCommand("unfence", ...names)}\`, then \`${formatCliCommand("verify")}\`, then \`${formatPulumiCommand("up")}\``,
  });
  await unfenceMembers(members);
  printProgress(
    `the volumes are given up: from here on, do not run this again, but ${formatCliCommand("status")}`,
  );
  const verdicts = await Promise.all(
    names.map(async (name) => callAgentVerify(session, name, seconds)),
  );
  const failures = verdicts.flatMap((each) =>
    "failure" in each ? [`${each.member}: ${each.failure}`] : [],
  );
  printResult(
    failures.join("\n") ||
      addStackFlagsToCommands(`${names.join(", ")}: verified; now run \`pulumi up\``),
  );
  return failures.length === 0 ? exitCodes.ok : exitCodes.unhealthy;
}
