/** Creates the members, and updates them one at a time. */

import * as command from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";

import {
  formatRolloutCommand,
  formatResizeCommand,
  remoteCommandTimeouts,
  formatVerifyCommand,
  formatSshWaitCommand,
} from "../plan/machine/remoteCommands.ts";
import { listInitialMembers, type InitialClusterMember } from "../plan/machine/initialMembers.ts";
import { parseMemberHealth, type MemberHealth } from "../plan/machine/health.ts";
import { listMemberNames, type MemberSummary } from "../plan/network/layout.ts";
import { buildJumpHostConnection, buildMemberConnection, type SshAccess } from "./sshAccess.ts";
import { warnBeforeAttempt } from "./sshNeed.ts";
import { readMachineScript } from "../artifacts/machineFiles.ts";
import { updateBastionLogins, updateMemberLogins } from "./logins.ts";
import { MemberIdentity, type SharedMemberArgs } from "./memberIdentity.ts";
import { MemberMachine } from "./memberMachine.ts";
import type { SharedMachineArgs } from "./memberMachineArgs.ts";
import type { NetworkResources } from "./network.ts";
import { backUpAfterRemoval } from "./removalBackup.ts";
import { waitForResources, waitForSuccess } from "../engine/order.ts";
import { buildPhysicalNames } from "../contract/names/names.ts";
import { requireResizeBeforeDeletion } from "../guards/leavingMembers.ts";
import { refuseAddressChanges, refuseVolumeReplacements } from "../guards/replacements.ts";
import { LaunchGuard } from "../guards/launches.ts";
import { ownerTagKeys } from "../contract/names/tags.ts";

export interface ClusterMembersArgs {
  foundation: SharedMemberArgs;
  machines: SharedMachineArgs;
  network: NetworkResources;
  ssh: SshAccess;
}

/** Resource options for the members: their parent, and the safety checks that they wait for. */
export interface ClusterMembersOptions {
  readonly parent: pulumi.Resource;
  readonly dependsOn: pulumi.Output<pulumi.Resource[]>;
}

/**
 * The members, their machines, and the remote commands that take each member to its desired state,
 * in this order:
 *
 * 1. every member's identity: address, volume, role, certificates;
 * 2. every member's machine;
 * 3. `reach`, on the machine that runs Pulumi, waits until the bastion answers. Then, for all
 *    members at once, `wait` (on the bastion, or
 * without one on the machine that runs Pulumi) waits for the member's sshd, and `repair` applies
 * the desired state where etcd is down;
 * 4. one member after another: `converge` updates it, and may replace its machine; `back` (on the
 *    bastion) waits for the sshd of the
 * machine that is there afterwards; `bootstrap` waits until the next member may change;
 * 5. `resize` adds and removes members. It runs on m1, which is never removed, after m1's
 *    `bootstrap` and before the next member's turn;
 * 6. `verify`, for all members at once;
 * 7. `shrunk` takes a backup on m1 after members have left.
 *
 * `logins` runs on the bastion after `reach`, and on each member after its `bootstrap`.
 *
 * After a run that did not finish, every command runs again. Pulumi's state then still has the old
 * commands of some members. If the change were undone, Pulumi would find nothing to do for them,
 * and they would stay half updated, or keep voting after their machines are deleted.
 *
 * If a command fails, the members after it do not change. No command waits for the machine of a
 * later one: all machines exist, and form the cluster by themselves, before the first turn. New
 * members' machines boot and wait until `resize` adds them. Resources of removed members are
 * deleted at the end of the same run, and only if everything before has succeeded.
 */
export class ClusterMembers {
  /** The members' identities, m1 first. */
  readonly identities: readonly MemberIdentity[];
  /** The members' summaries, available as soon as each member has a volume and an address. */
  readonly placements: pulumi.Output<MemberSummary[]>;
  /** The members' summaries, available only once their auto scaling groups exist. */
  readonly members: pulumi.Output<MemberSummary[]>;
  /** The S3 objects of all members' desired states and pointers. */
  readonly documents: readonly pulumi.Resource[];
  /** The commands after which the cluster has the configured members, each in its desired state. */
  readonly inService: readonly pulumi.Resource[];
  /** The `verify` commands of all members, for use in `dependsOn`. */
  readonly verified: readonly pulumi.Resource[];
  /** The results of `verify`; they resolve only after every member was verified. */
  readonly health: pulumi.Output<MemberHealth[]>;

