/** Works out what every part of a cluster is built from. */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import { type Artifact, sourcesOf } from "../plan/machine/artifacts.ts";
import { identityTags } from "../contract/tags.ts";
import type { EtcdClusterArgs } from "../etcdClusterArgs.ts";
import { agentArtifact, resolveArtifact } from "../artifacts/machineFiles.ts";
import { physicalNames } from "../plan/names.ts";
import type { ResolvedOptions } from "../plan/settings/options.ts";
import { knownRegion } from "../guards/providerRegion.ts";
import { Transition } from "../guards/transition.ts";
import { validated } from "./checks.ts";

/** What every part of a cluster is built from. */
export interface ClusterContext {
  /** The component's name, with which its children's names begin. */
  readonly name: string;
  readonly component: pulumi.ComponentResource;
  /** As given. Those that may be other resources' outputs are read from here. */
  readonly args: EtcdClusterArgs;
  /** Checked, and with defaults. */
  readonly options: ResolvedOptions;
  readonly names: ReturnType<typeof physicalNames>;
  readonly tags: Record<string, pulumi.Input<string>>;
  /** Region of the AWS provider, if it is known already. */
  readonly providerRegion: string | undefined;
  readonly transition: Transition;
  /** Fails when the requested change is not allowed. */
  readonly allowed: pulumi.Output<pulumi.Resource[]>;
  /** Options of a part: it waits for `allowed`, and so do its children. */
  readonly inside: pulumi.ComponentResourceOptions;
  readonly accountId: pulumi.Output<string>;
  readonly partition: pulumi.Output<string>;
  /** Default tags of the AWS provider. */
  readonly defaultTags: pulumi.Output<Readonly<Record<string, string>>>;
  readonly etcdVersion: pulumi.Output<string>;
  readonly artifacts: {
    readonly node: pulumi.Output<Artifact>;
    readonly etcd: pulumi.Output<Artifact>;
    readonly agent: Artifact;
  };
}

/**
 * Checks the arguments, and throws if one is wrong. Nothing may throw after this: if a component's constructor does not finish, its outputs in
 * the state are lost.
 */
export function contextOf(
  component: pulumi.ComponentResource,
  name: string,
  args: EtcdClusterArgs,
): ClusterContext {
  const providerRegion = knownRegion(component);
  const options = validated(name, args, providerRegion);
  const { clusterName, region } = options;
  const agent = agentArtifact();
  const transition = new Transition(name, component);
  const allowed = transition.allowed.apply((): pulumi.Resource[] => []);
  const inside = { parent: component, dependsOn: allowed };
  const etcdVersion = transition.allowed.apply(({ shape }) => shape.etcdVersion);
  const sources = etcdVersion.apply((version) => sourcesOf(options, version));
  return {
    name,
    component,
    args,
    options,
    names: physicalNames(clusterName, region),
    tags: { ...(options.tags as EtcdClusterArgs["tags"]), [identityTags.cluster]: clusterName },
    providerRegion,
    transition,
    allowed,
    inside,
    accountId: transition.allowed.accountId,
    partition: aws.getPartitionOutput({}, inside).partition,
    defaultTags: transition.allowed.apply(({ defaultTags }) => defaultTags),
    etcdVersion,
    artifacts: {
      node: sources.apply(({ node }) => resolveArtifact(node)),
      etcd: sources.apply(({ etcd }) => resolveArtifact(etcd)),
      agent,
    },
  };
}
