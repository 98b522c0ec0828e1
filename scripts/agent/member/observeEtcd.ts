/** Gathers the facts that etcd has, on this machine and on others. */

import type { MemberConfig } from "../../../components/contract/memberConfig.ts";
import { agentTls, EtcdEndpoint } from "../adapters/etcd/client.ts";
import { readGoodRecord } from "../adapters/machine/goodRecord.ts";
import { reasonOf, say } from "../adapters/os/log.ts";
import type { Service } from "../adapters/os/systemd.ts";
import type { Log } from "../adapters/volume/corruption.ts";
import { shownByMost, type MemberList, type MemberStatus } from "../cluster/memberList.ts";
import { rosterOf, type RecordView, type RosterMember } from "../cluster/record.ts";
import type { Disk } from "../cluster/volumeMarker.ts";
import { mayBeCorrupt, whyDisarm } from "../decisions/alarms.ts";
import type { Live } from "../decisions/facts.ts";
import { isFirstStart } from "../decisions/nextAction.ts";
import { compareKeys, confirmedByOthers, othersAgree, someoneAnswers } from "./peers.ts";

/** Milliseconds for a call to this machine's own etcd. */
const ownMs = 3000;

/** Milliseconds between two checks of the alarms. */
const alarmsMs = 10_000;

/** What is known before the calls to etcd. */
export interface Surroundings {
  readonly config: MemberConfig;
  /** The volume that this machine uses. */
  readonly volumeId: string;
  /** SHA-256 of sources that this process found to be wrong. */
  readonly unreadable: readonly string[];
  readonly disk: Disk;
  readonly record: RecordView;
  readonly service: Service;
  /** Whether etcd runs with the approved settings, or is starting with them. */
  readonly running: boolean;
  readonly log: Log;
}

/** The facts, and what else was found. */
export interface LiveView {
  readonly facts: Live;
  /** The status of this machine's own etcd, when it answers. */
  readonly status?: MemberStatus;
  /** etcd's CORRUPT alarm may mean this member, and its keys differ from the others'. */
  readonly corrupt: boolean;
}

/** Collects from etcd, here and elsewhere, what a decision may need, and remembers when there last was a quorum. */
export class LiveObserver {
  #own: EtcdEndpoint | undefined;
  /** When there last was a quorum, or etcd started: it then has the full time to find one. */
  #quorumSeen = performance.now();
  #wasRunning = false;
  #alarmsSeen = -Infinity;
  #isDamaged = false;

  async look(around: Surroundings): Promise<LiveView> {
    const { config, record, service, running, disk } = around;
    const own = running && service.state === "active" ? await this.#askOwn(config) : {};
    const { status, list } = own;
    const roster = rosterOf(config, record);
    const heard = await this.#askOthers(around, status);
    // One member with a quorum is enough to wait for it, or to re-join through it. Setting data aside takes a majority.
    const quorum = list !== undefined || heard.length > 0;
    const others = heard.length > 0 ? shownByMost(heard, await membersBeside(around)) : undefined;
    if (quorum || (running && !this.#wasRunning)) {
      this.#quorumSeen = performance.now();
    }
    this.#wasRunning = running;
    const corrupt =
      status !== undefined &&
      list !== undefined &&
      (await this.#corrupt({ config, roster, status, list }));
    const damaged = disk.kind === "data" && (disk.damage !== undefined || corrupt);
    const confirmed = list ?? others;
    return {
      corrupt,
      ...(status === undefined ? {} : { status }),
      facts: {
        running,
        quorum,
        withoutQuorumSeconds: (performance.now() - this.#quorumSeen) / 1000,
        someoneAnswers:
          record.kind === "absent" && disk.kind !== "data"
            ? await someoneAnswers(roster.map(({ address }) => address))
            : false,
        learner: status?.isLearner ?? false,
        removed: await isRemoved(around, others),
        ...(await ownCluster(around, own, others)),
        othersAgree:
          damaged && confirmed !== undefined
            ? await othersAgree(config.member, roster, confirmed, await agentTls())
            : false,
      },
    };
  }

  async #askOwn(config: MemberConfig): Promise<{ status?: MemberStatus; list?: MemberList }> {
    try {
      this.#own ??= new EtcdEndpoint(config.address, await agentTls(), ownMs);
      const status = await this.#own.status();
      // Without a leader there is no quorum, and a read would only time out.
      const list = status.leader === undefined ? undefined : await this.#ownList(this.#own);
      return { status, ...(list === undefined ? {} : { list }) };
    } catch (error) {
      say(`etcd runs but does not answer: ${reasonOf(error)}`);
      // Connect again next time, because the certificate may have changed.
      this.#own?.close();
      this.#own = undefined;
      return {};
    }
  }

  async #ownList(own: EtcdEndpoint): Promise<MemberList | undefined> {
    try {
      return await own.memberList();
    } catch {
      return undefined;
    }
  }

  /** Uses the other members when this machine's etcd cannot answer: it does not run, is not ready, or has no vote yet. */
  async #askOthers(
    { config, volumeId, unreadable, disk, record, service, running }: Surroundings,
    status: MemberStatus | undefined,
  ): Promise<MemberList[]> {
    if (record.kind !== "present") {
      return [];
    }
    const wanted = running
      ? isOlder(disk, record) || service.state !== "active" || status?.isLearner === true
      : disk.kind === "blank"
        ? record.record.phase === "rollCall" ||
          !isFirstStart({ member: config.member, volumeId }, disk, record.record, unreadable)
        : isOlder(disk, record) || (disk.kind === "data" && disk.damage !== undefined);
    const others = record.record.roster.filter(({ name }) => name !== config.member);
    return wanted
      ? confirmedByOthers(
          others.map(({ address }) => address),
          await agentTls(),
        )
      : [];
  }

