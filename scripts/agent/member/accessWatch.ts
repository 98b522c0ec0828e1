/**
 * Makes all clients reconnect once this member enforces a change that takes access away. etcd checks
 * a certificate only at the handshake, and a watch's permission only at its start.
 */

import { readFile, rm } from "node:fs/promises";

import { z } from "zod";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { disconnectClientsOrThrow } from "../adapters/etcd/connections.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { parseRevocationList } from "../adapters/machine/revocationList.ts";
import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { EtcdServiceWatch } from "../adapters/os/systemd.ts";
import {
  describeAccessLoss,
  enforcedPermissionsSchema,
  type EnforcedPermissions,
} from "../decisions/upkeep/accessLoss.ts";
import { readRoster } from "../upkeep/quotaUsage.ts";
import { readStateFile } from "../upkeep/upkeepState.ts";
import { lookAtAccess } from "./accessLook.ts";

const serialsSchema = z.array(z.string()).optional();
const permissionsSchema = enforcedPermissionsSchema.optional();

/**
 * Closes the clients' connections if any has lost access since the last call, and returns what etcd
 * enforces now, if that is known. The first call after a boot or on new data only takes note.
 */
export async function watchAccess(
  machine: Machine,
  config: MemberConfig,
): Promise<EnforcedPermissions | undefined> {
  const before = await readStateFile(paths.enforcedPermissions, permissionsSchema, undefined);
  // A revocation must not wait for the permissions, which need a quorum.
  const [read] = await Promise.allSettled([lookAtAccess(machine, config, before)]);
  const now = read.status === "fulfilled" ? read.value : before;
  const serials = parseRevocationList(await readFile(paths.pkiFiles.revoked));
  const known = new Set(
    (await readStateFile(paths.enforcedRevocations, serialsSchema, undefined)) ?? serials,
  );
  let loss = before && now && describeAccessLoss(before, now);
  if (serials.some((serial) => !known.has(serial))) loss = "a certificate was revoked";
  if (loss !== undefined) await endOpenConnections(machine, config, loss);
  await writeFileDurably(paths.enforcedRevocations, JSON.stringify(serials));
  if (now !== before) await writeFileDurably(paths.enforcedPermissions, JSON.stringify(now));
  if (read.status === "rejected") throw read.reason;
  return now;
}

/** After a failure, `status` names the restart, until a later attempt or that restart has helped. */
async function endOpenConnections(
  machine: Machine,
  config: MemberConfig,
  because: string,
): Promise<void> {
  const pid = String((await new EtcdServiceWatch().look()).pid);
  try {
    await disconnectClientsOrThrow(config.address, await readRoster(machine, config));
    const text = `closed the clients' connections, because ${because}`;
    logLine(text);
    recordEvent("change", text);
  } catch (error) {
    const hasRestarted = ((await readFileIfExists(paths.failedDisconnect)) ?? pid) !== pid;
    if (!hasRestarted) {
      await writeFileDurably(paths.failedDisconnect, pid);
      throw error;
    }
  }
  await rm(paths.failedDisconnect, { force: true });
}
