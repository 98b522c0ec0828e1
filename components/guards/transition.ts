/** Compares the configuration with the existing cluster, and refuses forbidden changes. */

import * as pulumi from "@pulumi/pulumi";
import { z } from "zod";

import type { RequestedSettings } from "./requestedSettings.ts";
import { AwsInventory } from "./inventory.ts";
import { readPreviousOutputs, RunStateStore } from "../engine/lastRun.ts";
import type { CpuArchitecture } from "../plan/machine/artifacts.ts";
import { checkImmutableSettings } from "../plan/changes/immutableSettings.ts";
import { checkProviderDefaultTags } from "../plan/settings/defaultTags.ts";
import { checkClusterNameUnused } from "../plan/changes/earlierCluster.ts";
import type { FlatSettings } from "../plan/settings/flatten.ts";
import type { SettingProblem } from "../contract/problems.ts";
import type { MemberSummary, ZonePlacement } from "../plan/network/layout.ts";
import { buildPhysicalNames } from "../contract/names.ts";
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
  previousMemberOutputsSchema,
  previousNetworkOutputsSchema,
  getExistingImmutableValues,
  type ExistingCluster,
  type PlacementSettings,
} from "../plan/changes/placement.ts";
import {
  resolveEtcdVersion,
  listEtcdVersionWarnings,
  previousRunSettingsSchema,
  checkClusterTransition,
  type GuardedClusterSettings,
} from "../plan/changes/transition.ts";
import { approveMemberVolumes, noApprovedVolumes, type ApprovedVolumes } from "./memberVolumes.ts";
import { checkHostedZoneTagLimit } from "../plan/settings/zoneTags.ts";
import { checkProviderRegion } from "./providerRegion.ts";
import { abortOnProblems } from "../engine/refusal.ts";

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
  /** Sequence number of this `pulumi up`, starting at 1. */
  run: number;
  /** Changes only after an interrupted run, so that the remote commands it triggers run again. */
  attempt: number;
}

/** Run counters stored in the state. Versions up to 0.1 stored none. */
const runCountersSchema = z.object({ run: z.number().optional(), attempt: z.number().optional() });

/** What earlier runs stored about the cluster in the stack's state. */
interface RecordedClusterState extends ExistingCluster {
  /**
   * Settings of the last completed run. The etcd version may also come from an interrupted run that
   * has already created members.
   */
  readonly shape: z.output<typeof previousRunSettingsSchema>;
  /** Names of the members at the end of the last completed run. */
  readonly memberNames: string[];
  /** Volume ids by member name at the end of the last completed run. */
  readonly volumes: Readonly<Record<string, string>>;
  /** Sequence number of the last run that started; 0 before the first. */
  readonly run: number;
  /** The attempt number that the current run will use. */
  readonly attempt: number;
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
  /** Whether the cluster creates its hosted zone. */
  ownZone: boolean;
  /** Whether the component has an explicit AWS provider, whose region must be looked up. */
  ownProvider: boolean;
  /** Checks the host that runs Pulumi, including the archives that it uploads for the members. */
  hostProblems: (etcdVersion: string) => Promise<SettingProblem[]>;
}

/** Where the safety check reads the previous run's outputs. */
export interface PreviousOutputSources {
  cluster: pulumi.ComponentResource;
  /** The `Network` component's outputs from the previous run. */
  network: Promise<object>;
}

/**
 * Records the cluster's layout in the state and refuses forbidden changes, starting in the preview.
 * The engine creates resources while the program is still running, so every AWS resource must wait
 * for `allowed`.
 */
export class ChangeGuard {
  /** Resolves once the requested change has passed the safety check; rejects otherwise. */
  readonly allowed: pulumi.Output<ApprovedDeployment>;

  private readonly resolveAllowed: (answer: pulumi.Output<ApprovedDeployment>) => void;
  private readonly aws: AwsInventory;
  /**
   * Records that a run has started, and with which members. Members that the run removes may still
   * exist until it completes.
   */
  private readonly begun: RunStateStore;
  /**
   * Records each member's zone, address and volume as soon as they exist. This is the innermost of
   * the three records, so its children keep all three from being deleted first.
   */
  readonly places: RunStateStore;
  /** Logical name of the innermost record. Its children's names must start with this name. */
  readonly innermost: string;
  /**
   * Records the result of the last completed run, which stays the baseline after an interrupted
   * run.
   */
  private readonly complete: RunStateStore;

  constructor(name: string, parent: pulumi.Resource) {
    this.aws = new AwsInventory(parent);
    this.complete = new RunStateStore("Transition", `${name}-transition`, { parent });
    // Prefix each child's name with its parent's: only then do aliases carry over when the
    // cluster component is renamed.
    this.begun = new RunStateStore("Begun", `${name}-transition-begun`, { parent: this.complete });
    this.innermost = `${name}-transition-begun-places`;
    this.places = new RunStateStore("Places", this.innermost, { parent: this.begun });
    [this.allowed, this.resolveAllowed] = pulumi.deferredOutput<ApprovedDeployment>();
    // Register a pending value right away: the SDK registers nothing for a component that has no
    // outputs at construction.
    this.begun.saveForNextRun(
      this.allowed.apply(({ run, attempt, previousMembers, shape: { etcdVersion } }) => ({
        run,
        attempt,
        etcdVersion,
        members: previousMembers,
      })),
    );
  }

