/** Reads the result of the user's boot script, for `status` and for updates. */

import { stat } from "node:fs/promises";

import { bootScriptTimeoutMinutes } from "../../../../components/contract/stored/bootScript.ts";
import { readFileIfExists } from "../os/files.ts";
import { paths } from "../os/paths.ts";

/** Describes a boot script that is running or has failed; undefined if it succeeded or is unset. */
export async function readBootScriptNotice(
  file: string = paths.bootScriptResult,
): Promise<string | undefined> {
  const result = await readBootScriptResult(file);
  if (result === undefined || result === "0") return undefined;
  const outcome = describeBootScriptResult(result);
  return `the boot script ${outcome}; its output is in \`etcd-cluster logs\` with \`--unit script\``;
}

/** The script runs only once, so a reboot must not end it, and apt must not lock it out. */
export async function findBootScriptBlocker(): Promise<string | undefined> {
  const result = await readBootScriptResult(paths.bootScriptResult);
  return result === "running" ? "the boot script to finish" : undefined;
}

/** The script's exit code, `running` or `interrupted`; undefined without a script. */
async function readBootScriptResult(file: string): Promise<string | undefined> {
  const result = (await readFileIfExists(file))?.trim();
  if (result === undefined || /^\d+$/.test(result)) return result;
  // A reboot ends the script before its exit code is written.
  const ageMinutes = (Date.now() - (await stat(file)).mtimeMs) / 60_000;
  return ageMinutes > bootScriptTimeoutMinutes + 1 ? "interrupted" : "running";
}

function describeBootScriptResult(result: string): string {
  // timeout(1) exits with 124 when it has ended its command, and with 137 after a SIGKILL.
  if (result === "124") return `timed out after ${bootScriptTimeoutMinutes} minutes`;
  if (result === "137") return "was killed";
  if (result === "interrupted") return "was interrupted";
  return result === "running" ? "has not finished" : `failed with exit code ${result}`;
}
