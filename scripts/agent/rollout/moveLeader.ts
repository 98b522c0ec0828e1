/** Transfers leadership before this member stops. */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import {
  readAgentTls,
  collectMemberAnswers,
  withEtcdClient,
  type EtcdEndpoint,
} from "../adapters/etcd/client.ts";
import { moveLeadership } from "../adapters/etcd/leadership.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import type { RosterMember } from "../cluster/record.ts";
import { chooseNextLeader } from "../decisions/rollout/nextLeader.ts";

/** Timeout for asking each member which leader it follows. */
const peerStatusTimeoutMs = 1000;

/**
 * Hands leadership over, if this member has it, to a follower that was updated already or is
 * updated last. A failure does not stop the update, because etcd tries the same when it stops.
 *
 * @returns whether another member leads now
 */
export async function transferLeadership(
  config: MemberConfig,
  record: { readonly roster: readonly RosterMember[] },
  because: string,
): Promise<boolean> {
  const tls = await readAgentTls();
  const transfer = async (endpoint: EtcdEndpoint): Promise<boolean> => {
    const { id, leader } = await endpoint.status();
    if (leader !== id) {
      return leader !== undefined;
    }
    const answers = await collectMemberAnswers(
      record.roster.map(({ name, address }) => [
        name,
        withEtcdClient(address, peerStatusTimeoutMs, (other) => other.status(), tls),
      ]),
    );
    const following = (await endpoint.members()).filter(({ name }) => {
      const answer = answers.get(name);
      return answer !== undefined && !("failure" in answer) && answer.leader === id;
    });
    const nextId = chooseNextLeader(config.member, record.roster, following);
    const to = following.find((each) => each.id === nextId);
    if (to !== undefined) {
      await moveLeadership(endpoint, { from: config.member, to, because });
    }
    return to !== undefined;
  };
  try {
    return await withEtcdClient(config.address, 3000, transfer, tls);
  } catch (error) {
    logLine(`cannot hand leadership over: ${describeError(error)}`);
    return false;
  }
}
