/** What a kind of fault consists of, and what it does to the cluster. */

import type { Member } from "./members.ts";

/** What happens to the members that a fault hits: nothing; or they are away and keep their data; or their data is set aside. */
export type Harm = "none" | "away" | "lost";

/** The effect of a fault on the cluster, if all goes well. */
export interface Effect {
  readonly expect: string;
  readonly harm: Harm;
  /** It may block all writes, although it hits one member only. */
  readonly blocksWrites?: true;
  /** Together with another fault, it would hit more than three members can survive. */
  readonly alone?: true;
}

/** What a kind of fault does, by the word after HOW=; `""` is none, or one that only the kind itself understands. */
export type Variants = Readonly<Record<string, Effect>>;

/** For a kind without variants. */
export const one = (harm: Harm, expect: string, more: Partial<Effect> = {}): Variants => ({
  "": { harm, expect, ...more },
});

/** The same effect for several values of HOW=. */
export const each = (words: readonly string[], effect: Effect): Variants =>
  Object.fromEntries(words.map((word) => [word, effect]));

/** The value of HOW=, which has to be one of some words. */
export function chosen<T extends string>(words: readonly T[], how = ""): T {
  const found = words.find((word) => word === how);
  if (found === undefined) throw new Error(`HOW=${how}: expected one of ${words.join(", ")}`);
  return found;
}

/** The effect of a fault with a HOW=. */
export function effectOf(variants: Variants, how = ""): Effect {
  return variants[how] ?? variants[""] ?? effectOf(variants, chosen(Object.keys(variants), how));
}

/** The inputs of a fault. */
export interface FaultCall {
  readonly members: readonly Member[];
  readonly all: readonly Member[];
  readonly region: string;
  /** For `pulumi`, on the cluster's stack. */
  readonly environment: Record<string, string>;
  readonly how: string | undefined;
  /** SECONDS=, if it was given. */
  readonly seconds: number | undefined;
  readonly log: (line: string) => void;
}

/** One kind of fault, for `make fault`, the tests' scenarios and the campaign. */
export interface Kind {
  readonly summary: string;
  /** By the word after HOW=; `""` means none, or one that only the kind itself understands. */
  readonly variants: Variants;
  /** Starts the fault. A lasting one returns how to end it. */
  readonly act: (call: FaultCall) => Promise<(() => Promise<void>) | undefined>;
}

/** The members, for a message. */
export const names = (members: readonly Member[]): string =>
  members.map(({ name }) => name).join(", ");

/** What a fault returns that needs no ending. */
export const done = undefined;

/** The keys of a table, as values of HOW=. */
export const wordsOf = <T extends string>(table: Readonly<Record<T, unknown>>): T[] =>
  Object.keys(table) as T[];
