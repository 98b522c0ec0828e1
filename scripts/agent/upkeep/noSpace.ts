/**
 * Clears a NOSPACE alarm, as decisions/noSpace.ts decides. etcd accepts no writes meanwhile, so this is no task of upkeep: it waits neither
 * for the next minute, nor for a backup, a drill or the bucket.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import type { MemberConfig } from "../../../components/contract/memberConfig.ts";
import {
  agentTls,
  answersOf,
  EtcdEndpoint,
  throughEndpoint,
  type ClientTls,
} from "../adapters/etcd/client.ts";
import { readQuota } from "../adapters/etcd/metrics.ts";
import { approvedState, type Machine } from "../adapters/machine/desiredState.ts";
import { Busy, withLock } from "../adapters/os/lock.ts";
import { reasonOf, say } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { run } from "../adapters/os/process.ts";
import { readMarker } from "../adapters/volume/filesystem.ts";
import { mustHaveRoom } from "../adapters/volume/scratch.ts";
import type { RosterMember } from "../cluster/record.ts";
import {
  clearsNoSpace,
  fullMembers,
  hasRoom,
  inMebibytes,
  mayHelp,
  type Contents,
  type SpaceMember,
} from "../decisions/noSpace.ts";
import { defragment } from "./defragment.ts";
import { noteNoSpace, type NoSpaceState } from "./lastRun.ts";
import { recordFor } from "./observe.ts";
import { noteEvent } from "../adapters/machine/eventSpool.ts";

/** Milliseconds between two rounds. */
const everyMs = 5000;

/** The same after a defragmentation has filled a member's volume, which endangers etcd's log each time. */
const afterFullVolumeMs = 60_000;

/** Milliseconds for one call. */
const askMs = 3000;

/** Milliseconds to wait for a compaction. A longer one goes on, and the next round waits again. */
const compactMs = 10_000;

type Target = SpaceMember & { readonly address: string };

/** Clears NOSPACE whenever this member leads, for as long as this process lives. It never throws. */
export async function keepWritable(machine: Machine): Promise<never> {
  const clearer = new Clearer(machine);
  for (;;) {
    const problem = await clearer.round().catch(reasonOf);
    await sleep(/no space left on device/.test(problem ?? "") ? afterFullVolumeMs : everyMs);
  }
}

