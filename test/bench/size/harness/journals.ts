/** Reads the members' journals. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { LabMember } from "../../../../lab/cli/fault/members.ts";
import type { Cluster } from "../../../e2e/faults/harness/cluster.ts";
import { on } from "../../../e2e/faults/harness/machine.ts";
import { repository } from "../../../e2e/lab/support.ts";

async function readJournal(
  member: LabMember,
  sinceMs: number,
  ...flags: string[]
): Promise<string> {
  const since = `--since=@${Math.floor(sinceMs / 1000)}`;
  return (await on(member, ["journalctl", "--no-pager", since, ...flags])).stdout;
}

/** Saves each member's journal and the cluster's status. Returns their folder. */
export async function saveJournals(
  cluster: Cluster,
  name: string,
  sinceMs: number,
): Promise<string> {
  const folder = join(repository, "coverage", "size", `${name}-${sinceMs}`);
  mkdirSync(folder, { recursive: true });
  for (const member of await cluster.members()) {
    const text = await readJournal(member, sinceMs, "--utc", "--output=short-iso-precise").catch(
      String,
    );
    writeFileSync(join(folder, `${member.name}.log`), text);
  }
  writeFileSync(join(folder, "status.txt"), await cluster.statusText());
  return folder;
}

/**
 * Counts the snapshots that a member needed to catch up after a start, and those that it needed
 * later. etcd's metrics cannot tell them apart, and begin anew at each start.
 */
export async function countSnapshots(
  member: LabMember,
  sinceMs: number,
): Promise<Record<"starts" | "atStart" | "whileRunning", number>> {
  const counts = { starts: 0, atStart: 0, whileRunning: 0 };
  let isStarting = false;
  const journal = await readJournal(member, sinceMs, "--unit=etcd.service", "--output=cat");
  for (const [, message] of journal.matchAll(/"msg":"([^"]*)"/g)) {
    if (message === "starting etcd server") isStarting = true;
    if (message === "applying snapshot") counts[isStarting ? "atStart" : "whileRunning"] += 1;
    if (message === "ready to serve client requests" && isStarting) {
      isStarting = false;
      counts.starts += 1;
    }
  }
  return counts;
}
