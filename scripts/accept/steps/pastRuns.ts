/** Cleans up after earlier acceptance runs that were killed. */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import { parsePastRun, findReasonToSkipCleanup, type PastAcceptanceRun } from "../pastRuns.ts";
import { getStackFileName, parseRunName } from "../settings.ts";
import { getCallerIdentity } from "./accountFacts.ts";
import { getProcessStartTime, getHostIdentity } from "./process.ts";
import { AcceptanceRun, type AcceptanceRunOptions } from "./run.ts";
import { exportPulumiState } from "../../cli/stack/deployment.ts";
import { getPulumiProgramFolder } from "../../cli/stack/pulumi.ts";

/**
 * Removes the resources of killed runs, and prints why other runs are skipped. Returns whether no
 * earlier run is left.
 *
 * @param named the runs that the operator has declared dead with `--run`
 */
export async function cleanUpKilledRuns(
  options: Omit<AcceptanceRunOptions, "cluster" | "region" | "account">,
  named: readonly string[],
): Promise<boolean> {
  let all = true;
  for (const file of readdirSync(getPulumiProgramFolder())) {
    const cluster = parseRunName(file);
    if (cluster === undefined) continue;
    try {
      const past = parsePastRun(
        cluster,
        readFileSync(join(getPulumiProgramFolder(), file), "utf8"),
      );
      const { account } = await getCallerIdentity(past.region);
      const here = { account, host: getHostIdentity(), startOf: getProcessStartTime };
      const reason = findReasonToSkipCleanup(past, here, named.includes(cluster));
      if (reason !== undefined) throw new Error(reason);
      if (!past.isEmpty) await checkStateOpens(past);
      options.printLine(`the run ${cluster} was killed; what it left in ${past.region} is removed`);
      const run = new AcceptanceRun({ ...options, ...past });
      if (past.isEmpty) await run.drop();
      else if ((await run.finish(true)).length > 0) all = false;
    } catch (error) {
      options.printLine(`the run ${cluster} is left alone: ${errorMessage(error)}`);
      all = false;
    }
  }
  return all;
}

/**
 * Throws if Pulumi cannot open a killed run's state, as in a shell with another backend or
 * passphrase. The clean-up would retry `pulumi destroy` for ten minutes, and then fail.
 */
async function checkStateOpens({ cluster, region }: PastAcceptanceRun): Promise<void> {
  process.env["PULUMI_STACK"] = cluster;
  try {
    // Pulumi checks the passphrase only when it decrypts the state's secrets.
    await exportPulumiState({ secrets: true });
  } catch (error) {
    const lines = [
      "Pulumi cannot open its state, and its resources may still cost money.",
      errorMessage(error),
      "Use the run's backend (pulumi login) and passphrase, then run etcd-cluster accept --clean.",
      "If the state or the passphrase is lost, clean up by hand:",
      `  1. In ${region}, IAM and Route 53, delete what has the tag ${ownerTagKeys.cluster}=${cluster}, Auto Scaling groups first. Leave the volumes, bucket and key to step 3.`,
      `  2. Delete the CloudWatch dashboard and alarms that have ${cluster} in their name.`,
      `  3. Run etcd-cluster purge ${cluster} --region ${region} --confirm ${cluster}`,
      `  4. In ${getPulumiProgramFolder()}, run pulumi stack rm --force ${cluster} if the stack exists, or else delete ${getStackFileName(cluster)}.`,
    ];
    throw new Error(lines.join("\n"), { cause: error });
  }
}
