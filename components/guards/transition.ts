/** Compares the configuration with the existing cluster, and refuses forbidden changes. */

import * as pulumi from "@pulumi/pulumi";

import type { RequestedSettings } from "./requestedSettings.ts";
import { AwsInventory } from "./inventory.ts";
import type { CpuArchitecture } from "../plan/machine/artifacts.ts";
import { keySettingsSchema } from "../contract/stored/runRecords.ts";
import { checkBootScript } from "../plan/changes/bootScript.ts";
import { checkImmutableSettings } from "../plan/changes/immutableSettings.ts";
import { checkLateProtection } from "../plan/changes/lateProtection.ts";
import { checkProviderDefaultTags } from "../plan/settings/defaultTags.ts";
import { checkClusterNameUnused } from "../plan/changes/earlierCluster.ts";
import type { SettingProblem } from "../contract/util/problems.ts";
import type { MemberSummary, ZonePlacement } from "../plan/network/layout.ts";
import { keepRecordedNetwork } from "../plan/changes/recordedNetwork.ts";
import { buildPhysicalNames } from "../contract/names/names.ts";
import {
  checkImageArchitecture,
  listPlannedLaunches,
  checkInstanceTypesOffered,
  checkZonesAvailable,
  type PlannedInstanceLaunch,
} from "../plan/changes/offerings.ts";
import {
  getConfiguredImmutableValues,
  checkMemberPlacement,
  planZonePlacement,
  getExistingImmutableValues,
  type ExistingCluster,
  type PlacementSettings,
} from "../plan/changes/placement.ts";
import {
  resolveEtcdVersion,
  listEtcdVersionWarnings,
  checkClusterTransition,
  type GuardedClusterSettings,
  type KeySettings,
} from "../plan/changes/transition.ts";
import {
  checkOperatorGrants,
  updateOperatorGrants,
  type OperatorGrants,
} from "../plan/changes/operatorGrants.ts";
import type { OperatorOptions } from "../contract/access/operatorOptions.ts";
import type { RecordedClusterState, RunDescription } from "../plan/changes/runRecords.ts";
import { planMemberRemovals, type MemberRemovals } from "../plan/changes/removedMembers.ts";
import { appendKeys, checkUnfinishedKeys } from "../plan/changes/unfinishedKeys.ts";
import { findMemberRemovals } from "./removedMembers.ts";
import { approveMemberVolumes, noApprovedVolumes, type ApprovedVolumes } from "./memberVolumes.ts";
import { checkHostedZoneTagLimit } from "../plan/settings/zoneTags.ts";
import { checkProviderRegion } from "./providerRegion.ts";
import { resolveIfKnown } from "../engine/knownValues.ts";
import { withholdUntil } from "../engine/order.ts";
import { abortOnProblems, abortProgram } from "../engine/refusal.ts";
import type { KeyRecordComparison } from "./keyRecord.ts";
import { compareWithLastRun } from "./runInputs.ts";
import { claimClusterName } from "./uniqueName.ts";

/** The result of the safety check: what this run may build, and what earlier runs left. */
export interface ApprovedDeployment extends ApprovedVolumes {
  shape: GuardedClusterSettings;
  /** Zones of the members and CIDR blocks of the subnets. */
  places: ZonePlacement;
  accountId: string;
  /** Default tags of the AWS provider. */
  defaultTags: Readonly<Record<string, string>>;
  /** Names of the members at the end of the last completed run. */
  lastCompletedMemberNames: string[];
  /** Members that existed before this run, including those from an interrupted run. */
  previousMembers: MemberSummary[];
  removals: MemberRemovals;
  /** Sequence number of this `pulumi up`, starting at 1. */
  run: number;
  /** Changes only after an interrupted run, so that the remote commands it triggers run again. */
  attempt: number;
  /** Sequence number of the last completed run. */
  completedRun: number | undefined;
  /** The keys of this run, after those of the unfinished runs before it. */
  begunKeys: KeySettings[];
  /** The settings that those runs change; undefined if one of them did not record that. */
  begunChanges: string[] | undefined;
  operatorGrants: OperatorGrants;
  description: RunDescription;
  isKeyRecordUnreadable: boolean;
}

