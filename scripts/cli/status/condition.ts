/** Puts a member's state into a few words, and says what to type next. Pure. */

import type { MemberRow } from "./members.ts";

/** A command to type, and what it is good for. */
export interface NextStep {
  readonly command: string;
  readonly why: string;
}

/** A member's row, and what AWS says about a machine that does not answer. */
export interface Examined extends MemberRow {
  readonly isFenced?: boolean | undefined;
  readonly machineState?: string | undefined;
  /** What its boot is waiting for. */
  readonly boot?: string | undefined;
}

/** A member's state. */
export interface Condition {
  readonly words: string;
  /** A sentence about the cause, if one is known. */
  readonly detail?: string | undefined;
  readonly next: readonly NextStep[];
}

/** A command of this program. */
export const step = (command: string, why: string): NextStep => ({
  command: `etcd-cluster ${command}`,
  why,
});

const waits: Readonly<Record<string, string>> = {
  volume: "waiting for its volume",
  record: "waiting for the cluster record",
  quorum: "no quorum",
  network: "cannot reach its peers",
  rollCall: "in a roll call",
  caughtUp: "catching up",
  starting: "starting",
  roster: "not added yet",
  leaving: "being removed",
  nextMachine: "being replaced",
  damaged: "data is damaged",
  operator: "waiting for an operator",
};

/** The waits that only a restore ends. */
const needRestore = ["operator", "survivor", "noSource"];

/** Whether SSH has failed. */
export const isUnreachable = ({ health }: MemberRow): boolean =>
  /^(unreachable|no machine)/.test(health);

/** `bucket`: its name, for a remedy. */
export function conditionOf(row: Examined, bucket = "<bucket>"): Condition {
  const { name, health, agent, role } = row;
  const logs = step(`logs ${name}`, "what its agent and etcd have logged");
  if (isUnreachable(row)) return unreachable(row, bucket);
  if (health === "healthy") return { words: "healthy", next: [] };
  if (health.includes("alarm:NOSPACE")) {
    return { words: "database is full", next: [step("runbook no-space", "how to make room")] };
  }
  if (health.includes("alarm:CORRUPT")) {
    return { words: "CORRUPT alarm", next: [step("runbook corrupt", "how to repair it")] };
  }
  const detail = agent?.reason;
  if (agent?.wait === "volumeHangs") {
    const next =
      detail?.includes("replace-volume") === true
        ? step("replace-volume", "shows what giving the volumes up would lose, and asks")
        : step("runbook volume-hangs", "what happens by itself");
    return { words: "its volume hangs", detail, next: [next] };
  }
  if (agent?.state === "refused") {
    const remedy = step("runbook what-a-refusal-needs", "the remedy for each reason");
    return { words: "refuses to start", detail, next: [remedy] };
  }
  if (agent?.state === "failing") return { words: "its agent is failing", next: [logs] };
  if (agent?.state === "waiting") {
    const { wait = "" } = agent;
    const remedy = needRestore.includes(wait)
      ? step("restore", "shows the plan, and asks before it changes anything")
      : step("runbook waits-and-what-ends-them", "what ends each wait");
    const words = Object.hasOwn(waits, wait) ? waits[wait] : undefined;
    return { words: words ?? `waiting (${wait})`, detail, next: [logs, remedy] };
  }
  if (role === "learner") return { words: "catching up", next: [logs] };
  if (agent?.state === "starting") return { words: "starting", detail, next: [logs] };
  if (health.startsWith("etcd does not answer")) return { words: "etcd is down", next: [logs] };
  const isAlone = /^no quorum|no leader/.test(health);
  return { words: isAlone ? "no quorum" : "not healthy", next: [logs] };
}

function unreachable(row: Examined, bucket: string): Condition {
  const { name, health, isFenced, machineState, boot } = row;
  if (isFenced === true) {
    return { words: "fenced", next: [step(`unfence ${name}`, "gives it a machine again")] };
  }
  if (health.startsWith("no machine")) {
    const next = [step("runbook no-machine-starts", "the remedy for each message of AWS")];
    return { words: "no machine", detail: health, next };
  }
  const watch = step("status --watch", "shows when it is back");
  if (boot !== undefined) {
    const pointer = `config/${name}/approved`;
    const command = `printf 'wanted\\n' | aws s3 cp - s3://${bucket}/${pointer}`;
    const next = boot === `${pointer}: 404` ? { command, why: "writes the missing object" } : watch;
    return { words: "booting", detail: `its boot is waiting: ${boot}`, next: [next] };
  }
  const words = machineState === undefined ? "no SSH" : `no SSH, machine ${machineState}`;
  return { words, next: [watch, step("runbook member-down", "if it stays away")] };
}
