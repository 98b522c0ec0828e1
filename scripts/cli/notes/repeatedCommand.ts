/** Decides what a `restore` or `revert` means while the note of an earlier one is open. Pure. */

import { z } from "zod";
import { formatIsoTime, resolveTimeAt } from "../terminal/time.ts";

/** Milliseconds since 1970, by the clock of the computer that ran the command. */
export const noteTimeSchema = z.int().min(0).max(1e14);

/** The options that select a command's data. */
export type CommandWords = Readonly<Record<string, string | undefined>>;

/** What a confirmed command stores about itself until it has finished. */
export interface CommandNote {
  /** The moment from which the command counted a relative `--at`. */
  readonly typedAt: number;
  /** `at` is absolute. */
  readonly words: CommandWords;
  /** When the command printed a result that it could not verify. */
  readonly reportedAt?: number | undefined;
}

/** The command as typed. `isRelative` says whether its `--at` depends on when it is typed. */
export interface TypedCommand {
  readonly words: CommandWords;
  readonly typedAt: number;
  readonly isRelative: boolean;
}

/** What a noted command has done. `superseded`: it may have taken effect, but cannot be finished. */
export type NoteEffect = "none" | "begun" | "superseded";

/** `outdated`: the noted command may have taken effect, but it is too late to finish it. */
export type RefusalReason = "notBegun" | "begun" | "unverified" | "outdated";

export type RepeatDecision<Note> =
  | { readonly kind: "new" }
  /** The noted command has taken effect, and these words name the same data. */
  | { readonly kind: "finish"; readonly note: Note }
  /** The words may mean the noted command, or a new one. */
  | { readonly kind: "refuse"; readonly note: Note; readonly why: RefusalReason };

/** After this time, the same words are more likely to be about another incident. */
const recentNoteMs = 12 * 3_600_000;

/** The words with the absolute time that `--at` would have meant at `now`. */
export function resolveWords<Words extends CommandWords>(words: Words, now: number): Words {
  const time = words["at"] === undefined ? undefined : resolveTimeAt(words["at"], now);
  return time === undefined ? words : { ...words, at: formatIsoTime(time) };
}

const areSameWords = (a: CommandWords, b: CommandWords): boolean =>
  Object.keys({ ...a, ...b }).every((name) => a[name] === b[name]);

/** Whether the words would have meant the noted command when that was typed. */
export const hasWordsOfNote = (words: CommandWords, note: CommandNote): boolean =>
  areSameWords(resolveWords(words, note.typedAt), note.words);

/** @param notes the open notes, newest first */
export function decideRepeatedCommand<Note extends CommandNote>(
  { words, typedAt, isRelative }: TypedCommand,
  notes: readonly Note[],
  findEffect: (note: Note) => NoteEffect,
): RepeatDecision<Note> {
  const meansNow = (note: Note): boolean => areSameWords(resolveWords(words, typedAt), note.words);
  const isRepeated = (note: Note): boolean => meansNow(note) || hasWordsOfNote(words, note);
  const isRecent = (note: Note): boolean =>
    typedAt - (note.reportedAt ?? note.typedAt) < recentNoteMs;
  // The note of an interrupted command never lapses, because nobody has seen its result.
  const valid = notes.filter((note) => note.reportedAt === undefined || isRecent(note));
  const begun = valid.filter((note) => findEffect(note) !== "none");
  // An absolute time or a named copy says what it means, also if the operator now wants other data.
  const note = begun.find(isRepeated) ?? (isRelative ? begun.find(isRecent) : undefined);
  if (note !== undefined) {
    if (note.reportedAt !== undefined) return { kind: "refuse", note, why: "unverified" };
    if (!isRecent(note) || findEffect(note) === "superseded") {
      return { kind: "refuse", note, why: "outdated" };
    }
    return isRepeated(note) ? { kind: "finish", note } : { kind: "refuse", note, why: "begun" };
  }
  const moved = valid.find((each) => isRecent(each) && isRepeated(each) && !meansNow(each));
  return moved ? { kind: "refuse", note: moved, why: "notBegun" } : { kind: "new" };
}
