/** Turns a caught value into text. */

/** The message of an `Error`, or any other thrown value as a string. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
