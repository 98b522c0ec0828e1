/** The interface for defining the command provider's resource types. */

import type { Context } from "../shared/provider.ts";
import type { Fields, InputsOf, Problem } from "../shared/schema.ts";
import type { Values } from "../shared/value.ts";

/** The inputs of an update. */
interface Update<F extends Fields> {
  readonly news: InputsOf<F>;
  /** Arguments and outputs as of the last operation. */
  readonly state: Values;
  /** Names of the arguments that differ. */
  readonly changed: ReadonlySet<string>;
}

/** One resource type. Handlers return the outputs that are no arguments. */
export interface Resource<F extends Fields = Fields> {
  /** Pulumi's type token. */
  readonly type: string;
  readonly fields: F;
  /** Outputs that a preview does not know. */
  readonly computed: readonly string[];
  /** Values for the arguments that the program leaves out. */
  readonly defaults?: Values;
  /** Rules beyond the arguments' types. Any value may still be unknown. */
  validate?(inputs: Values): Problem[];
  create(inputs: InputsOf<F>, context: Context): Promise<{ id: string; outputs: Values }>;
  update(update: Update<F>, context: Context): Promise<Values>;
  delete?(state: Values, context: Context): Promise<void>;
}

/** Declares a resource type. Erasing the fields' types is safe: every value is checked against these fields before a handler sees it. */
export function define<F extends Fields>(resource: Resource<F>): Resource {
  return resource;
}
