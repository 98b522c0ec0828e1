/** Decides what a `revert` means while an earlier one has not finished. Pure. */

import { createHash } from "node:crypto";
import { z } from "zod";
import {
  decideRepeatedCommand,
  noteTimeSchema,
  resolveWords,
  type RepeatDecision,
} from "../notes/repeatedCommand.ts";
import { isRelativeTime } from "../terminal/time.ts";

/** What a `revert` was asked to do. */
export interface RevertRequest {
  readonly prefix: string;
  readonly at?: string | undefined;
  readonly beforeRevision?: string | undefined;
  readonly onlyMissing?: boolean | undefined;
}

/** The note of a revert to a relative time. Viewers may read it, so it names keys by a hash. */
export const revertNoteSchema = z.object({
  typedAt: noteTimeSchema,
  words: z.object({
    at: z.iso.datetime(),
    prefix: z.hash("sha256"),
    onlyMissing: z.literal("yes").optional(),
  }),
  /** The length of the text that was hashed. */
  nameLength: z.int().min(1),
  /** The revision that the plan was made from. Set before the first write. */
  planRevision: z.int().optional(),
});

export type RevertNote = z.infer<typeof revertNoteSchema>;

const hashName = (name: string): string => createHash("sha256").update(name).digest("hex");

function buildRevertWords({ prefix, at = "", onlyMissing }: RevertRequest): RevertNote["words"] {
  return { at, prefix: hashName(prefix), onlyMissing: onlyMissing === true ? "yes" : undefined };
}

export function buildRevertNote(request: RevertRequest, typedAt: number): RevertNote {
  const words = resolveWords(buildRevertWords(request), typedAt);
  return { typedAt, words, nameLength: request.prefix.length };
}

export const hasSameKeys = (request: RevertRequest, { words }: RevertNote): boolean =>
  buildRevertWords(request).prefix === words.prefix;

/** A hash does not show how its text begins, so any shorter prefix may include the noted keys. */
function mayShareKeys({ prefix }: RevertRequest, { words, nameLength }: RevertNote): boolean {
  return prefix.length < nameLength || hashName(prefix.slice(0, nameLength)) === words.prefix;
}

/** @param notes the open notes, newest first */
export function decideRepeatedRevert(
  request: RevertRequest,
  typedAt: number,
  notes: readonly RevertNote[],
): RepeatDecision<RevertNote> {
  const isRelative = isRelativeTime(request.at);
  const decision = decideRepeatedCommand(
    { words: buildRevertWords(request), typedAt, isRelative },
    notes.filter((note) => mayShareKeys(request, note)),
    ({ planRevision }) => (planRevision === undefined ? "none" : "begun"),
  );
  // An absolute time cannot have moved past the damage, and is the remedy of every refusal.
  return decision.kind === "refuse" && !isRelative ? { kind: "new" } : decision;
}
