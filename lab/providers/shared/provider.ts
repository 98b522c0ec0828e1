/** The interface between Pulumi's protocol and a provider of the lab. */

import type { Change } from "./diff.ts";
import type { Fields, Problem } from "./schema.ts";
import type { Values } from "./value.ts";

/** The resource that a call concerns. */
export interface Context {
  readonly urn: string;
  /** Pulumi's type token. */
  readonly type: string;
  /** The resource's logical name. */
  readonly name: string;
  /** Aborted when the user interrupts Pulumi. */
  readonly signal: AbortSignal;
  /** A line that stays in Pulumi's output. */
  log(severity: "debug" | "info" | "warning" | "error", message: string): void;
  /** A line beside the resource while it is worked on; the next one overwrites it. */
  progress(message: string): void;
}

/** A resource as Pulumi's state has it. */
export interface Stored {
  readonly id: string;
  readonly inputs: Values;
  readonly outputs: Values;
}

/** The arguments that the program wants for an existing resource. */
export interface Wanted {
  readonly inputs: Values;
  /** The paths of `ignoreChanges`. */
  readonly ignored: readonly string[];
}

/** Completed arguments, and everything that is wrong with them. */
export interface CheckOutcome {
  readonly inputs: Values;
  readonly problems: readonly Problem[];
}

/** What would have to happen to a resource. */
export interface DiffOutcome {
  readonly changed: boolean;
  readonly changes: readonly Change[];
  /** The arguments whose change replaces it. */
  readonly replaces: readonly string[];
  readonly deleteBeforeReplace: boolean;
}

/** A provider. With `preview`, a call changes nothing and returns what is known in advance. */
export interface Provider {
  readonly name: string;
  readonly version: string;
  /** The settings that it accepts. */
  readonly config: Fields;
  configure(config: Values): Promise<void>;
  check(context: Context, olds: Values, news: Values, seed: Uint8Array): Promise<CheckOutcome>;
  diff(context: Context, stored: Stored, wanted: Wanted): Promise<DiffOutcome>;
  create(context: Context, inputs: Values, preview: boolean): Promise<Stored>;
  /** Undefined if the resource is gone. Without outputs it is an import. */
  read(context: Context, stored: Stored): Promise<Stored | undefined>;
  /** Returns the new outputs. */
  update(context: Context, stored: Stored, wanted: Wanted, preview: boolean): Promise<Values>;
  delete(context: Context, stored: Stored): Promise<void>;
  invoke(token: string, args: Values): Promise<Values>;
  /** Ends the processes that it has started. */
  stop(): void;
}
