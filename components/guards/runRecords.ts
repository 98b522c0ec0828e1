/** Reads and stores the records of a cluster's runs. */

import * as pulumi from "@pulumi/pulumi";

import { bucketKeys } from "../contract/names/storage.ts";
import { toCanonicalJson } from "../contract/util/canonicalJson.ts";
import {
  begunRunSchema,
  completedRunSchema,
  placesSchema,
  previousNetworkOutputsSchema,
  appliedStashSuffix,
  keyRecordResourceName,
} from "../contract/stored/runRecords.ts";
import {
  parseRunRecord,
  readPreviousOutputs,
  readResourceId,
  RunStateStore,
} from "../engine/lastRun.ts";
import { withholdUntil } from "../engine/order.ts";
import { abortOnProblems } from "../engine/refusal.ts";
import { concludeRun, type Registration } from "../engine/runOutcome.ts";
import { abortOnChangedPulumi, isMocked } from "../engine/runtime.ts";
import { completeMemberRemovals } from "../plan/changes/removedMembers.ts";
import {
  checkRecordsPresent,
  deriveRecordedState,
  type RecordedClusterState,
} from "../plan/changes/runRecords.ts";
import { computeSha256Hex } from "../plan/machine/artifacts.ts";
import type { MemberSummary } from "../plan/network/layout.ts";
import { unknownSettingMarker } from "../plan/settings/flatten.ts";
import type { ResourceIds } from "./resourceIds.ts";
import type { ApprovedDeployment } from "./transition.ts";

export class ClusterRunRecords {
  /** The innermost of the three records. Its children keep all three from being deleted first. */
  readonly places: RunStateStore<typeof placesSchema>;
  /** Logical name of the innermost record. Its children's names must start with this name. */
  readonly innermost: string;

  /** What earlier runs have recorded; resolves after `readState` is called. */
  readonly state: Promise<RecordedClusterState>;

  private readonly networkOutputs = Promise.withResolvers<object>();
  private readonly name: string;
  private readonly cluster: pulumi.ComponentResource;
  private readonly begun: RunStateStore<typeof begunRunSchema>;
  private readonly completed: RunStateStore<typeof completedRunSchema>;

  constructor(name: string, cluster: pulumi.ComponentResource) {
    this.name = name;
    this.cluster = cluster;
    // Prefix each child's name with its parent's: only then do aliases carry over when the
    // cluster component is renamed.
    const outermost = `${name}-transition`;
    this.innermost = `${outermost}-begun-places`;
    this.completed = new RunStateStore("Transition", outermost, completedRunSchema, cluster);
    this.begun = new RunStateStore("Begun", `${outermost}-begun`, begunRunSchema, this.completed);
    this.places = new RunStateStore("Places", this.innermost, placesSchema, this.begun);
    this.state = this.loadState();
  }

  /** @param networkOutputs the `Network` component's outputs from the previous run */
  readState(networkOutputs: Promise<object>): Promise<RecordedClusterState> {
    this.networkOutputs.resolve(networkOutputs);
    return this.state;
  }

  private async loadState(): Promise<RecordedClusterState> {
    const [cluster, completed, begun, places, network] = await Promise.all([
      readPreviousOutputs(this.cluster),
      this.completed.readPrevious(),
      this.begun.readPrevious(),
      this.places.readPrevious(),
      this.networkOutputs.promise.then((outputs) =>
        parseRunRecord(`${this.name}-network`, previousNetworkOutputsSchema, outputs),
      ),
    ]);
    const records = { cluster, completed, begun, places, network };
    abortOnProblems(checkRecordsPresent(records));
    return deriveRecordedState(records);
  }

  /** Records that a run has begun. Returns the approval once the record is stored. */
  recordBegunRun(approved: pulumi.Output<ApprovedDeployment>): pulumi.Output<ApprovedDeployment> {
    const stored = this.begun.saveForNextRun(
      approved.apply(
        ({
          run,
          attempt,
          completedRun,
          begunKeys,
          begunChanges,
          previousMembers,
          shape,
          operatorGrants,
        }) => ({
          run,
          attempt,
          completedRun,
          etcdVersion: shape.etcdVersion,
          members: previousMembers,
          keys: begunKeys,
          changes: begunChanges,
          operatorGrants,
        }),
      ),
    );
    return withholdUntil(stored, approved);
  }

