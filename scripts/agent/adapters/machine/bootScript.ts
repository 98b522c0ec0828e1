/** Reads the result of the user's boot script, for `status`. */

import { stat } from "node:fs/promises";

import { bootScriptTimeoutMinutes } from "../../../../components/contract/bootScript.ts";
import { readFileIfExists } from "../os/files.ts";
import { paths } from "../os/paths.ts";

/** Describes a boot script that is running or has failed; undefined if it succeeded or is unset. */
export async function readBootScriptNotice(
  file: string = paths.bootScriptResult,
): Promise<string | undefined> {
  const result = (await readFileIfExists(file))?.trim();
  if (result === undefined || result === "0") return undefined;
  const ageMinutes = (Date.now() - (await stat(file)).mtimeMs) / 60_000;
  const outcome = describeBootScriptResult(result, ageMinutes);
  return `the boot script ${outcome}; its output is in \`etcd-cluster logs\` with \`--unit script\``;
}

function describeBootScriptResult(result: string, ageMinutes: number): string {
  // timeout(1) exits with 124 when it has ended its command, and with 137 after a SIGKILL.
  if (result === "124") return `timed out after ${bootScriptTimeoutMinutes} minutes`;
  if (result === "137") return "was killed";
  if (/^\d+$/.test(result)) return `failed with exit code ${result}`;
  // A reboot ends the script before its exit code is written.
  return ageMinutes > bootScriptTimeoutMinutes + 1 ? "was interrupted" : "has not finished";
}