  private readonly namePrefix: string;
  private readonly region: string;
  private readonly quotaGiB: number;
  /** A trigger of every command, which changes after a run that did not finish. */
  private readonly attempt: pulumi.Output<number>;
  private readonly parent: pulumi.Resource;

  constructor(name: string, args: ClusterMembersArgs, resourceOptions: ClusterMembersOptions) {
    this.parent = resourceOptions.parent;
    this.namePrefix = name;
    const { allowed, options } = args.foundation;
    this.region = options.region;
    this.quotaGiB = options.backendQuotaGiB;
    this.identities = listMemberNames(options.size).map((member) => {
      const zone = allowed.apply(({ places }) => places.zoneOf[member] ?? "");
      const subnetId = args.network.getSubnetId(zone, "privateSubnetId");
      return new MemberIdentity(
        `${name}-${member}`,
        { ...args.foundation, member, zone, subnetId },
        resourceOptions,
      );
    });
    const names = buildPhysicalNames(options.clusterName, options.region);
    // Check volumes and addresses first: every desired state, and the placement recorded for the
    // next run, waits for this.
    const present = pulumi
      .all([pulumi.unsecret(allowed), pulumi.all(this.identities.map(getMemberPlacement))])
      .apply(([before, members]) => {
        refuseVolumeReplacements(before, members);
        refuseAddressChanges(before.previousMembers, members);
        return members;
      });
    const homes = pulumi.all(
      this.identities.map((identity) => summarizeMember(identity, names.group(identity.member))),
    );
    this.placements = pulumi.all([homes, present]).apply(([checked]) => checked);
    const first = this.recordInitialMembers(present);
    const machines = this.identities.map((identity) => ({
      identity,
      machine: new MemberMachine(
        `${name}-${identity.member}`,
        {
          ...args.machines,
          identity,
          initialMembers: pulumi
            .all([getMemberPlacement(identity), first])
            .apply(([own, remembered]) => listInitialMembers(own, remembered)),
        },
        resourceOptions,
      ),
    }));
    this.documents = machines.flatMap(({ machine }) => machine.documents);
    this.attempt = warnBeforeAttempt(args.machines, machines, this.parent);
    const { attempt } = this;
    const configs = machines.map(({ machine }) => machine.configSha256);
    const reach = this.createReachCommand(args, [attempt, ...configs]);
    const logins = { parent: this.parent, operators: options.operators, attempt };
    const { jumpHost, bastionId } = args.ssh;
    if (jumpHost !== undefined && bastionId !== undefined) {
      const target = { ...logins, connection: buildJumpHostConnection(jumpHost), earlier: reach };
      const addresses = this.identities.map(({ address }) => address);
      updateBastionLogins(`${name}-bastion`, target, bastionId, addresses);
    }
    const repairs = machines.map(({ identity, machine }) => {
      const wait = this.createWaitCommand("wait", identity, machine, args.ssh, [machine, ...reach]);
      return this.createRolloutCommand("repair", identity, machine, args.ssh, [wait]);
    });
    const launches = new LaunchGuard(this.parent, this.region);
    const bootstraps: command.remote.Command[] = [];
    const resizes: command.remote.Command[] = [];
    for (const { identity, machine } of machines) {
      // Wait for all repairs, because a member refuses to update while another is down, and for
      // the previous member, because members update one at a time.
      const earlier = [...repairs, ...resizes, ...bootstraps.slice(-1)];
      const check = guardLaunch(launches, identity, machine, args);
      const turn = this.createRolloutCommand(
        "converge",
        identity,
        machine,
        args.ssh,
        earlier,
        check,
      );
      const back = this.createWaitCommand("back", identity, machine, args.ssh, [turn]);
      const bootstrap = this.createRolloutCommand("bootstrap", identity, machine, args.ssh, [back]);
      bootstraps.push(bootstrap);
      updateMemberLogins(`${name}-${identity.member}`, {
        ...logins,
        connection: buildMemberConnection(identity, args.ssh),
        earlier: [bootstrap, ...machine.documents],
      });
      if (resizes.length === 0) {
        resizes.push(this.createResizeCommand(identity, present, args, [...repairs, bootstrap]));
      }
    }
    this.inService = [...resizes, ...bootstraps];
    this.members = pulumi.all(
      machines.map(({ identity, machine }) => summarizeMember(identity, machine.groupName)),
    );
    const verified = this.identities.map((identity) => ({
      member: identity.member,
      run: this.createVerifyCommand(identity, configs, args.ssh, this.inService),
    }));
    this.verified = verified.map(({ run }) => run);
    const [m1] = this.identities;
    if (m1 !== undefined) {
      const connection = buildMemberConnection(m1, args.ssh);
      backUpAfterRemoval(name, { allowed, connection, earlier: this.verified }, this.parent);
    }
    this.health = pulumi.all(
      verified.map(({ member, run }) =>
        run.stdout.apply((stdout) => parseMemberHealth(member, stdout)),
      ),
    );
  }

