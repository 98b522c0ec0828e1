/** Decodes the text files that people give to a command. */

const encodingsByMark: Readonly<Record<string, string>> = { fffe: "utf-16le", feff: "utf-16be" };

/**
 * Decodes UTF-8, or UTF-16 as PowerShell's `>` writes it, and ends each line with a line feed.
 * Dropping the NULs also recovers ASCII from UTF-16 that has no byte order mark.
 */
export function decodeText(bytes: Buffer): string {
  return new TextDecoder(encodingsByMark[bytes.toString("hex", 0, 2)])
    .decode(bytes)
    .replaceAll("\0", "")
    .replace(/\r\n?/g, "\n");
}
