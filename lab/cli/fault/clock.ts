/**
 * The clock fault: sets the date a day ahead. Machines share the host's clock, so only the agent's
 * processes see the wrong date. etcd would not be affected anyway: it times elections and leases
 * with the monotonic clock.
 */

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { runOnMember } from "./processes.ts";
import { resolveMachinePath, type LabMember } from "./members.ts";

const agentLauncherPath = "/usr/local/bin/etcd-agent";
const clockPreloadPath = "/etc/lab-clock.cjs";

/** The agent's clock is ahead while this file exists, and jumps back as soon as it is removed. */
const clockAheadFlagPath = "/run/lab-clock-ahead";

const shiftedDateScript = `
const { existsSync } = require("node:fs");
const real = Date.now;
Date.now = () => real() + (existsSync("${clockAheadFlagPath}") ? 86_400_000 : 0);
globalThis.Date = new Proxy(Date, {
  construct: (target, args, kind) => Reflect.construct(target, args.length > 0 ? args : [Date.now()], kind),
});
`;

/** Sets the clock of the members' agents a day ahead. Returns a function that resets it. */
export async function advanceAgentClocks(
  members: readonly LabMember[],
): Promise<() => Promise<void>> {
  const flags: string[] = [];
  for (const member of members) {
    writeFileSync(resolveMachinePath(member, clockPreloadPath), shiftedDateScript);
    writeFileSync(resolveMachinePath(member, clockAheadFlagPath), "");
    flags.push(resolveMachinePath(member, clockAheadFlagPath));
    if (
      readFileSync(resolveMachinePath(member, agentLauncherPath), "utf8").includes(clockPreloadPath)
    )
      continue;
    await runOnMember(member, [
      "sed",
      "-i",
      `s|/bin/node |&--require ${clockPreloadPath} |`,
      agentLauncherPath,
      // The agent installs this copy when it starts.
      "/opt/etcd-cluster/agent/launcher.sh",
    ]);
    await runOnMember(member, ["systemctl", "restart", "agent-boot.service"]);
  }
  return () => {
    for (const each of flags) rmSync(each, { force: true });
    return Promise.resolve();
  };
}
