/** The command `resize`: adds and removes members. */

import { NonRetryableError, withRetries } from "../../../components/contract/util/retry.ts";
import { requireClusterRecord, writeClusterRecord } from "../adapters/aws/recordStore.ts";
import {
  readAgentTls,
  collectMemberAnswers,
  withEtcdClient,
  type EtcdEndpoint,
} from "../adapters/etcd/client.ts";
import { moveLeadership } from "../adapters/etcd/leadership.ts";
import {
  loadApprovedState,
  loadMachineIdentity,
  type Machine,
} from "../adapters/machine/desiredState.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { withLock } from "../adapters/os/lock.ts";
import { createDedupingLogger, describeError } from "../adapters/os/log.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { takeBackup } from "../backup/take.ts";
import { nameMemberEntries } from "../cluster/memberList.ts";
import type { ClusterRecord, ClusterRecordContent } from "../cluster/record.ts";
import {
  withMemberDropped,
  withMemberEntered,
  withMemberLeaving,
} from "../cluster/recordChanges.ts";
import {
  planResizeStep,
  type DesiredMember,
  type ResizeFacts,
  type ResizeStep,
  type MemberListView,
} from "../decisions/rollout/resize.ts";
import { withUpdateLock } from "./updateLock.ts";
import { readReplacementRequest } from "./replaceMachine.ts";
import { createTransientCheck } from "../adapters/aws/throttling.ts";

const etcdCallTimeoutMs = 3000;

/** What `resize` prints. */
export interface ResizeResult {
  readonly generation: number;
  readonly roster: readonly string[];
}

/** The facts for one resize step, and the ETag and addresses needed to carry it out. */
interface ResizeObservation {
  readonly facts: ResizeFacts;
  readonly etag: string;
  readonly addresses: ReadonlyMap<string, string>;
}

/**
 * Milliseconds to wait for an unhealthy member before the change is refused: it may be an election
 * or a late answer.
 */
const unhealthyGraceMs = 30_000;

/**
 * Changes the cluster's members step by step, from a member that stays. A backup is taken before
 * the first change. After an interruption it continues, on any member, because its whole state is
 * in the record and in etcd's member list.
 *
 * Throws a Refusal when the cluster's state does not allow it (for `unhealthy`, only when that
 * lasts). Other failures, such as an election, are retried until the time is up.
 */
export async function resizeCluster(
  desired: readonly DesiredMember[],
  timeoutSeconds: number,
): Promise<ResizeResult> {
  const machine = await loadMachineIdentity();
  if (!desired.some(({ name }) => name === machine.member)) {
    throw new NonRetryableError(
      `${machine.member} is leaving the cluster: run this on a member that stays`,
    );
  }
  const end = performance.now() + timeoutSeconds * 1000;
  const run = new ResizeRun(machine, desired);
  const log = createDedupingLogger();
  return withRetries(
    { timeoutSeconds, pauseMs: 1000, onRetry: log, isTransient: createTransientCheck() },
    async () => {
      for (;;) {
        const done = await run.next(timeoutSeconds);
        if (typeof done !== "string") return done;
        if (performance.now() > end) throw new Error(done);
        log(done);
      }
    },
  ).catch((error: unknown) => {
    if (error instanceof NonRetryableError) throw error;
    const reason = describeError(error);
    throw new Error(`the cluster was not resized within ${timeoutSeconds} s: ${reason}`);
  });
}

/** Parses `--members`: `m1=10.42.0.4=vol-0123abcd,…` */
export function parseDesiredMembers(text: string): DesiredMember[] {
  return text.split(",").map((part) => {
    const [name = "", address = "", volumeId = ""] = part.split("=");
    return { name, address, volumeId };
  });
}

/** Carries out one `resize` command, a step at a time. */
class ResizeRun {
  readonly #machine: Machine;
  readonly #desired: readonly DesiredMember[];
  #backedUp = false;
  #unwellSince: number | undefined;

  constructor(machine: Machine, desired: readonly DesiredMember[]) {
    this.#machine = machine;
    this.#desired = desired;
  }