  /**
   * Stores the members that bootstrapped the cluster in the stack's state. Every desired state
   * lists them; if the list followed the cluster's size, a resize would needlessly change every
   * desired state.
   */
  private recordInitialMembers(
    present: pulumi.Output<InitialClusterMember[]>,
  ): pulumi.Output<InitialClusterMember[]> {
    const stash = new pulumi.Stash(
      `${this.namePrefix}-first-members`,
      { input: present },
      { parent: this.parent, ignoreChanges: ["input"] },
    );
    return stash.output as pulumi.Output<InitialClusterMember[]>;
  }

  /**
   * Checks that the bastion is reachable before any remote command runs, so that a blocked address
   * or a missing bastion is reported once and early.
   */
  private createReachCommand(
    { ssh, foundation, machines }: ClusterMembersArgs,
    triggers: pulumi.Input<string | number>[],
  ): command.local.Command[] {
    const { jumpHost, bastionId } = ssh;
    if (jumpHost === undefined) {
      return [];
    }
    return [
      new command.local.Command(
        `${this.namePrefix}-reach`,
        {
          interpreter: ["node", "--input-type=module"],
          create: "-",
          stdin: readMachineScript("reach.mjs"),
          environment: {
            ETCD_BASTION_HOST: jumpHost.host,
            ...(bastionId === undefined
              ? { ETCD_BASTION_PORT: String(jumpHost.port) }
              : { ETCD_BASTION_ID: bastionId }),
            ETCD_BASTION_REGION: this.region,
            ETCD_ADMIN_CIDRS: foundation.late.derive(["adminCidrs"], ({ adminCidrs }) =>
              adminCidrs.join(", "),
            ),
          },
          addPreviousOutputInEnv: false,
          triggers,
        },
        { parent: this.parent, dependsOn: waitForResources(machines.bootDependencies) },
      ),
    ];
  }

  private createWaitCommand(
    what: "wait" | "back",
    identity: MemberIdentity,
    machine: MemberMachine,
    ssh: SshAccess,
    earlier: pulumi.Resource[],
  ): pulumi.Resource {
    const name = `${this.namePrefix}-${identity.member}-${what}`;
    const options = { parent: this.parent, dependsOn: waitForSuccess(earlier) };
    const run = {
      create: pulumi
        .all([identity.address, identity.hostKey, machine.groupName])
        .apply(([address, hostKey, group]) =>
          formatSshWaitCommand({
            member: identity.member,
            address,
            hostKey,
            group,
            region: this.region,
            timeoutSeconds: remoteCommandTimeouts.waitSeconds,
          }),
        ),
      stdin: readMachineScript("wait.py"),
      addPreviousOutputInEnv: false,
      triggers: [machine.groupName, machine.configSha256, this.attempt],
    };
    return ssh.jumpHost === undefined
      ? new command.local.Command(name, run, options)
      : new command.remote.Command(
          name,
          { connection: buildJumpHostConnection(ssh.jumpHost), ...run },
          options,
        );
  }

