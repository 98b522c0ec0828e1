/** `state repair`: repairs Pulumi's state after a killed `pulumi up`, and its damaged records. */

import { setTimeout as sleep } from "node:timers/promises";
import { realpathSync } from "node:fs";
import { EC2 } from "@aws-sdk/client-ec2";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import {
  exportPulumiState,
  findHalfReplacedResources,
  importPulumiState,
  getPendingOperations,
  getStateResources,
  resolvePendingOperations,
  revertReplacementsInState,
  type PulumiCheckpoint,
  type PulumiStateResource,
} from "../stack/deployment.ts";
import {
  parseFileBackendUrl,
  findCorruptAttrsFiles,
  removeAttrsFiles,
} from "../stateRepair/fileBackend.ts";
import { getStringInput, findClusterKmsKeys, getInputTags } from "../stateRepair/find.ts";
import {
  isCreatedByAutoScaling,
  listTaggedResources,
  type TaggedEc2Resource,
} from "../aws/inventory.ts";
import { escapeControlCharacters } from "../terminal/untrustedText.ts";
import {
  resolvePendingCreate,
  shortenUrn,
  type PendingOperationFix,
} from "../stateRepair/pendingCreates.ts";
import { planRecordRepairs, replaceRecords } from "../stateRepair/records.ts";
import { terminatePulumiPlugins, listPulumiProcesses } from "../stateRepair/processes.ts";
import { findUndoableReplacements } from "../stateRepair/replacements.ts";
import { getTargetCluster, deriveTargetCluster, activateTargetCluster } from "../stack/target.ts";
import { nonIdempotentDeleteTypes, type OrphanRemoval } from "../stateRepair/remove.ts";
import { getPulumiProgramFolder, runPulumi } from "../stack/pulumi.ts";
import { getClusterSelection } from "../stack/selection.ts";
import { formatPulumiCommand } from "../stack/suggestedCommands.ts";
import { exitCodes, printProgress } from "../terminal/output.ts";
import type { OperatorConfirmation } from "../stack/confirmation.ts";
import { basename } from "node:path";
import { getAwsClientConfig, identifyCaller } from "../aws/credentials.ts";

/** Escapes control characters, because a compromised machine may have chosen a resource's name. */
const printEscaped = (line: string): void => {
  process.stdout.write(`${escapeControlCharacters(line)}\n`);
};

/**
 * How long to wait for AWS to finish the killed process's requests. An immediate search would miss
 * what they create a moment later, and leave it as an orphan.
 */
const inFlightRequestWaitSeconds = 4;

function collectResourceIds(resources: readonly Pick<PulumiStateResource, "id">[]): Set<string> {
  return new Set(resources.flatMap(({ id }) => (id === undefined ? [] : [id])));
}

/**
 * Lists cluster names from the state and from the config: a killed first `up` may leave no state.
 */
async function listClusterNames(checkpoint: PulumiCheckpoint): Promise<string[]> {
  const all = [
    ...getStateResources(checkpoint),
    ...getPendingOperations(checkpoint).map(({ resource }) => resource),
  ];
  // A standalone network has a cluster tag too, so clusters with volumes are listed first.
  const volumes = all.filter(({ type }) => type === "aws:ebs/volume:Volume");
  const names = [...volumes, ...all].flatMap(
    (resource) => getInputTags(resource)[ownerTagKeys.cluster] ?? [],
  );
  const setting = await runPulumi("config", "get", "etcd-cluster:clusterName").catch(() => "");
  return [...new Set([...names, setting.trim()])].filter((name) => name !== "");
}

/** Points AWS calls at the pending operations' account and region; there may be no members yet. */
async function targetPendingOperations(
  checkpoint: PulumiCheckpoint,
  cluster?: string,
): Promise<void> {
  const pending = getPendingOperations(checkpoint).map(({ resource }) => resource);
  const all = [...getStateResources(checkpoint), ...pending];
  const provider = pending.find(({ type }) => type.startsWith("aws:"))?.["provider"];
  const own = all.filter((each) => provider === undefined || each["provider"] === provider);
  const zone = own
    .map((each) => getStringInput(each, "availabilityZone"))
    .find((each) => each !== "");
  await activateTargetCluster(deriveTargetCluster(all, own, { cluster, zone }));
}

