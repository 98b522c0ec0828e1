/** The older form of `etcd-cluster replace`, kept for scripts that call it. */

import { runReplaceCommand } from "../cli/commands/replace.ts";
import { UsageError } from "../cli/terminal/errors.ts";
import { parseTimeoutSeconds } from "./shared/arguments.ts";
import { confirmByFlag } from "./shared/confirmation.ts";
import { runLegacyScript } from "./shared/runScript.ts";

const usage = `replace.ts --member m2 [--timeout-seconds 900]
Replaces a member's machine, if all other members are healthy and there is no alarm and no learner. The old machine hands leadership over,
stops etcd, detaches the volume and terminates itself. Its group launches another one, which is the same member with the same data. Waits
until that member is verified.`;

const flags = {
  member: { type: "string" },
  "timeout-seconds": { type: "string", default: "900" },
} as const;

await runLegacyScript("replace", usage, flags, async ({ member, "timeout-seconds": seconds }) => {
  if (member === undefined) throw new UsageError(`--member is missing\nusage: ${usage}`);
  return runReplaceCommand(member, parseTimeoutSeconds(seconds), confirmByFlag(true));
});
