/** Keeps a member unhealthy for as long as a test needs. */

import { freezeEtcd } from "../../../../lab/cli/fault/actions.ts";
import type { LabMember } from "../../../../lab/cli/fault/members.ts";
import { on } from "../../faults/harness/machine.ts";

/** Freezes a member's etcd during `work`, and its agent, which would restart etcd in a minute. */
export async function withFrozenMember(
  member: LabMember,
  work: () => Promise<unknown>,
): Promise<void> {
  const signalAgent = (signal: string) =>
    on(member, ["systemctl", "kill", `--signal=${signal}`, "--kill-whom=main", "agent-boot"]);
  const resumeEtcd = freezeEtcd([member]);
  try {
    await signalAgent("STOP");
    await work();
  } finally {
    resumeEtcd();
    await signalAgent("CONT");
  }
}
