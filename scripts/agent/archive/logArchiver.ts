/** Reports which leader this member follows, and uploads the raft log while it is the leader. */

import { existsSync } from "node:fs";
import { rename, rm, utimes, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { parseRaisedIndex } from "../../../components/contract/stored/raisedLog.ts";
import { withEtcdClient, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { readLastGoodRecord } from "../adapters/machine/goodRecord.ts";
import { withLock } from "../adapters/os/lock.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { CommitClock } from "./commitClock.ts";
import type { ArchiveUploadOptions } from "./upload.ts";
import { buildLeaderReportKey } from "../cluster/leaderReports.ts";
import { nameMemberEntries, type MemberStatus } from "../cluster/memberList.ts";
import type { ClusterRecord } from "../cluster/record.ts";

const leaderPollIntervalMs = 1000;

/** On a new volume, the main loop saves the cluster record a round after etcd has a quorum. */
const maxPollsWithoutRecord = 30;

/** The etcd client is recreated after this long, to reload the certificates and the record. */
const etcdClientLifetimeMs = 600_000;

const etcdCallTimeoutMs = 3000;

/** Uploads the log of this machine's etcd while it leads, if `backup.journalSeconds` is set. */
export class LogArchiver {
  readonly #machine: Machine;
  /** The main loop keeps the configuration up to date. */
  config: MemberConfig | undefined;
  /** The term and leader that this member last reported to the bucket. */
  #named = "";
  #pollsWithoutRecord = 0;
  /** A follower keeps the times too, because it may take over an upload that is behind. */
  #clock = { clusterId: "", commits: new CommitClock() };

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  async tick(): Promise<void> {
    const address = this.config?.address;
    const seconds = this.config?.backup.journalSeconds;
    if (address === undefined || seconds === undefined) return;
    await withEtcdClient(address, etcdCallTimeoutMs, (etcd) => this.#session(etcd, seconds));
  }

  async #session(etcd: EtcdEndpoint, seconds: number): Promise<void> {
    const signal = AbortSignal.timeout(etcdClientLifetimeMs);
    // Ignore an etcd that does not answer, because the main loop reports that.
    const status = () => etcd.status().catch(() => undefined);
    while (!signal.aborted && this.config?.backup.journalSeconds === seconds) {
      const now = await status();
      if (now?.leader !== undefined && !now.isLearner) {
        const commits = this.#recordCommits(now);
        const isNamed = await this.#nameLeader(etcd, now);
        if (isNamed && now.id === now.leader)
          await this.#upload(etcd, { status, seconds, signal, commits });
      }
      await sleep(leaderPollIntervalMs);
    }
  }

  /** A restore changes the cluster's id, and its indexes are other entries. */
  #recordCommits({ clusterId, raftAppliedIndex }: MemberStatus): CommitClock {
    if (clusterId !== this.#clock.clusterId)
      this.#clock = { clusterId, commits: new CommitClock() };
    this.#clock.commits.recordIndex(raftAppliedIndex);
    return this.#clock.commits;
  }

  /**
   * Reports this member's leader once per term, because only a leader's log counts. Returns false
   * while the term is not certain, or the record is about to be saved.
   */
  async #nameLeader(etcd: EtcdEndpoint, status: MemberStatus): Promise<boolean> {
    const { clusterId, raftTerm, leader } = status;
    const named = `${clusterId} ${raftTerm} ${leader ?? ""}`;
    if (named === this.#named) return true;
    if (!existsSync(paths.goodRecord) && this.#pollsWithoutRecord++ < maxPollsWithoutRecord)
      return false;
    if (!(await confirmLeaderAndTerm(etcd, status))) return false;
    const { emptyObjectSha256 } = await import("./list.ts");
    const { generation, roster } = await this.#mayUpload(etcd);
    const name = nameMemberEntries(await etcd.members(), roster).find(
      ({ id }) => id === leader,
    )?.name;
    if (name === undefined) throw new Error(`the leader ${leader ?? ""} is not in the record`);
    const { member, bucket } = this.#machine;
    const key = buildLeaderReportKey({ member, generation, term: Number(raftTerm), leader: name });
    await bucket.create(key, Buffer.alloc(0), emptyObjectSha256);
    this.#named = named;
    return true;
  }

  /**
   * Holds the upload lock while the log is uploaded, so that this machine cannot attest meanwhile.
   * An attestation stops etcd first, which ends the upload. Backups share the lock.
   */
  async #upload(
    etcd: EtcdEndpoint,
    how: Pick<ArchiveUploadOptions, "status" | "seconds" | "signal" | "commits">,
  ): Promise<void> {
    // Imported lazily, to keep the agent's memory small.
    const { uploadLogArchive } = await import("./upload.ts");
    const write = async (): Promise<void> => {
      const { generation, roster, token } = await this.#mayUpload(etcd);
      await uploadLogArchive({
        ...how,
        generation,
        raisedIndex: parseRaisedIndex(token),
        say: logLine,
        logFolder: paths.writeAheadLog,
        member: this.#machine.member,
        bucket: this.#machine.bucket,
        roster: roster.map(({ name }) => name),
        reached: (at) => writeTimestampFile(paths.journal, at),
        gap: (since, isLost) =>
          since === undefined
            ? rm(paths.archiveGap, { force: true })
            : writeTimestampFile(paths.archiveGap, since, isLost === true ? "lost\n" : ""),
      });
    };
    await withLock(write, etcdCallTimeoutMs / 1000, paths.uploadLock, "shared");
  }

  /** Returns the last good cluster record; throws if the log must not be uploaded now. */
  async #mayUpload(etcd: EtcdEndpoint): Promise<ClusterRecord> {
    const { assertUploadAllowed } = await import("../backup/take.ts");
    const record = await readLastGoodRecord(await assertUploadAllowed(etcd));
    if (record === undefined) throw new Error("the cluster record was not read yet");
    return record;
  }
}

/** Stores a time, in milliseconds since 1970, as a file's modification time. */
async function writeTimestampFile(file: string, at: number, text: string = ""): Promise<void> {
  // Renamed into place, so that a reader never sees the time of the write.
  await writeFile(`${file}.new`, text);
  await utimes(`${file}.new`, at / 1000, at / 1000);
  await rename(`${file}.new`, file);
}

/**
 * Whether the leader and the term in a member's status belong together. etcd reports the current
 * leader with the term of the last applied entry, which is the old term until the new leader's
 * first entry is applied. No linearizable read succeeds before that.
 */
export async function confirmLeaderAndTerm(
  etcd: {
    readonly status: () => Promise<Pick<MemberStatus, "leader" | "raftTerm">>;
    readonly linearizableRead: () => Promise<unknown>;
  },
  { leader, raftTerm }: Pick<MemberStatus, "leader" | "raftTerm">,
): Promise<boolean> {
  await etcd.linearizableRead();
  const now = await etcd.status();
  return now.leader === leader && now.raftTerm === raftTerm;
}
