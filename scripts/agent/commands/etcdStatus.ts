/** Asks this machine's etcd for its part of `status`. */

import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import {
  accessDeniedMessage,
  EtcdEndpoint,
  isAccessDenied,
  readAgentTls,
} from "../adapters/etcd/client.ts";
import { describeError } from "../adapters/os/log.ts";

export type EtcdStatusFields = Pick<
  AgentResponse<"status">,
  | "memberId"
  | "clusterId"
  | "role"
  | "version"
  | "revision"
  | "dbSizeBytes"
  | "health"
  | "isHealthUnknown"
  | "etcdMembers"
>;

const deadlinesMs = { first: 2000, second: 3000, starved: 10_000 } as const;

/** An agent that only waits for etcd is busy for much less than this share of the time. */
const starvedLoopUtilization = 0.2;

/** A handshake costs more than all calls, but only a handshake notices an expired certificate. */
const connectionLifetimeMs = 30_000;

let connection: { readonly endpoint: EtcdEndpoint; readonly openedAt: number } | undefined;

function closeConnection(): void {
  connection?.endpoint.close();
  connection = undefined;
}

/** Never throws: a failure is returned as `health`. */
export async function queryEtcdStatus(address: string): Promise<EtcdStatusFields> {
  const now = performance.now();
  if (now - (connection?.openedAt ?? now) > connectionLifetimeMs) closeConnection();
  try {
    connection ??= {
      endpoint: new EtcdEndpoint(address, await readAgentTls(), deadlinesMs.first),
      openedAt: now,
    };
    return await readEndpointStatus(connection.endpoint);
  } catch (error) {
    closeConnection();
    return isAccessDenied(error)
      ? { health: accessDeniedMessage, isHealthUnknown: true }
      : { health: `etcd does not answer: ${describeError(error)}` };
  }
}

/** A deadline that a busy machine misses must not look like a frozen etcd or a lost quorum. */
async function callWithLongerDeadlines<T>(call: (deadlineMs: number) => Promise<T>): Promise<T> {
  const before = performance.eventLoopUtilization();
  try {
    return await call(deadlinesMs.first).catch(async () => call(deadlinesMs.second));
  } catch (error) {
    if (performance.eventLoopUtilization(before).utilization < starvedLoopUtilization) throw error;
    return call(deadlinesMs.starved);
  }
}

async function readEndpointStatus(endpoint: EtcdEndpoint): Promise<EtcdStatusFields> {
  const facts = await callWithLongerDeadlines(async (ms) => endpoint.status(ms));
  const role = facts.isLearner ? "learner" : facts.leader === facts.id ? "leader" : "follower";
  // Listing members needs a quorum but no permission, so it works with access control on.
  const confirmed =
    facts.leader === undefined
      ? endpoint.memberList()
      : callWithLongerDeadlines(async (milliseconds) => endpoint.memberList({ milliseconds }));
  const { health, list } = await confirmed.then(
    (list) => ({ health: facts.errors.join("; ") || "healthy", list }),
    async (error: unknown) => {
      if (isAccessDenied(error)) throw error;
      // The member's own list may show why there is no quorum: a voter that has never started.
      const list = await endpoint.memberList({ linearizable: false }).catch(() => undefined);
      return { health: `no quorum: ${describeError(error)}`, list };
    },
  );
  return {
    memberId: facts.id,
    clusterId: facts.clusterId,
    role: facts.leader === undefined && !facts.isLearner ? "no leader" : role,
    version: facts.version,
    revision: Number(facts.revision),
    dbSizeBytes: facts.dbSizeBytes,
    health,
    etcdMembers: list?.members.map((each) => ({ ...each, peerUrls: [...each.peerUrls] })),
  };
}
