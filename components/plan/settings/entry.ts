/** What the table of settings says about each one, and the types that follow from it. */

import type { z } from "zod";

/** What happens when a setting of a running cluster is changed. */
export type Change =
  /** Applied without interrupting the members. */
  | { readonly kind: "inPlace"; readonly note?: string }
  /** Applied to one member after another, each while all others are healthy. */
  | { readonly kind: "rolls"; readonly note?: string }
  /** The bastion changes, or is replaced, at the same address; the members are not affected. */
  | { readonly kind: "bastion"; readonly note: string }
  /** Existing machines and members stay as they are; later ones get the new value. */
  | { readonly kind: "newMachinesOnly"; readonly note?: string }
  /** Refused, because members would be replaced by empty ones. */
  | { readonly kind: "fixed"; readonly note: string };

/** A setting. */
export interface Entry {
  readonly form: z.ZodType;
  /** Its value when it is left out. */
  readonly default?: unknown;
  /** The default in words, for the reference, if it is no fixed value. */
  readonly otherwise?: string;
  /** Least and greatest value of a number, and the step between them if that is not 1. */
  readonly range?: readonly [least: number, most: number, step?: number];
  /** Most entries of a list or a map, and the reason. */
  readonly most?: readonly [entries: number, why?: string];
  readonly change: Change;
}

/** An object of settings. */
export interface Group {
  readonly fields: Readonly<Record<string, Entry>>;
  /** The field that is meant when a single value stands for the object, as in `monitoring: false`. */
  readonly short?: string;
}

/** Settings by name. */
export type Table = Readonly<Record<string, Entry | Group>>;

/** The values that a caller has given, in their clean form. */
export type Given<Of extends Table> = {
  -readonly [Name in keyof Of]?:
    | (Of[Name] extends Entry
        ? z.output<Of[Name]["form"]>
        : Of[Name] extends Group
          ? Given<Of[Name]["fields"]>
          : never)
    | undefined;
};

/** The same with the table's defaults. */
export type Filled<Of extends Table> = {
  readonly [Name in keyof Of]: Of[Name] extends Entry
    ? z.output<Of[Name]["form"]> | (Of[Name] extends { default: unknown } ? never : undefined)
    : Of[Name] extends Group
      ? Filled<Of[Name]["fields"]>
      : never;
};

/** Name of a setting, or of a field of one: `size`, `backup.keepDays`. */
export type PathOf<Of extends Table> = {
  [Name in keyof Of & string]: Of[Name] extends Group
    ? `${Name}.${keyof Of[Name]["fields"] & string}`
    : Name;
}[keyof Of & string];

/** Every entry of a table, by its path. */
export function entriesOf(table: Table): [path: string, entry: Entry][] {
  return Object.entries(table).flatMap(([name, row]): [string, Entry][] =>
    "fields" in row
      ? Object.entries(row.fields).map(([field, entry]) => [`${name}.${field}`, entry])
      : [[name, row]],
  );
}

/** Fills in a table's defaults. */
export function filled<Of extends Table>(table: Of, given: Given<Of> = {}): Filled<Of> {
  const values: Readonly<Record<string, unknown>> = given;
  return Object.fromEntries(
    Object.entries(table).map(([name, row]) => [
      name,
      "fields" in row
        ? filled(row.fields, values[name] as Given<Table> | undefined)
        : (values[name] ?? row.default),
    ]),
  ) as Filled<Of>;
}

/** The rows of a table that have these names. */
export function only<Of extends Table, Name extends keyof Of & string>(
  table: Of,
  names: readonly Name[],
): Pick<Of, Name> {
  return Object.fromEntries(names.map((name) => [name, table[name]])) as Pick<Of, Name>;
}

/** The part of a value at a path. */
export function valueAt(value: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce<unknown>(
    (part, key) =>
      typeof part === "object" && part !== null
        ? (part as Record<PropertyKey, unknown>)[key]
        : part,
    value,
  );
}
