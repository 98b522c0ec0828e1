/** What the stand-ins for AWS and the machines hold, and how they react to Pulumi. */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { answers } from "../awsMocks.ts";

export type Fields = Record<string, unknown>;

export interface WorldResource {
  readonly type: string;
  /** The logical name. */
  readonly name: string;
  /** Inputs and outputs. Change them, or delete the resource, as a person in the console would. */
  readonly fields: Fields;
}

/** Plain data, so that `structuredClone` copies it. */
export interface World {
  /** AWS's resources by id. The id of an object is its key, and that of a parameter its name. */
  readonly resources: Map<string, WorldResource>;
  /** The desired state that each member's machine runs. */
  readonly applied: Map<string, MemberConfig>;
  voters: string[];
  /** The default tags that the aws provider reports. */
  defaultTags?: Record<string, string>;
}

export const volumeType = "aws:ebs/volume:Volume";
export const groupType = "aws:autoscaling/group:Group";

export function parseMemberName(resourceName: string): string | undefined {
  return /-(m\d)\b/.exec(resourceName)?.[1];
}

export function readObject(world: World, key: string): string | undefined {
  return world.resources.get(key)?.fields["content"] as string | undefined;
}

/** A member's desired state in the bucket: by default, the one that `wanted` points to. */
export function readDesiredState(
  world: World,
  member: string,
  sha256 = readObject(world, bucketKeys.wanted(member))?.trim() ?? "",
): MemberConfig | undefined {
  const text = readObject(world, bucketKeys.config(member, sha256));
  return text === undefined ? undefined : (JSON.parse(text) as MemberConfig);
}

/** The first machine forms the cluster. Later members vote only after `resize`. */
export function bootMachine(world: World, member: string): void {
  const config = readDesiredState(world, member);
  if (config === undefined) return;
  world.applied.set(member, config);
  if (world.voters.length > 0) return;
  world.voters = config.initialMembers.map(({ name }) => name);
  world.resources.set(bucketKeys.record, { type: "", name: "", fields: { content: "{}" } });
}

/** Unlike a real agent, this applies any desired state, so it hides no mistake of the program. */
export function runCommand(world: World, resourceName: string, text: string): void {
  const verb = /etcd-agent (\S+)/.exec(text)?.[1];
  if (verb === undefined) return;
  const member = parseMemberName(resourceName) ?? "m1";
  if (!world.applied.has(member)) throw new Error(`${member} has no machine`);
  if (verb === "resize") {
    const voters = text.match(/m\d(?==)/g) ?? [];
    if (!voters.every((each) => world.applied.has(each))) throw new Error("a machine is missing");
    world.voters = [...voters];
  } else if (verb === "converge" || verb === "bootstrap") {
    const config = readDesiredState(world, member, /\b[0-9a-f]{64}\b/.exec(text)?.[0]);
    if (config === undefined) throw new Error(`the bucket lacks the desired state of ${member}`);
    world.applied.set(member, config);
  }
}

function findVolumes(world: World, { filters = [] }: Fields): Fields[] {
  return [...world.resources].flatMap(([id, { type, name, fields }]) => {
    const status = world.applied.has(parseMemberName(name) ?? "") ? "in-use" : "available";
    const facts: Fields = {
      "volume-id": id,
      "availability-zone": fields["availabilityZone"],
      status: fields["status"] ?? status,
    };
    for (const [key, value] of Object.entries(fields["tags"] ?? {})) facts[`tag:${key}`] = value;
    const matches = (filters as { name: string; values: unknown[] }[]).every((filter) =>
      filter.values.includes(facts[filter.name]),
    );
    return type === volumeType && matches
      ? [{ ...fields, id, volumeId: id, volumeType: fields["type"] }]
      : [];
  });
}

/** Answers an invoke; undefined if it finds nothing, or has no stand-in. */
export function answerInvoke(world: World, token: string, args: Fields): Fields | undefined {
  switch (token) {
    case "aws:ebs/getEbsVolumes:getEbsVolumes":
      return { ids: findVolumes(world, args).map(({ id }) => id) };
    case "aws:ebs/getVolume:getVolume":
      return findVolumes(world, args)[0];
    case "aws:s3/getObjects:getObjects": {
      const prefix = String(args["prefix"]);
      const keys = [...world.resources.keys()].filter((key) => key.startsWith(prefix));
      const toFolder = (key: string) => key.slice(0, key.indexOf("/", prefix.length) + 1);
      return args["delimiter"] === "/" ? { commonPrefixes: keys.map(toFolder) } : { keys };
    }
    case "aws:s3/getObject:getObject": {
      const body = readObject(world, String(args["key"]));
      return body === undefined ? undefined : { body };
    }
    case "aws:index/getDefaultTags:getDefaultTags":
      return { tags: world.defaultTags ?? {} };
    case "aws:ec2/getSubnet:getSubnet":
      return world.resources.get(String(args["id"]))?.fields;
    case "aws:ssm/getParameter:getParameter":
      return world.resources.get(String(args["name"]))?.fields;
    default:
      return answers[token]?.(args);
  }
}