/**
 * Removes the file backend's corrupt `.attrs` files. Returns false if the state stays unreadable.
 */
function repairFileBackend(apply: boolean): boolean {
  const folder = parseFileBackendUrl(process.env["PULUMI_BACKEND_URL"]);
  const broken = folder === undefined ? [] : findCorruptAttrsFiles(folder);
  for (const path of broken)
    printEscaped(`${path} was only half written: ${apply ? "removed" : "to be removed"}`);
  if (apply) removeAttrsFiles(broken);
  return apply || broken.length === 0;
}

/** Throws if Pulumi is running. Kills its orphaned plugins, or only lists them in a dry run. */
async function stopOrphanedPlugins(apply: boolean): Promise<void> {
  const folder = realpathSync(getPulumiProgramFolder());
  const found = listPulumiProcesses(folder).filter(({ pid }) => pid !== process.pid);
  const engine = found.find(({ kind }) => kind === "engine");
  if (engine !== undefined) {
    throw new Error(
      `pulumi is running here (process ${engine.pid}: ${engine.command}) and holds the lock`,
    );
  }
  if (found.length === 0) return;
  printEscaped(
    `${found.length} Pulumi plugins are still running (${found.map(({ pid }) => pid).join(", ")})`,
  );
  if (apply) await terminatePulumiPlugins(found);
}

/**
 * Lists resources with the cluster's tag that neither Pulumi's state nor Auto Scaling accounts for.
 */
async function listUnmanagedResources(
  clusters: readonly string[],
  tagged: readonly TaggedEc2Resource[],
  known: ReadonlySet<string>,
): Promise<string[]> {
  const keys = await Promise.all(clusters.map((cluster) => findClusterKmsKeys(cluster, known)));
  return [
    ...tagged
      // The state identifies a key pair by its name, not by its id.
      .filter(({ id }) => !id.startsWith("key-"))
      .filter((thing) => !known.has(thing.id) && !isCreatedByAutoScaling(thing))
      .map(({ id, tags }) => `${id} (${tags["Name"] ?? "no name"})`),
    ...keys.flat().map((id) => `${id} (KMS key)`),
  ];
}

/** Does a dry run, asks for confirmation, and then repairs the state. */
export async function runStateRepairCommand(
  takesBack: boolean,
  confirmation: OperatorConfirmation,
): Promise<number> {
  const readable = await exportPulumiState().catch((error: unknown) => {
    printProgress(`the state cannot be read before the repair: ${errorMessage(error)}`);
    return undefined;
  });
  const checkpoint = readable ?? { deployment: {} };
  const known = await listClusterNames(checkpoint);
  // An unreadable state hides the cluster's name, so the given one is checked once it is readable.
  const claimed = readable === undefined ? confirmation.given : undefined;
  // A run that was killed early has recorded no cluster name, so fall back to the folder's.
  const folderName = basename(getPulumiProgramFolder());
  const name = getClusterSelection().cluster ?? known[0] ?? claimed ?? folderName;
  if (known.length > 0 && !known.includes(name)) {
    throw new Error(`--cluster ${name}: the stack has ${known.join(", ")}`);
  }
  confirmation.check(name);
  await targetPendingOperations(checkpoint, name);
  if (confirmation.isInteractive || !confirmation.isPossible) {
    await repairPulumiState({ apply: false, takesBack, how: "a confirmation" });
    printEscaped(
      "the repair also releases the stack's lock: check that no other Pulumi update is running",
    );
  }
  if (!(await confirmation.ask(name, "repair the state"))) return exitCodes.notConfirmed;
  const uncheckedName = readable === undefined && name !== folderName ? name : undefined;
  return repairPulumiState({ apply: true, takesBack, how: "--confirm", uncheckedName });
}

interface StateRepairOptions {
  /** False means a dry run. */
  readonly apply: boolean;
  /** Whether to undo replacements that had started. */
  readonly takesBack: boolean;
  /** The flag that dry-run messages tell the user to add, such as `--confirm`. */
  readonly how: string;
  /** The cluster that the user has confirmed while the state was unreadable. */
  readonly uncheckedName?: string | undefined;
}

