/** Checks that a restarted member has caught up. */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { tcpPorts } from "../../../components/contract/names/ports.ts";
import {
  readAgentTls,
  withEtcdClient,
  type ClientTls,
  type EtcdEndpoint,
} from "../adapters/etcd/client.ts";
import { describeAgentState } from "../adapters/machine/agentState.ts";
import { describeError } from "../adapters/os/log.ts";
import { findMemberByPeerUrl, type MemberStatus } from "../cluster/memberList.ts";
import type { RosterMember } from "../cluster/record.ts";

const etcdCallTimeoutMs = 3000;

/**
 * Checks that a restarted member is ready, so that the next one may be updated: it is a voter,
 * answers a linearizable read, passes /readyz, and has applied all that the leader had committed at
 * the first check.
 */
export class MemberReadinessCheck {
  readonly #config: MemberConfig;
  #goal: bigint | undefined;

  constructor(config: MemberConfig) {
    this.#config = config;
  }

  /** One check; throws the reason when the member is not ready yet. */
  async check(roster: readonly RosterMember[]): Promise<MemberStatus> {
    const { member, address } = this.#config;
    try {
      const tls = await readAgentTls();
      const see = (endpoint: EtcdEndpoint): Promise<MemberStatus> =>
        this.#see(endpoint, roster, tls);
      return await withEtcdClient(address, etcdCallTimeoutMs, see, tls);
    } catch (error) {
      throw new Error(
        `${member}: no quorum yet: ${describeError(error)}; its agent: ${await describeAgentState()}`,
        { cause: error },
      );
    }
  }

  async #see(
    endpoint: EtcdEndpoint,
    roster: readonly RosterMember[],
    tls: ClientTls,
  ): Promise<MemberStatus> {
    await endpoint.linearizableRead();
    const status = await endpoint.status();
    if (status.isLearner) {
      throw new Error("it is still a learner, and catching up");
    }
    this.#goal ??= await queryLeaderCommitIndex(status, endpoint, roster, tls);
    if (status.raftAppliedIndex < this.#goal) {
      throw new Error(
        `it is catching up: applied index ${status.raftAppliedIndex} of ${this.#goal}`,
      );
    }
    await requireReadyz(this.#config.address);
    return status;
  }
}

async function queryLeaderCommitIndex(
  own: MemberStatus,
  endpoint: EtcdEndpoint,
  roster: readonly RosterMember[],
  tls: ClientTls,
): Promise<bigint> {
  if (own.leader === undefined) {
    throw new Error("there is no leader");
  }
  if (own.leader === own.id) {
    return own.raftIndex;
  }
  const listed = (await endpoint.members()).find(({ id }) => id === own.leader);
  const address = listed === undefined ? undefined : findMemberByPeerUrl(listed, roster)?.address;
  if (address === undefined) {
    throw new Error(`the leader ${own.leader} is not in the roster`);
  }
  const status = await withEtcdClient(address, etcdCallTimeoutMs, (leader) => leader.status(), tls);
  return status.raftIndex;
}

async function requireReadyz(address: string): Promise<void> {
  const { status } = await fetch(`http://${address}:${tcpPorts.metrics}/readyz`, {
    signal: AbortSignal.timeout(etcdCallTimeoutMs),
  });
  if (status !== 200) {
    throw new Error(`etcd's readyz says ${status}`);
  }
}
