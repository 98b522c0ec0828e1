/** Cleans up after earlier acceptance runs that were killed. */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { parsePastRun, findReasonToSkipCleanup } from "../pastRuns.ts";
import { parseRunName } from "../settings.ts";
import { getCallerIdentity } from "./accountFacts.ts";
import { getProcessStartTime, getHostIdentity } from "./process.ts";
import { AcceptanceRun, type AcceptanceRunOptions } from "./run.ts";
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
