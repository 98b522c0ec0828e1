/**
 * Deliberately broken variants, each without one clause of the protocol. The model must catch every
 * one of them.
 */

import type { Rules } from "./rules.ts";
import type { Profile } from "./scenario.ts";
import { variantsOfRolls } from "./variantsOfRolls.ts";
import { variantsOfStarts } from "./variantsOfStarts.ts";

/** One of them. */
export interface Variant {
  /** The clause, as it is broken. */
  readonly name: string;
  /** Invariants of which at least one is violated. */
  readonly breaks: readonly number[];
  readonly rules: Rules;
  /** The profile of the runs that expose it. */
  readonly profile?: Profile;
  /** A seed known to expose it; tried first. */
  readonly near?: number;
  /** For a variant that few scenarios expose: every run takes this seed's size and fault rates. */
  readonly scenarioSeed?: number;
}

/** All of them. */
export const variants: readonly Variant[] = [...variantsOfRolls, ...variantsOfStarts];
