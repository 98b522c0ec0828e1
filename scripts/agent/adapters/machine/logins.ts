/** Applies the list of who may log in, which Pulumi keeps in the bucket. */

import { join } from "node:path";

import {
  memberLoginsSchema,
  parseOperatorLogin,
  type MemberLogins,
} from "../../../../components/contract/access/operators.ts";
import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";
import { runOrThrow } from "../os/process.ts";
import type { Machine } from "./desiredState.ts";
import { recordEvent } from "./eventSpool.ts";

/**
 * Fetches the member's logins and applies them; undefined if the bucket has none. `ifChanged` skips
 * a document that was applied before.
 */
export async function syncLogins(
  { bucket, member }: Machine,
  when: "always" | "ifChanged",
): Promise<MemberLogins | undefined> {
  const text = (await bucket.get(bucketKeys.logins(member)))?.text;
  if (text === undefined) return undefined;
  const logins = memberLoginsSchema.parse(JSON.parse(text));
  const applied = await readFileIfExists(paths.logins);
  if (when === "ifChanged" && text === applied) return logins;
  const script = join(paths.base, "agent", "logins.py");
  await runOrThrow("python3", [script, JSON.stringify(logins)], { timeoutSeconds: 120 });
  await writeFileDurably(paths.logins, text);
  if (applied !== undefined) {
    const before = memberLoginsSchema.parse(JSON.parse(applied));
    for (const change of describeLoginChanges(before, logins)) recordEvent("change", change);
  }
  return logins;
}

function describeLoginChanges(before: MemberLogins, after: MemberLogins): string[] {
  const logins = Object.keys({ ...before.operators, ...after.operators });
  const changes = logins.flatMap((login) => {
    const [old, now] = [before.operators[login], after.operators[login]];
    const who = `operator ${parseOperatorLogin(login) ?? login}`;
    if (now === undefined) return [`${who} was removed`];
    if (now.role !== old?.role) return [`${who} may log in as ${now.role}`];
    return now.sshPublicKey === old.sshPublicKey ? [] : [`${who} has a new key`];
  });
  return before.pulumiKey === after.pulumiKey
    ? changes
    : [...changes, "Pulumi's SSH key was replaced"];
}