/**
 * Inputs that are checked first, because a preview knows them even when other arguments are
 * unknown.
 */
export interface PreflightInputs {
  region: string;
  etcdVersion: string | undefined;
  /** The version of a new cluster, if `etcdVersion` is not set. */
  defaultVersion: string;
  tagNames: readonly string[];
  operators: Readonly<Record<string, OperatorOptions>>;
  /** Rejects if a setting that is an output is refused. */
  bootScript: Promise<string>;
  hasAccessControl: boolean;
  /** Whether the cluster creates its hosted zone. */
  ownZone: boolean;
  /** Whether the component has an explicit AWS provider, whose region must be looked up. */
  ownProvider: boolean;
  /** Checks the host that runs Pulumi, including the archives that it uploads for the members. */
  hostProblems: (etcdVersion: string) => Promise<SettingProblem[]>;
  /** Aborts if the ledger of client certificates refuses the change, or is expected but empty. */
  checkLedger: (isExpected: boolean) => Promise<unknown>;
  describeRun: (etcdVersion: string) => Promise<RunDescription>;
  /** Compares the state with the key record in the bucket. */
  catchUp: (stored: RecordedClusterState) => Promise<KeyRecordComparison>;
}

interface PreflightResult extends ReturnType<typeof compareWithLastRun> {
  found: RecordedClusterState;
  etcdVersion: string;
  description: RunDescription;
  keyRecord: KeyRecordComparison;
}

/**
 * Refuses forbidden changes, starting in the preview. The engine creates resources while the
 * program is still running, so every AWS resource must wait for `allowed`.
 */
export class ChangeGuard {
  /** Resolves once the requested change has passed the safety check; rejects otherwise. */
  readonly allowed: pulumi.Output<ApprovedDeployment>;

  private readonly resolveAllowed: (answer: pulumi.Output<ApprovedDeployment>) => void;
  private readonly aws: AwsInventory;
  private readonly parent: pulumi.Resource;

  /** @param recordBegunRun stores an approval, which nothing may see before that */
  constructor(
    parent: pulumi.Resource,
    recordBegunRun: (approved: ChangeGuard["allowed"]) => ChangeGuard["allowed"],
  ) {
    this.parent = parent;
    this.aws = new AwsInventory(parent);
    const [approved, resolveApproved] = pulumi.deferredOutput<ApprovedDeployment>();
    this.resolveAllowed = resolveApproved;
    this.allowed = recordBegunRun(approved);
  }

