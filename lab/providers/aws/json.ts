/** Compares JSON documents regardless of their formatting. */

import { isDeepStrictEqual } from "node:util";

/** The JSON text from AWS, or the given text if AWS has only reformatted it. */
export function sameJson(found: string | undefined, given: string): string | undefined {
  if (found === undefined || given === "") {
    return found;
  }
  try {
    return isDeepStrictEqual(JSON.parse(found), JSON.parse(given)) ? given : found;
  } catch {
    return found;
  }
}
