/**
 * The start of a machine that has served with its volume, as after a reboot. All that etcd needs is
 * on the disks, so AWS gets one deadline to object, and no failed call or write keeps etcd down.
 */

import { readClusterRecord } from "../adapters/aws/recordStore.ts";
import { readMemberReport } from "../adapters/aws/reportStore.ts";
import { publishAgentState } from "../adapters/machine/agentState.ts";
import { fetchRevokedClients } from "../adapters/machine/revokedClients.ts";
import {
  installPrivateKeys,
  loadPrivateKeys,
  refreshRevocationList,
  type PrivateKeys,
} from "../adapters/machine/tlsFiles.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { startEtcd } from "../adapters/os/systemd.ts";
import { startDeadline } from "../adapters/os/timeout.ts";
import { removeJoinIntent } from "../adapters/volume/filesystem.ts";
import { growFileSystem } from "../adapters/volume/grow.ts";
import { fetchArtifacts, installArtifacts } from "../adapters/machine/artifacts.ts";
import type { MemberReport } from "../cluster/memberReports.ts";
import { hasMemberJoined, type ClusterRecord } from "../cluster/record.ts";
import { withMemberJoined } from "../cluster/recordChanges.ts";
import type { VolumeContents } from "../cluster/volumeMarker.ts";
import type { AgentAction, AgentFacts } from "../decisions/facts.ts";
import { getStartingMember, updateClusterRecord, type ActionContext } from "../recovery/context.ts";
import { blockClientsBeforeStart } from "./clientGate.ts";
import { installEtcdSettings } from "./start.ts";

/** The time for all calls to AWS together. A working AWS answers them within a second. */
const awsDeadlineSeconds = 8;

/** The context of a start whose `facts` come from this machine alone. */
export interface DiskStartContext extends ActionContext {
  /** Checks the data for damage, also against the member's last report, and records any. */
  readonly inspectData: (report: MemberReport | undefined) => Promise<VolumeContents>;
}

/**
 * Starts etcd if `decide` allows that both without the bucket, and with the answers that arrive in
 * time. Returns whether it did; if not, an ordinary round has to follow. Those rounds also read what
 * came too late.
 */
export async function startFromDisks(
  context: DiskStartContext,
  decide: (facts: AgentFacts) => AgentAction,
): Promise<boolean> {
  const { machine, desired } = context;
  const offline = decide(context.facts);
  if (offline.kind !== "start") return false;
  const { member, clusterUid } = offline.marker;
  const inTime = startDeadline(awsDeadlineSeconds);
  const [record = context.facts.record, report, keys, hasPrograms] = await Promise.all([
    tryStep("read the cluster record", inTime(readClusterRecord(machine.bucket))),
    tryStep("read its last report", inTime(readMemberReport(machine.bucket, member, clusterUid))),
    tryStep("load its TLS keys", inTime(loadPrivateKeys(machine.clients, desired.config))),
    tryStep("fetch missing programs", inTime(fetchPrograms(context))),
    tryStep("fetch the revoked client certificates", inTime(fetchRevokedClients(machine))),
  ]);
  const facts = { ...context.facts, record, disk: await context.inspectData(report) };
  const action = decide(facts);
  // Whether data of an older generation may start depends on the other members, who were not asked.
  if (action.kind !== "start" || (record.kind === "present" && !action.record)) return false;
  const self = getStartingMember(context);
  if (action.record !== undefined && !hasMemberJoined(action.record, self)) {
    const put = updateClusterRecord({ ...context, facts }, withMemberJoined(action.record, self));
    if ((await tryStep("enter itself into the cluster record", inTime(put))) === "lost")
      return false;
  }
  await withFailpoints("start:dropIntent", removeJoinIntent);
  await tryStep("update the revocation list", refreshRevocationList(desired.config));
  if (keys && hasPrograms)
    await tryStep("update its settings", installChanges(context, keys, action.record));
  await tryStep("grow the file system", growFileSystem(desired.config));
  await blockClientsBeforeStart(context, action.record);
  const reason = action.record
    ? `etcd, generation ${action.record.generation}`
    : "without the cluster record";
  await publishAgentState({ state: "starting", reason });
  await withFailpoints("start:etcd", startEtcd);
  return true;
}

async function fetchPrograms({ machine, desired }: ActionContext): Promise<true> {
  await fetchArtifacts(machine, desired.config);
  return true;
}

/** Writes only what differs from the approved state, as after an interrupted update. */
async function installChanges(
  { machine, desired }: ActionContext,
  keys: PrivateKeys,
  record: ClusterRecord | undefined,
): Promise<void> {
  await installPrivateKeys(desired.config, keys);
  if (record === undefined) return;
  await withFailpoints("start:artifacts", () => installArtifacts(machine, desired.config));
  await installEtcdSettings(desired, record, "existing");
}

async function tryStep<T>(what: string, step: Promise<T>): Promise<T | undefined> {
  try {
    return await step;
  } catch (error) {
    logLine(`cannot ${what}, which etcd's start does not wait for: ${describeError(error)}`);
    return undefined;
  }
}
