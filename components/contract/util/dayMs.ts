/** The length of a day, for arithmetic on times in milliseconds. */

export const dayMs = 86_400_000;
