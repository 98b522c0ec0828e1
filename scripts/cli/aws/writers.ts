/**
 * Finds the people behind key changes. Operators share etcd users, but their commands' events have
 * the revisions that they made, and a cluster never reuses a revision, not even after a restore.
 */

import { etcdAdminUsers } from "../../../components/contract/access/accessControl.ts";
import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { agentKeyPrefix } from "../../../components/contract/api/migrationData.ts";
import type { KeyHistoryEntry } from "../../../components/contract/api/pastKeys.ts";
import { cliEventWriter, type ClusterEvent } from "../../../components/contract/stored/events.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { requireBackupBucket, type ClusterStackOutputs } from "../stack/outputs.ts";
import { createS3Client } from "./bucketClient.ts";
import { getAwsApiConfig } from "./credentials.ts";
import { readClusterEvents, type ClusterEventListing } from "./events.ts";

export interface TracedKeyChange extends KeyHistoryEntry {
  /** Null if the etcd user is one that people share, and the events do not say who it was. */
  readonly person?: string | null;
}

/** An event has its command's start, by another clock, and a command may wait long for input. */
const eventMarginMs = 3_600_000;

/** Reads the events of the commands that can have made these changes. It never throws. */
export async function readCommandEvents(
  stack: ClusterStackOutputs,
  since: number,
  changes: readonly KeyHistoryEntry[],
): Promise<ClusterEventListing> {
  const last = changes.at(-1);
  if (last === undefined) return { events: [], problems: [] };
  const [from, to] = [
    Math.max(0, since - eventMarginMs),
    (last.latestAt ?? last.at) + eventMarginMs,
  ];
  try {
    const client = createS3Client(getAwsApiConfig("quick"));
    return await readClusterEvents(client, requireBackupBucket(stack), from, to, [cliEventWriter]);
  } catch (error) {
    return { events: [], problems: [`the events cannot be read: ${errorMessage(error)}`] };
  }
}

/** Names a person only for a revision that their command recorded, and no one else's. */
export function addPeopleToChanges(
  { changes, encoding }: Pick<AgentResponse<"history">, "changes" | "encoding">,
  events: readonly ClusterEvent[],
): TracedKeyChange[] {
  const claims = Map.groupBy(
    events.flatMap((event) => (event.revisions ?? []).map((revision) => ({ revision, event }))),
    ({ revision }) => revision,
  );
  return changes.map((change) => {
    const { revision, user = "", key, cause } = change;
    const people = (claims.get(revision) ?? [])
      // If a lease has lost its keys just before it was revoked, the revision is someone else's.
      .filter(({ event }) => event.verb !== "lease revoke" || cause !== undefined)
      .map(({ event }) => event.person ?? null);
    const [person = null, ...others] = new Set(people);
    if (people.length > 0) return { ...change, person: others.length === 0 ? person : null };
    const isAgentsKey = Buffer.from(key, encoding).toString().startsWith(agentKeyPrefix);
    return etcdAdminUsers.includes(user) && !isAgentsKey ? { ...change, person: null } : change;
  });
}
