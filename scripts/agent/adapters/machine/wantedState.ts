/**
 * Reads Pulumi's newest desired state, which no member can write, for the changes that must not wait
 * for the member's turn in a rolling update: that turn does not come while another member is down.
 */

import { z } from "zod";

import type { AccessControlConfig } from "../../../../components/contract/access/accessControl.ts";
import {
  initialCaRotation,
  isForbiddenCaRollback,
} from "../../../../components/contract/access/authorities.ts";
import {
  memberConfigSchema,
  type MemberConfig,
} from "../../../../components/contract/stored/memberConfig.ts";
import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { describeError, logLine } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { fetchDesiredStateJson, type Machine } from "./desiredState.ts";

const { authorities, roots } = memberConfigSchema.shape.certificates.shape;

/** Ignores all other fields, because the newest desired state may be for a newer agent. */
const wantedAccessSchema = z.object({
  access: memberConfigSchema.shape.access,
  certificates: z.object({ authorities, roots }),
});

/** Copies the newest desired state to this machine and returns it; undefined if there is none. */
export async function fetchWantedStateJson(machine: Machine): Promise<string | undefined> {
  const sha256 = (await machine.bucket.get(bucketKeys.wanted(machine.member)))?.text.trim();
  if (sha256 === undefined) return undefined;
  const text = await fetchDesiredStateJson(machine, sha256);
  // A failure to write the pointer must not delay a revocation.
  await writeFileDurably(paths.wanted, `${sha256}\n`).catch((error: unknown) => {
    logLine(`cannot record the newest desired state: ${describeError(error)}`);
  });
  return text;
}

/** After a failure, the last copy stays in use. */
export async function tryFetchWantedState(machine: Machine): Promise<void> {
  await fetchWantedStateJson(machine).catch((error: unknown) => {
    logLine(`cannot fetch the access settings, using the last ones: ${describeError(error)}`);
  });
}

/**
 * Reads the newest access settings that this machine has fetched. The approved ones may grant
 * permissions that have been removed since. They apply only before the first fetch, and in place of
 * those from a stale Pulumi state, which would replace the clients' passwords with a dropped CA's.
 */
export async function loadCachedWantedAccess(
  machine: Machine,
  approved: MemberConfig,
): Promise<AccessControlConfig> {
  const sha256 = (await readFileIfExists(paths.wanted))?.trim();
  if (sha256 === undefined) return approved.access;
  const text = await fetchDesiredStateJson(machine, sha256);
  const { data } = wantedAccessSchema.safeParse(JSON.parse(text));
  if (data === undefined) {
    throw new Error(
      `this agent does not understand the access settings of the desired state ${sha256}; run \`pulumi up\` to update it`,
    );
  }
  const isStale = (["authorities", "roots"] as const).some((field) =>
    isForbiddenCaRollback(
      approved.certificates[field] ?? initialCaRotation,
      data.certificates[field] ?? initialCaRotation,
    ),
  );
  return isStale ? approved.access : data.access;
}