  /**
   * Whether this member's keys are damaged: etcd's CORRUPT alarm may mean it, and its keys differ from the majority's. The alarm alone
   * proves nothing, because any client can raise it. Alarms are checked now and then.
   */
  async #corrupt({ config, roster, status, list }: Asked): Promise<boolean> {
    if (this.#own !== undefined && performance.now() - this.#alarmsSeen > alarmsMs) {
      try {
        const alarms = await this.#own.alarms();
        const isRaised = alarms.some(({ kind }) => kind === "Corrupt");
        const keys = isRaised ? await compareKeys(roster, list, await agentTls()) : undefined;
        this.#isDamaged =
          mayBeCorrupt(alarms, status.id) && keys?.different.includes(status.id) === true;
        this.#alarmsSeen = performance.now();
        const mine = alarms.filter(
          ({ memberId }) => status.leader === status.id || memberId === status.id,
        );
        for (const alarm of mine) {
          const because = whyDisarm(alarm, list.members, keys);
          if (because !== undefined) {
            await this.#own.disarm(alarm);
            say(`disarmed ${alarm.kind} of ${alarm.memberId}: ${because}`);
          }
        }
      } catch (error) {
        say(`cannot read etcd's alarms on ${config.member}: ${reasonOf(error)}`);
      }
    }
    return this.#isDamaged;
  }
}

/** What is known before the alarms are checked. */
interface Asked {
  readonly config: MemberConfig;
  readonly roster: readonly RosterMember[];
  readonly status: MemberStatus;
  readonly list: MemberList;
}

/**
 * How many other members the cluster has: by its record, or by the last one that matched the data here, if that has more. A compromised
 * member could write a record in which it is alone, and then be the majority.
 */
async function membersBeside({ config, record, disk }: Surroundings): Promise<number> {
  const last = disk.kind === "data" ? await readGoodRecord(disk.marker) : undefined;
  const rosters = [rosterOf(config, record), last?.roster ?? []];
  return Math.max(...rosters.map((all) => all.filter(({ name }) => name !== config.member).length));
}

/** Whether the data here is of a generation before the record's. */
function isOlder(disk: Disk, record: RecordView): boolean {
  return (
    disk.kind === "data" &&
    record.kind === "present" &&
    disk.marker.generation < record.record.generation
  );
}

/** Whether the cluster that this data belongs to is alive. Every generation has a cluster id of its own. */
async function ownCluster(
  { disk, record, log }: Surroundings,
  { status, list }: { readonly status?: MemberStatus; readonly list?: MemberList },
  others: MemberList | undefined,
): Promise<Pick<Live, "ownCluster" | "listed">> {
  if (list?.members.some(({ id }) => id === status?.id) === true) {
    return { ownCluster: "alive", listed: list.members.flatMap(({ peerUrls }) => peerUrls) };
  }
  // Read only when it matters: the log of a learner that catches up is long, and would be read again every second.
  const own = others !== undefined && isOlder(disk, record) ? await log.facts() : undefined;
  return own?.clusterId !== undefined && own.clusterId !== others?.clusterId
    ? { ownCluster: "left" }
    : {};
}

/**
 * An id that is missing from a quorum's member list never comes back, nor one whose own log removed it at or before the commit index.
 * Checked only when etcd does not become ready on existing data.
 */
async function isRemoved(
  { disk, service, log }: Surroundings,
  list: MemberList | undefined,
): Promise<boolean> {
  if (disk.kind !== "data" || service.state === "active") {
    return false;
  }
  const facts = await log.facts();
  const id = facts?.memberId;
  if (facts === undefined || id === undefined) {
    return false;
  }
  const { removed, clusterId } = facts;
  return (
    removed ||
    (list !== undefined &&
      list.clusterId === clusterId &&
      !list.members.some((member) => member.id === id))
  );
}
