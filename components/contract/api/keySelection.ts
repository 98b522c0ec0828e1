/** The keys that `history`, `get` and `revert` work on. */

/** All keys that begin with a text, or exactly one key. */
export type KeySelection = { readonly prefix: string } | { readonly key: string };

/** Says whether a key, given as a Latin-1 string of its bytes, is selected. */
export type KeyTest = (key: string) => boolean;

export const getSelectedName = (selection: KeySelection): string =>
  "key" in selection ? selection.key : selection.prefix;

export function createKeyTest(selection: KeySelection): KeyTest {
  const name = Buffer.from(getSelectedName(selection)).toString("latin1");
  return "key" in selection ? (key) => key === name : (key) => key.startsWith(name);
}
