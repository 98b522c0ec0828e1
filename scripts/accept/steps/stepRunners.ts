/** Implements the acceptance steps, except the last two, which are the clean-up. */

import { configChangesByStep, acceptanceEtcdVersions } from "../settings.ts";
import type { AcceptanceStepName } from "../stepList.ts";
import { runQuietAlarmsStep } from "./alarms.ts";
import { runBalancerStep } from "./balancer.ts";
import {
  listMemberStatuses,
  waitForHealthyMembers,
  type AcceptanceStepContext,
} from "./context.ts";
import { runBackupRestoreStep, runLeaderFreezeStep } from "./data.ts";
import { runAwsBehaviourProbes } from "./probes.ts";
import { runMachineLossStep, runRebootStep, runVolumeLossStep } from "./machines.ts";
import type { PulumiCommandResult } from "./stack.ts";

/** Runs a step; returns a caveat for the report if AWS was harder than the lab. */
type AcceptanceStepRunner = (context: AcceptanceStepContext) => Promise<string | undefined>;

const withoutCaveat =
  (step: (context: AcceptanceStepContext) => Promise<void>): AcceptanceStepRunner =>
  async (context) => {
    await step(context);
    return undefined;
  };

/** Returns a caveat for the report if a Pulumi command had to be retried. */
export function formatRetryCaveat({
  atOnce,
}: Pick<PulumiCommandResult, "atOnce">): string | undefined {
  return atOnce ? undefined : "not at the first attempt";
}

/** Changes settings, runs `pulumi up`, and waits until all members are healthy. */
async function applyConfigChange(
  { stack }: AcceptanceStepContext,
  name: keyof typeof configChangesByStep,
): Promise<string | undefined> {
  stack.set(configChangesByStep[name]);
  const applied = await stack.up();
  await waitForHealthyMembers(stack);
  return formatRetryCaveat(applied);
}

/** Runs `pulumi up`, and fails if it changes anything. */
async function expectNoOpUp({ stack }: AcceptanceStepContext): Promise<string | undefined> {
  const applied = await stack.up();
  if (applied.changed.length > 0)
    throw new Error(`pulumi up unexpectedly changed ${applied.changed.join(", ")}`);
  return formatRetryCaveat(applied);
}

const readCertificateSerial = ({ stack }: AcceptanceStepContext): Promise<string> =>
  stack.on("m1", "openssl", "x509", "-noout", "-serial", "-in", "/etc/etcd/pki/server.crt");

/** The version of the launch template from which m1's next machine would start. */
async function readTemplateVersion({
  groups,
  stack,
}: AcceptanceStepContext): Promise<string | undefined> {
  const { AutoScalingGroups = [] } = await groups.describeAutoScalingGroups({
    AutoScalingGroupNames: [`${stack.cluster}-m1`],
  });
  return AutoScalingGroups[0]?.LaunchTemplate?.Version;
}

export const acceptanceStepRunners: Readonly<
  Record<Exclude<AcceptanceStepName, "destroy" | "left">, AcceptanceStepRunner>
> = {
  up: async ({ stack, recordAnswer: answer }) => {
    const applied = await stack.up();
    answer("keyForGroups", "yes");
    return formatRetryCaveat(applied);
  },
  verify: withoutCaveat(({ stack }) => waitForHealthyMembers(stack)),
  alarms: runQuietAlarmsStep,
  again: expectNoOpUp,
  refresh: async (context) => {
    const refreshed = await context.stack.refresh();
    const changed = refreshed.changed.join(", ");
    context.recordAnswer("refreshed", changed || "none");
    // Drift that refresh finds fails the step only if the next `pulumi up` changes something.
    const caveat = await expectNoOpUp(context);
    return changed
      ? `differs from the program: ${changed}`
      : (caveat ?? formatRetryCaveat(refreshed));
  },
  doubts: withoutCaveat(runAwsBehaviourProbes),
  balancer: withoutCaveat(runBalancerStep),
  template: async (context) => {
    const before = await readTemplateVersion(context);
    const caveat = await applyConfigChange(context, "template");
    if ((await readTemplateVersion(context)) === before)
      throw new Error("m1's auto scaling group still has its old launch template");
    return caveat;
  },
  reboot: withoutCaveat(runRebootStep),
  machine: withoutCaveat(runMachineLossStep),
  volume: withoutCaveat(runVolumeLossStep),
  leader: withoutCaveat(runLeaderFreezeStep),
  restore: withoutCaveat(runBackupRestoreStep),
  grow: (context) => applyConfigChange(context, "grow"),
  version: async (context) => {
    const caveat = await applyConfigChange(context, "version");
    const others = (await listMemberStatuses(context.stack)).filter(
      ({ version }) => version !== acceptanceEtcdVersions.next,
    );
    if (others.length === 0) return caveat;
    throw new Error(
      others.map(({ name, version }) => `${name} runs ${version ?? "nothing"}`).join(),
    );
  },
  certificates: async (context) => {
    const before = await readCertificateSerial(context);
    const caveat = await applyConfigChange(context, "certificates");
    if ((await readCertificateSerial(context)) === before)
      throw new Error("m1 still has its old certificate");
    return caveat;
  },
};