class Clearer {
  readonly #machine: Machine;
  /** What members held when a defragmentation left them full. */
  readonly #stillFull = new Map<string, Contents>();
  readonly #defragmented = new Set<string>();
  #hasStoppedBackup = false;
  #config: MemberConfig | undefined;
  /** Stays open, because a handshake in every round would cost more than all else. */
  #own: EtcdEndpoint | undefined;

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** One round; returns why the alarm stays. */
  async round(): Promise<string | undefined> {
    // Only what never changes is read from it.
    const config = (this.#config ??= (await approvedState(this.#machine)).config);
    if (!(await this.#isOurs(config))) {
      await this.#end({});
      return undefined;
    }
    try {
      const said = await this.#clear(config);
      say(said);
      noteEvent("alarm", `NOSPACE: ${said}`);
      const at = Date.now();
      await this.#end({ defragmentation: { at, said }, curedAt: at });
      return undefined;
    } catch (error) {
      const problem = reasonOf(error).slice(0, 2000);
      await noteNoSpace(({ problem: before, failedCures = 0 }) => {
        if (problem !== before) say(`NOSPACE stays: ${problem}`);
        return { problem, failedCures: failedCures + 1, curedAt: Date.now() };
      });
      return problem;
    }
  }

  /** The alarm is over, or another member's concern. */
  async #end(result: NoSpaceState): Promise<void> {
    this.#defragmented.clear();
    this.#hasStoppedBackup = false;
    await noteNoSpace(() => ({ ...result, problem: undefined, failedCures: undefined }));
  }

  /** The status names the alarms; listing them would add an entry to the log. */
  async #isOurs({ address }: MemberConfig): Promise<boolean> {
    try {
      this.#own ??= new EtcdEndpoint(address, await agentTls(), askMs);
      return clearsNoSpace(await this.#own.status());
    } catch {
      // Connect again next time, because the certificate may have changed.
      this.#own?.close();
      this.#own = undefined;
      return false;
    }
  }

  /** Returns what was done, in words. */
  async #clear(config: MemberConfig): Promise<string> {
    const tls = await agentTls();
    const record = await recordFor(this.#machine, await readMarker());
    const members = await lookAtAll(record?.roster ?? config.initialMembers, tls);
    if (!members.some(({ name, isLeader }) => isLeader && name === config.member)) {
      throw new Error(`${config.member} has lost its quorum or leadership`);
    }
    for (const member of fullMembers(members)) {
      await this.#makeRoom(member, tls);
      if (!(await this.#isOurs(config))) {
        throw new Error(`the alarms or the leader changed while ${member.name} was defragmented`);
      }
    }
    await throughEndpoint(config.address, askMs, disarm, tls);
    const names = [...this.#defragmented].join(", ");
    const how = names === "" ? "every member has room now" : `compacted, defragmented ${names}`;
    return `the quota was used up: ${how}; etcd accepts writes again`;
  }

  /**
   * A defragmentation waits for a snapshot that is being read, and etcd serves nothing meanwhile. The backup stays due. It is stopped only
   * once for an alarm, so that one that cannot be cleared does not prevent backups.
   */
  async #stopSnapshot(): Promise<void> {
    // etcdctl renames this file when the snapshot is complete.
    if (!this.#hasStoppedBackup && existsSync(join(paths.upkeep, "backup", "snapshot.db.part"))) {
      this.#hasStoppedBackup = true;
      say("stopping the backup, which would delay the end of NOSPACE; it is taken again");
      await run("systemctl", ["stop", "etcd-upkeep.service"]);
    }
  }

  /** Throws unless the member has room afterwards. */
  async #makeRoom(member: Target, tls: ClientTls): Promise<void> {
    const { name, address, quotaBytes } = member;
    let contents = await throughEndpoint(address, compactMs, compacted, tls).catch(
      (error: unknown) => {
        throw new Error(`${name} has not finished compacting: ${reasonOf(error)}`);
      },
    );
    if (mayHelp(contents, this.#stillFull.get(name))) {
      if (name === this.#machine.member) {
        await this.#stopSnapshot();
        await mustHaveRoomBesideUpkeep(contents);
      }
      const { after } = await defragment(member, tls);
      this.#defragmented.add(name);
      contents = { ...contents, dbBytes: after.dbSizeBytes, inUseBytes: after.dbInUseBytes };
      this.#stillFull.set(name, contents);
    }
    if (!hasRoom(contents.dbBytes, quotaBytes)) {
      throw new Error(
        `the quota of ${inMebibytes(quotaBytes)} is used up by live data, even after defragmentation: ${name} has ${inMebibytes(contents.dbBytes)}. Remedy: delete keys, or raise backendQuotaGiB`,
      );
    }
    this.#stillFull.delete(name);
  }
}

/** The members that answer and have a quorum. A learner does not, and cannot be defragmented either. */
async function lookAtAll(roster: readonly RosterMember[], tls: ClientTls): Promise<Target[]> {
  const lookAt = async ({ name, address }: RosterMember): Promise<Target> => {
    const [[status], quotaBytes] = await Promise.all([
      throughEndpoint(address, askMs, (etcd) => Promise.all([etcd.status(), etcd.members()]), tls),
      readQuota(address, tls),
    ]);
    const isLeader = status.leader === status.id;
    return { name, address, isLeader, dbBytes: status.dbSizeBytes, quotaBytes };
  };
  const answers = await answersOf(roster.map((member) => [member.name, lookAt(member)]));
  return [...answers.values()].flatMap((answer) => ("failure" in answer ? [] : [answer]));
}

/**
 * Compacts all members, and waits for this one. Even if the revision is compacted already, etcd answers only when this member has finished
 * and has committed, which brings its size in use up to date.
 */
async function compacted(etcd: EtcdEndpoint): Promise<Contents> {
  const revision = await etcd.linearizableRead();
  await etcd.compact(revision, compactMs).catch((error: unknown) => {
    if (!/has been compacted/.test(reasonOf(error))) {
      throw error;
    }
  });
  const [status, keys] = await Promise.all([etcd.status(), etcd.keyCount(revision)]);
  return { dbBytes: status.dbSizeBytes, inUseBytes: status.dbInUseBytes, keys };
}

/** Defragmentation writes a copy, and a backup or a drill may be using the room for it. */
async function mustHaveRoomBesideUpkeep({ inUseBytes }: Contents): Promise<void> {
  try {
    await withLock(() => Promise.resolve(), 0, paths.upkeepLock);
  } catch (error) {
    if (!(error instanceof Busy)) {
      throw error;
    }
    await mustHaveRoom({ dbBytes: inUseBytes, quotaBytes: inUseBytes, copies: 1 });
  }
}

async function disarm(etcd: EtcdEndpoint): Promise<void> {
  for (const alarm of await etcd.alarms()) {
    if (alarm.kind === "Nospace") {
      await etcd.disarm(alarm);
    }
  }
}
