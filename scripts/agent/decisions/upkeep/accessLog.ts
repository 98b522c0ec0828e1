/**
 * Finds in etcd's log that access control was off. etcd logs a switch only if it takes effect: not
 * if it is refused, and not again when it replays its raft log at a start.
 */

import { z } from "zod";

import { etcdRootUser } from "../../../../components/contract/access/accessControl.ts";

/** These lines have no field that names their kind. Their text is the same in etcd 3.5 to 3.7. */
const messages = {
  disabled: "disabled authentication",
  enabled: "enabled authentication",
  userDeleted: "deleted a user",
} as const;

/** Matches at least the lines that `showsDisableWithoutReset` needs. */
export const authLinePattern = Object.values(messages).join("|");

const authLineSchema = z.object({ msg: z.enum(messages), "user-name": z.string().optional() });

/** Returns nothing for any other line, such as one that quotes a client's key. */
function parseAuthLine(line: string): z.infer<typeof authLineSchema>[] {
  try {
    return [authLineSchema.parse(JSON.parse(line))];
  } catch {
    return [];
  }
}

/**
 * Whether access control went off and on again, and the users were not reset then or since. An
 * agent turns it on only in a reset, which deletes root first. So no stretch of the agents' own
 * lines counts, wherever it begins or ends.
 */
export function showsDisableWithoutReset(lines: readonly string[]): boolean {
  const parsed = lines.flatMap(parseAuthLine);
  const lastReset = parsed.findLastIndex(
    (line) => line.msg === messages.userDeleted && line["user-name"] === etcdRootUser,
  );
  const since = parsed.slice(lastReset + 1).map(({ msg }) => msg);
  const disable = since.indexOf(messages.disabled);
  return disable !== -1 && since.includes(messages.enabled, disable);
}
