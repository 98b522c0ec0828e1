/** Gathers facts from this machine's etcd and from the other members. */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { readAgentTls, EtcdEndpoint } from "../adapters/etcd/client.ts";
import { readLastGoodRecord } from "../adapters/machine/goodRecord.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import type { EtcdServiceStatus } from "../adapters/os/systemd.ts";
import { startDeadline } from "../adapters/os/timeout.ts";
import type { CachedWalFacts } from "../adapters/volume/corruption.ts";
import type { MemberList, MemberStatus } from "../cluster/memberList.ts";
import { getRoster, type RecordReadResult } from "../cluster/record.ts";
import type { VolumeContents } from "../cluster/volumeMarker.ts";
import type { LiveEtcdFacts } from "../decisions/facts.ts";
import {
  chooseListToCompare,
  findPeerMajorityList,
  judgeMembership,
  QuorumLossTimer,
  seesQuorum,
  shouldQueryPeers,
  shouldReadWal,
  type LocalObservation,
} from "../decisions/member/liveFacts.ts";
import { KeyMismatchTracker } from "../decisions/member/keyMismatch.ts";
import { KeyConsistencyChecker } from "../consistency/keyCheck.ts";
import { comparePeerKeys, queryPeerMemberLists, isAnyEtcdListening } from "../consistency/peers.ts";
import { isEtcdReady } from "../adapters/etcd/metrics.ts";

const localEtcdTimeoutMs = 3000;

/** The other members are stopping, so a member list that needs them may never come. */
const stoppingListTimeoutSeconds = 0.3;

/** What a round knows before it queries etcd. */
export interface EtcdQueryContext {
  readonly config: MemberConfig;
  /** The volume that this machine uses. */
  readonly volumeId: string;
  /** SHA-256 of restore sources that this process found corrupt. */
  readonly unreadable: readonly string[];
  /** See `OwnMemberFacts`. */
  readonly generationWithoutSource?: number | undefined;
  readonly disk: VolumeContents;
  readonly record: RecordReadResult;
  readonly service: EtcdServiceStatus;
  /** Whether etcd runs with the approved settings, or is starting with them. */
  readonly running: boolean;
  readonly log: CachedWalFacts;
  /** Set in the roll call of an operator's restore, for which etcd stops with or without a quorum. */
  readonly isStopping?: boolean;
}

/** What querying etcd has found. */
export interface EtcdObservation {
  readonly facts: LiveEtcdFacts;
  /** The status of this machine's own etcd, when it answers. */
  readonly status?: MemberStatus;
}

/** Queries this machine's etcd and its peers, and remembers when there last was a quorum. */
export class EtcdObserver {
  #own: EtcdEndpoint | undefined;
  readonly #quorumLoss = new QuorumLossTimer(performance.now() / 1000);
  readonly #mismatch = new KeyMismatchTracker();
  readonly #keyCheck: KeyConsistencyChecker;

  constructor(comparesKeys = false) {
    this.#keyCheck = new KeyConsistencyChecker(comparesKeys);
  }

  /** Records that etcd refuses to start, because its keys differ from a peer's. */
  recordFailedCheck(): void {
    this.#mismatch.recordFailedCheck(performance.now() / 1000);
  }

  /** Whether this member's keys were found to differ from another member's. */
  get hasMismatch(): boolean {
    return this.#mismatch.hasMismatch;
  }

  async observe(context: EtcdQueryContext): Promise<EtcdObservation> {
    const { config, volumeId, unreadable, record, service, running, disk } = context;
    const { member } = config;
    const isReady = service.state === "active";
    const { status, list, servesReads } = running && isReady ? await this.#askOwn(context) : {};
    const roster = getRoster(config, record);
    const local: LocalObservation = {
      self: { member, volumeId, generationWithoutSource: context.generationWithoutSource },
      disk,
      record,
      unreadable,
      running,
      isReady,
      status,
      ownList: list,
      servesReads,
      hasMismatch: this.#mismatch.beginRound(running, disk),
    };
    const peers = roster.filter(({ name }) => name !== member).map(({ address }) => address);
    const peerLists = shouldQueryPeers(local)
      ? await queryPeerMemberLists(peers, await readAgentTls())
      : [];
    const lastGood =
      peerLists.length > 0 && disk.kind === "data"
        ? await readLastGoodRecord(disk.marker)
        : undefined;
    const majorityList = findPeerMajorityList(member, peerLists, [roster, lastGood?.roster ?? []]);
    const quorum = seesQuorum(local, peerLists);
    this.#quorumLoss.recordRound({ running, quorum }, performance.now() / 1000);
    if (this.#own !== undefined && status !== undefined && list !== undefined) {
      const keys = await this.#keyCheck.check({ own: this.#own, roster, status, list, service });
      if (keys !== undefined) this.#mismatch.recordComparison(keys, status.id);
    }
    const listToCompare = chooseListToCompare(local, peerLists, majorityList);
    const compared =
      listToCompare === undefined
        ? { othersAgree: false }
        : await comparePeerKeys(
            member,
            roster,
            listToCompare,
            await readAgentTls(),
            disk.kind === "data",
          );
    return {
      ...(status === undefined ? {} : { status }),
      facts: {
        running,
        quorum,
        withoutQuorumSeconds: this.#quorumLoss.elapsedSeconds(performance.now() / 1000),
        someoneAnswers:
          record.kind === "absent" && disk.kind !== "data"
            ? await isAnyEtcdListening(roster.map(({ address }) => address))
            : false,
        learner: status?.isLearner ?? false,
        ...judgeMembership(
          local,
          majorityList,
          shouldReadWal(local, majorityList) ? await context.log.facts() : undefined,
        ),
        ...compared,
        ...this.#mismatch.endRound({ running, ...compared }, performance.now() / 1000),
      },
    };
  }

  async #askOwn({ config, isStopping = false }: EtcdQueryContext): Promise<{
    status?: MemberStatus;
    list?: MemberList;
    servesReads?: boolean;
  }> {
    try {
      this.#own ??= new EtcdEndpoint(config.address, await readAgentTls(), localEtcdTimeoutMs);
      const status = await this.#own.status();
      // Without a leader there is no quorum, and a read would only time out.
      const list =
        status.leader === undefined ? undefined : await this.#ownList(this.#own, isStopping);
      return { status, ...(list === undefined ? {} : { list }) };
    } catch (error) {
      logLine(`etcd runs but does not answer: ${describeError(error)}`);
      // Connect again next time, because the certificate may have changed.
      this.#own?.close();
      this.#own = undefined;
      return { servesReads: await isEtcdReady(config.address) };
    }
  }

  async #ownList(own: EtcdEndpoint, isStopping: boolean): Promise<MemberList | undefined> {
    try {
      const list = own.memberList();
      return await (isStopping ? startDeadline(stoppingListTimeoutSeconds)(list) : list);
    } catch {
      return undefined;
    }
  }
}
