/** The commands `restart` and `move-leader`. */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { requireClusterRecord, readClusterRecord } from "../adapters/aws/recordStore.ts";
import { withEtcdClient } from "../adapters/etcd/client.ts";
import { moveLeadership } from "../adapters/etcd/leadership.ts";
import { readVolumeHangSeconds } from "../adapters/machine/agentState.ts";
import {
  loadCachedApprovedState,
  loadMachineIdentity,
  type Machine,
} from "../adapters/machine/desiredState.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { readLastGoodRecord } from "../adapters/machine/goodRecord.ts";
import { withLock } from "../adapters/os/lock.ts";
import { restartEtcd, EtcdServiceWatch, killEtcd } from "../adapters/os/systemd.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { type MemberList, findMemberByPeerUrl } from "../cluster/memberList.ts";
import { getRoster, type RosterMember } from "../cluster/record.ts";
import { planEtcdRestart } from "../decisions/rollout/requestedRestart.ts";
import { withUpdateLock } from "./updateLock.ts";
import { takeOutOfService } from "./outOfService.ts";
import { findRestartBlocker } from "./reboot.ts";
import { readReplacementRequest } from "./replaceMachine.ts";
import { countVoters } from "../decisions/rollout/rollingUpdate.ts";
import { scaleTimeoutSeconds } from "../../../components/contract/limits/dataTimeout.ts";
import { readFileSize } from "../adapters/os/files.ts";
import { paths } from "../adapters/os/paths.ts";

/** Timeout for one etcd call; long enough to outlast a leader election. */
const etcdCallTimeoutMs = 4000;

const didCallSucceed = async (call: Promise<unknown>): Promise<boolean> =>
  call.then(
    () => true,
    () => false,
  );

/** Undefined unless the member serves. */
const queryMemberList = async ({
  address,
}: {
  readonly address: string;
}): Promise<MemberList | undefined> =>
  withEtcdClient(address, etcdCallTimeoutMs, (etcd) => etcd.memberList()).catch(() => undefined);

/**
 * Reads the roster from the volume if possible, so that a member can be repaired while S3 is down.
 */
async function readRoster(
  machine: Machine,
  config: MemberConfig,
): Promise<readonly RosterMember[]> {
  const marker = (await readVolumeHangSeconds()) > 0 ? undefined : await readVolumeMarker();
  const record = marker && (await readLastGoodRecord(marker));
  return record?.roster ?? getRoster(config, await readClusterRecord(machine.bucket));
}

/** Restarts this member's etcd. */
export async function restartMember(): Promise<AgentResponse<"restart">> {
  const machine = await loadMachineIdentity();
  const { config } = await loadCachedApprovedState(machine);
  const roster = await readRoster(machine, config);
  const others = roster.filter(({ name }) => name !== config.member);
  const [answers, ownList, ...lists] = await Promise.all([
    didCallSucceed(withEtcdClient(config.address, etcdCallTimeoutMs, (etcd) => etcd.status())),
    ...[config, ...others].map(queryMemberList),
  ]);
  const serving = lists.filter((list) => list !== undefined);
  const how = planEtcdRestart({
    isVolumeHanging: (await readVolumeHangSeconds()) > 0,
    hasProcess: (await new EtcdServiceWatch().look()).pid !== 0,
    own: ownList ? "serves" : answers ? "answers" : "silent",
    serving: serving.length,
    voters: countVoters(serving),
  });
  if (typeof how === "object") return how;
  if (how === "inTurn") {
    // The main loop holds the lock while it hashes the members' keys.
    const lockSeconds = scaleTimeoutSeconds(60, await readFileSize(paths.database), 1);
    const needs = await withLock(async () => restartUnderUpdateLock(machine, config), lockSeconds);
    if (needs !== undefined) return { refusal: `it has to wait for ${needs}` };
  } else {
    // Kill etcd without the machine's lock, whose holder may be waiting for it. systemd restarts
    // it.
    await killEtcd();
  }
  recordEvent("machine", "restarted etcd at an operator's request");
  return {};
}

/** Restarts etcd by the rules of a rolling update. Returns what blocks the restart, if anything. */
async function restartUnderUpdateLock(
  { bucket }: Machine,
  config: MemberConfig,
): Promise<string | undefined> {
  const { record } = await requireClusterRecord(bucket);
  const first = (await readReplacementRequest()) ?? (await findRestartBlocker(config, record));
  if (first !== undefined) return first;
  const { needs } = await withUpdateLock(
    config,
    (renewLock) =>
      takeOutOfService({
        config,
        roster: record.roster,
        because: `an operator restarts ${config.member}`,
        renewLock,
        findBlocker: () => findRestartBlocker(config, record),
        stop: () => restartEtcd().then(() => ({ kind: "done", needs: undefined })),
      }),
    { inherits: true },
  );
  return needs;
}

/** Makes this member the leader; returns the name of the previous one. */
export async function takeLeadership(): Promise<AgentResponse<"move-leader">> {
  const machine = await loadMachineIdentity();
  const { config } = await loadCachedApprovedState(machine);
  // Only a member that has caught up answers a linearizable read. Moving leadership to any other
  // member would stall writes.
  if (
    (await readVolumeHangSeconds()) > 0 ||
    (await readReplacementRequest()) !== undefined ||
    (await queryMemberList(config)) === undefined
  ) {
    return { refusal: "only a healthy member can lead; see `etcd-cluster status`" };
  }
  const [{ id, leader }, members] = await withEtcdClient(
    config.address,
    etcdCallTimeoutMs,
    async (etcd) => Promise.all([etcd.status(), etcd.members()]),
  );
  const listed = members.find((each) => each.id === leader);
  const from = listed && findMemberByPeerUrl(listed, await readRoster(machine, config));
  if (from === undefined) return { refusal: "no member is the leader now; try again" };
  const to = { id, name: config.member };
  const move = { from: from.name, to, because: "an operator ran `move-leader`" };
  if (leader !== id)
    await withEtcdClient(from.address, etcdCallTimeoutMs, (etcd) => moveLeadership(etcd, move));
  return { from: from.name };
}
