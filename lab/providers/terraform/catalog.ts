/** Joins a Terraform provider's schema with the type declarations of Pulumi's SDK, which have Pulumi's names and shapes. */

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

import type { Block } from "./plugin.ts";
import { mapValues, type Attribute, type ObjectType, type TfType } from "./types.ts";

/** A resource type or a function of Pulumi, as the Terraform provider has it. */
export interface Entry {
  /** Terraform's name of the resource type or data source. */
  readonly name: string;
  readonly type: ObjectType;
  /** The SDK lets a program leave `name` out, so Pulumi generates one. */
  readonly autonamed: boolean;
}

/** The file of an entry in an installed provider's folder. */
export function entryFile(folder: string, token: string): string {
  return join(folder, "catalog", `${encodeURIComponent(token)}.json`);
}

/** Reads an entry; undefined if the provider does not have the token. */
export function readEntry(folder: string, token: string): Entry | undefined {
  const file = entryFile(folder, token);
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Entry) : undefined;
}

/** The names under which Terraform may have `aws:ec2/vpc:Vpc`, `aws:iam/role:Role` or `aws:ebs/getEbsVolumes:getEbsVolumes`. */
export function terraformNames(token: string): string[] {
  const [provider = "", module = "", , member = ""] = token.split(/[:/]/);
  const name = member
    .replace(/^get/, "")
    .replace(/(?<=[a-z\d])(?=[A-Z])/g, "_")
    .toLowerCase();
  const alone = ["index", "ec2"].includes(module) || name.startsWith(`${module}_`);
  return [`${provider}_${module}_${name}`, ...(alone ? [`${provider}_${name}`] : [])];
}

/** The members of a class or an interface, with their types as the SDK writes them. */
export type Members = Readonly<Record<string, string>>;

/** The classes and interfaces of a `.d.ts` file, as `Name` or `namespace.Name`. */
export function declarations(source: string): Map<string, Members> {
  const text = source
    .replace(/\/\*\*[^]*?\*\//g, "")
    .replace(/\{\s*\[key: string\]: [^;{}]*;\s*\}/g, "Record");
  const found = new Map<string, Members>();
  let namespace = "";
  for (const [, opened, indent, name = "", body = ""] of text.matchAll(
    /^export declare namespace (\w+)|^(?:export (?:declare )?|( +))(?:interface|class) (\w+)[^{]*\{([^}]*)\}/gm,
  )) {
    if (opened !== undefined) namespace = opened;
    const members = [...body.matchAll(/^\s*(?:readonly )?(\w+)(\??): ([^;]*);/gm)].map(
      ([, member = "", optional = "", type = ""]) => [member, optional + type] as const,
    );
    found.set(indent === undefined ? name : `${namespace}.${name}`, Object.fromEntries(members));
  }
  return found;
}

type JsonType = string | [string, JsonType] | ["object", Readonly<Record<string, JsonType>>];

function typeOfJson(json: JsonType): TfType {
  if (typeof json === "string") return { kind: json as "string" };
  const [kind, inner] = json;
  if (kind !== "object") return { kind: kind as "list", item: typeOfJson(inner as JsonType) };
  const types = inner as Readonly<Record<string, JsonType>>;
  return { kind, attributes: mapValues(types, (type) => ({ type: typeOfJson(type) })) };
}

/** A block's type, without Pulumi's names. */
export function typeOfBlock({ attributes, blocks }: Block): ObjectType {
  const plain = attributes.map((each): [string, Attribute] => [
    each.name,
    {
      type: typeOfJson(JSON.parse(each.type.toString()) as JsonType),
      settable: each.required === true || each.optional === true,
      computed: each.computed === true,
      sensitive: each.sensitive === true,
    },
  ]);
  const nested = blocks.map(({ name, block, nesting }): [string, Attribute] => {
    const kind = ({ 2: "list", 3: "set", 4: "map" } as const)[nesting];
    const item = typeOfBlock(block);
    return [
      name,
      { type: kind === undefined ? item : { kind, item }, block: true, settable: true },
    ];
  });
  return { kind: "object", attributes: Object.fromEntries([...plain, ...nested]) };
}

/** The same type with Pulumi's names: camelCase, for most lists in the plural, or as `renames` says. */
export function named(
  type: ObjectType,
  members: Members,
  nestedTypes: ReadonlyMap<string, Members>,
  renames: Readonly<Record<string, string>> = {},
): ObjectType {
  const camel = (key: string): string => key.replace(/_(.)/g, (_, at: string) => at.toUpperCase());
  const singulars = new Set(Object.keys(type.attributes).map(camel));
  const attributes = mapValues(type.attributes, (attribute, key): Attribute => {
    const own = renames[key] ?? camel(key);
    const isList = attribute.type.kind === "list" || attribute.type.kind === "set";
    const plurals = isList ? [`${own}s`, `${own}es`, own.replace(/y$/, "ies")] : [];
    const name = [own, ...plurals.filter((each) => !singulars.has(each))].find(
      (each) => each in members,
    );
    if (name === undefined) return attribute;
    const declared = members[name] ?? "";
    const inner = nestedTypes.get(/(?:in|out)puts\.([\w.]+)/.exec(declared)?.[1] ?? "") ?? {};
    const within = (each: TfType): TfType => {
      if (each.kind === "object") return named(each, inner, nestedTypes);
      return "item" in each ? { ...each, item: within(each.item) } : each;
    };
    const single = isList && !declared.includes("[]");
    const asset = declared.includes("pulumi.asset.Asset");
    return { ...attribute, type: within(attribute.type), name, single, asset };
  });
  return { kind: "object", attributes };
}