  /**
   * Starts the safety check, which compares the config with the existing cluster. The components
   * must not register outputs before `allowed` resolves.
   */
  startCheck(
    requested: pulumi.Output<RequestedSettings>,
    recorded: Promise<RecordedClusterState>,
    preflight: PreflightInputs,
  ): void {
    const first = this.runPreflight(recorded, preflight);
    const { tagNames, ownZone, operators } = preflight;
    const all = withholdUntil(
      first.then(({ found }) => requireKnownSettings(found, requested)),
      requested,
    );
    this.resolveAllowed(
      all.apply(async (request) => {
        const { shape: wanted, settings } = request;
        const { found, etcdVersion, description, begunChanges, keyRecord } = await first;
        const isNew = found.memberNames.length === 0;
        const { rebootsByDefault = isNew, metricsFollowMonitoring = isNew } = found.shape;
        const shape: GuardedClusterSettings = {
          ...wanted,
          etcdVersion,
          ...(rebootsByDefault && { rebootsByDefault }),
          ...(metricsFollowMonitoring && { metricsFollowMonitoring }),
        };
        const defaultTags = await this.aws.defaultTags();
        const isNewZone = ownZone && isNew;
        abortOnProblems([
          ...checkProviderDefaultTags(defaultTags, tagNames),
          ...(isNewZone ? checkHostedZoneTagLimit(Object.keys(defaultTags)) : []),
        ]);
        const keys = keySettingsSchema.parse(shape);
        abortOnProblems([
          ...checkUnfinishedKeys(found, keys),
          ...checkOperatorGrants(found.operatorGrants, operators),
        ]);
        const allowed = {
          defaultTags,
          shape,
          lastCompletedMemberNames: found.memberNames,
          run: found.run + 1,
          attempt: found.attempt,
          completedRun: found.completedRun,
          begunKeys: appendKeys(found.unfinishedKeys, keys),
          begunChanges,
          description,
          isKeyRecordUnreadable: keyRecord.verdict === "unreadable",
          operatorGrants: updateOperatorGrants(found.operatorGrants, Object.values(operators)),
          previousMembers: [...found.members],
        };
        const accountId = await this.aws.accountId();
        if (accountId === undefined) {
          await this.announceRun(await first, []);
          return {
            ...allowed,
            places: planZonePlacement(found, settings),
            removals: planMemberRemovals(found.removedMembers ?? {}, [], shape.size),
            accountId: "",
            ...noApprovedVolumes,
          };
        }
        const existing = await this.dropMembersIfNeverFormed(found, settings, accountId);
        const places = planZonePlacement(existing, settings);
        abortOnProblems([
          ...claimClusterName(settings, accountId),
          ...checkClusterTransition(found.shape, shape),
          ...checkLateProtection({ ...found, ...existing }, description, shape.size),
          ...checkImmutableSettings(
            getExistingImmutableValues(existing),
            getConfiguredImmutableValues(settings),
          ),
          ...checkMemberPlacement(existing, places, settings),
          ...(await this.checkOfferings(
            listPlannedLaunches(found.shape, found.memberNames, shape, places),
            settings,
            found,
          )),
        ]);
        if (found.members.length === 0) {
          abortOnProblems(await this.checkForEarlierCluster(settings, accountId, found));
        }
        await preflight.checkLedger(found.hasLedger);
        const volumes = await approveMemberVolumes({
          inventory: this.aws,
          requested: request,
          accountId,
          members: existing.members,
          lastCompletedVolumes: found.volumes,
        });
        const warnings = listEtcdVersionWarnings(shape, preflight.hasAccessControl);
        await this.announceRun(await first, warnings);
        const previousMembers = [...existing.members];
        const bucket = buildPhysicalNames(settings.clusterName, settings.region).bucket(accountId);
        const removals = await findMemberRemovals(
          this.aws,
          bucket,
          { ...found, ...existing },
          shape.size,
        );
        return { ...allowed, ...volumes, previousMembers, removals, places, accountId };
      }),
    );
  }

  /** Looks up the newest Debian AMI for an architecture, after the safety check has passed. */
  newestImage(architecture: CpuArchitecture): pulumi.Output<string> {
    return this.allowed.apply(() => this.aws.newestImage(architecture));
  }

  /**
   * Returns the configured AMI id. Refuses an AMI whose architecture does not match the instance
   * type.
   */
  image(amiId: pulumi.Input<string>, instanceType: string): pulumi.Output<string> {
    return pulumi.output(amiId).apply(async (id) => {
      abortOnProblems(
        checkImageArchitecture(id, await this.aws.getImageArchitecture(id), instanceType),
      );
      return id;
    });
  }

  /** Call this only once the run is approved: a refused run prints nothing but its refusal. */
  private async announceRun(
    { message, keyRecord }: PreflightResult,
    warnings: readonly string[],
  ): Promise<void> {
    for (const warning of [keyRecord.warning ?? [], warnings].flat())
      await pulumi.log.warn(warning);
    if (message !== undefined) await pulumi.log.info(message, this.parent);
  }

