/** What a machine would have written to its serial console. */

import { execa } from "execa";

/** A container has no console. Debian's image sends cloud-init's output there, so this is cloud-init's part of the journal. */
export async function consoleOf(leaderPid: number | undefined): Promise<string> {
  if (leaderPid === undefined) return "";
  const journal = [
    "journalctl",
    "--boot",
    "--identifier=cloud-init",
    "--output=short-monotonic",
    "--lines=500",
  ];
  const inside = ["--target", String(leaderPid), "--mount", "--root", "--", ...journal];
  const { stdout } = await execa("nsenter", inside, {
    reject: false,
    timeout: 4000,
    stripFinalNewline: false,
  });
  return stdout;
}
