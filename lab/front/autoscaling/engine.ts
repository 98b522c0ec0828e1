/** Launches and terminates the instances of auto scaling groups. */

import { randomUUID } from "node:crypto";
import { type EC2 } from "@aws-sdk/client-ec2";
import { errorMessage } from "../../host/errorMessage.ts";
import type { EmulatedAccountSettings } from "../account.ts";
import {
  computeLaunchBackoffMs,
  decideScalingActions,
  type Ec2InstanceState,
  type AutoScalingAction,
} from "./decide.ts";
import { addScalingActivity, type ScalingActivity, type ScalingGroup } from "./model.ts";
import { chooseLaunchPlacement, buildRunInstancesRequest } from "./launch.ts";

export interface ScalingEngineDependencies {
  readonly account: EmulatedAccountSettings;
  /** An EC2 client that goes through the lab's API, so that its calls are checked and logged. */
  readonly ec2: (region: string) => EC2;
  /** Saves the groups for debugging. They are never read back, since moto's state is not either. */
  readonly save: (groups: readonly ScalingGroup[]) => void;
  readonly log: (line: string) => void;
}

/** Holds the Auto Scaling groups, and keeps each at its desired capacity. */
export class AutoScalingEngine {
  private readonly deps: ScalingEngineDependencies;
  private readonly groups = new Map<string, ScalingGroup>();
  /** The groups that were deleted, newest first. AWS keeps their activities. */
  private readonly deleted: ScalingGroup[] = [];
  private running: Promise<void> | undefined;
  private needsAnotherRound = false;

  constructor(deps: ScalingEngineDependencies) {
    this.deps = deps;
  }

  list(region: string): readonly ScalingGroup[] {
    return [...this.groups.values()].filter((group) => group.region === region);
  }

  listDeleted(region: string): readonly ScalingGroup[] {
    return this.deleted.filter((group) => group.region === region);
  }

  find(region: string, name: string): ScalingGroup | undefined {
    return this.groups.get(`${region}/${name}`);
  }

  findByInstance(region: string, instanceId: string): ScalingGroup | undefined {
    return this.list(region).find((group) =>
      group.instances.some((instance) => instance.instanceId === instanceId),
    );
  }

  put(group: ScalingGroup): void {
    this.groups.set(`${group.region}/${group.name}`, group);
    this.save();
  }

  /** The earliest time (Unix milliseconds) at which a failed launch may be retried, if any. */
  nextLaunchRetryAt(): number | undefined {
    const due = [...this.groups.values()]
      .filter((group) => group.failedLaunches > 0 && !group.deleting)
      .map((group) => group.nextLaunchAt);
    return due.length === 0 ? undefined : Math.min(...due);
  }

  /** Reconciles every group. A call during a round queues one more round; rounds never overlap. */
  async tick(): Promise<void> {
    if (this.running !== undefined) {
      this.needsAnotherRound = true;
      return this.running;
    }
    this.running = this.reconcileAll();
    try {
      await this.running;
    } finally {
      this.running = undefined;
    }
  }

  private async reconcileAll(): Promise<void> {
    do {
      this.needsAnotherRound = false;
      for (const region of new Set([...this.groups.values()].map((group) => group.region))) {
        // Describe instances once for all groups; the next round sees this round's launches.
        const states = await this.readInstanceStates(region);
        for (const group of this.list(region)) await this.reconcileGroup(group, states);
      }
    } while (this.needsAnotherRound as boolean);
  }

  private async reconcileGroup(
    group: ScalingGroup,
    states: ReadonlyMap<string, Ec2InstanceState>,
  ): Promise<void> {
    try {
      for (const step of decideScalingActions(group, states, Date.now())) {
        await this.runAction(group.region, group.name, step);
      }
    } catch (error) {
      this.deps.log(`auto scaling group ${group.name}: ${String(error)}`);
    }
  }

  private async readInstanceStates(region: string): Promise<Map<string, Ec2InstanceState>> {
    const ids = this.list(region).flatMap((group) =>
      group.instances.map((instance) => instance.instanceId),
    );
    if (ids.length === 0) return new Map();
    const { Reservations = [] } = await this.deps
      .ec2(region)
      .describeInstances({ Filters: [{ Name: "instance-id", Values: ids }] });
    return new Map(
      Reservations.flatMap(({ Instances = [] }) => Instances).map((instance) => [
        instance.InstanceId ?? "",
        instance.State?.Name ?? "gone",
      ]),
    );
  }

  private async runAction(region: string, name: string, step: AutoScalingAction): Promise<void> {
    const group = this.find(region, name);
    if (group === undefined) return;
    switch (step.kind) {
      case "remove":
        this.deleted.unshift(group);
        this.groups.delete(`${region}/${name}`);
        this.save();
        return;
      case "forget":
        this.put({
          ...group,
          instances: group.instances.filter(({ instanceId }) => instanceId !== step.instanceId),
        });
        return;
      case "terminate":
        await this.terminate(group, step.instanceId, step.cause);
        return;
      case "launch":
        await this.launch(group, step.cause);
    }
  }

