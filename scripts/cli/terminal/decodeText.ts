/** Decodes the text files that people give to a command. */

import { UsageError } from "./errors.ts";

/**
 * Decodes UTF-8, drops its byte order mark, and ends each line with a line feed.
 * @param name what to call the file in a message
 * @param format what the message tells the user to save the file as
 */
export function decodeText(bytes: Buffer, name: string, format = "UTF-8"): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes).replace(/\r\n?/g, "\n");
  } catch (cause) {
    throw new UsageError(`${name} is not UTF-8: save it as ${format}`, { cause });
  }
}

/** Names PEM in its message, because a certificate or key in DER is not UTF-8 either. */
export function decodePem(bytes: Buffer, name: string): string {
  return decodeText(bytes, name, "PEM, in UTF-8");
}
