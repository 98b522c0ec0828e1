/** Terraform's types and values, with the names that Pulumi's SDK has for attributes. */

import { Unknown } from "../shared/value.ts";

/** A value in Terraform's shape: snake_case names, null for what is absent, and a list around every nested block. */
export type TfValue = null | boolean | number | string | Unknown | readonly TfValue[] | TfObject;

/** An object or a map. */
export interface TfObject {
  readonly [name: string]: TfValue;
}

/** One attribute or nested block of an object. */
export interface Attribute {
  readonly type: TfType;
  /** Pulumi's name; absent if the SDK does not have the attribute. */
  readonly name?: string;
  /** A list of at most one item, which Pulumi shows as the item itself. */
  readonly single?: boolean;
  /** A file's path, which Pulumi takes as an asset. */
  readonly asset?: boolean;
  readonly block?: boolean;
  /** A program may set it. */
  readonly settable?: boolean;
  readonly computed?: boolean;
  readonly sensitive?: boolean;
}

/** The type of a resource, or of an object in one. */
export interface ObjectType {
  readonly kind: "object";
  readonly attributes: Readonly<Record<string, Attribute>>;
}

/** The type of a value. */
export type TfType =
  | { readonly kind: "string" | "number" | "bool" | "dynamic" }
  | { readonly kind: "list" | "set" | "map"; readonly item: TfType }
  | ObjectType;

/** Whether a value is a list or a set. */
export function isTfList(value: TfValue | undefined): value is readonly TfValue[] {
  return Array.isArray(value);
}

/** Whether a value is an object or a map. */
export function isTfObject(value: TfValue | undefined): value is TfObject {
  return (
    typeof value === "object" && value !== null && !isTfList(value) && !(value instanceof Unknown)
  );
}

/** A record with the same keys and other values. */
export function mapValues<From, To>(
  record: Readonly<Record<string, From>>,
  convert: (value: From, key: string) => To,
): Record<string, To> {
  return Object.fromEntries(
    Object.entries(record).map(([key, value]) => [key, convert(value, key)]),
  );
}
