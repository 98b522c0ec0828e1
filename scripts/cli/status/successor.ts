/** Keeps a command from giving up a machine that may be serving, if no other could take its place. */

import {
  formatKeptMachine,
  formatLaunchBlockers,
  listParameterBlockers,
} from "../../../components/contract/limits/launchBlockers.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import type { StackMember } from "../stack/outputs.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";
import { CommandRefusedError } from "../terminal/errors.ts";
import { printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { isHealthUnknown, isInQuorum, type MemberDiagnosis } from "./diagnosis.ts";

interface MemberOfCluster {
  readonly cluster: string;
  readonly member: StackMember;
  readonly bucket: string | undefined;
}

/**
 * Only warns if the member is known not to serve.
 *
 * @param method who terminates the machine. An agent checks its keys itself, and more exactly.
 */
export async function requireSuccessor(
  { cluster, member, bucket }: MemberOfCluster,
  found: Pick<MemberDiagnosis, "row">,
  method: "agent" | "ec2",
): Promise<void> {
  const { name } = member;
  const { readLaunchBlockers } = await import("../aws/launches.ts");
  const [launches, missing] = await progressReporter.during(`${name}: waiting for AWS`, async () =>
    Promise.all([
      readLaunchBlockers([member], bucket),
      method === "agent" ? [] : tryListMissingParameters(cluster, name),
    ]),
  );
  const blockers = [...(launches[name] ?? []), ...listParameterBlockers(missing)];
  if (blockers.length === 0) return;
  const why = formatLaunchBlockers(blockers);
  if (isInQuorum(found) || isHealthUnknown(found)) {
    throw new CommandRefusedError(
      `${formatKeptMachine(name, why)}. To terminate it anyway: \`${formatCliCommand("fence", name)}\``,
    );
  }
  printProgress(`${name} will get no other machine for now: ${why}`);
}

async function tryListMissingParameters(cluster: string, member: string): Promise<string[]> {
  const { listMissingParameters } = await import("../aws/bootParameters.ts");
  return listMissingParameters(cluster, member).catch((error: unknown) => {
    printProgress(`${member}: cannot check that its keys still exist: ${errorMessage(error)}`);
    return [];
  });
}
