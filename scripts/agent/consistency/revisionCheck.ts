/** Reads the voters' revisions, which needs neither a hash of the database nor a write. */

import { setTimeout as sleep } from "node:timers/promises";

import { EtcdEndpoint, readAgentTls } from "../adapters/etcd/client.ts";
import type { MemberList, MemberStatus } from "../cluster/memberList.ts";
import type { RosterMember } from "../cluster/record.ts";
import { deriveRevisionBounds, type RevisionBounds } from "../cluster/revisionBounds.ts";
import type { KeyHashComparison } from "../decisions/consistency/keyHashes.ts";
import { compareRevisions } from "../decisions/consistency/revisionDrift.ts";
import { resolveVoterAddresses, selectVoters } from "./peers.ts";
import type { VoterAddress } from "../adapters/etcd/voters.ts";

const statusTimeoutMs = 1000;
const readingsPerBatch = 3;
const batchPauseMs = 100;

/** Under load a batch may prove nothing. Only a difference is worth reading on for long. */
const maxBatches = { usual: 3, afterDifference: 10 };

/** How many comparisons in a row must show a difference before the agent acts on it. */
const comparisonsBeforeActing = 3;

/** A member whose etcd has a quorum. */
interface ComparedCluster {
  readonly roster: readonly RosterMember[];
  readonly status: MemberStatus;
  readonly list: MemberList;
}

/** Compares this member's revision with the other voters'. */
export class RevisionChecker {
  /** Connections by address. They stay open, because a TLS handshake costs more than the readings. */
  readonly #endpoints = new Map<string, EtcdEndpoint>();
  #agreedRevision: bigint | undefined;

  /** Returns the comparison if this member is outvoted, or if members differ without a majority. */
  async findDivergence(cluster: ComparedCluster): Promise<KeyHashComparison | undefined> {
    const { id, revision } = cluster.status;
    // The log's index does not show that a cluster is idle: each read of etcd's alarms is an entry.
    if (this.#agreedRevision === revision && (await this.#arePeersLevel(cluster))) return undefined;
    for (let count = 1; ; count += 1) {
      const compared = await this.#compare(cluster, count > 1);
      if (compared.alike.includes(id)) this.#agreedRevision = revision;
      if (!compared.different.includes(id) && !compared.isUndecided) return undefined;
      if (count === comparisonsBeforeActing) return compared;
    }
  }

  /** Whether every other voter answers with this member's revision. */
  async #arePeersLevel({ roster, list, status }: ComparedCluster): Promise<boolean> {
    const peers = resolveVoterAddresses(list, roster).filter(({ id }) => id !== status.id);
    const answers = await Promise.all(
      peers.map(async ({ address }) =>
        this.#endpoints
          .get(address)
          ?.status()
          .catch(() => undefined),
      ),
    );
    return answers.every((answer) => answer?.revision === status.revision);
  }

  /** Reads until this member is known to agree or to be outvoted, or the batches are used up. */
  async #compare(
    { roster, list, status }: ComparedCluster,
    isSuspected: boolean,
  ): Promise<KeyHashComparison> {
    const members = resolveVoterAddresses(list, roster).map((voter) => ({
      ...voter,
      readings: [] as RevisionBounds[],
      answers: true,
    }));
    for (let batch = 1; ; batch += 1) {
      const answering = members.filter(({ answers }) => answers);
      await Promise.all(
        answering.map(async (member) => {
          const readings = await this.#readBatch(member, list.clusterId);
          member.readings.push(...readings);
          member.answers = readings.length > 0;
        }),
      );
      const compared = compareRevisions(selectVoters(list).length, members);
      const isSettled = [...compared.alike, ...compared.different].includes(status.id);
      const differs = isSuspected || compared.mismatch !== undefined;
      if (isSettled || batch >= (differs ? maxBatches.afterDifference : maxBatches.usual)) {
        return compared;
      }
      await sleep(batchPauseMs);
    }
  }

  /** Returns no readings if the voter does not answer, or another etcd answers at its address. */
  async #readBatch({ id, address }: VoterAddress, clusterId: string): Promise<RevisionBounds[]> {
    const endpoint =
      this.#endpoints.get(address) ??
      new EtcdEndpoint(address, await readAgentTls(), statusTimeoutMs);
    this.#endpoints.set(address, endpoint);
    try {
      const readings: RevisionBounds[] = [];
      let first = await endpoint.status();
      while (readings.length < readingsPerBatch) {
        const second = await endpoint.status();
        if ([first, second].some((each) => each.id !== id || each.clusterId !== clusterId)) {
          return [];
        }
        readings.push(deriveRevisionBounds(first, second));
        first = second;
      }
      return readings;
    } catch {
      // Connect again next time, because the certificate may have changed.
      endpoint.close();
      this.#endpoints.delete(address);
      return [];
    }
  }
}
