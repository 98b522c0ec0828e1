/** The interface for defining the command provider's resource types. */

import { randomBytes } from "node:crypto";

import type { ResourceCallContext } from "../shared/provider.ts";
import type { FieldsByName, TypedInputs, InputProblem } from "../shared/schema.ts";
import type { PropertyMap } from "../shared/value.ts";

interface ResourceUpdateArgs<F extends FieldsByName> {
  readonly news: TypedInputs<F>;
  /** The resource's inputs and outputs after its last operation. */
  readonly state: PropertyMap;
  /** The names of the arguments that changed. */
  readonly changed: ReadonlySet<string>;
}

/** A command provider resource type. Handlers return only the outputs that are not inputs. */
export interface CommandResourceType<F extends FieldsByName = FieldsByName> {
  /** Pulumi's type token. */
  readonly type: string;
  readonly fields: F;
  /** The outputs that are unknown during a preview. */
  readonly computed: readonly string[];
  /** The id in a preview of a create, where the official provider returns one. */
  previewId?(context: ResourceCallContext): string;
  /** Default values for arguments that the program omits. */
  readonly defaults?: PropertyMap;
  /** Checks rules beyond the arguments' types. Any value may still be unknown. */
  validate?(inputs: PropertyMap): InputProblem[];
  create(
    inputs: TypedInputs<F>,
    context: ResourceCallContext,
  ): Promise<{ id: string; outputs: PropertyMap }>;
  update(update: ResourceUpdateArgs<F>, context: ResourceCallContext): Promise<PropertyMap>;
  delete?(state: PropertyMap, context: ResourceCallContext): Promise<void>;
}

export function generateCommandId({ name }: ResourceCallContext): string {
  return `${name}${randomBytes(4).toString("hex")}`;
}

/** Erasing the field types is safe: inputs are checked against the fields before a handler runs. */
export function defineResourceType<F extends FieldsByName>(
  resource: CommandResourceType<F>,
): CommandResourceType {
  return resource;
}
