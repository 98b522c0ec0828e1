/** Fills and empties the cluster. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { findBastionInstanceId } from "../../../../lab/cli/fault/actions.ts";
import type { LabMember } from "../../../../lab/cli/fault/members.ts";
import { getMachineNamespace } from "../../../../lab/machines/machines.ts";
import type { Cluster } from "../../../e2e/faults/harness/cluster.ts";
import { runOnMember } from "../../../../lab/cli/fault/processes.ts";
import { must } from "../../../e2e/lab/support.ts";
import type { BulkLoad, BulkOutcome } from "./bulkWriter.ts";
import { printProgress, scaleSize } from "./options.ts";
import { eventually } from "../../../support/poll.ts";

export const suitePrefix = "size/";
export const fillPrefix = `${suitePrefix}fill/`;

/** A value of the fill takes two of the database's pages. */
const fillValueBytes = 7900;
const storedKeyBytes = 8192;

/** What earlier cases may leave in the database without distorting the next. */
const maxLeftoverBytes = 16 * 2 ** 20;
const maxLeftoverShare = 0.1;

export async function writeBulk(cluster: Cluster, load: BulkLoad): Promise<BulkOutcome> {
  const network = `--net=/run/netns/${getMachineNamespace(await findBastionInstanceId())}`;
  const addresses = cluster.declared.map(({ address }) => address);
  const { stdout } = await must(
    "nsenter",
    [network, process.execPath, join(import.meta.dirname, "bulkWriter.ts")],
    {
      input: JSON.stringify({ ...load, addresses, tls: cluster.tls }),
      timeoutSeconds: 900,
    },
  );
  return JSON.parse(stdout) as BulkOutcome;
}

async function runEtcdctl(member: LabMember, ...args: string[]): Promise<string> {
  return runOnMember(member, ["etcdctl", "--command-timeout=600s", ...args], {
    timeoutSeconds: 600,
  });
}

async function readField(cluster: Cluster, field: string, ...args: string[]): Promise<number> {
  const answer = await runEtcdctl((await cluster.roles()).leader, ...args, "--write-out=fields");
  return Number(new RegExp(`^"${field}" : (\\d+)$`, "m").exec(answer)?.[1] ?? assert.fail(answer));
}

export function readLeaderStatus(
  cluster: Cluster,
  field: "DBSize" | "DBSizeInUse" | "RaftIndex" | "RaftTerm" | "Revision",
): Promise<number> {
  return readField(cluster, field, "endpoint", "status");
}

/** Asks again, because a member does not answer while it hashes a database that exceeds its memory. */
export function countKeys(cluster: Cluster, prefix: string): Promise<number> {
  return eventually(
    () => readField(cluster, "Count", "get", prefix, "--prefix", "--count-only"),
    60,
    2000,
  );
}

async function clearData(cluster: Cluster): Promise<void> {
  printProgress("deleting the data of earlier cases");
  const { leader, followers } = await cluster.roles();
  await runEtcdctl(leader, "del", suitePrefix, "--prefix");
  const revision = await readField(cluster, "Revision", "put", `${suitePrefix}cleared`, "yes");
  await runEtcdctl(leader, "compact", "--physical", String(revision));
  // A follower may still be compacting when it is first defragmented, and then stays large.
  for (const member of [leader, ...followers])
    await eventually(() => shrinkDatabase(member), 120, 2000);
}

async function shrinkDatabase(member: LabMember): Promise<void> {
  await runEtcdctl(member, "defrag");
  const status = await runEtcdctl(member, "endpoint", "status", "--write-out=fields");
  assert.ok(Number(/^"DBSize" : (\d+)$/m.exec(status)?.[1]) < maxLeftoverBytes, status);
}

/** Brings the database to a size, reusing what it has. Returns the number of keys in the fill. */
export async function fillDatabase(cluster: Cluster, gibibytes: number): Promise<number> {
  const wanted = scaleSize((gibibytes * 2 ** 30) / storedKeyBytes);
  const found = await countKeys(cluster, fillPrefix);
  const maxBytes = found * storedKeyBytes * (1 + maxLeftoverShare) + maxLeftoverBytes;
  const isReusable = found <= wanted && (await readLeaderStatus(cluster, "DBSize")) <= maxBytes;
  if (!isReusable) await clearData(cluster);
  const keys = wanted - (isReusable ? found : 0);
  if (keys > 0) {
    printProgress(`writing ${keys} keys of ${fillValueBytes} bytes`);
    const prefix = `${fillPrefix}${Date.now()}/`;
    const load = {
      prefix,
      keys,
      puts: keys,
      valueBytes: fillValueBytes,
      clients: 6,
      putsPerRequest: 32,
    };
    printProgress(`written: ${JSON.stringify(await writeBulk(cluster, load))}`);
  }
  return wanted;
}
