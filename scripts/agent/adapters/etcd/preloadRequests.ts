/**
 * Lets any agent have a member's database read into that member's page cache. A request is a key
 * in etcd, which the member's agent deletes when it is done. Only speed depends on it.
 */

import { stat } from "node:fs/promises";

import { isOperationalError, withRetries } from "../../../../components/contract/util/retry.ts";
import { ensureDatabaseCached, smallDatabaseBytes } from "../datadir/preload.ts";
import { describeError, logLine } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { EtcdEndpoint, readAgentTls, withEtcdClient, type ClientTls } from "./client.ts";

interface MemberAddress {
  readonly name: string;
  readonly address: string;
}

const buildRequestKey = (member: string): string => `etcd-cluster/preload/${member}`;

/** Long enough to outlast another agent's hash of a cached database. */
const etcdCallTimeoutMs = 5000;

/**
 * Has a member preload its database, and returns whether etcd can now scan it quickly. It may not
 * if an alarm blocks writes, the agent is stopped or older, or the database does not fit in memory.
 */
export async function requestPreload(
  { name, address }: MemberAddress,
  dbBytes: number,
  tls: ClientTls,
): Promise<boolean> {
  if (dbBytes <= smallDatabaseBytes) return true;
  const key = buildRequestKey(name);
  // Time for two reads at gp3's 125 MiB/s: the first may evict its own pages instead of older ones.
  const timeoutSeconds = Math.ceil(10 + (20 * dbBytes) / 2 ** 30);
  const request = async (etcd: EtcdEndpoint): Promise<void> => {
    // The key outlives the wait, so that its expiry is not taken for the answer.
    await etcd.claim(key, "requested", timeoutSeconds + 10);
    await withRetries(
      { timeoutSeconds, pauseMs: 200, isTransient: isOperationalError },
      async () => {
        if ((await etcd.read(key)) !== undefined) {
          throw new Error(`its agent has not confirmed that within ${timeoutSeconds} s`);
        }
      },
    );
  };
  try {
    await withEtcdClient(address, etcdCallTimeoutMs, request, tls);
    return true;
  } catch (error) {
    logLine(`the database of ${name} may not be in memory: ${describeError(error)}`);
    return false;
  }
}

/** Creates the background task that answers this member's requests. */
export function createPreloadTick(readSelf: () => Promise<MemberAddress>): () => Promise<void> {
  let etcd: EtcdEndpoint | undefined;
  return async () => {
    const file = await stat(paths.database).catch(() => undefined);
    if (file === undefined || file.size <= smallDatabaseBytes) return;
    const { name, address } = await readSelf();
    const key = buildRequestKey(name);
    etcd ??= new EtcdEndpoint(address, await readAgentTls(), etcdCallTimeoutMs);
    let request: string | undefined;
    try {
      request = await etcd.read(key);
    } catch {
      // The main loop reports a silent etcd. Connect again, as the certificate may have changed.
      etcd.close();
      etcd = undefined;
      return;
    }
    if (request !== undefined && (await ensureDatabaseCached())) {
      await etcd.giveBack(key, request);
    }
  };
}
