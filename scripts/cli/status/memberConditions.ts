/** Puts a member's condition into words. */

import type { MemberCondition, MemberDiagnosis } from "./diagnosis.ts";

const memberConditionLabels: Readonly<Record<MemberCondition, string>> = {
  corrupt: "CORRUPT alarm",
  databaseFull: "database is full",
  fenced: "fenced",
  noMachine: "no machine",
  volumeHangs: "its volume hangs",
  certificateExpired: "certificate has expired",
  diskFull: "its volume is full",
  refuses: "refuses to start",
  outOfMemory: "out of memory",
  badEntry: "crashes on an entry",
  crashing: "etcd keeps crashing",
  frozen: "etcd is frozen",
  connectionLimit: "too many connections",
  clientsBlocked: "clients blocked",
  defragmenting: "defragmenting",
  booting: "booting",
  noSsh: "no SSH",
  agentSlow: "its agent is slow",
  agentFails: "its agent is failing",
  noMetrics: "sends no metrics",
  unknown: "not known",
  waiting: "waiting",
  etcdDown: "etcd is down",
  starting: "starting",
  catchingUp: "catching up",
  cutOff: "cannot reach its peers",
  noQuorum: "no quorum",
  unhealthy: "not healthy",
  healthy: "healthy",
};

/** A wait in words, and how it ends. Without `endsBy`, see the runbook. */
type AgentWaitLabel = readonly [words: string, endsBy?: "itself" | "restore"];

export const agentWaitLabels = new Map<string, AgentWaitLabel>([
  ["volume", ["waiting for its volume", "itself"]],
  ["record", ["needs the cluster record"]],
  ["etcdWithoutRecord", ["needs the cluster record"]],
  ["quorum", ["no quorum"]],
  ["network", ["cannot reach its peers"]],
  ["rollCall", ["in a roll call", "itself"]],
  ["caughtUp", ["catching up", "itself"]],
  ["starting", ["starting", "itself"]],
  ["roster", ["not added yet"]],
  ["leaving", ["being removed"]],
  ["nextMachine", ["being replaced", "itself"]],
  ["damaged", ["data is damaged"]],
  ["operator", ["waiting for an operator", "restore"]],
  ["survivor", ["waiting (survivor)", "restore"]],
  ["replayDiffers", ["the replay differs", "restore"]],
  ["noSource", ["waiting (noSource)", "restore"]],
]);

/** A member's state in a few words. */
export function describeMemberCondition({
  cause,
  row: { agent, machineState, isAgentStopped, isRootDiskFull },
}: MemberDiagnosis): string {
  const wait = agent?.wait ?? "";
  if (cause === "healthy" && isAgentStopped === true) return "its agent is stopped";
  if (cause === "healthy" && isRootDiskFull === true) return "root disk is full";
  if (cause === "waiting") return agentWaitLabels.get(wait)?.[0] ?? `waiting (${wait})`;
  if (cause !== "noSsh" || machineState === undefined) return memberConditionLabels[cause];
  return `no SSH, ${machineState === "shutting-down" ? "terminating" : `machine ${machineState}`}`;
}

/** A sentence about the cause, from the agent or AWS, if there is one. */
export function explainMemberCondition({ cause, row }: MemberDiagnosis): string | undefined {
  if (row.deletedResource !== undefined) return `its ${row.deletedResource} was deleted`;
  if (cause === "booting") return `its boot is waiting: ${row.boot ?? ""}`;
  if (cause === "noMachine" || cause === "agentSlow" || cause === "unknown") return row.health;
  if (row.etcdFailure !== undefined) return `etcd cannot be executed: ${row.etcdFailure}`;
  if (row.crashLoop !== undefined && cause !== "waiting" && cause !== "refuses")
    return `etcd keeps crashing: ${row.crashLoop.cause}`;
  if (row.isAgentStopped === true) return undefined;
  if (cause === "agentFails") return row.agent?.reason ?? row.health;
  // In these states the agent reports only a missing quorum, which would mislead the operator.
  const isMisleading = ["healthy", "frozen", "defragmenting", "etcdDown", "outOfMemory"].includes(
    cause,
  );
  return isMisleading ? undefined : row.agent?.reason;
}
