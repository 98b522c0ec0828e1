/** Judges what the writer has recorded. */

import type { Stored } from "./endpoint.ts";
import type { Acknowledged, Health, Line } from "./lines.ts";

/** The outcome of all writes. Each list names keys, or says what was seen. */
export interface Verdict {
  readonly acknowledged: number;
  readonly unknown: number;
  /** How many writes with an unknown outcome were stored. */
  readonly unknownKept: number;
  /** Acknowledged and not there, although a copy of it survived. */
  readonly lost: readonly Acknowledged[];
  /** Acknowledged and not there; newer than anything that survived. */
  readonly onlyOnDestroyed: readonly Acknowledged[];
  /** Written more than once. */
  readonly duplicates: readonly string[];
  /** Stored with a different value than was written. */
  readonly mismatches: readonly string[];
  /** Stored with a different revision than was acknowledged. */
  readonly wrongRevisions: readonly string[];
  /** Values that exist, but were never written. */
  readonly strangers: readonly string[];
  /** Revisions that went backwards, and clusters that took turns. */
  readonly violations: readonly string[];
  /** The clusters that acknowledged, in the order in which they did so first. */
  readonly clusterIds: readonly string[];
}

/**
 * Compares what was acknowledged with what is there. `survived` is the highest revision of which a
 * copy is known to have survived: what is newer may be gone, everything else may not. Undefined:
 * nothing was destroyed.
 */
export function judge(
  lines: readonly Line[],
  stored: readonly Stored[],
  survived?: bigint,
): Verdict {
  const found = new Map(stored.map((each) => [each.key, each]));
  const acknowledged = lines.filter((line) => line.kind === "ack");
  const unknown = lines.filter((line) => line.kind === "unknown");
  const missing = acknowledged.filter(({ key }) => !found.has(key));
  const mayBeGone = ({ revision }: Acknowledged): boolean =>
    survived !== undefined && BigInt(revision) > survived;
  const written = new Map([...acknowledged, ...unknown].map((line) => [line.key, line]));
  const there = stored.flatMap((each) => {
    const line = written.get(each.key);
    return line === undefined ? [] : [{ each, line }];
  });
  return {
    acknowledged: acknowledged.length,
    unknown: unknown.length,
    unknownKept: unknown.filter(({ key }) => found.has(key)).length,
    lost: missing.filter((line) => !mayBeGone(line)),
    onlyOnDestroyed: missing.filter(mayBeGone),
    duplicates: stored
      .filter(({ version, created, modified }) => version !== "1" || created !== modified)
      .map(({ key }) => key),
    mismatches: there
      .filter(({ each, line }) => each.value !== line.value)
      .map(({ line }) => line.key),
    wrongRevisions: there
      .filter(({ each, line }) => line.kind === "ack" && each.modified !== line.revision)
      .map(({ line }) => line.key),
    strangers: stored.filter(({ key }) => !written.has(key)).map(({ key }) => key),
    violations: [
      ...lines.filter((line) => line.kind === "violation").map(({ what }) => what),
      ...takingTurns(acknowledged),
    ],
    clusterIds: [...new Set(acknowledged.map(({ clusterId }) => clusterId))],
  };
}

/** A cluster that acknowledges after another one has taken over: split brain. */
function takingTurns(acknowledged: readonly Acknowledged[]): string[] {
  const takenOver = new Map<string, number>();
  const found: string[] = [];
  const inOrder = [...acknowledged].sort((one, other) => one.at - other.at);
  let current: string | undefined;
  for (const { clusterId, key, sentAt, at } of inOrder) {
    const over = takenOver.get(clusterId);
    // Sent after the other cluster had acknowledged, so it is not just a late answer.
    if (over !== undefined && sentAt > over) {
      found.push(
        `${key} was acknowledged by cluster ${clusterId}, which ${String(current)} had replaced`,
      );
    }
    if (current !== undefined && current !== clusterId && over === undefined) {
      takenOver.set(current, at);
    }
    if (over === undefined) current = clusterId;
  }
  return found;
}

/** When writes continued, and the longest time without an acknowledged write. */
export interface Resumption {
  /** Milliseconds from the fault to the first acknowledgement after the longest silence. */
  readonly resumedMs: number | undefined;
  /** The longest time without any acknowledgement, from the fault on. */
  readonly silenceMs: number;
}

/**
 * When writes resumed: at the end of the longest gap after the fault, or without a real gap, at the
 * first write sent after it. Puts sent before the fault do not count.
 */
export function resumption(lines: readonly Line[], faultAt: number): Resumption {
  const times = lines
    .filter((line) => line.kind === "ack")
    .filter(({ at }) => at >= faultAt)
    .sort((one, other) => one.at - other.at);
  let silenceMs = 0;
  let end: number | undefined;
  let previous = faultAt;
  for (const { at } of times) {
    if (at - previous > silenceMs) {
      silenceMs = at - previous;
      end = at;
    }
    previous = at;
  }
  const first = times.find(({ sentAt }) => sentAt >= faultAt)?.at;
  const resumed = silenceMs >= 500 ? end : first;
  return { resumedMs: resumed === undefined ? undefined : resumed - faultAt, silenceMs };
}

/**
 * The first check after the fault took effect that found every member a healthy voter. `broken`:
 * only after a check that did not, for faults that take a moment to show.
 */
export function redundant(
  lines: readonly Line[],
  inEffectAt: number,
  broken: boolean,
): Health | undefined {
  const looks = lines
    .filter((line) => line.kind === "health")
    .filter(({ since }) => since >= inEffectAt);
  const from = broken ? looks.findIndex((look) => !look.healthy) : 0;
  return from < 0 ? undefined : looks.slice(from).find((look) => look.healthy);
}

/** How a diverged member left the cluster and came back. */
export interface Rejoin {
  /** Milliseconds from the divergence to the last check that it answered under its old id. */
  readonly servedMs: number;
  /** The other members that have a new id too. */
  readonly othersReplaced: readonly string[];
}

/**
 * Follows a member from the moment it diverged. Undefined until all members are healthy, and this
 * one has another id than before.
 */
export function judgeRejoin(
  lines: readonly Line[],
  member: string,
  divergedAt: number,
): Rejoin | undefined {
  const looks = lines.filter((line) => line.kind === "health");
  const before = looks.findLast(({ healthy, at }) => healthy && at <= divergedAt)?.ids;
  if (before === undefined) throw new Error("no check found the members healthy before");
  const later = looks.filter(({ since }) => since >= divergedAt);
  const back = later.find(({ healthy, ids }) => healthy && ids[member] !== before[member]);
  if (back === undefined) return undefined;
  const lastServed = later.findLast(({ ids }) => ids[member] === before[member]);
  return {
    servedMs: (lastServed?.since ?? divergedAt) - divergedAt,
    othersReplaced: Object.keys(before).filter(
      (name) => name !== member && back.ids[name] !== before[name],
    ),
  };
}
