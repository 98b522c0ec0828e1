/** Keeps a note of each open restore in the bucket, so that a repeated command recognises it. */

import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { parseBucketName, readRecordSummary } from "../aws/backups.ts";
import { describeUnstoredNote, isResultDelivered, NoteStore } from "../notes/noteStore.ts";
import { resolveWords, type RefusalReason } from "../notes/repeatedCommand.ts";
import { requireBackupBucket, type ClusterStackOutputs } from "../stack/outputs.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";
import { CommandRefusedError } from "../terminal/errors.ts";
import { printProgress } from "../terminal/output.ts";
import { formatIsoTime, isRelativeTime, processStartedAt } from "../terminal/time.ts";
import {
  decideRepeatedRestore,
  restoreNoteSchema,
  type RestoreNote,
  type RestoreWords,
} from "./interruptedRestore.ts";
import { isVolumeCopy, type RestoreSourceOptions } from "./source.ts";

interface RestoreRequest extends RestoreSourceOptions {
  readonly fence?: readonly string[] | undefined;
  readonly confirm?: string | undefined;
}

/** The option with which a repeated restore gives these members new machines. */
export const buildFenceFlags = (members: readonly string[]): string[] =>
  members.length === 0 ? [] : ["--fence", members.join()];

/** The commands that do what is left of a restore after its switch. */
export function formatCheckCommands(fenced: readonly string[]): string {
  const unfence = fenced.length === 0 ? "" : `\`${formatCliCommand("unfence", ...fenced)}\`, then `;
  return `${unfence}\`${formatCliCommand("verify")}\``;
}

/** The notes as one run of `restore` sees them. */
export class RestoreNotes {
  readonly #store: NoteStore<RestoreNote>;
  readonly #stack: ClusterStackOutputs;
  readonly #request: RestoreRequest;
  readonly #typed: RestoreWords;
  #isSwitching = false;
  /** The note in the bucket by which a repeated command finishes this restore. */
  #guard: RestoreNote | undefined;

  constructor(stack: ClusterStackOutputs, request: RestoreRequest) {
    const { at, beforeRevision, copy, from } = request;
    const prefix = bucketKeys.restoreNotes;
    this.#store = new NoteStore(stack, { command: "restore", prefix, schema: restoreNoteSchema });
    this.#stack = stack;
    this.#request = request;
    this.#typed = { at, beforeRevision, copy, from: from && parseBucketName(from) };
  }

  get isGuarded(): boolean {
    return this.#guard !== undefined;
  }

  /** Formats this restore as a command that means the same later, in backticks. */
  formatCommand(...flags: readonly string[]): string {
    return this.#formatWords(resolveWords(this.#typed, processStartedAt), flags);
  }

  #formatWords({ at, beforeRevision, copy, from }: RestoreWords, flags: readonly string[]): string {
    const { confirm } = this.#request;
    const options = Object.entries({ at, "before-revision": beforeRevision, from, copy, confirm });
    const words = options.flatMap(([name, value]) => (value ? [`--${name}`, value] : []));
    return `\`${formatCliCommand("restore", ...words, ...flags)}\``;
  }

  /** Returns the interrupted restore that this run has to finish. Throws if that is ambiguous. */
  async findRestoreToFinish(generation: number): Promise<RestoreNote | undefined> {
    const { at, from, copy, again } = this.#request;
    const isRelative = isRelativeTime(at);
    const found = await this.#readOpenNotes().catch((error: unknown) => {
      // The members recognise a repeated restore by themselves if its data cannot have changed.
      const canChange = isRelative || from !== undefined || isVolumeCopy(copy);
      if (!canChange || (again === true && !isRelative) || generation === 1) return undefined;
      throw new CommandRefusedError(
        `nothing was changed: this may repeat an interrupted restore, and the bucket cannot be asked (${errorMessage(error)}). If it does not: ${this.formatCommand("--again")}`,
        { cause: error },
      );
    });
    if (found === undefined) return undefined;
    const typed = { words: this.#typed, typedAt: processStartedAt, isRelative, again };
    const running = { generation, sourceKey: found.sourceKey };
    const decision = decideRepeatedRestore(typed, found.notes, running);
    if (decision.kind === "new") return undefined;
    const { note } = decision;
    if (decision.kind === "refuse")
      throw new CommandRefusedError(this.#describeRefusal(note, decision.why));
    this.#guard = note;
    return note;
  }

  #describeRefusal({ typedAt, words, switching }: RestoreNote, why: RefusalReason): string {
    const states: Record<RefusalReason, string> = {
      notBegun: `has not finished, and --at ${this.#typed.at ?? ""} meant another time then`,
      begun: "has switched the cluster, but has not reported its result",
      unverified: "has restored the cluster, but could not verify it",
      outdated: "has not reported its result, and a later generation has begun",
    };
    // A restore gives its fenced members new machines before it verifies.
    const fenced = why === "unverified" ? [] : (switching?.fenced ?? []);
    const earlier =
      why === "outdated" || why === "unverified"
        ? `to keep the present data: ${formatCheckCommands(fenced)}`
        : `to finish that restore: ${this.#formatWords(words, buildFenceFlags(fenced))}`;
    const anew = this.formatCommand(...buildFenceFlags(this.#request.fence ?? []), "--again");
    return [
      `nothing was changed: the restore that was typed at ${formatIsoTime(typedAt)} ${states[why]}`,
      earlier,
      `to restore anew, which loses the writes since: ${anew}`,
    ].join("\n  ");
  }

  async #readOpenNotes(): Promise<
    { notes: RestoreNote[]; sourceKey: string | undefined } | undefined
  > {
    const notes = await this.#store.readOpenNotes();
    if (notes.length === 0) return undefined;
    const record = await readRecordSummary(this.#store.client, requireBackupBucket(this.#stack));
    return { notes, sourceKey: record.source.key };
  }

  /** Stores this run's note. Unless its time is relative, a restore goes on with SSH alone. */
  async open(generation: number, switching?: RestoreNote["switching"]): Promise<void> {
    const { at, again, fence = [] } = this.#request;
    const words = resolveWords(this.#typed, processStartedAt);
    const note: RestoreNote = { typedAt: processStartedAt, words, again, generation, switching };
    this.#isSwitching = switching !== undefined;
    try {
      await this.#store.writeOwnNote(note);
      if (this.#isSwitching) this.#guard = note;
    } catch (error) {
      if (isRelativeTime(at)) {
        const flags = [...buildFenceFlags(fence), ...(again === true ? ["--again"] : [])];
        const message = describeUnstoredNote(error, this.formatCommand(...flags));
        throw new CommandRefusedError(message, { cause: error });
      }
      printProgress(
        `WARNING: this restore cannot be noted in the bucket (${errorMessage(error)}), so typing it again may restore twice`,
      );
    }
  }

  /** Closes this run's note and returns true, unless the restore may have changed something. */
  async withdraw(): Promise<boolean> {
    if (this.#isSwitching) return false;
    await this.#store.closeOwnNote();
    return true;
  }

  /** Closes this run's note and those that it has seen, once the printed result is delivered. */
  async close(): Promise<void> {
    if (await isResultDelivered()) await this.#store.closeNotes(() => true);
  }

  /** Notes that the result is printed but not verified: an operator may then repeat the restore. */
  async markUnverified(): Promise<void> {
    if (this.#guard === undefined || !(await isResultDelivered())) return;
    await this.#store.replaceNote(this.#guard, { ...this.#guard, reportedAt: Date.now() });
  }
}