  /**
   * Records the members' placement; call it once each has a volume and an address. Pass `network`
   * for a standalone network, whose own outputs do not wait for the safety check.
   */
  recordPlacement(
    { shape }: pulumi.Output<ApprovedDeployment>,
    members: pulumi.Output<MemberSummary[]>,
    network?: object,
  ): void {
    const { vpcCidr, kmsKey, iamPath } = shape;
    void this.places.saveForNextRun(pulumi.output({ members, vpcCidr, kmsKey, iamPath, network }));
  }

  /**
   * Records the run as completed if it applies all registrations, and every member's health is
   * known. The record has the settings that `etcd-cluster settings` shows. Call this last.
   */
  recordCompletedRun(
    allowed: pulumi.Output<ApprovedDeployment>,
    nodes: { members: pulumi.Output<MemberSummary[]>; health: pulumi.Output<unknown> },
    registrations: Promise<readonly Registration[]>,
    ids: Promise<ResourceIds>,
  ): void {
    const input = {
      attempt: allowed.attempt,
      settings: allowed.apply(({ description: { settings } }) =>
        // A saved plan must allow the hash of the values that the update finds.
        pulumi.runtime.isDryRun() && Object.values(settings).includes(unknownSettingMarker)
          ? pulumi.output(pulumi.unknown)
          : computeSha256Hex(toCanonicalJson(settings)),
      ),
    };
    const isWhole = concludeRun(
      this.name + appliedStashSuffix,
      input,
      registrations,
      this.cluster,
    ).then(async (leftOut) => {
      await this.requireEarlierRecords(await registrations);
      if (leftOut.length > 0) await pulumi.log.warn(formatPartialRunWarning(leftOut), this.cluster);
      return leftOut.length === 0;
    });
    void this.completed.saveForNextRun(
      pulumi
        .all([allowed, nodes.members, ids, isWhole, nodes.health])
        .apply(([{ shape, run, description, removals }, members, resourceIds, isDone]) => {
          const removed = { run, members: completeMemberRemovals(removals, run, Date.now()) };
          return isDone
            ? { ...shape, run, members, anyProcessor: true, ...description, resourceIds, removed }
            : undefined;
        }),
    );
  }

  /**
   * Aborts a preview that has found no record, although an earlier run has created the stash that
   * ends a run. Every guard has then taken a running cluster for a new one. In an update, the stash
   * has an id either way. A standalone part has no such check: its first run can end with resources
   * and without a record.
   */
  private async requireEarlierRecords(registrations: readonly Registration[]): Promise<void> {
    const { run, members } = await this.state;
    if (!pulumi.runtime.isDryRun() || isMocked() || run > 0 || members.length > 0) return;
    const stash = registrations.find(({ name }) => name === this.name + appliedStashSuffix);
    if (stash === undefined || (await readResourceId(stash.resource)) === "") return;
    abortOnChangedPulumi(
      `the cluster ${this.name} is in the state, but the engine returns none of its records (if they were erased, \`etcd-cluster state repair\` rebuilds them)`,
    );
  }
}

function formatPartialRunWarning(leftOut: readonly string[]): string {
  const examples = [...new Set(leftOut)].slice(0, 3).join(", ");
  const warning = `This run leaves out changes to the cluster, such as ${examples}. They count as begun, but not as done, until a \`pulumi up\` without --target or --exclude has finished. If this was such a run, a transform overrides their inputs.`;
  // Refusing such a run instead would keep a revoked key valid now, to prevent its revival later.
  return leftOut.some((name) => name.endsWith(`-${keyRecordResourceName}`))
    ? `${warning} It also leaves out ${bucketKeys.keyRecord}: until such a \`pulumi up\`, import no older state, which could revive a key that this run revokes.`
    : warning;
}