async function assertStackHasCluster(checkpoint: PulumiCheckpoint, name: string): Promise<void> {
  const known = await listClusterNames(checkpoint);
  if (known.length > 0 && !known.includes(name)) {
    throw new Error(
      `the state can be read again, but the stack has ${known.join(", ")}, not ${name}`,
    );
  }
}

/** Removes the stack lock that a killed run left. Only Pulumi Cloud fails if there is no lock. */
export async function releaseStackLock(): Promise<void> {
  await runPulumi("cancel", "--yes").catch((error: unknown) => {
    if (!/\[409\]|has never been updated/.test(String(error))) throw error;
  });
}

/** Repairs the state, or says what that would do; returns the exit code. */
async function repairPulumiState(options: StateRepairOptions): Promise<number> {
  const { apply, takesBack, how, uncheckedName } = options;
  await stopOrphanedPlugins(apply);
  if (!repairFileBackend(apply)) {
    printEscaped(`the state cannot be read until then; ${how} removes it and continues`);
    return 1;
  }
  const found = await exportPulumiState();
  if (uncheckedName !== undefined) await assertStackHasCluster(found, uncheckedName);
  await targetPendingOperations(found);
  if (await repairRecordsAlone(found, apply)) return 0;
  if (apply) {
    // The lock may belong to a run on another machine, so check the AWS account before releasing
    // it.
    if (getTargetCluster().account !== undefined) await identifyCaller();
    await releaseStackLock();
    printEscaped("the stack's lock is released");
  }
  const checkpoint = await exportPulumiState();
  await targetPendingOperations(checkpoint);
  const operations = getPendingOperations(checkpoint);
  const creates = operations.filter(({ type }) => type === "creating");
  if (creates.length > 0) {
    printEscaped(
      `waiting ${inFlightRequestWaitSeconds} s for AWS to finish requests from before the kill`,
    );
    await sleep(inFlightRequestWaitSeconds * 1000);
  }
  const known = collectResourceIds(getStateResources(checkpoint));
  const client = new EC2(getAwsClientConfig());
  const clusters = await listClusterNames(checkpoint);
  const tagged = (
    await Promise.all(clusters.map((cluster) => listTaggedResources(client, cluster)))
  ).flat();
  const findings: PendingOperationFix[] = [];
  const claimed: Pick<PulumiStateResource, "type" | "id">[] = [];
  for (const { resource } of creates) {
    const inState = getStateResources(checkpoint).some(
      (each) =>
        each.urn === resource.urn && each.delete !== true && each.pendingReplacement !== true,
    );
    const taken = collectResourceIds([
      ...getStateResources(checkpoint).filter(({ type }) => type === resource.type),
      // Two pending creates must not adopt the same resource.
      ...claimed.filter(({ type }) => type === resource.type),
    ]);
    const search = { wanted: resource, tagged, known };
    const finding = await resolvePendingCreate(client, search, inState, taken, takesBack);
    if (finding.settlement?.kind === "adopt") {
      const { id } = finding.settlement;
      known.add(id);
      claimed.push({ type: resource.type, id });
    }
    findings.push(finding);
    printEscaped(`  ${finding.text}`);
  }
  const open = findings.filter((finding) => finding.open);
  const adopted = findings.flatMap(({ settlement }) =>
    settlement?.kind === "adopt" ? [settlement.urn] : [],
  );
  const removals = findings.flatMap((finding) => finding.removals);
  if (apply && open.length === 0 && operations.length > 0) {
    for (const removal of removals) await removal.remove();
    await importPulumiState(
      resolvePendingOperations(
        checkpoint,
        findings.flatMap(({ settlement }) => settlement ?? []),
      ),
    );
    const deleting = operations
      .filter(
        ({ type, resource }) => type === "deleting" && nonIdempotentDeleteTypes.has(resource.type),
      )
      .map(({ resource }) => resource.urn);
    // Refresh only these resources; the rest of the stack is not touched.
    const targets = [...adopted, ...deleting].flatMap((urn) => ["--target", urn]);
    if (targets.length > 0) {
      await runPulumi("refresh", "--yes", "--skip-preview", ...targets);
    }
  }
  await undoPartialReplacements(apply && takesBack, how);
  // An import would drop the pending operations that still need a decision.
  if (open.length === 0) await repairRecords(apply);
  // `tagged` was read before the removals, so do not report the removed resources as orphans.
  for (const { what } of removals) known.add(what);
  const unmanaged = await listUnmanagedResources(clusters, tagged, known);
  for (const each of unmanaged)
    printEscaped(`  ${each}: has the cluster's tag, but is not in the state`);
  return printRepairSummary({
    apply,
    how,
    adopted,
    removals,
    operations,
    open,
    strangers: unmanaged,
  });
}

