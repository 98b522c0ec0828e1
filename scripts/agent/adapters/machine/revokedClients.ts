/**
 * Revokes client certificates without waiting for the member's turn in a rolling update, which does
 * not come while another member is down. The list comes from Pulumi's newest desired state, which
 * no member can write. It never concerns a member's own certificates, so it is safe at any time.
 */

import { X509Certificate } from "node:crypto";
import { z } from "zod";

import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { withLock } from "../os/lock.ts";
import { describeError, logLine } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { loadCachedApprovedState, type Machine } from "./desiredState.ts";
import { recordEvent } from "./eventSpool.ts";
import {
  buildMemberRevocationList,
  isRevocationListOutdated,
  refreshRevocationList,
} from "./tlsFiles.ts";
import { fetchWantedStateJson } from "./wantedState.ts";

/** Ignores all other fields, because the newest desired state may be for a newer agent. */
const revocationsSchema = z.object({ certificates: z.object({ revoked: z.array(z.string()) }) });

/** Copies the revoked clients' serial numbers to this machine. A failure keeps the last copy. */
export async function fetchRevokedClients(machine: Machine): Promise<void> {
  try {
    const wanted = await fetchWantedStateJson(machine);
    if (wanted === undefined) return;
    const document: unknown = JSON.parse(wanted);
    const serials = revocationsSchema
      .parse(document)
      .certificates.revoked.map((pem) => new X509Certificate(pem))
      // Dropping a CA can cut members off, so that waits for the checks of the member's turn.
      .filter(({ ca }) => !ca)
      .map(({ serialNumber }) => `${serialNumber}\n`)
      .join("");
    if (serials !== ((await readFileIfExists(paths.revokedClients)) ?? "")) {
      await writeFileDurably(paths.revokedClients, serials);
    }
  } catch (error) {
    logLine(`cannot fetch the revoked client certificates: ${describeError(error)}`);
  }
}

/** Makes etcd reject the revoked clients from its next handshake on. It never throws. */
export async function applyRevokedClients(machine: Machine): Promise<void> {
  await fetchRevokedClients(machine);
  const loadConfig = async (): Promise<MemberConfig> =>
    (await loadCachedApprovedState(machine)).config;
  try {
    if ((await readFileIfExists(paths.revokedClients)) === undefined) return;
    if (!(await isRevocationListOutdated(await buildMemberRevocationList(await loadConfig()))))
      return;
    // Build the list again under the lock, whose last holder may have approved another state.
    if (await withLock(async () => refreshRevocationList(await loadConfig()))) {
      recordEvent("change", "updated the list of revoked client certificates");
    }
  } catch (error) {
    logLine(`cannot update the list of revoked client certificates: ${describeError(error)}`);
  }
}
