/** Keeps the notes of unfinished commands in the bucket, where a run on any computer finds them. */

import { randomBytes } from "node:crypto";
import type { z } from "zod";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { listStoredObjects, readJsonObject } from "../aws/backups.ts";
import { createS3Client } from "../aws/bucketClient.ts";
import { formatAwsCommand, getAwsApiConfig } from "../aws/credentials.ts";
import { requireBackupBucket, type ClusterStackOutputs } from "../stack/outputs.ts";
import { printProgress } from "../terminal/output.ts";
import { progressReporter } from "../terminal/progress.ts";
import { processStartedAt } from "../terminal/time.ts";
import type { CommandNote } from "./repeatedCommand.ts";

/** Where one command keeps its notes, and what they hold. */
export interface NoteKind<Note> {
  readonly command: "restore" | "revert";
  readonly prefix: string;
  readonly schema: z.ZodType<Note>;
}

/** Waits until standard output has taken what was printed; false if its reader is gone. */
export const isResultDelivered = async (): Promise<boolean> =>
  !(await new Promise((resolve) => process.stdout.write("", resolve)));

/**
 * The notes as one run sees them. Each run has an object of its own, so that two operators cannot
 * overwrite each other's. Operators cannot delete, so a closed note is empty.
 */
export class NoteStore<Note extends CommandNote> {
  readonly client = createS3Client({ ...getAwsApiConfig("quick"), maxAttempts: 4 });
  readonly #stack: ClusterStackOutputs;
  readonly #kind: NoteKind<Note>;
  readonly #ownKey: string;
  /** The open notes by their keys; undefined for one that could not be read. */
  readonly #open = new Map<string, Note | undefined>();

  constructor(stack: ClusterStackOutputs, kind: NoteKind<Note>) {
    this.#stack = stack;
    this.#kind = kind;
    this.#ownKey = `${kind.prefix}${processStartedAt}-${randomBytes(4).toString("hex")}.json`;
  }

  /** Returns the open notes, newest first. Throws if one of them cannot be read. */
  async readOpenNotes(): Promise<Note[]> {
    const { command, prefix } = this.#kind;
    return progressReporter.during(`looking for an interrupted ${command}`, async () => {
      const listed = await listStoredObjects(this.client, requireBackupBucket(this.#stack), prefix);
      const keys = listed.flatMap(({ key, bytes }) => (bytes > 0 ? [key] : [])).reverse();
      for (const key of keys) this.#open.set(key, undefined);
      return Promise.all(keys.map(async (key) => this.#readNote(key)));
    });
  }

  async #readNote(key: string): Promise<Note> {
    const bucket = requireBackupBucket(this.#stack);
    const note = await readJsonObject(this.client, bucket, key, this.#kind.schema);
    if (note === undefined) {
      const discard = formatAwsCommand("s3api", "put-object", "--bucket", bucket, "--key", key);
      throw new Error(
        `the note s3://${bucket}/${key} is damaged, or of a later release; \`${discard}\` discards it`,
      );
    }
    this.#open.set(key, note);
    return note;
  }

  async writeOwnNote(note: Note): Promise<void> {
    await this.#put(this.#ownKey, JSON.stringify(note));
    this.#open.set(this.#ownKey, note);
  }

  /** Replaces a note that this run has read or written. */
  async replaceNote(note: Note, next: Note): Promise<void> {
    const keys = [...this.#open].flatMap(([key, each]) => (each === note ? [key] : []));
    await this.#settleNotes(keys, JSON.stringify(next));
  }

  async closeOwnNote(): Promise<void> {
    if (this.#open.has(this.#ownKey)) await this.#settleNotes([this.#ownKey], "");
  }

  /** Closes the notes that this run has seen or written, and that `isDone` chooses. */
  async closeNotes(isDone: (note: Note | undefined) => boolean): Promise<void> {
    const keys = [...this.#open].flatMap(([key, note]) => (isDone(note) ? [key] : []));
    await this.#settleNotes(keys, "");
  }

  /** Does not throw, because the command's outcome is already decided. */
  async #settleNotes(keys: readonly string[], text: string): Promise<void> {
    await Promise.all(keys.map(async (key) => this.#put(key, text))).catch((error: unknown) => {
      printProgress(
        `the bucket still notes this ${this.#kind.command} as interrupted, so the next may be taken for its repetition: ${errorMessage(error)}`,
      );
    });
  }

  async #put(Key: string, text: string): Promise<void> {
    // The SDK takes an empty string for a stream of unknown length, and warns.
    const Body = Buffer.from(text);
    await progressReporter.during(`noting the ${this.#kind.command} in the bucket`, async () =>
      this.client.putObject({ Bucket: requireBackupBucket(this.#stack), Key, Body }),
    );
  }
}

/** Says why a relative time is refused if its note cannot be stored. */
export function describeUnstoredNote(error: unknown, absoluteCommand: string): string {
  return `nothing was changed: --at will mean a later time if you type it again, and this run cannot be noted in the bucket (${errorMessage(error)}). For the same time: ${absoluteCommand}`;
}
