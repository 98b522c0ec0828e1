/** Checks that the member's next machine could read the objects that boot.sh fetches. */

import {
  formatLaunchBlockers,
  listBootObjectBlockers,
  type UnreadableObject,
} from "../../../components/contract/limits/launchBlockers.ts";
import { bucketKeys, followWantedPointer } from "../../../components/contract/names/storage.ts";
import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import { isKeyUnusable } from "../../../components/contract/util/unreadableObject.ts";
import type { DesiredState, Machine } from "../adapters/machine/desiredState.ts";
import { readFileIfExists } from "../adapters/os/files.ts";
import { paths } from "../adapters/os/paths.ts";

/**
 * Throws if one of them is missing, archived, or under a KMS key that cannot be used. A lookup that
 * fails otherwise blocks nothing.
 */
export async function requireBootObjects(
  machine: Machine,
  { config, sha256 }: DesiredState,
): Promise<void> {
  const { bucket, member } = machine;
  // An update to another desired state writes the `approved` pointer anew.
  const keepsPointer = (await readFileIfExists(paths.approved))?.trim() === sha256;
  const keys = [
    ...(keepsPointer ? await listPointerKeys(machine) : []),
    bucketKeys.config(member, sha256),
    ...Object.values(config.artifacts).map((each) => bucketKeys.artifact(each.sha256)),
  ];
  const answers = await Promise.all(
    keys.map((key) => bucket.probe(key).catch((error: unknown) => error)),
  );
  const unreadable = keys.flatMap((key, place): UnreadableObject[] => {
    const state = answers[place];
    return state === "missing" || state === "archived" ? [{ key, state }] : [];
  });
  const blockers = listBootObjectBlockers(config.bucket, unreadable, (...words) =>
    ["aws", ...words, "--region", config.region].join(" "),
  );
  const reason =
    blockers.length > 0 ? formatLaunchBlockers(blockers) : answers.find(isKeyUnusable)?.message;
  if (reason === undefined) return;
  throw new NonRetryableError(
    `${member} keeps its machine, because no other could launch: ${reason}`,
  );
}

async function listPointerKeys({ bucket, member }: Machine): Promise<string[]> {
  const key = bucketKeys.approved(member);
  const approved = await bucket.get(key).catch(() => undefined);
  return approved?.text.trim() === followWantedPointer ? [key, bucketKeys.wanted(member)] : [key];
}