  private createRolloutCommand(
    how: "repair" | "converge" | "bootstrap",
    identity: MemberIdentity,
    machine: MemberMachine,
    ssh: SshAccess,
    earlier: pulumi.Resource[],
    check?: () => Promise<void>,
  ): command.remote.Command {
    const dependsOn = waitForSuccess(earlier).then(async (failed) => {
      if (failed.length === 0) await check?.();
      return failed;
    });
    return new command.remote.Command(
      `${this.namePrefix}-${identity.member}-${how}`,
      {
        connection: buildMemberConnection(identity, ssh),
        create: machine.configSha256.apply((sha256) =>
          formatRolloutCommand(how, sha256, this.quotaGiB),
        ),
        addPreviousOutputInEnv: false,
        triggers: [machine.configSha256, this.attempt],
      },
      { parent: this.parent, dependsOn },
    );
  }

  private createResizeCommand(
    runner: MemberIdentity,
    members: pulumi.Output<InitialClusterMember[]>,
    { ssh, foundation }: ClusterMembersArgs,
    earlier: pulumi.Resource[],
  ): command.remote.Command {
    // A new member list changes the command text, so Pulumi runs the command again.
    const create = members.apply((list) =>
      formatResizeCommand(list, remoteCommandTimeouts.resizeSeconds),
    );
    const inputs = { create, triggers: [this.attempt] };
    const resize = new command.remote.Command(
      `${this.namePrefix}-resize`,
      { connection: buildMemberConnection(runner, ssh), ...inputs, addPreviousOutputInEnv: false },
      { parent: this.parent, dependsOn: waitForSuccess(earlier) },
    );
    requireResizeBeforeDeletion(foundation.allowed, resize, inputs);
    return resize;
  }

  private createVerifyCommand(
    identity: MemberIdentity,
    configs: pulumi.Output<string>[],
    ssh: SshAccess,
    earlier: readonly pulumi.Resource[],
  ): command.remote.Command {
    return new command.remote.Command(
      `${this.namePrefix}-${identity.member}-verify`,
      {
        connection: buildMemberConnection(identity, ssh),
        create: formatVerifyCommand(remoteCommandTimeouts.verifySeconds),
        addPreviousOutputInEnv: false,
        // A change to any member triggers the verification of all members.
        triggers: [...configs, this.attempt],
      },
      { parent: this.parent, dependsOn: waitForSuccess(earlier) },
    );
  }
}

/** Checks the member's image at once, and returns the check that precedes its turn. */
function guardLaunch(
  launches: LaunchGuard,
  { member }: MemberIdentity,
  { groupName, imageId }: MemberMachine,
  { machines: { options, kmsKeyArn: keyArn } }: ClusterMembersArgs,
): () => Promise<void> {
  imageId.apply((id) => launches.warnOfMissingImage(id));
  const { instanceType, clusterName } = options;
  const ownerTags: Record<string, string> = {
    [ownerTagKeys.cluster]: clusterName,
    [ownerTagKeys.member]: member,
  };
  const planned = pulumi.output({ member, groupName, imageId, instanceType, keyArn, ownerTags });
  return () => launches.requireSuccessor(planned);
}

function getMemberPlacement(identity: MemberIdentity): pulumi.Output<InitialClusterMember> {
  return pulumi
    .all([identity.address, identity.volumeId])
    .apply(([address, volumeId]) => ({ name: identity.member, address, volumeId }));
}

function summarizeMember(
  identity: MemberIdentity,
  group: pulumi.Input<string>,
): pulumi.Output<MemberSummary> {
  return pulumi
    .all([identity.zone, identity.address, identity.volumeId, group])
    .apply(([zone, address, volumeId, groupName]) => ({
      name: identity.member,
      zone,
      address,
      volumeId,
      groupName,
    }));
}
