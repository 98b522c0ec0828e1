/** What the running command works on. A process runs one command, which `runCommand` sets up. */

import { z } from "zod";
import type { ClusterStackOutputs } from "./outputsSchema.ts";

/** The values of the options that select a cluster. */
export interface ClusterSelection {
  /** The folder of the Pulumi program; the current one by default. */
  readonly cwd?: string | undefined;
  /** The stack's name; defaults to PULUMI_STACK, or the one from `pulumi stack select`. */
  readonly stack?: string | undefined;
  /** The cluster's name; needed only if the stack has several clusters. */
  readonly cluster?: string | undefined;
  /** If set, the cluster's published description is read instead of the state. */
  readonly region?: string | undefined;
  /** With `region`: the named operator, their key file, and their user on the user's bastion. */
  readonly operator?: string | undefined;
  readonly sshKey?: string | undefined;
  readonly bastionUser?: string | undefined;
  /** A machine of the user's that takes the bastion's place. */
  readonly jumpHost?: string | undefined;
  /** The `--from` of a command that then reads only this bucket, and no cluster. */
  readonly bucket?: string | undefined;
}

export const assumeRoleSchema = z.object({
  roleArn: z.string(),
  externalId: z.string().optional(),
  sessionName: z.string().optional(),
  sourceIdentity: z.string().optional(),
});

/** An entry of the AWS provider's `assumeRoles`. */
export type AssumeRoleConfig = z.infer<typeof assumeRoleSchema>;

/**
 * The stack, account and region that a command works on. Fields that the state lacks are absent.
 */
export interface TargetCluster {
  readonly cluster?: string | undefined;
  readonly stack?: string | undefined;
  readonly account?: string | undefined;
  readonly region?: string | undefined;
  readonly bucket?: string | undefined;
  /** The `profile` of the AWS provider that created the cluster. */
  readonly profile?: string | undefined;
  /** The AWS provider's `assumeRoles`, each assumed with the credentials of the previous one. */
  readonly roles?: readonly AssumeRoleConfig[] | undefined;
}

export interface CommandContext {
  selection: ClusterSelection;
  /** Reads the cluster from somewhere other than Pulumi's state. */
  readCluster?: (() => Promise<ClusterStackOutputs>) | undefined;
  /** Empty until the cluster was read. */
  target: TargetCluster;
  /** Lets the command's event tell a refusal from a failure. */
  isConfirmed: boolean;
  /** Follows the command's name in its event. It must be set before the cluster is read. */
  verb?: string | undefined;
  /** The revisions that the command's writes have made, for its event. */
  readonly revisions: number[];
  /** Runs once, when the target is first known. If it throws, the command ends. */
  onTarget?: ((target: TargetCluster) => Promise<void>) | undefined;
}

export const commandContext: CommandContext = {
  selection: {},
  target: {},
  isConfirmed: false,
  revisions: [],
};