/** Rebuilds damaged records without AWS, unless a killed run has left more to repair. */
async function repairRecordsAlone(checkpoint: PulumiCheckpoint, apply: boolean): Promise<boolean> {
  const unfinished = [
    ...getPendingOperations(checkpoint),
    ...findHalfReplacedResources(checkpoint),
  ];
  if (unfinished.length > 0) return false;
  return repairRecords(apply).catch((error: unknown) => {
    if (/currently locked|\[409\]/.test(String(error))) return false;
    throw error;
  });
}

/** Rebuilds damaged records, or only lists them in a dry run. Returns whether there are any. */
async function repairRecords(apply: boolean): Promise<boolean> {
  const repairs = planRecordRepairs(await exportPulumiState({ secrets: true }), Date.now());
  if (repairs.length === 0) return false;
  if (apply) {
    // Edit the encrypted export, so that no private key is written to a file.
    await importPulumiState(replaceRecords(await exportPulumiState(), repairs)).catch(
      (cause: unknown) => {
        if (!/state file contains errors|snapshot integrity/.test(String(cause))) throw cause;
        const command = formatPulumiCommand("state", "repair");
        throw new Error(
          `the state fails Pulumi's integrity check: run \`${command}\`, then this command again\n${errorMessage(cause)}`,
          { cause },
        );
      },
    );
  }
  for (const { record, notes } of repairs) {
    printEscaped(
      `  ${shortenUrn(record.urn)}: damaged; ${apply ? "rebuilt" : "to be rebuilt"} from the resources in the state`,
    );
    for (const note of notes) printEscaped(`    ${note}`);
  }
  if (apply)
    printEscaped(`leave the settings as they are, and run \`${formatPulumiCommand("up")}\``);
  return true;
}

/** Undoes unfinished replacements. Exports the state anew, because adoptions change it. */
async function undoPartialReplacements(apply: boolean, how: string): Promise<void> {
  const checkpoint = await exportPulumiState();
  const olds = await findUndoableReplacements(checkpoint);
  if (olds.length === 0) return;
  for (const { urn, id = "" } of olds)
    printEscaped(`  ${shortenUrn(urn)}: ${id} was to be replaced`);
  if (!apply) {
    printEscaped(`${olds.length} replacements had started; ${how} with --take-back undoes them`);
    return;
  }
  await importPulumiState(revertReplacementsInState(checkpoint, olds));
  printEscaped(`${olds.length} replacements were undone`);
}

function printRepairSummary(result: {
  readonly apply: boolean;
  readonly how: string;
  readonly adopted: readonly string[];
  readonly removals: readonly OrphanRemoval[];
  readonly operations: readonly unknown[];
  readonly open: readonly PendingOperationFix[];
  readonly strangers: readonly string[];
}): number {
  const { apply, how, adopted, removals, operations, open, strangers: unmanaged } = result;
  const orphans = adopted.length + removals.length + open.length + unmanaged.length;
  const begun = `${operations.length} operations had started`;
  if (open.length > 0) {
    printEscaped(`${open.length} resources need your decision; nothing was changed`);
    return 1;
  }
  if (orphans === 0) {
    printEscaped(`no orphans; ${begun}`);
  } else if (apply) {
    printEscaped(
      `${begun}: ${adopted.length} orphans adopted, ${removals.length} removed, ${unmanaged.length} left for you to check`,
    );
  } else {
    printEscaped(
      `${begun}: would adopt ${adopted.length} orphans, remove ${removals.length}, leave ${unmanaged.length} for you to check (${how} does it)`,
    );
  }
  return 0;
}
