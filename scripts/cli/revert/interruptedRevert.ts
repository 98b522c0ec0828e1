/** Decides what a `revert` means while an earlier one has not finished. Pure. */

import { createHash } from "node:crypto";
import { z } from "zod";
import {
  getSelectedName,
  type KeySelection,
} from "../../../components/contract/api/keySelection.ts";
import {
  decideRepeatedCommand,
  noteTimeSchema,
  resolveWords,
  type RepeatDecision,
} from "../notes/repeatedCommand.ts";
import { isRelativeTime } from "../terminal/time.ts";

/** What a `revert` was asked to do. */
export type RevertRequest = KeySelection & {
  readonly at?: string | undefined;
  readonly beforeRevision?: string | undefined;
  readonly onlyMissing?: boolean | undefined;
};

/** The note of a revert to a relative time. Viewers may read it, so it names keys by a hash. */
export const revertNoteSchema = z.object({
  typedAt: noteTimeSchema,
  words: z.object({
    at: z.iso.datetime(),
    option: z.enum(["prefix", "key"]),
    nameHash: z.hash("sha256"),
    onlyMissing: z.literal("yes").optional(),
  }),
  /** The length of the text that was hashed. */
  nameLength: z.int().min(1),
  /** The revision that the plan was made from. Set before the first write. */
  planRevision: z.int().optional(),
});

export type RevertNote = z.infer<typeof revertNoteSchema>;

const hashName = (name: string): string => createHash("sha256").update(name).digest("hex");

function buildRevertWords(request: RevertRequest): RevertNote["words"] {
  return {
    at: request.at ?? "",
    option: "key" in request ? "key" : "prefix",
    nameHash: hashName(getSelectedName(request)),
    onlyMissing: request.onlyMissing === true ? "yes" : undefined,
  };
}

export function buildRevertNote(request: RevertRequest, typedAt: number): RevertNote {
  const words = resolveWords(buildRevertWords(request), typedAt);
  return { typedAt, words, nameLength: getSelectedName(request).length };
}

export function hasSameKeys(request: RevertRequest, { words }: RevertNote): boolean {
  const { option, nameHash } = buildRevertWords(request);
  return option === words.option && nameHash === words.nameHash;
}

/** A revert of only the missing keys leaves a whole one unfinished, even if it writes nothing. */
export function isNoteSettledBy(request: RevertRequest, note: RevertNote): boolean {
  return (
    hasSameKeys(request, note) &&
    (request.onlyMissing !== true || note.words.onlyMissing !== undefined)
  );
}

function mayShareKeys(selection: KeySelection, { words, nameLength }: RevertNote): boolean {
  const name = getSelectedName(selection);
  // A hash does not show how its text begins, so any shorter prefix may include the noted keys.
  if (name.length < nameLength) return "prefix" in selection;
  return hashName(words.option === "key" ? name : name.slice(0, nameLength)) === words.nameHash;
}

/** @param notes the open notes, newest first */
export function decideRepeatedRevert(
  request: RevertRequest,
  typedAt: number,
  notes: readonly RevertNote[],
): RepeatDecision<RevertNote> {
  // An absolute time cannot have moved past the damage, and is the remedy of every refusal.
  if (!isRelativeTime(request.at)) return { kind: "new" };
  return decideRepeatedCommand(
    { words: buildRevertWords(request), typedAt, isRelative: true },
    notes.filter((note) => mayShareKeys(request, note)),
    // Even if the noted run has written nothing, the run to its absolute time may have since.
    ({ planRevision }) => (planRevision === undefined ? "superseded" : "begun"),
  );
}
