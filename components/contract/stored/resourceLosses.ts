/**
 * Notices of lost machines and volumes. They share the prefix of the notices of possible data loss,
 * whose readers skip keys of another form. The key says everything.
 */

import { memberNamePattern } from "../names/memberName.ts";
import { buildLossNoticePrefix, isLossRecent, lossNoticeLifetimeMs } from "./lossNotices.ts";

/** A member's machine or data volume that is gone, as in `status --json`. */
export interface ResourceLoss {
  /** When the member noticed the loss, in epoch milliseconds by its clock. */
  readonly at: number;
  readonly member: string;
  readonly kind: "machine" | "volume";
  /** EC2's id of what was lost. */
  readonly id: string;
}

export function buildResourceLossKey({ member, at, id }: Omit<ResourceLoss, "kind">): string {
  return `${buildLossNoticePrefix(member, at)}-lost-${id}.json`;
}

const resourceLossKeyPattern = new RegExp(
  String.raw`^events/(${memberNamePattern})/\.losses/(\d{14})-lost-((i|vol)-[0-9a-f]{8,17})\.json$`,
);

function parseResourceLossKey(key: string): ResourceLoss | undefined {
  const [, member, at, id, idPrefix] = resourceLossKeyPattern.exec(key) ?? [];
  if (member === undefined || id === undefined) return undefined;
  return { at: Number(at), member, kind: idPrefix === "i" ? "machine" : "volume", id };
}

/** The last week's losses, newest first. Of two machines' notices of one loss, the first counts. */
export function selectResourceLosses(keys: readonly string[], now: number): ResourceLoss[] {
  const seen = new Set<string>();
  return keys
    .flatMap((key) => parseResourceLossKey(key) ?? [])
    .filter(({ at }) => isLossRecent(at, now, lossNoticeLifetimeMs.status))
    .sort((a, b) => a.at - b.at)
    .filter(({ id }) => !seen.has(id) && seen.add(id))
    .reverse();
}
