/** Generates resources' names as Pulumi's bridge does. */

import { createHash, randomBytes } from "node:crypto";

import { UserError } from "../shared/errors.ts";
import { isList, type Values } from "../shared/value.ts";

/** How a name is generated where the program gives none. */
export interface Autoname {
  /** The argument that holds the name. */
  readonly field: string;
  readonly maxLength: number;
  readonly lowerCase?: boolean;
  /** In front of the logical name. */
  readonly prefix?: string;
}

/** The input in which the bridge remembers which arguments it has filled in itself. */
const defaultsKey = "__defaults";

const randomLength = 7;

/**
 * Gives a nameless resource `<logical name>-<7 hex digits>`, and the same again at every later check. A replacement is checked without
 * its predecessor and so gets another name.
 */
export function withName(
  autoname: Autoname,
  logicalName: string,
  olds: Values,
  news: Values,
  seed: Uint8Array,
): Values {
  const { field } = autoname;
  if (field in news || `${field}Prefix` in news) return news;
  const remembered = isGenerated(autoname, olds) ? olds[field] : undefined;
  const name = remembered ?? freshName(autoname, logicalName, seed);
  return { ...news, [field]: name, [defaultsKey]: [field] };
}

/** Whether the program has chosen the name among these checked inputs. */
export function hasGivenName(autoname: Autoname, inputs: Values): boolean {
  return autoname.field in inputs && !isGenerated(autoname, inputs);
}

function isGenerated({ field }: Autoname, inputs: Values): boolean {
  const defaults = inputs[defaultsKey];
  return isList(defaults) && defaults.includes(field);
}

function freshName(autoname: Autoname, logicalName: string, seed: Uint8Array): string {
  // Pulumi's seed makes a name reproducible for one operation; without one it is random.
  const source = seed.length > 0 ? createHash("sha256").update(seed).digest() : randomBytes(8);
  const base = `${autoname.prefix ?? ""}${logicalName}-`;
  const name = `${base}${source.toString("hex").slice(0, randomLength)}`;
  if (name.length > autoname.maxLength) {
    throw new UserError(
      `name ${JSON.stringify(base)} plus ${randomLength} random characters is longer than the maximum of ${autoname.maxLength}: give ${autoname.field} yourself`,
    );
  }
  return autoname.lowerCase === true ? name.toLowerCase() : name;
}
