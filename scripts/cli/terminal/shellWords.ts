/** Quotes words for a POSIX shell. */
export function quoteShellWords(words: readonly string[]): string {
  return words.map(quoteShellWord).join(" ");
}

function quoteShellWord(word: string): string {
  if (/^[\w/.:-]+$/.test(word)) return word;
  // Printing would escape or drop these characters, and the pasted word would be another one.
  if (/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u.test(word))
    return `$'${word.replace(/[^\w/.:-]+/g, escapeBytes)}'`;
  return `'${word.replaceAll("'", String.raw`'\''`)}'`;
}

const escapeBytes = (text: string): string =>
  [...Buffer.from(text)].map((byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