  /**
   * Starts the safety check, which compares the config with the existing cluster. The components
   * must not register outputs before `allowed` resolves.
   */
  startCheck(
    requested: pulumi.Output<RequestedSettings>,
    from: PreviousOutputSources,
    preflight: PreflightInputs,
  ): void {
    const first = this.runPreflight(from, preflight);
    const { tagNames, ownZone } = preflight;
    const all = pulumi.output(first.then(() => undefined)).apply(() => requested);
    this.resolveAllowed(
      all.apply(async (request) => {
        const { shape: wanted, settings } = request;
        const { found, etcdVersion } = await first;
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
        const allowed = {
          defaultTags,
          shape,
          lastCompletedMemberNames: found.memberNames,
          run: found.run + 1,
          attempt: found.attempt,
          previousMembers: [...found.members],
        };
        const accountId = await this.aws.accountId();
        if (accountId === undefined) {
          return {
            ...allowed,
            places: planZonePlacement(found, settings),
            accountId: "",
            ...noApprovedVolumes,
          };
        }
        const existing = await this.dropMembersIfNeverFormed(found, settings, accountId);
        const places = planZonePlacement(existing, settings);
        abortOnProblems([
          ...checkClusterTransition(found.shape, shape),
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
        const volumes = await approveMemberVolumes({
          inventory: this.aws,
          requested: request,
          accountId,
          members: existing.members,
          lastCompletedVolumes: found.volumes,
        });
        for (const warning of listEtcdVersionWarnings(etcdVersion)) await pulumi.log.warn(warning);
        const previousMembers = [...existing.members];
        return { ...allowed, ...volumes, previousMembers, places, accountId };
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

  /** Loads the previous state and runs the checks that do not depend on unknown outputs. */
  private async runPreflight(
    from: PreviousOutputSources,
    { region, etcdVersion: requested, defaultVersion, ownProvider, hostProblems }: PreflightInputs,
  ): Promise<{ found: RecordedClusterState; etcdVersion: string }> {
    if (ownProvider) {
      abortOnProblems(checkProviderRegion(region, await this.aws.region()));
    }
    const found = await this.readRecordedState(from);
    const etcdVersion = resolveEtcdVersion(requested, found.shape, defaultVersion);
    abortOnProblems(await hostProblems(etcdVersion));
    return { found, etcdVersion };
  }

  /**
   * Records the members' placement; call it once each has a volume and an address. Pass `network`
   * for a standalone network, whose own outputs do not wait for the safety check.
   */
  recordPlacement(members: pulumi.Output<MemberSummary[]>, network?: pulumi.Output<object>): void {
    this.places.saveForNextRun(
      pulumi.all([this.allowed, members]).apply(
        ([
          {
            shape: { vpcCidr, kmsKey, iamPath },
          },
          list,
        ]) => ({
          members: list,
          vpcCidr,
          kmsKey,
          ...(iamPath && { iamPath }),
          ...(network && { network }),
        }),
      ),
    );
  }

  /**
   * Records the completed run when `done` resolves, including the settings that `etcd-cluster
   * settings` shows. Call this last.
   */
  recordCompletedRun(
    members: pulumi.Output<MemberSummary[]>,
    done: pulumi.Output<unknown>,
    settings: FlatSettings,
  ): void {
    this.complete.saveForNextRun(
      pulumi.all([this.allowed, members, done]).apply(([{ shape, run }, list]) => ({
        ...shape,
        run,
        members: list,
        anyProcessor: true,
        settings: { ...settings, etcdVersion: shape.etcdVersion },
      })),
    );
  }

  private async readRecordedState({
    cluster,
    network,
  }: PreviousOutputSources): Promise<RecordedClusterState> {
    const [first, complete, begun, places, built] = await Promise.all([
      readPreviousOutputs(cluster),
      this.complete.readPrevious(),
      this.begun.readPrevious(),
      this.places.readPrevious(),
      network,
    ]);
    const parseMembers = (outputs: object) => previousMemberOutputsSchema.parse(outputs).members;
    const finished = [...parseMembers(first), ...parseMembers(complete)];
    const { run = 0, attempt = 0 } = runCountersSchema.parse(begun);
    const isFinished = run === runCountersSchema.parse(complete).run;
    const remembered = [
      ...finished,
      ...(isFinished ? [] : parseMembers(begun)),
      ...parseMembers(places),
    ];
    const members = new Map(remembered.map((member) => [member.name, member]));
    const {
      vpcCidr,
      kmsKey,
      iamPath = "/",
    } = previousRunSettingsSchema.parse({ ...complete, ...places });
    const there = previousNetworkOutputsSchema.parse("network" in places ? places.network : built);
    const shape = previousRunSettingsSchema.parse(complete);
    if (members.size > 0) {
      // Older releases did not record the etcd version, and 3.6.14 was their only default.
      shape.etcdVersion ??= previousRunSettingsSchema.parse(begun).etcdVersion ?? "3.6.14";
    }
    return {
      shape,
      memberNames: [...new Set(finished.map(({ name }) => name))],
      volumes: Object.fromEntries(finished.map(({ name, volumeId }) => [name, volumeId])),
      run,
      attempt: isFinished ? attempt : run + 1,
      members: [...members.values()],
      network: there,
      isOwnVpc: vpcCidr === undefined ? undefined : vpcCidr !== "",
      // Look up the CIDR if an older release or an interrupted run did not record it.
      vpcCidr: vpcCidr ?? (there.vpcId && (await this.aws.vpcCidr(there.vpcId))),
      kmsKeyArn: kmsKey ?? ("etcdVersion" in complete ? "" : undefined),
      iamPath,
    };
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
    return checkClusterNameUnused(clusterName, region, {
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
