/** Exports, edits and imports Pulumi's state. Fields that are not used here are kept unchanged. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { z } from "zod";
import { runPulumi } from "./pulumi.ts";

const stateResourceSchema = z.looseObject({
  urn: z.string(),
  type: z.string(),
  custom: z.boolean().optional(),
  id: z.string().optional(),
  inputs: z.record(z.string(), z.unknown()).optional(),
  outputs: z.record(z.string(), z.unknown()).optional(),
  delete: z.boolean().optional(),
  pendingReplacement: z.boolean().optional(),
});

const pendingOperationSchema = z.looseObject({ resource: stateResourceSchema, type: z.string() });

export const checkpointSchema = z.looseObject({
  deployment: z.looseObject({
    resources: z.array(stateResourceSchema).optional(),
    pending_operations: z.array(pendingOperationSchema).optional(),
  }),
});

/** A resource in the state, or one that Pulumi was creating. */
export type PulumiStateResource = z.infer<typeof stateResourceSchema>;

/** The JSON of `pulumi stack export`. */
export type PulumiCheckpoint = z.infer<typeof checkpointSchema>;

/** What to do about an operation that was in progress when Pulumi died. */
export type PendingCreateResolution =
  /** The resource exists in AWS, and goes into the state with this id. */
  | { readonly kind: "adopt"; readonly urn: string; readonly id: string }
  /** The resource does not exist, or creating it again is harmless: drop the pending operation. */
  | { readonly kind: "forget"; readonly urn: string };

/** Exports the state; secrets stay encrypted by default. */
export async function exportPulumiState({ secrets = false } = {}): Promise<PulumiCheckpoint> {
  const revealed = secrets ? ["--show-secrets"] : [];
  return checkpointSchema.parse(JSON.parse(await runPulumi("stack", "export", ...revealed)));
}

export function getPendingOperations(
  checkpoint: PulumiCheckpoint,
): { readonly type: string; readonly resource: PulumiStateResource }[] {
  return checkpoint.deployment.pending_operations ?? [];
}

export function getStateResources(checkpoint: PulumiCheckpoint): PulumiStateResource[] {
  return checkpoint.deployment.resources ?? [];
}

/**
 * Clears the state's pending operations. An adopted resource goes last, after its dependencies,
 * with the inputs that the program gave it; a refresh must follow to read the rest from AWS. The
 * next `up` repeats pending updates and deletions.
 */
export function resolvePendingOperations(
  checkpoint: PulumiCheckpoint,
  settlements: readonly PendingCreateResolution[],
): PulumiCheckpoint {
  const adopted = new Map(
    settlements.flatMap((each) => (each.kind === "adopt" ? [[each.urn, each.id] as const] : [])),
  );
  const added = getPendingOperations(checkpoint).flatMap(({ type, resource }) => {
    const id = type === "creating" ? adopted.get(resource.urn) : undefined;
    return id === undefined
      ? []
      : [{ ...resource, id, outputs: { ...resource.inputs, ...resource.outputs } }];
  });
  const kept = getStateResources(checkpoint).filter(
    ({ urn, pendingReplacement }) => !(pendingReplacement === true && adopted.has(urn)),
  );
  return {
    ...checkpoint,
    deployment: {
      ...checkpoint.deployment,
      resources: [...kept, ...added],
      pending_operations: [],
    },
  };
}

/** Old resources whose replacement has started and not finished: both still exist in AWS. */
export function findHalfReplacedResources(checkpoint: PulumiCheckpoint): PulumiStateResource[] {
  const resources = getStateResources(checkpoint);
  const current = new Set(resources.filter((each) => each.delete !== true).map(({ urn }) => urn));
  return resources.filter(
    ({ urn, type, delete: old }) => old === true && type.startsWith("aws:") && current.has(urn),
  );
}

/**
 * Puts the old resources back in use, and marks their replacements for deletion. The next `up` with
 * the previous settings then keeps the old resources and deletes the replacements.
 */
export function revertReplacementsInState(
  checkpoint: PulumiCheckpoint,
  olds: readonly PulumiStateResource[],
): PulumiCheckpoint {
  const before = new Map(olds.map((old) => [old.urn, old]));
  const isNew = (each: PulumiStateResource): boolean =>
    each.delete !== true && before.has(each.urn);
  const resources = getStateResources(checkpoint);
  return {
    ...checkpoint,
    deployment: {
      ...checkpoint.deployment,
      // Old and new swap positions, because Pulumi needs a resource listed before its dependents.
      resources: [
        ...resources
          .filter((each) => before.get(each.urn) !== each)
          .map((each) => (isNew(each) ? { ...before.get(each.urn), delete: undefined } : each)),
        ...resources
          .filter(isNew)
          .map((each) => ({ ...each, delete: true }))
          .reverse(),
      ] as PulumiStateResource[],
    },
  };
}

/** Imports a state. Its temporary file can be read by this user only, and is deleted afterwards. */
export async function importPulumiState(checkpoint: PulumiCheckpoint): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "etcd-operator-"));
  try {
    const file = join(folder, "state.json");
    writeFileSync(file, JSON.stringify(checkpoint), { mode: 0o600 });
    await runPulumi("stack", "import", "--file", file);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
