/** The code that balancers, target groups and listeners share. */

import { retagging, toTagList } from "../awsResource.ts";
import { UserError } from "../../shared/errors.ts";
import type { Aws } from "../environment.ts";
import { unlessMissing } from "../waiting.ts";

/** Changes the tags of a balancer, target group or listener. */
export const retagBalancing = retagging(
  (aws, arn, tags) => aws.balancing.addTags({ ResourceArns: [arn], Tags: toTagList(tags) }),
  (aws, arn, TagKeys) => aws.balancing.removeTags({ ResourceArns: [arn], TagKeys }),
);

/**
 * Refuses a name that is taken, with the real provider's message. It checks first, because AWS returns the existing resource if the settings are the
 * same.
 */
export async function refuseTaken(
  what: "Load Balancer" | "Target Group",
  name: string | undefined,
  look: (Names: string[]) => Promise<unknown>,
): Promise<void> {
  const missing = ["LoadBalancerNotFound", "TargetGroupNotFound"];
  const codes = missing.flatMap((code) => [code, `${code}Exception`]);
  if (name !== undefined && (await unlessMissing(codes, () => look([name]))) !== undefined) {
    throw new UserError(`ELBv2 ${what} (${name}) already exists`);
  }
}

/** Tags to create with; AWS refuses an empty list. */
export function creationTags(tags: Readonly<Record<string, string>>) {
  return Object.keys(tags).length === 0 ? {} : { Tags: toTagList(tags) };
}

/** The current tags. */
export async function tagsOf(aws: Aws, arn: string): Promise<Record<string, string>> {
  const { TagDescriptions = [] } = await aws.balancing.describeTags({ ResourceArns: [arn] });
  const tags = TagDescriptions.find(({ ResourceArn }) => ResourceArn === arn)?.Tags ?? [];
  return Object.fromEntries(tags.map(({ Key, Value }) => [Key ?? "", Value ?? ""]));
}

/** Attributes as AWS takes them; undefined ones are left alone. */
export function attributes(
  values: Readonly<Record<string, string | number | boolean | undefined>>,
): { Key: string; Value: string }[] {
  return Object.entries(values)
    .filter(([, value]) => value !== undefined)
    .map(([Key, value]) => ({ Key, Value: String(value) }));
}

/** The part of an ARN by which CloudWatch knows the resource. */
export function arnSuffix(arn: string, kind: "loadbalancer" | "targetgroup"): string {
  const suffix = arn.split(":").slice(5).join(":");
  return kind === "loadbalancer" ? suffix.replace(/^loadbalancer\//, "") : suffix;
}
