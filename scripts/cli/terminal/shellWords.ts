/** Quotes words for a POSIX shell. */
export function quoteShellWords(words: readonly string[]): string {
  const quote = (word: string): string =>
    /^[\w/.:-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
  return words.map(quote).join(" ");
}
