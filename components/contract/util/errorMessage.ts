/** Turns a caught value into text. */

/** The message of an `Error`, or any other thrown value as a string. */
export function errorMessage(error: unknown): string {
  // Node gives no message to a failed connection to a host with several addresses.
  if (error instanceof AggregateError && error.message === "")
    return (error.errors as unknown[]).map(errorMessage).join("; ");
  return error instanceof Error ? error.message : String(error);
}
