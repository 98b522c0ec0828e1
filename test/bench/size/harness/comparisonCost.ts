/** Measures what comparing a snapshot with the other members costs the member that took it. */

import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { resolveMachinePath, type LabMember } from "../../../../lab/cli/fault/members.ts";

const copyFolder = "/var/lib/etcd/upkeep/backup/data";
const sampleMs = 100;

/** The memory, without the page cache, of the programs that work on the restored copy. */
function readCopyUsersMiB(): number {
  let kibibytes = 0;
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    try {
      if (!readFileSync(`/proc/${pid}/cmdline`, "latin1").includes(copyFolder)) continue;
      const status = readFileSync(`/proc/${pid}/status`, "latin1");
      kibibytes += Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1] ?? 0);
    } catch {
      // The process has ended.
    }
  }
  return Math.round(kibibytes / 1024);
}

/** Returns for how long the restored copy existed during a backup, and the peaks of its cost. */
export async function measureComparison(member: LabMember, backUp: () => Promise<unknown>) {
  const folder = resolveMachinePath(member, copyFolder);
  const cost = { seconds: 0, diskMiB: 0, memoryMiB: 0 };
  let began: number | undefined;
  const timer = setInterval(() => {
    if (!existsSync(folder)) return;
    began ??= performance.now();
    const database = statSync(join(folder, "member/snap/db"), { throwIfNoEntry: false });
    cost.seconds = Math.round((performance.now() - began) / 1000);
    cost.diskMiB = Math.max(cost.diskMiB, Math.round((database?.blocks ?? 0) / 2048));
    cost.memoryMiB = Math.max(cost.memoryMiB, readCopyUsersMiB());
  }, sampleMs);
  await backUp().finally(() => {
    clearInterval(timer);
  });
  return cost;
}