  /** Takes the next step. Returns the result or what was done, and throws what it waits for. */
  async next(lockSeconds: number): Promise<ResizeResult | string> {
    const { next, record } = await withLock(() => this.#step(), lockSeconds);
    if (next.kind === "done") {
      return { generation: record.generation, roster: record.roster.map(({ name }) => name) };
    }
    if (next.kind === "refuse") throw new Error(this.#refused(next));
    this.#unwellSince = undefined;
    if (next.kind === "wait") throw new Error(`waiting for ${next.needs}`);
    if (!this.#needsBackup(next)) return describeResizeStep(next);
    // Back up outside the lock: a large backup takes long, and must not block the main loop.
    const { key } = await takeBackup(this.#machine, "planned");
    this.#backedUp = true;
    return `took a backup before the change: ${key}`;
  }

  #needsBackup({ kind }: ResizeStep): boolean {
    return !this.#backedUp && (kind === "enter" || kind === "leave");
  }

  /** Decides from fresh facts, and acts unless a backup is needed first. */
  async #step(): Promise<{ next: ResizeStep; record: ClusterRecord }> {
    const gathered = await gatherResizeFacts(this.#machine, this.#desired);
    const next = planResizeStep(gathered.facts);
    if (!this.#needsBackup(next)) {
      await runResizeStep(this.#machine, gathered, next);
    }
    return { next, record: gathered.facts.record };
  }

  #refused({ name, reason }: Extract<ResizeStep, { kind: "refuse" }>): string {
    this.#unwellSince ??= performance.now();
    if (name !== "unhealthy" || performance.now() - this.#unwellSince > unhealthyGraceMs) {
      throw new NonRetryableError(`${name}: ${reason}`);
    }
    return `waiting for ${reason}`;
  }
}

function describeResizeStep(
  next: Exclude<ResizeStep, { kind: "done" | "refuse" | "wait" }>,
): string {
  switch (next.kind) {
    case "enter":
      return `added ${next.member.name} to the roster`;
    case "leave":
      return `marked ${next.name} as leaving`;
    case "handOver":
      return "handed leadership over";
    case "remove":
      return `removed ${next.name ?? next.id} from etcd's member list`;
    case "drop":
      return `removed ${next.name} from the roster`;
  }
}

async function runResizeStep(
  machine: Machine,
  gathered: ResizeObservation,
  next: ResizeStep,
): Promise<void> {
  const { facts, etag, addresses } = gathered;
  const put = async (content: ClusterRecordContent): Promise<void> => {
    await writeClusterRecord(machine.bucket, content, { ifMatch: etag });
  };
  switch (next.kind) {
    case "enter":
      await withFailpoints("resize:enter", () => put(withMemberEntered(facts.record, next.member)));
      recordEvent(
        "change",
        `added ${next.member.name} to the cluster, with ${next.member.volumeId}`,
      );
      return;
    case "leave":
      return withFailpoints("resize:leave", () => put(withMemberLeaving(facts.record, next.name)));
    case "drop":
      return withFailpoints("resize:drop", () => put(withMemberDropped(facts.record, next.name)));
    case "handOver": {
      const names = new Map(facts.members.map(({ id, name }) => [id, name]));
      const leader = names.get(next.from) ?? "";
      const to = { id: next.to, name: names.get(next.to) ?? "" };
      await withFailpoints("resize:handOver", () =>
        withEtcdClient(addresses.get(leader) ?? "", etcdCallTimeoutMs, (endpoint) =>
          moveLeadership(endpoint, {
            from: leader,
            to,
            because: `${leader} is leaving the cluster`,
          }),
        ),
      );
      return;
    }
    case "remove": {
      if ((await readReplacementRequest()) !== undefined) {
        throw new Error("this machine is shutting down; its replacement continues");
      }
      const self = await readOwnIdentity(machine);
      const outcome = await withFailpoints("resize:remove", () =>
        withUpdateLock(self, async () => {
          await withEtcdClient(self.address, etcdCallTimeoutMs, (endpoint) =>
            endpoint.remove(next.id),
          );
          return { kind: "removed" };
        }),
      );
      if ("needs" in outcome) {
        throw new Error(`waiting for ${outcome.needs}`);
      }
      const volume = facts.record.roster.find(({ name }) => name === next.name)?.volumeId;
      const withVolume = volume === undefined ? "" : `, with ${volume}`;
      recordEvent("change", `removed ${next.name ?? next.id} from the cluster${withVolume}`);
      return;
    }
    case "done":
    case "wait":
    case "refuse":
      return;
  }
}

async function readOwnIdentity(machine: Machine): Promise<{ address: string; member: string }> {
  const { config } = await loadApprovedState(machine);
  return { address: config.address, member: config.member };
}

async function gatherResizeFacts(
  machine: Machine,
  desired: readonly DesiredMember[],
): Promise<ResizeObservation> {
  const { record, etag } = await requireClusterRecord(machine.bucket);
  const marker = await readVolumeMarker();
  if (marker === undefined) {
    throw new Error("there is no data on this machine");
  }
  const { address } = await readOwnIdentity(machine);
  const tls = await readAgentTls();
  const [list, status] = await withEtcdClient(
    address,
    etcdCallTimeoutMs,
    (endpoint) => Promise.all([endpoint.memberList(), endpoint.status()]),
    tls,
  );
  const addresses = new Map(
    [...desired, ...record.roster].map((member) => [member.name, member.address]),
  );
  const members = nameMemberEntries(
    list.members,
    [...addresses].map(([name, readOwnIdentity]) => ({ name, address: readOwnIdentity })),
  );
  const voters = members.flatMap(({ name, isLearner }) =>
    name === undefined || isLearner ? [] : [name],
  );
  const asked = [...new Set([...voters, ...record.roster.map(({ name }) => name)])];
  const answers = await collectMemberAnswers(
    asked.map((name) => [
      name,
      withEtcdClient(addresses.get(name) ?? "", etcdCallTimeoutMs, queryMemberView, tls),
    ]),
  );
  return {
    etag,
    addresses,
    facts: {
      record,
      generation: marker.generation,
      desired,
      clusterId: list.clusterId,
      ...(status.leader === undefined ? {} : { leader: status.leader }),
      members,
      views: new Map(
        [...answers].map(([name, answer]) => [name, "failure" in answer ? answer : answer.view]),
      ),
      unhealthy: new Map(
        [...answers].flatMap(([name, answer]): [string, string][] => {
          const trouble =
            "failure" in answer ? `does not answer: ${answer.failure}` : answer.trouble;
          return trouble === undefined ? [] : [[name, trouble]];
        }),
      ),
    },
  };
}

/** Reads one member's view of the member list, and its first alarm, if any. */
async function queryMemberView(
  endpoint: EtcdEndpoint,
): Promise<{ readonly view: MemberListView; readonly trouble: string | undefined }> {
  const list = await endpoint.memberList();
  const [alarm] = await endpoint.alarms();
  return {
    view: { clusterId: list.clusterId, ids: list.members.map(({ id }) => id) },
    trouble: alarm === undefined ? undefined : `alarm ${alarm.kind} of ${alarm.memberId}`,
  };
}
