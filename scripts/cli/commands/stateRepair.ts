/** `state repair`: repairs Pulumi's state after a killed `pulumi up`. */

import { setTimeout as sleep } from "node:timers/promises";
import { realpathSync } from "node:fs";
import { EC2 } from "@aws-sdk/client-ec2";
import { ownerTagKeys } from "../../../components/contract/tags.ts";
import {
  exportPulumiState,
  importPulumiState,
  getPendingOperations,
  getStateResources,
  resolvePendingOperations,
  revertReplacementsInState,
  type PulumiCheckpoint,
  type PendingCreateResolution,
  type PulumiStateResource,
} from "../stack/deployment.ts";
import {
  parseFileBackendUrl,
  findCorruptAttrsFiles,
  removeAttrsFiles,
} from "../stateRepair/fileBackend.ts";
import {
  orphanFindersByType,
  getStringInput,
  findClusterKmsKeys,
  getInputTags,
  type OrphanSearch,
} from "../stateRepair/find.ts";
import {
  isCreatedByAutoScaling,
  listTaggedResources,
  type TaggedEc2Resource,
} from "../aws/inventory.ts";
import { escapeControlCharacters } from "../terminal/untrustedText.ts";
import { terminatePulumiPlugins, listPulumiProcesses } from "../stateRepair/processes.ts";
import { findUndoableReplacements } from "../stateRepair/replacements.ts";
import { getTargetCluster, deriveTargetCluster, activateTargetCluster } from "../stack/target.ts";
import {
  nonIdempotentDeleteTypes,
  orphanRemoversByType,
  type OrphanRemoval,
} from "../stateRepair/remove.ts";
import { getPulumiProgramFolder, runPulumi, getClusterSelection } from "../stack/pulumi.ts";
import { exitCodes } from "../terminal/output.ts";
import type { OperatorConfirmation } from "../terminal/confirmation.ts";
import { basename } from "node:path";
import { getAwsClientConfig, identifyCaller } from "../aws/credentials.ts";

/** Escapes control characters, because a compromised machine may have chosen a resource's name. */
const printEscaped = (line: string): void => {
  process.stdout.write(`${escapeControlCharacters(line)}\n`);
};

/** How to resolve one pending operation in Pulumi's state. */
interface PendingOperationFix {
  readonly settlement?: PendingCreateResolution;
  readonly removals: readonly OrphanRemoval[];
  readonly text: string;
  /** Whether the case is ambiguous, so that the operator has to decide. */
  readonly open: boolean;
}

function shortenUrn(urn: string): string {
  const [type = "", name = ""] = urn.split("::").slice(-2);
  return `${type.slice(type.lastIndexOf("$") + 1)} ${name}`;
}

/**
 * Decides how to resolve one pending create. `taken` has the state's ids of the same type only,
 * because a role and its instance profile, for example, share an id. With `--take-back` the new
 * resource is left alone: it may be a volume with data that a member created itself.
 */
async function resolvePendingCreate(
  client: EC2,
  search: OrphanSearch,
  inState: boolean,
  taken: ReadonlySet<string>,
  takesBack: boolean,
): Promise<PendingOperationFix> {
  const { wanted, known } = search;
  const { urn, type } = wanted;
  const name = shortenUrn(urn);
  const forget: PendingCreateResolution = { kind: "forget", urn };
  const remover = orphanRemoversByType[type];
  if (remover !== undefined) {
    const removals = await remover(client, wanted, known);
    const what = removals.map((each) => each.what).join(", ");
    const text =
      removals.length === 0
        ? `${name}: was not created`
        : `${name}: remove ${what}; the next \`pulumi up\` creates it again`;
    return { settlement: forget, removals, text, open: false };
  }
  const finder = orphanFindersByType[type];
  if (finder === undefined) {
    return {
      settlement: forget,
      removals: [],
      text: `${name}: the next \`pulumi up\` repeats it`,
      open: false,
    };
  }
  const ids = (await finder(search)).filter((id) => !taken.has(id));
  const [id] = ids;
  if (id === undefined) {
    return { settlement: forget, removals: [], text: `${name}: was not created`, open: false };
  }
  if (inState && takesBack) {
    const text = `${name}: ${ids.join(", ")} is not in use; check it, then delete it`;
    return { settlement: forget, removals: [], text, open: false };
  }
  if (ids.length > 1 || inState) {
    const why = inState
      ? "the state has another resource under this name"
      : "more than one matches";
    return { removals: [], text: `${name}: ${ids.join(", ")} in AWS; ${why}`, open: true };
  }
  return {
    settlement: { kind: "adopt", urn, id },
    removals: [],
    text: `${name}: adopt ${id}`,
    open: false,
  };
}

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
  const checkpoint = await exportPulumiState().catch(() => ({ deployment: {} }));
  const known = await listClusterNames(checkpoint);
  // A run that was killed early has recorded no cluster name, so fall back to the folder's.
  const name = getClusterSelection().cluster ?? known[0] ?? basename(getPulumiProgramFolder());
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
  return repairPulumiState({ apply: true, takesBack, how: "--confirm" });
}

export interface StateRepairOptions {
  /** False means a dry run. */
  readonly apply: boolean;
  /** Whether to undo replacements that had started. */
  readonly takesBack: boolean;
  /** The flag that dry-run messages tell the user to add, such as `--confirm`. */
  readonly how: string;
}

/** Removes the stack lock that a killed run left. Only Pulumi Cloud fails if there is no lock. */
export async function releaseStackLock(): Promise<void> {
  await runPulumi("cancel", "--yes").catch((error: unknown) => {
    if (!/\[409\]|has never been updated/.test(String(error))) throw error;
  });
}

/** Repairs the state, or says what that would do; returns the exit code. */
export async function repairPulumiState({
  apply,
  takesBack,
  how,
}: StateRepairOptions): Promise<number> {
  await stopOrphanedPlugins(apply);
  if (!repairFileBackend(apply)) {
    printEscaped(`the state cannot be read until then; ${how} removes it and continues`);
    return 1;
  }
  if (apply) {
    // The lock may belong to a run on another machine, so check the AWS account before releasing
    // it.
    await targetPendingOperations(await exportPulumiState());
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

/** Undoes unfinished replacements. Runs last, because the other repairs may change the state. */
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
