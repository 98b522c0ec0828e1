/** The one cluster that a command works on: its stack, account and region, and how to sign in. */

import { z } from "zod";
import type { PulumiStateResource } from "./deployment.ts";
import { unwrapStateSecrets } from "./stateOutputs.ts";
import {
  assumeRoleSchema,
  type AssumeRoleConfig,
  type TargetCluster,
  commandContext,
} from "./context.ts";

export type { AssumeRoleConfig, TargetCluster };

export interface ClusterLocationHints {
  readonly cluster?: string | undefined;
  readonly zone?: string | undefined;
  readonly bucket?: string | undefined;
}

/**
 * Derives the target from a stack's state.
 *
 * @param all every resource of the stack, for its providers
 * @param own the cluster's resources; none if the stack only exports another stack's cluster
 */
export function deriveTargetCluster(
  all: readonly PulumiStateResource[],
  own: readonly PulumiStateResource[],
  { cluster, zone, bucket }: ClusterLocationHints,
): TargetCluster {
  // Use the members' provider: another part, such as the DNS zone, may be in another account.
  const isMember = ({ type }: PulumiStateResource): boolean =>
    /^aws:(autoscaling|ebs)\//.test(type);
  const inAws = [...own.filter(isMember), ...own.filter(({ type }) => type.startsWith("aws:"))];
  const reference = inAws[0]?.["provider"];
  const provider = all.find(({ urn, id }) => reference === `${urn}::${id ?? ""}`);
  const setting = (name: string): string | undefined => {
    const value = unwrapStateSecrets(provider?.inputs?.[name]);
    return Array.isArray(value) ? JSON.stringify(value) : z.string().min(1).safeParse(value).data;
  };
  const accounts = inAws
    .filter((each) => each["provider"] === reference)
    .flatMap(
      ({ outputs }) => /^arn:(?:[^:]*:){3}(\d{12}):/.exec(String(outputs?.["arn"]))?.[1] ?? [],
    );
  return {
    cluster,
    stack: /^urn:pulumi:(.+?)::/.exec(all[0]?.urn ?? "")?.[1],
    account: accounts[0] ?? /-(\d{12})-[a-z-]+\d+$/.exec(bucket ?? "")?.[1],
    region: zone === undefined ? setting("region") : parseRegionFromZone(zone),
    bucket,
    profile: setting("profile"),
    roles: z.array(assumeRoleSchema).safeParse(JSON.parse(setting("assumeRoles") ?? "[]")).data,
  };
}

/** The region of a zone such as `eu-central-1a`. */
function parseRegionFromZone(zone: string): string {
  const region = /^[a-z]+(-[a-z]+)+-\d+/.exec(zone)?.[0];
  if (region === undefined) throw new Error(`${zone} is not the name of an availability zone`);
  return region;
}

/** Formats a target, such as `cluster shop, stack prod, account 123456789012, eu-central-1`. */
export function describeTargetCluster({ cluster, stack, account, region }: TargetCluster): string {
  const named = Object.entries({ cluster, stack, account }).flatMap(([kind, name]) =>
    name === undefined ? [] : `${kind} ${name}`,
  );
  return [...named, region ?? []].flat().join(", ");
}

/** The cluster, account and region that this process works on; empty until the stack was read. */
export function getTargetCluster(): TargetCluster {
  return commandContext.target;
}

/** Sends all later AWS calls to a target. Throws if the command refuses it. */
export async function activateTargetCluster(target: TargetCluster): Promise<void> {
  const { onTarget } = commandContext;
  commandContext.target = target;
  commandContext.onTarget = undefined;
  await onTarget?.(target);
}
