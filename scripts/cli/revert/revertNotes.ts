/** Notes a revert to a relative time in the bucket, so that a repeated command recognises it. */

import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { describeUnstoredNote, isResultDelivered, NoteStore } from "../notes/noteStore.ts";
import { resolveWords } from "../notes/repeatedCommand.ts";
import type { ClusterStackOutputs } from "../stack/outputs.ts";
import { CommandRefusedError } from "../terminal/errors.ts";
import { printProgress } from "../terminal/output.ts";
import { formatIsoTime, isRelativeTime, processStartedAt } from "../terminal/time.ts";
import {
  buildRevertNote,
  decideRepeatedRevert,
  hasSameKeys,
  isNoteSettledBy,
  revertNoteSchema,
  type RevertNote,
  type RevertRequest,
} from "./interruptedRevert.ts";
import { formatRevertCommand } from "./report.ts";

/** The notes as one run of `revert` sees them. */
export class RevertNotes {
  readonly #store: NoteStore<RevertNote>;
  readonly #request: RevertRequest;
  /** The interrupted revert that this run finishes. Its note stands for this run too. */
  #resumed: RevertNote | undefined;

  constructor(stack: ClusterStackOutputs, request: RevertRequest) {
    const prefix = bucketKeys.revertNotes;
    this.#store = new NoteStore(stack, { command: "revert", prefix, schema: revertNoteSchema });
    this.#request = request;
  }

  /** Formats this revert as a command that means the same later. */
  formatCommand(): string {
    const { at } = this.#resumed?.words ?? resolveWords({ at: this.#request.at }, processStartedAt);
    return formatRevertCommand({ ...this.#request, at });
  }

  /** Returns the interrupted revert that this run has to finish. Throws if that is ambiguous. */
  async findRevertToFinish(): Promise<RevertNote | undefined> {
    const notes = await this.#store.readOpenNotes().catch((error: unknown) => {
      if (!isRelativeTime(this.#request.at)) return [];
      throw new CommandRefusedError(
        `nothing was changed: this may repeat an interrupted revert, and the bucket cannot be asked (${errorMessage(error)}). If it does, give the time that the first run printed. If it does not: \`${this.formatCommand()}\``,
        { cause: error },
      );
    });
    const decision = decideRepeatedRevert(this.#request, processStartedAt, notes);
    if (decision.kind === "new") return undefined;
    const { note } = decision;
    if (decision.kind === "refuse")
      throw this.buildRefusal(note, "this one may change the same keys to another time");
    printProgress(
      `finishing the revert that was typed at ${formatIsoTime(note.typedAt)}, when --at was ${note.words.at}`,
    );
    this.#resumed = note;
    return note;
  }

  /** Builds the refusal of words that may mean the noted revert, or a new one. */
  buildRefusal(note: RevertNote, reason: string): CommandRefusedError {
    const { at, onlyMissing } = note.words;
    const noted = { ...this.#request, at, onlyMissing: onlyMissing !== undefined };
    const finish = hasSameKeys(this.#request, note)
      ? `\`${formatRevertCommand(noted)}\``
      : `type it again with --at ${at}`;
    const anew = formatRevertCommand({
      ...this.#request,
      ...resolveWords({ at: this.#request.at }, processStartedAt),
    });
    const lines = [
      `nothing was changed: the revert that was typed at ${formatIsoTime(note.typedAt)} has not finished, and ${reason}`,
      `to finish that revert: ${finish}`,
      `to revert anew, which may undo it: \`${anew}\``,
    ];
    return new CommandRefusedError(lines.join("\n  "));
  }

  /** Stores this run's note, if its time is relative. `planRevision` says that it begins to write. */
  async open(planRevision?: number): Promise<void> {
    if (this.#resumed !== undefined || !isRelativeTime(this.#request.at)) return;
    const note = { ...buildRevertNote(this.#request, processStartedAt), planRevision };
    await this.#store.writeOwnNote(note).catch((error: unknown) => {
      const message = describeUnstoredNote(error, `\`${this.formatCommand()}\``);
      throw new CommandRefusedError(message, { cause: error });
    });
  }

  /** Closes the note of a run that has written nothing. */
  async withdraw(): Promise<void> {
    await this.#store.closeOwnNote();
  }

  /** Closes the notes that this revert has finished or replaced, once the printed result is delivered. */
  async close(): Promise<void> {
    if (!(await isResultDelivered())) return;
    await this.#store.closeNotes(
      (note) => note !== undefined && isNoteSettledBy(this.#request, note),
    );
  }
}
