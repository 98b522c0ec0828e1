/** Reads the members' journals. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { LabMember } from "../../../../lab/cli/fault/members.ts";
import type { Cluster } from "../../../e2e/faults/harness/cluster.ts";
import { on } from "../../../e2e/faults/harness/machine.ts";
import { repository } from "../../../e2e/lab/support.ts";

export async function readJournal(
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

type SnapshotCounts = Record<"starts" | "atStart" | "whileRunning", number>;

const etcdMessages = {
  start: "starting etcd server",
  snapshot: "applying snapshot",
  ready: "ready to serve client requests",
} as const;

/**
 * Counts the snapshots that a member needed to catch up after a start, and those that it needed
 * later. etcd's metrics cannot tell them apart, and begin anew at each start. Call `readNewLines`
 * often: etcd logs every slow request, and the lab's journals keep only 32 MB.
 */
export class SnapshotCounter {
  readonly #member: LabMember;
  /** Each line has its own timestamp, so a line that is read twice counts once. */
  readonly #lines = new Set<string>();
  #sinceMs: number;

  constructor(member: LabMember, sinceMs = Date.now()) {
    this.#member = member;
    this.#sinceMs = sinceMs;
  }

  async readNewLines(): Promise<void> {
    const startedAt = Date.now();
    const flags = ["--unit=etcd.service", "--output=cat"];
    const journal = await readJournal(this.#member, this.#sinceMs - 5000, ...flags);
    const pattern = new RegExp(`^.*"msg":"(${Object.values(etcdMessages).join("|")})".*$`, "gm");
    for (const [line] of journal.matchAll(pattern)) this.#lines.add(line);
    this.#sinceMs = startedAt;
  }

  countSnapshots(): SnapshotCounts {
    const counts = { starts: 0, atStart: 0, whileRunning: 0 };
    let isStarting = false;
    for (const line of this.#lines) {
      const message = /"msg":"([^"]*)"/.exec(line)?.[1];
      if (message === etcdMessages.start) isStarting = true;
      if (message === etcdMessages.snapshot) counts[isStarting ? "atStart" : "whileRunning"] += 1;
      if (message === etcdMessages.ready && isStarting) {
        isStarting = false;
        counts.starts += 1;
      }
    }
    return counts;
  }
}