  /** Loads the previous state and runs the checks that do not depend on unknown outputs. */
  private async runPreflight(
    recorded: Promise<RecordedClusterState>,
    {
      region,
      etcdVersion: requested,
      defaultVersion,
      ownProvider,
      hostProblems,
      bootScript,
      describeRun,
      catchUp,
    }: PreflightInputs,
  ): Promise<PreflightResult> {
    const [state, script] = await Promise.all([recorded, bootScript]);
    const { problems, warnings } = checkBootScript(script, state);
    abortOnProblems(problems);
    for (const warning of warnings) await pulumi.log.warn(warning);
    if (ownProvider) {
      abortOnProblems(checkProviderRegion(region, await this.aws.region()));
    }
    const { vpcId } = state.network;
    // Look up the CIDR if an older release or an interrupted run did not record it.
    const vpcCidr = state.vpcCidr ?? (vpcId && (await this.aws.vpcCidr(vpcId)));
    const found = { ...state, vpcCidr };
    const etcdVersion = resolveEtcdVersion(requested, found.shape, defaultVersion);
    abortOnProblems(await hostProblems(etcdVersion));
    const description = keepRecordedNetwork(await describeRun(etcdVersion), state.lastCompleted);
    const keyRecord = await catchUp(found);
    const comparison = compareWithLastRun(found, description, keyRecord.verdict === "behind");
    return { ...comparison, found: keyRecord.state, keyRecord, etcdVersion, description };
  }

  /**
   * Forgets the recorded members if the cluster never formed, so that the resources of a failed
   * first `up` can be recreated elsewhere. A missing cluster record proves that; it is read only
   * when the answer matters.
   */
  private async dropMembersIfNeverFormed(
    existing: ExistingCluster,
    requested: PlacementSettings,
    accountId: string,
  ): Promise<ExistingCluster> {
    const before = getExistingImmutableValues(existing);
    if (
      checkImmutableSettings(before, getConfiguredImmutableValues(requested)).length === 0 &&
      existing.members.every(({ zone }) => requested.zones.includes(zone))
    ) {
      return existing;
    }
    const names = buildPhysicalNames(before.clusterName ?? "", before.region ?? "");
    // The bucket may be in another region or account. If it cannot be read, assume the cluster
    // exists.
    const formed = await this.aws.hasClusterRecord(names.bucket(accountId)).catch(() => true);
    return formed ? existing : { ...existing, members: [] };
  }

  /**
   * On a first deployment, checks for volumes or a record left by an earlier cluster of the same
   * name.
   */
  private async checkForEarlierCluster(
    { clusterName, region }: PlacementSettings,
    accountId: string,
    { run, network }: RecordedClusterState,
  ): Promise<SettingProblem[]> {
    if (run > 0 || network.vpcId !== undefined) {
      return [];
    }
    const bucket = buildPhysicalNames(clusterName, region).bucket(accountId);
    return checkClusterNameUnused(clusterName, region, accountId, {
      volumes: await this.aws.listTaggedVolumes(clusterName),
      inUse: await this.aws.listTaggedVolumes(clusterName, { inUse: true }),
      bucket: (await this.aws.hasClusterRecord(bucket).catch(() => false)) ? bucket : undefined,
    });
  }

  /**
   * Reports zones that the account lacks or, if all exist, instance types not offered in their
   * zones.
   */
  private async checkOfferings(
    wanted: readonly PlannedInstanceLaunch[],
    settings: PlacementSettings,
    { network }: RecordedClusterState,
  ): Promise<SettingProblem[]> {
    const fresh = settings.zones.filter((zone) => !(zone in network.privateSubnetIds));
    const zones =
      fresh.length === 0 ? [] : checkZonesAvailable(settings, fresh, await this.aws.zones());
    return zones.length > 0 || wanted.length === 0
      ? zones
      : checkInstanceTypesOffered(
          wanted,
          await this.aws.listOfferings(wanted.map(({ type }) => type)),
        );
  }
}

/** Pulumi skips every check of an unknown value, but would still delete what a change removes. */
async function requireKnownSettings(
  { members }: RecordedClusterState,
  requested: pulumi.Output<RequestedSettings>,
): Promise<void> {
  if (pulumi.runtime.isDryRun() || members.length === 0) return;
  if ((await resolveIfKnown(requested)) !== undefined) return;
  abortProgram(
    "The cluster's network or KMS key comes from a resource that has failed or was left out, so this run cannot be checked, and stops.\n" +
      "    Remedy: mend any other error of this run, then run `pulumi up` without --target or --exclude.",
  );
}
