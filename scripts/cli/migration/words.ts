/** Counts and lists for a move's messages. */

import type { Named } from "../../../components/contract/movedData.ts";

/** `1 key`, `2 keys` */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** `7 users ("a", "b", and 5 more)` */
export function listed({ count, some }: Named, noun: string): string {
  const more = count > some.length ? [`and ${count - some.length} more`] : [];
  const names = [...some.map((name) => JSON.stringify(name)), ...more];
  return `${counted(count, noun)} (${names.join(", ")})`;
}
