/**
 * Compares resources' ids with an earlier run's, because the engine tells a program neither what it
 * replaces nor what it deletes.
 */

import * as pulumi from "@pulumi/pulumi";

import {
  accessKinds,
  formatResourceLabel,
  foundationKinds,
  hasResourceKind,
  isWatchedResource,
} from "../contract/stored/runRecords.ts";
import { readResourceId } from "../engine/lastRun.ts";
import { abortOnProblems } from "../engine/refusal.ts";
import type { Registration } from "../engine/runOutcome.ts";
import { judgeKeyReplacement, type KeyRole } from "../plan/changes/replacedKeys.ts";
import type { RecordedClusterState } from "../plan/changes/runRecords.ts";

/** Ids by `<last word of the type> <name>`; empty for a resource that is only planned. */
export type ResourceIds = Readonly<Record<string, string>>;

const keyRoles = new WeakMap<pulumi.Resource, KeyRole>();

/** A standalone authority and its node group both check the authority's keys. */
const judgedKeys = new WeakSet<pulumi.Resource>();

/** Marks a key or certificate whose replacement is not harmless, and returns it. */
export function assignKeyRole<Key extends pulumi.Resource>(role: KeyRole, key: Key): Key {
  keyRoles.set(key, role);
  return key;
}

function listDropped(before: ResourceIds, now: ResourceIds, kinds: readonly string[]): string[] {
  const kept = new Set(["", ...Object.values(now)]);
  return Object.entries(before)
    .filter(([label, id]) => hasResourceKind(label, kinds) && !kept.has(id))
    .map(([label, id]) => `${label} (${id})`);
}

/** Reads the ids to record. In a preview, it refuses or warns of the replacement of a key. */
export async function reviewResourceIds(
  registrations: readonly Registration[],
  before: ResourceIds = {},
): Promise<ResourceIds> {
  const watched = await Promise.all(
    registrations
      .map((each) => ({
        ...each,
        label: formatResourceLabel(each.type, each.name),
        role: keyRoles.get(each.resource),
      }))
      .filter(({ label, role }) => role !== undefined || isWatchedResource(label))
      // The engine has no state for a resource that has failed.
      .map(async (each) => ({ ...each, id: await readResourceId(each.resource).catch(() => "") })),
  );
  const verdicts = watched.flatMap(({ resource, name, label, role, id }) => {
    const isReplaced = pulumi.runtime.isDryRun() && id === "" && Boolean(before[label]);
    if (role === undefined || !isReplaced || judgedKeys.has(resource)) return [];
    judgedKeys.add(resource);
    return judgeKeyReplacement(name, role);
  });
  abortOnProblems(verdicts.filter(({ isRefused }) => isRefused));
  for (const { path, rule, remedy } of verdicts) {
    await pulumi.log.warn(`${path}: ${rule}. Remedy: ${remedy}.`);
  }
  return Object.fromEntries(watched.map(({ label, id }) => [label, id]));
}

/** Whether the VPC, key and bucket are known to be those of the last completed run. */
export function keepsFoundation(before: ResourceIds | undefined, now: ResourceIds): boolean {
  return before !== undefined && listDropped(before, now, foundationKinds).length === 0;
}

/** Pulumi retains a resource by the option that is in its state, not by this run's. */
export function wasRetained({ lastCompleted, unfinishedChanges }: RecordedClusterState): boolean {
  return (
    lastCompleted?.inputs?.["retainOnDelete"] === "true" ||
    unfinishedChanges?.includes("retainOnDelete") === true
  );
}

/** The warnings for a cluster with `retainOnDelete`; none if the run leaves nothing behind. */
export function describeLeftBehind(
  { resourceIds = {}, unfinishedChanges = [] }: RecordedClusterState,
  now: ResourceIds,
): string[] {
  const dropped = listDropped(resourceIds, now, accessKinds);
  return [
    dropped.length > 0 &&
      `Because of retainOnDelete, these stay in AWS, where they still give access or run machines: ${dropped.join(", ")}. Delete them by hand. To keep only the data, use deletionProtection instead.`,
    // Only a completed run records its resources' ids.
    unfinishedChanges.length > 0 &&
      `An unfinished run has changed ${unfinishedChanges.join(", ")}. Because of retainOnDelete, an access rule or a machine that it created stays in AWS if this run drops it. Delete by hand each one that Pulumi shows as "delete[retain]".`,
  ].filter((warning) => warning !== false);
}
