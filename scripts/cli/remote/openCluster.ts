/** Gives a command its cluster, and SSH access to the machines. */

import { readStackOutputs, type ClusterStackOutputs } from "../stack/outputs.ts";
import { SshSession } from "./sshSession.ts";

/** @param role the least role of a named operator that the command works with */
export async function openCluster(
  role?: "viewer",
): Promise<{ stack: ClusterStackOutputs; session: SshSession }> {
  const stack = await readStackOutputs();
  return { stack, session: new SshSession(stack, role) };
}
