/** Keeps a note of each open restore in the bucket, so that a repeated command recognises it. */

import { randomBytes } from "node:crypto";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import {
  listStoredObjects,
  parseBucketName,
  readJsonObject,
  readRecordSummary,
} from "../aws/backups.ts";
import { createS3Client } from "../aws/bucketClient.ts";
import { getAwsApiConfig } from "../aws/credentials.ts";
import { requireBackupBucket, type ClusterStackOutputs } from "../stack/outputs.ts";
import { formatCliCommand } from "../stack/suggestedCommands.ts";
import { CommandRefusedError } from "../terminal/errors.ts";
import { printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { formatIsoTime, isRelativeTime, processStartedAt } from "../terminal/time.ts";
import {
  decideRepeatedRestore,
  resolveRestoreWords,
  restoreNoteSchema,
  type RefusalReason,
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

/**
 * The notes as one run of `restore` sees them. Each run has an object of its own, so that two
 * operators cannot overwrite each other's. Operators cannot delete, so a closed note is empty.
 */
export class RestoreNotes {
  readonly #client = createS3Client({ ...getAwsApiConfig("quick"), maxAttempts: 4 });
  readonly #stack: ClusterStackOutputs;
  readonly #request: RestoreRequest;
  readonly #typed: RestoreWords;
  readonly #ownKey = `${bucketKeys.restoreNotes}${processStartedAt}-${randomBytes(4).toString("hex")}.json`;
  readonly #openKeys = new Set<string>();
  #isSwitching = false;
  /** Whether the bucket has a note by which a repeated command finishes this restore. */
  isGuarded = false;

  constructor(stack: ClusterStackOutputs, request: RestoreRequest) {
    const { at, beforeRevision, copy, from } = request;
    this.#stack = stack;
    this.#request = request;
    this.#typed = { at, beforeRevision, copy, from: from && parseBucketName(from) };
  }

  /** Formats this restore as a command that means the same later, in backticks. */
  formatCommand(...flags: readonly string[]): string {
    return this.#formatWords(resolveRestoreWords(this.#typed, processStartedAt), flags);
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
    const found = await progressReporter
      .during("looking for an interrupted restore", async () => this.#readOpenNotes())
      .catch((error: unknown) => {
        // The members recognise a repeated restore by themselves if its data cannot have changed.
        const canChange = isRelative || from !== undefined || isVolumeCopy(copy);
        if (!canChange || again === true || generation === 1) return undefined;
        throw new CommandRefusedError(
          `nothing was changed: this may repeat an interrupted restore, and the bucket cannot be asked (${errorMessage(error)}). If it does not: ${this.formatCommand("--again")}`,
          { cause: error },
        );
      });
    if (found === undefined || again === true) return undefined;
    const typed = { words: this.#typed, typedAt: processStartedAt, isRelative };
    const running = { generation, sourceKey: found.sourceKey };
    const decision = decideRepeatedRestore(typed, found.notes, running);
    if (decision.kind === "restore") return undefined;
    const { note } = decision;
    if (decision.kind === "refuse")
      throw new CommandRefusedError(this.#describeRefusal(note, decision.why));
    this.isGuarded = true;
    return note;
  }

  #describeRefusal({ typedAt, words, switching }: RestoreNote, why: RefusalReason): string {
    const states: Record<RefusalReason, string> = {
      notSwitched: `has not finished, and --at ${this.#typed.at ?? ""} meant another time then`,
      switched: "has switched the cluster, but has not reported its result",
      outdated: "has not reported its result, and a later generation has begun",
    };
    const fenced = switching?.fenced ?? [];
    const earlier =
      why === "outdated"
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
    const [client, bucket] = [this.#client, requireBackupBucket(this.#stack)];
    const listed = await listStoredObjects(client, bucket, bucketKeys.restoreNotes);
    const keys = listed.flatMap(({ key, bytes }) => (bytes > 0 ? [key] : [])).reverse();
    if (keys.length === 0) return undefined;
    for (const key of keys) this.#openKeys.add(key);
    const notes = await Promise.all(
      keys.map(async (key) => (await readJsonObject(client, bucket, key, restoreNoteSchema)) ?? []),
    );
    return { notes: notes.flat(), sourceKey: (await readRecordSummary(client, bucket)).source.key };
  }

  /** Stores this run's note. A restore goes on without one, because it needs only SSH. */
  async open(generation: number, switching?: RestoreNote["switching"]): Promise<void> {
    const words = resolveRestoreWords(this.#typed, processStartedAt);
    this.#isSwitching = switching !== undefined;
    const note: RestoreNote = { typedAt: processStartedAt, words, generation, switching };
    await this.#put(this.#ownKey, JSON.stringify(note)).then(
      () => {
        this.#openKeys.add(this.#ownKey);
        this.isGuarded = this.#isSwitching;
      },
      (error: unknown) => {
        printProgress(
          `WARNING: this restore cannot be noted in the bucket (${errorMessage(error)}), so typing it again may restore twice`,
        );
      },
    );
  }

  /** Closes this run's note and returns true, unless the restore may have changed something. */
  async withdraw(): Promise<boolean> {
    if (this.#isSwitching) return false;
    if (this.#openKeys.has(this.#ownKey)) await this.#closeNotes([this.#ownKey]);
    return true;
  }

  /** Closes this run's note and those that it has seen, once the printed result is delivered. */
  async close(): Promise<void> {
    if (await new Promise((resolve) => process.stdout.write("", resolve))) return;
    await this.#closeNotes([...this.#openKeys]);
  }

  async #closeNotes(keys: readonly string[]): Promise<void> {
    await Promise.all(keys.map(async (key) => this.#put(key, ""))).catch((error: unknown) => {
      printProgress(
        `the bucket still notes this restore as open, so the next may need --again: ${errorMessage(error)}`,
      );
    });
  }

  async #put(Key: string, text: string): Promise<void> {
    // The SDK takes an empty string for a stream of unknown length, and warns.
    const Body = Buffer.from(text);
    await progressReporter.during("noting the restore in the bucket", async () =>
      this.#client.putObject({ Bucket: requireBackupBucket(this.#stack), Key, Body }),
    );
  }
}
