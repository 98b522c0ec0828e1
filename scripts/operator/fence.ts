/** The older form of `etcd-cluster fence`, kept for scripts that call it. */

import { readClusterNameTag, unfenceMembers, listFencingProblems } from "../cli/aws/fencing.ts";
import { confirmAndFence } from "../cli/commands/fence.ts";
import { resolveMemberNames, readStackOutputs } from "../cli/stack/outputs.ts";
import { confirmByClusterName } from "../cli/stack/confirmation.ts";
import { UsageError } from "../cli/terminal/errors.ts";
import { exitCodes, printResult } from "../cli/terminal/output.ts";
import { parseTimeoutSeconds } from "./shared/arguments.ts";
import { confirmByFlag } from "./shared/confirmation.ts";
import { runLegacyScript } from "./shared/runScript.ts";

const usage = `fence.ts --members m2,m3 [--confirm CLUSTER | --release] [--timeout-seconds 600]
Fences members: sets their auto scaling groups to zero, and waits until each machine is terminated and its volume detached, as
restore --fenced requires. Volumes and their data stay. Without --confirm and the cluster's name it changes nothing and shows the state
of each member. --release sets the groups back to one machine; each is the same member as before.`;

const flags = {
  members: { type: "string" },
  confirm: { type: "string" },
  release: { type: "boolean", default: false },
  "timeout-seconds": { type: "string", default: "600" },
} as const;

await runLegacyScript("fence", usage, flags, async ({ confirm, ...values }) => {
  const seconds = parseTimeoutSeconds(values["timeout-seconds"]);
  if (values.members === undefined) throw new UsageError(`--members is missing\nusage: ${usage}`);
  if (confirm !== undefined && values.release) {
    throw new UsageError("--confirm fences members and --release undoes it: give only one of them");
  }
  const stack = await readStackOutputs();
  const members = resolveMemberNames(stack, [values.members]);
  const names = members.map(({ name }) => name).join(", ");
  if (values.release) {
    await unfenceMembers(members);
    printResult(
      `${names}: released; their groups launch machines, \`make status\` shows the progress`,
    );
    return exitCodes.ok;
  }
  const cluster = await readClusterNameTag(members);
  const dryRun = `\nnothing was changed; to fence: --confirm ${cluster}\n`;
  const confirmation =
    confirm === undefined ? confirmByFlag(false, dryRun) : confirmByClusterName(confirm);
  confirmation.check(cluster);
  if (confirm === undefined)
    printResult((await listFencingProblems(members)).join("\n") || `${names}: fenced`);
  if (await confirmAndFence({ stack, cluster, members }, seconds, confirmation)) {
    printResult(`${names}: fenced; undo with --release`);
  }
  return exitCodes.ok;
});
