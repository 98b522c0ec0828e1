/**
 * The modules that `loadAgentAtRoot` bundles: those that use a machine's files, and those that share
 * its bucket, whose errors are told apart by their class. Tests import all others directly.
 */

export * from "../../../scripts/agent/adapters/aws/clients.ts";
export * from "../../../scripts/agent/adapters/aws/recordStore.ts";
export * from "../../../scripts/agent/adapters/aws/reportStore.ts";
export * from "../../../scripts/agent/adapters/aws/s3.ts";
export * from "../../../scripts/agent/adapters/etcd/client.ts";
export * from "../../../scripts/agent/adapters/machine/artifacts.ts";
export * from "../../../scripts/agent/adapters/machine/desiredState.ts";
export * from "../../../scripts/agent/adapters/machine/eventSpool.ts";
export * from "../../../scripts/agent/adapters/machine/eventUpload.ts";
export * from "../../../scripts/agent/adapters/machine/logUpload.ts";
export * from "../../../scripts/agent/adapters/machine/revokedClients.ts";
export * from "../../../scripts/agent/adapters/machine/tlsFiles.ts";
export * from "../../../scripts/agent/adapters/os/lock.ts";
export * from "../../../scripts/agent/adapters/os/paths.ts";
export * from "../../../scripts/agent/adapters/volume/corruption.ts";
export * from "../../../scripts/agent/adapters/volume/create.ts";
export * from "../../../scripts/agent/adapters/volume/device.ts";
export * from "../../../scripts/agent/adapters/volume/filesystem.ts";
export * from "../../../scripts/agent/adapters/volume/scratch.ts";
export * from "../../../scripts/agent/archive/list.ts";
export * from "../../../scripts/agent/backup/store.ts";
export * from "../../../scripts/agent/commands/status.ts";
export * from "../../../scripts/agent/member/leaderWatch.ts";
export * from "../../../scripts/agent/member/learner.ts";
export * from "../../../scripts/agent/consistency/keyCheck.ts";
export * from "../../../scripts/agent/consistency/peers.ts";
export * from "../../../scripts/agent/member/runAction.ts";
export * from "../../../scripts/agent/recovery/context.ts";
export * from "../../../scripts/agent/recovery/newGeneration.ts";
export * from "../../../scripts/agent/rollout/caRotation.ts";
export * from "../../../scripts/agent/rollout/converge.ts";
export * from "../../../scripts/agent/adapters/machine/aptTimer.ts";
export * from "../../../scripts/agent/rollout/updateLock.ts";
export * from "../../../scripts/agent/member/observeEtcd.ts";
export * from "../../../scripts/agent/adapters/volume/stagedSource.ts";
export * from "../../../scripts/agent/adapters/machine/recoveryStep.ts";
export * from "../../../scripts/agent/upkeep/nearQuota.ts";
