/**
 * The three ways to start etcd: on existing data, as one of a generation's first members, or as a
 * learner on an empty volume.
 */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { markMemberJoined } from "../adapters/aws/recordStore.ts";
import { readAgentTls } from "../adapters/etcd/client.ts";
import { publishAgentState } from "../adapters/machine/agentState.ts";
import { installArtifacts } from "../adapters/machine/artifacts.ts";
import { approveDesiredState, type DesiredState } from "../adapters/machine/desiredState.ts";
import {
  areSettingsEqualWithData,
  renderEtcdEnvironment,
  type EtcdStartMode,
} from "../adapters/machine/etcdEnvironment.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { startEtcd, stopEtcd } from "../adapters/os/systemd.ts";
import { formatAndMountBlankVolume } from "../adapters/volume/device.ts";
import {
  removeJoinIntent,
  makeDataDirectory,
  writeJoinIntent,
  writeVolumeMarker,
} from "../adapters/volume/filesystem.ts";
import { growFileSystem } from "../adapters/volume/grow.ts";
import { markNewData } from "../adapters/volume/unenforcedMarker.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import type { AgentAction } from "../decisions/facts.ts";
import { getMemberIdentity, getStartingMember, type ActionContext } from "../recovery/context.ts";
import { blockClientsBeforeStart } from "./clientGate.ts";
import { reAddAsLearner } from "./learner.ts";
import { releaseRollCallHold } from "./stop.ts";

/** Starts etcd on existing data. */
export async function startOnExistingData(
  context: ActionContext,
  { record, marker }: Extract<AgentAction, { kind: "start" }>,
): Promise<void> {
  if (record === undefined) {
    await startWithoutRecord(context);
    return;
  }
  const joined = await withFailpoints("start:join", () =>
    markMemberJoined(context.machine.bucket, getStartingMember(context), record.generation),
  );
  const { instanceId } = context.facts.self;
  await withFailpoints("start:marker", () => writeVolumeMarker({ ...marker, instanceId }));
  await releaseRollCallHold(joined.epoch);
  // Drop the intent: it claims that etcd never ran on this volume, which is about to be false.
  await withFailpoints("start:dropIntent", removeJoinIntent);
  await installAndStartEtcd(context, joined, "existing");
}

/** Starts etcd with the settings of its last start, because the bucket cannot be read. */
async function startWithoutRecord(context: ActionContext): Promise<void> {
  if ((await readFileIfExists(paths.etcdEnvironment)) === undefined) {
    throw new Error(
      "this machine does not have etcd's settings yet, and the bucket cannot be reached",
    );
  }
  await blockClientsBeforeStart(context, undefined);
  await publishAgentState({ state: "starting", reason: "without the cluster record" });
  await withFailpoints("start:etcd", startEtcd);
}

/** Installs etcd's binaries and settings, grows the file system, and starts etcd. */
export async function installAndStartEtcd(
  context: ActionContext,
  record: ClusterRecord,
  startAs: EtcdStartMode,
): Promise<void> {
  const { config } = context.desired;
  await withFailpoints("start:artifacts", () => installArtifacts(context.machine, config));
  if (context.desired.follows === true) {
    // Pin the desired state: after its first start a member changes only in a rolling update.
    await withFailpoints("start:approve", () =>
      approveDesiredState(context.machine, context.desired),
    );
  }
  await installEtcdSettings(context.desired, record, startAs);
  await tryGrowFileSystem(config);
  await blockClientsBeforeStart(context, record);
  await publishAgentState({ state: "starting", reason: `etcd, generation ${record.generation}` });
  await withFailpoints("start:etcd", startEtcd);
}

/** Writes etcd's settings. Those of a first start stay, since etcd with data ignores their state. */
export async function installEtcdSettings(
  { config, sha256 }: DesiredState,
  record: ClusterRecord,
  startAs: EtcdStartMode,
): Promise<void> {
  await withFailpoints("start:settings", async () => {
    const text = renderEtcdEnvironment(config, record, startAs);
    const installed = await readFileIfExists(paths.etcdEnvironment);
    if (startAs !== "existing" || !areSettingsEqualWithData(text, installed ?? "")) {
      await writeFileDurably(paths.etcdEnvironment, text);
    }
    await writeFileDurably(paths.applied, `${sha256}\n`);
  });
}

/**
 * The volume may have grown while unmounted. A failure is only logged, as etcd runs without the
 * extra space.
 */
async function tryGrowFileSystem(config: MemberConfig): Promise<void> {
  try {
    await growFileSystem(config);
  } catch (error) {
    logLine(`cannot grow the file system: ${describeError(error)}`);
  }
}

/** Starts etcd on a blank volume, to bootstrap the generation with the other initial members. */
export async function bootstrapInitialMember(
  context: ActionContext,
  record: ClusterRecord,
): Promise<void> {
  const { instanceId, volumeId } = context.facts.self;
  const identity = getMemberIdentity(context, record);
  // Stop any etcd that is still starting, or it could write a log while the volume is prepared.
  await stopEtcd();
  await withFailpoints("formFirst:format", () => formatAndMountBlankVolume(volumeId));
  await withFailpoints("formFirst:intent", () => writeJoinIntent(identity));
  const joined = await withFailpoints("formFirst:join", () =>
    markMemberJoined(context.machine.bucket, getStartingMember(context), record.generation),
  );
  await withFailpoints("formFirst:marker", () => writeVolumeMarker({ ...identity, instanceId }));
  await markNewData("wasOff");
  await installAndStartEtcd(context, joined, "new");
}

/**
 * Joins again without data. No intent is written here: until the old entry is removed, an empty
 * volume must not look like a first start. A marker without a log means that the data was lost, and
 * leads back here.
 */
export async function rejoinAsLearner(
  context: ActionContext,
  record: ClusterRecord,
): Promise<void> {
  const { instanceId, volumeId } = context.facts.self;
  await stopEtcd();
  await withFailpoints("rejoin:format", () => formatAndMountBlankVolume(volumeId));
  await makeDataDirectory();
  await markNewData("newData");
  await withFailpoints("rejoin:marker", () =>
    writeVolumeMarker({ ...getMemberIdentity(context, record), instanceId }),
  );
  const joined = await withFailpoints("rejoin:join", () =>
    markMemberJoined(context.machine.bucket, getStartingMember(context), record.generation),
  );
  await publishAgentState({
    state: "starting",
    reason: "re-joining as a learner, because its data is gone",
  });
  const among = await withFailpoints("rejoin:learner", async () =>
    reAddAsLearner(context.desired.config, joined.roster, await readAgentTls()),
  );
  await installAndStartEtcd(context, joined, { among });
}
