/** Scales every deadline of the tests by one factor, `TEST_DEADLINE_FACTOR`. */

/** Enough for two cores that four other processes keep busy. */
const defaultFactor = 4;

/** @throws when the text is neither empty nor a number from 1 to 20 */
export function parseDeadlineFactor(text = ""): number {
  const factor = text.trim() === "" ? defaultFactor : Number(text);
  if (factor >= 1 && factor <= 20) return factor;
  throw new Error(`TEST_DEADLINE_FACTOR=${text}: expected a number from 1 to 20, such as 2.5`);
}

const factor = parseDeadlineFactor(process.env["TEST_DEADLINE_FACTOR"]);

/** Turns a deadline that is enough on an idle host into this run's, in the same unit. */
export function scaleDeadline(onIdleHost: number): number {
  return Math.ceil(onIdleHost * factor);
}
