/**
 * Reads Pulumi's newest desired state, which no member can write, for the changes that must not wait
 * for the member's turn in a rolling update: that turn does not come while another member is down.
 */

import { z } from "zod";

import type { AccessControlConfig } from "../../../../components/contract/accessControl.ts";
import {
  memberConfigSchema,
  type MemberConfig,
} from "../../../../components/contract/memberConfig.ts";
import { bucketKeys } from "../../../../components/contract/storage.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { describeError, logLine } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { fetchDesiredStateJson, type Machine } from "./desiredState.ts";

/** Ignores all other fields, because the newest desired state may be for a newer agent. */
const wantedAccessSchema = z.object({ access: memberConfigSchema.shape.access });

/** Copies the newest desired state to this machine and returns it; undefined if there is none. */
export async function fetchWantedStateJson(machine: Machine): Promise<string | undefined> {
  const sha256 = (await machine.bucket.get(bucketKeys.wanted(machine.member)))?.text.trim();
  if (sha256 === undefined) return undefined;
  const text = await fetchDesiredStateJson(machine, sha256);
  // Two processes may write the pointer at once, which must not delay a revocation.
  await writeFileDurably(paths.wanted, `${sha256}\n`).catch((error: unknown) => {
    logLine(`cannot record the newest desired state: ${describeError(error)}`);
  });
  return text;
}

/**
 * Reads the newest access settings that this machine has fetched. The approved ones apply only
 * before the first fetch, because they may grant permissions that have been removed since.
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
  return data.access;
}