  /** Terminates an instance of a group, and records the scaling activity. */
  async terminate(
    group: ScalingGroup,
    instanceId: string,
    cause: string,
  ): Promise<ScalingActivity> {
    const zone = group.instances.find((one) => one.instanceId === instanceId)?.availabilityZone;
    const activity = startScalingActivity(`Terminating EC2 instance: ${instanceId}`, cause, {
      ...(zone !== undefined && { "Availability Zone": zone }),
    });
    this.deps.log(`auto scaling group ${group.name}: terminating ${instanceId}: ${cause}`);
    this.update(group, (current) =>
      addScalingActivity(
        {
          ...current,
          instances: current.instances.map((instance) =>
            instance.instanceId === instanceId
              ? { ...instance, lifecycleState: "Terminating" }
              : instance,
          ),
        },
        markActivitySuccessful(activity),
      ),
    );
    try {
      await this.deps.ec2(group.region).terminateInstances({ InstanceIds: [instanceId] });
    } catch (error) {
      if (!(error instanceof Error && error.name === "InvalidInstanceID.NotFound")) throw error;
    }
    return activity;
  }

  private async launch(group: ScalingGroup, cause: string): Promise<void> {
    const activity = startScalingActivity(
      "Launching a new EC2 instance",
      cause,
      chooseLaunchPlacement(group),
    );
    const { account } = this.deps;
    const isRolePropagating = group.activities.length < account.authenticationFailures;
    const isAccountNew = isRolePropagating || account.pendingVerification;
    try {
      if (isRolePropagating) throw new Error("Authentication Failure.");
      const ec2 = this.deps.ec2(group.region);
      const { launchTemplateId, version } = group.launchTemplate;
      const { LaunchTemplateVersions = [] } = await ec2.describeLaunchTemplateVersions({
        LaunchTemplateId: launchTemplateId,
        Versions: [version],
      });
      const template = LaunchTemplateVersions[0];
      if (template === undefined)
        throw new Error(`launch template ${launchTemplateId} has no version ${version}`);
      const { Instances = [] } = await ec2.runInstances(buildRunInstancesRequest(group, template));
      const instance = Instances[0];
      const instanceId = instance?.InstanceId ?? "";
      this.deps.log(`auto scaling group ${group.name}: launched ${instanceId}`);
      this.update(group, (current) =>
        addScalingActivity(
          {
            ...current,
            failedLaunches: 0,
            nextLaunchAt: 0,
            instances: [
              ...current.instances,
              {
                instanceId,
                instanceType: instance?.InstanceType ?? "",
                availabilityZone: instance?.Placement?.AvailabilityZone ?? "",
                launchTemplateVersion: String(template.VersionNumber ?? version),
                lifecycleState: "InService",
                healthStatus: "Healthy",
                launchedAt: new Date().toISOString(),
              },
            ],
          },
          markActivitySuccessful({
            ...activity,
            description: `Launching a new EC2 instance: ${instanceId}`,
          }),
        ),
      );
    } catch (error) {
      const message = `${errorMessage(error)} Launching EC2 instance failed.`;
      this.deps.log(`auto scaling group ${group.name}: ${message}`);
      this.update(group, (current) =>
        addScalingActivity(
          {
            ...current,
            failedLaunches: current.failedLaunches + 1,
            nextLaunchAt:
              Date.now() +
              (isAccountNew
                ? 1000 * account.newAccountRetrySeconds
                : computeLaunchBackoffMs(current.failedLaunches + 1)),
          },
          {
            ...markActivitySuccessful(activity),
            statusCode: "Failed",
            description: `${activity.description}.  Status Reason: ${message}`,
            statusMessage: message,
          },
        ),
      );
    }
  }

  private update(group: ScalingGroup, change: (current: ScalingGroup) => ScalingGroup): void {
    const current = this.find(group.region, group.name);
    if (current !== undefined) this.put(change(current));
  }

  private save(): void {
    this.deps.save([...this.groups.values()]);
  }
}

function startScalingActivity(
  description: string,
  cause: string,
  place: ScalingActivity["place"],
): ScalingActivity {
  const startTime = new Date().toISOString();
  return {
    activityId: randomUUID(),
    description,
    cause: `At ${startTime} ${cause}.`,
    startTime,
    place,
    statusCode: "InProgress",
  };
}

function markActivitySuccessful(activity: ScalingActivity): ScalingActivity {
  return { ...activity, statusCode: "Successful", endTime: new Date().toISOString() };
}
