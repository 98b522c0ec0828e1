/** Types and helpers for defining a kind of fault and its expected effect on the cluster. */

import type { LabMember } from "./members.ts";

/** A fault leaves a member unaffected (none), down (away) or without its data (lost). */
export type MemberImpact = "none" | "away" | "lost";

/** The expected effect of a fault on the cluster. */
export interface FaultEffect {
  readonly expect: string;
  readonly harm: MemberImpact;
  /** The fault may block all writes although it hits only one member. */
  readonly blocksWrites?: true;
  /** The fault must run alone: with a second fault, a three-member cluster might not survive. */
  readonly alone?: true;
}

/** A fault's effects by the value of HOW=. The key `""` covers no value and free-form values. */
export type FaultVariants = Readonly<Record<string, FaultEffect>>;

export const defineSingleVariant = (
  harm: MemberImpact,
  expect: string,
  more: Partial<FaultEffect> = {},
): FaultVariants => ({
  "": { harm, expect, ...more },
});

/** Gives several values of HOW= the same effect. */
export const defineVariants = (
  variantNames: readonly string[],
  effect: FaultEffect,
): FaultVariants => Object.fromEntries(variantNames.map((word) => [word, effect]));

/** Checks that HOW= is one of the allowed values, and returns it. */
export function parseFaultVariant<T extends string>(variantNames: readonly T[], how = ""): T {
  const found = variantNames.find((word) => word === how);
  if (found === undefined)
    throw new Error(`HOW=${how}: expected one of ${variantNames.join(", ")}`);
  return found;
}

export function getFaultEffect(variants: FaultVariants, how = ""): FaultEffect {
  return (
    variants[how] ??
    variants[""] ??
    getFaultEffect(variants, parseFaultVariant(Object.keys(variants), how))
  );
}

export interface FaultContext {
  readonly members: readonly LabMember[];
  readonly all: readonly LabMember[];
  readonly region: string;
  /** The environment for running `pulumi` on the cluster's stack. */
  readonly environment: Record<string, string>;
  /** Where to run it; by default, in the current folder. */
  readonly folder?: string;
  readonly how: string | undefined;
  /** The value of SECONDS=, if the user set it. */
  readonly seconds: number | undefined;
  readonly log: (line: string) => void;
}

/** One kind of fault, shared by `make fault`, the test scenarios and the random fault campaign. */
export interface FaultKind {
  readonly summary: string;
  readonly variants: FaultVariants;
  /** Injects the fault. A fault that lasts returns a function that ends it. */
  readonly act: (call: FaultContext) => Promise<(() => Promise<void>) | undefined>;
}

export const formatMemberNames = (members: readonly LabMember[]): string =>
  members.map(({ name }) => name).join(", ");

/** The result of a one-off fault, which has no function to end it. */
export const nothingToUndo = undefined;

export const listVariantNames = <T extends string>(table: Readonly<Record<T, unknown>>): T[] =>
  Object.keys(table) as T[];
