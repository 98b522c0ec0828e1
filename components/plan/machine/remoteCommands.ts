/**
 * The commands that `pulumi up` runs on machines over SSH. They contain no secret, because Pulumi
 * prints a failed command in full. Each enforces its own timeout.
 */

import { etcdDataPasses, scaleTimeoutSeconds } from "../../contract/limits/dataTimeout.ts";
import {
  buildAgentArgv,
  type AgentCommandName,
  type AgentCommandOptions,
} from "../../contract/api/agentApi.ts";
import { agentBinaryPath } from "../../contract/names/machinePaths.ts";
import type { OperatorOptions } from "../../contract/access/operatorOptions.ts";
import { listOperatorAccounts } from "../../contract/access/operators.ts";
import { cloudInitSettings, cloudInitSettingsPath } from "../../contract/stored/cloudInit.ts";

/**
 * Formats a shell command that runs the agent. Options are not quoted, so they must be plain words.
 */
function formatAgentShellCommand<Name extends AgentCommandName>(
  name: Name,
  options: AgentCommandOptions<Name, string | number>,
): string {
  return ["sudo", "-n", agentBinaryPath, ...buildAgentArgv(name, options)].join(" ");
}

/**
 * The remote commands' timeouts are generous, because a machine may have to be relaunched first.
 */
export const remoteCommandTimeouts = {
  /** From creating the auto scaling group until the member's sshd presents the pinned host key. */
  waitSeconds: 600,
  /** For applying the desired state on a member whose etcd is down. */
  repairSeconds: 120,
  /** For one member's rolling update: waiting for the other members, a backup, and the restart. */
  convergeSeconds: 900,
  /** From a machine's sshd answering until its member is part of a cluster with quorum. */
  bootstrapSeconds: 600,
  /** For adding or removing members one at a time, each with a full copy of the data. */
  resizeSeconds: 1800,
  /** For one round of a member's health checks. */
  verifySeconds: 90,
} as const;

/** Passes over the data: beside etcd's start, a backup takes six and a rejoin's copy three. */
const rolloutDataPasses = {
  repair: 0,
  converge: 6 + etcdDataPasses.start,
  bootstrap: 3 + etcdDataPasses.start,
} as const;

/** The member whose sshd to wait for. Values that contain shell syntax are refused. */
export interface SshWaitTarget {
  readonly member: string;
  readonly address: string;
  /** The member's public SSH host key, `ssh-ed25519 AAAA…`. */
  readonly hostKey: string;
  /** Name of the auto scaling group that launches the member's machines. */
  readonly group: string;
  readonly region: string;
  readonly timeoutSeconds: number;
}

/**
 * Formats the bastion's command that waits until a member's sshd presents the pinned host key. It
 * reads scripts/machine/wait.py from standard input.
 */
export function formatSshWaitCommand(wait: SshWaitTarget): string {
  const { member, address, group, region, timeoutSeconds } = wait;
  const key = wait.hostKey.trim().split(/\s+/).slice(0, 2).join(" ");
  if (
    !/^m\d+$/.test(member) ||
    !/^[\d.]+$/.test(address) ||
    !/^ssh-ed25519 [A-Za-z0-9+/=]+$/.test(key) ||
    !/^[a-z0-9-]+ [a-z0-9-]+$/.test(`${group} ${region}`) ||
    !Number.isSafeInteger(timeoutSeconds)
  ) {
    throw new Error(`cannot wait for ${member} at ${address}: invalid characters`);
  }
  // The arguments are unquoted, because without a bastion the command runs on the operator's
  // machine, where Windows' cmd would pass quotes on.
  return `python3 - ${member} ${address} ${key} ${group} ${region} ${timeoutSeconds}`;
}

/**
 * Formats the command that brings a member to the desired state with this hash. `repair` acts only
 * if etcd is down. `converge` waits for the member's turn, and may replace the machine. `bootstrap`
 * waits until the next member may be changed.
 */
export function formatRolloutCommand(
  how: "repair" | "converge" | "bootstrap",
  configSha256: string,
  quotaGiB: number,
): string {
  return formatAgentShellCommand(how, {
    config: configSha256,
    "timeout-seconds": scaleTimeoutSeconds(
      remoteCommandTimeouts[`${how}Seconds`],
      quotaGiB * 2 ** 30,
      rolloutDataPasses[how],
    ),
  });
}

export function formatVerifyCommand(timeoutSeconds: number): string {
  return formatAgentShellCommand("verify", { "timeout-seconds": timeoutSeconds });
}

/** Formats the command that takes a backup, and fails unless the backup has passed its check. */
export function formatBackupCommand(): string {
  return formatAgentShellCommand("backup", { reason: "shrunk" });
}

export function formatMemberLoginsCommand(): string {
  return formatAgentShellCommand("logins", {});
}

/**
 * Formats the bastion's command that updates the operators' accounts. It reads
 * scripts/machine/logins.py from standard input.
 */
export function formatBastionLoginsCommand(
  operators: Readonly<Record<string, OperatorOptions>>,
  memberAddresses: readonly string[],
): string {
  const document = { operators: listOperatorAccounts(operators), members: memberAddresses };
  return `sudo -n python3 - '${JSON.stringify(document).replaceAll("'", "\\u0027")}'`;
}

/** Formats the command that lets the bastion reboot without the metadata service. */
export function formatCloudInitCommand(): string {
  const print = `printf ${JSON.stringify(cloudInitSettings)}`;
  const steps = [
    // A repeated run writes nothing, so that it passes on a full disk.
    `${print} | cmp -s - $0 && exit`,
    `${print} > $0.new`,
    "sync $0.new",
    "mv $0.new $0",
    "sync $(dirname $0)",
  ];
  return `sudo -n sh -ec '${steps.join("; ")}' ${cloudInitSettingsPath}`;
}

/** A member that the cluster should have after a resize. */
export interface ResizeTargetMember {
  readonly name: string;
  readonly address: string;
  readonly volumeId: string;
}

/**
 * Formats the command that adds and removes members until the cluster has exactly `members`. It
 * must run on a member that stays.
 */
export function formatResizeCommand(
  members: readonly ResizeTargetMember[],
  timeoutSeconds: number,
): string {
  const texts = members.map(({ name, address, volumeId }) => `${name}=${address}=${volumeId}`);
  const invalid = texts.find((text) => !/^m\d+=[\d.]+=vol-[0-9a-f]+$/.test(text));
  if (invalid !== undefined) {
    throw new Error(`cannot resize to ${invalid}: invalid characters`);
  }
  return formatAgentShellCommand("resize", {
    members: texts.join(","),
    "timeout-seconds": timeoutSeconds,
  });
}
