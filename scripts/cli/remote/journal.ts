/** Runs journalctl on a member. */

import { viewerRefusalExitCode } from "../../../components/contract/access/operators.ts";
import { encodeRemoteCommand, journalArgv } from "../../../components/contract/api/agentWire.ts";
import { systemdUnitsByAlias } from "../../../components/contract/stored/memberLogs.ts";
import { printProgress } from "../terminal/output.ts";
import { isSshConsequence } from "./sshErrors.ts";
import type { SshSession } from "./sshSession.ts";

/** Without this flag, journalctl prints `[19B blob data]` for a line with a control character. */
const showAllFlag = "--all";

const bootUnitFlag = `--unit=${systemdUnitsByAlias.get("boot") ?? ""}`;

/** Returns the exit code of journalctl, or of ssh. */
export async function runJournalctl(
  session: SshSession,
  member: string,
  flags: readonly string[],
  output: "printable" | { readonly file: string },
): Promise<number> {
  function* filter(line: unknown): Generator<string> {
    if (session.hasLoggedIn(member) || !isSshConsequence(String(line))) yield String(line);
  }
  const run = async (words: readonly string[]): Promise<number> => {
    const command = encodeRemoteCommand([...journalArgv, ...words], { root: true });
    return session.interactive(member, command, output, {}, { filter });
  };
  const code = await run([...flags, showAllFlag]);
  if (code !== viewerRefusalExitCode) return code;
  printProgress(
    `asking again as an agent up to 0.5.0 allows: without the first boot's output and the text of lines with control characters, which an admin sees`,
  );
  return run(flags.map((flag) => (flag === bootUnitFlag ? "--unit=cloud-final.service" : flag)));
}
