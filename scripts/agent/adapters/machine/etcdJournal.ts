/** Searches what this machine's etcd has logged. */

import { ProgramFailed, runProgram } from "../os/process.ts";

/** Returns the lines of this boot that match a regular expression, from a time in milliseconds. */
export async function searchEtcdJournal(pattern: string, since: number): Promise<string[]> {
  const ran = await runProgram("journalctl", [
    "--boot",
    "--quiet",
    "--all",
    "--output=cat",
    "_SYSTEMD_UNIT=etcd.service",
    `--since=@${Math.floor(since / 1000)}`,
    `--grep=${pattern}`,
  ]);
  // With --grep, journalctl ends with 1 if no line matches.
  if (ran.code !== 0 && (ran.code !== 1 || ran.stderr !== ""))
    throw new ProgramFailed("journalctl", ran);
  return ran.stdout.split("\n");
}
