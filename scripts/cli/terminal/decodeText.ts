/** Decodes the text files that people give to a command. */

import { UsageError } from "./errors.ts";

/**
 * Decodes UTF-8, drops its byte order mark, and ends each line with a line feed.
 * @param name what to call the file in a message
 */
export function decodeText(bytes: Buffer, name: string): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes).replace(/\r\n?/g, "\n");
  } catch (cause) {
    throw new UsageError(`${name} is not UTF-8: save it as UTF-8`, { cause });
  }
}
