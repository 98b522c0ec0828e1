/** Decides what a `restore` means while the note of an earlier one is open. Pure. */

import { z } from "zod";
import { memberNameSchema } from "../../../components/contract/names/memberName.ts";
import {
  decideRepeatedCommand,
  hasWordsOfNote,
  noteTimeSchema,
  type NoteEffect,
  type RepeatDecision,
  type TypedCommand,
} from "../notes/repeatedCommand.ts";
import { formatIsoTime } from "../terminal/time.ts";

/** The options that select the data. In a note, `at` is absolute. */
const restoreWordsSchema = z.object({
  at: z.string().optional(),
  beforeRevision: z.string().optional(),
  copy: z.string().optional(),
  from: z.string().optional(),
});

export type RestoreWords = z.infer<typeof restoreWordsSchema>;

/** What a confirmed restore stores about itself until it has verified the cluster. */
export const restoreNoteSchema = z.object({
  typedAt: noteTimeSchema,
  reportedAt: noteTimeSchema.optional(),
  words: restoreWordsSchema,
  /** Whether the restore was typed with `--again`. */
  again: z.boolean().optional(),
  /** The generation that the restore ends. */
  generation: z.int(),
  /** Set before any member is fenced or stopped. Without it, the restore has changed nothing. */
  switching: z
    .object({
      /** The prepared data's key; absent if the data is chosen after the members stop. */
      sourceKey: z.string().optional(),
      /** The members that get new machines afterwards. */
      fenced: z.array(memberNameSchema),
    })
    .optional(),
});

export type RestoreNote = z.infer<typeof restoreNoteSchema>;

/** The running generation, and the key of the data that it began with. */
export interface RunningGeneration {
  readonly generation: number;
  readonly sourceKey: string | undefined;
}

/** In doubt, a restore counts as switched, because it must not be repeated. */
function findRestoreEffect(
  { generation, switching }: RestoreNote,
  running: RunningGeneration,
): NoteEffect {
  if (switching === undefined || running.generation <= generation) return "none";
  if (running.generation > generation + 1) return "superseded";
  const { sourceKey = running.sourceKey } = switching;
  return sourceKey === running.sourceKey ? "begun" : "none";
}

/** @param notes the open notes, newest first */
export function decideRepeatedRestore(
  typed: TypedCommand & { readonly again?: boolean | undefined },
  notes: readonly RestoreNote[],
  running: RunningGeneration,
): RepeatDecision<RestoreNote> {
  // `--again` overrides every note but that of its own first run, whose time has moved on.
  const isFirstRun = (note: RestoreNote): boolean =>
    typed.isRelative && note.again === true && hasWordsOfNote(typed.words, note);
  const heeded = typed.again === true ? notes.filter(isFirstRun) : notes;
  return decideRepeatedCommand(typed, heeded, (note) => findRestoreEffect(note, running));
}

/** Says why a repeated restore restores nothing. */
export function describeRepeat({ typedAt, switching }: RestoreNote, generation: number): string {
  const by = switching?.sourceKey === undefined ? ", through it or through a recovery" : "";
  return `generation ${generation} has begun since this restore was first typed, at ${formatIsoTime(typedAt)}${by}`;
}
