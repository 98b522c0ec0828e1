/**
 * Decides what the campaign does next, and what should happen then. No effects: the same seed gives
 * the same rounds.
 */

import { seededRandom } from "../../../lab/front/weather.ts";
import { faultKinds } from "../../../lab/cli/fault/kinds.ts";
import type { MemberImpact } from "../../../lab/cli/fault/faultKind.ts";
import { chosen } from "../../../scripts/build/testRunner/chosen.ts";
import type { Fault } from "../faults/harness/kind.ts";

/** One possible event, as in the table of `make fault`. */
interface Card {
  readonly kind: string;
  readonly how?: string;
  readonly harm: MemberImpact;
  /** Number of members that it hits. */
  readonly members: number;
  readonly blocksWrites: boolean;
  readonly alone: boolean;
}

/** `pulumi up` is a kind of its own, and HOW is the setting that it changes. */
export const change = { kind: "up", hows: ["quota", "machines"] } as const;

/** All variants of a kind of `make fault`, each hitting this many members. */
const cardsOf = (kind: string, members = 1): Card[] =>
  Object.entries(faultKinds[kind]?.variants ?? {}).map(([how, { harm, blocksWrites, alone }]) => ({
    kind,
    harm,
    members,
    blocksWrites: blocksWrites === true,
    // If a majority loses its data, the next generation begins.
    alone: alone === true || (harm === "lost" && members > 1),
    ...(how === "" ? {} : { how }),
  }));

/**
 * Everything that `make fault` can do, and changes. `data` stands for `rot`, which would go
 * unnoticed until a later round.
 */
const cards: readonly Card[] = [
  ...Object.keys(faultKinds).flatMap((kind) =>
    ["heal", "rot"].includes(kind) ? [] : cardsOf(kind),
  ),
  ...change.hows.map((how): Card => ({
    ...change,
    how,
    harm: "away",
    members: 1,
    blocksWrites: false,
    alone: false,
  })),
  ...["process", "machine", "power", "volume"].flatMap((kind) => cardsOf(kind, 3)),
  ...["machine", "volume"].flatMap((kind) => cardsOf(kind, 2)),
];

/** A card's name for FAULT=: `zone`, `boot-slow`, or `machine-2` for two members at once. */
const wordOf = ({ kind, how, members }: Card): string =>
  [kind, how ?? [], members > 1 ? members : []].flat().join("-");

/** Members of the campaign's cluster. */
const names = ["m1", "m2", "m3"] as const;

/** What happens in one round. */
export interface Round {
  readonly number: number;
  /** Each begins some seconds after the round does. */
  readonly faults: readonly (Fault & { readonly after: number })[];
  /**
   * Whether so many members lose their data that the next generation begins; otherwise every
   * acknowledged write is kept.
   */
  readonly next: boolean;
  /** Whether clients are served all the time, except during an election. */
  readonly served: boolean;
}

/**
 * Whether cards can be played in one round: each hits other members, and at most one loses its
 * data.
 */
function fit(hand: readonly Card[]): boolean {
  const hit = hand.filter(({ harm }) => harm !== "none");
  return (
    (hand.length === 1 || !hand.some(({ alone }) => alone)) &&
    hit.reduce((sum, { members }) => sum + members, 0) <= names.length &&
    hand.filter(({ harm }) => harm === "lost").length <= 1 &&
    new Set(hand.map(({ kind }) => kind)).size === hand.length
  );
}

/** Shuffles a list, with the words as the seed. */
function shuffled<T>(list: readonly T[], ...words: readonly (number | string)[]): T[] {
  const places = new Map(list.map((item, at) => [item, seededRandom(...words, at)]));
  return [...list].sort((one, other) => (places.get(one) ?? 0) - (places.get(other) ?? 0));
}

/** The round that plays some cards. */
function played(hand: readonly Card[], seed: number, number: number): Round {
  const order = shuffled(names, seed, "members", number);
  let taken = 0;
  const faults = hand.map(({ kind, how, harm, members }, at) => {
    const from = harm === "none" ? 0 : taken;
    if (harm !== "none") taken += members;
    return {
      kind,
      ...(how === undefined ? {} : { how }),
      member: order.slice(from, from + members).join(),
      seconds: 5 + Math.floor(40 * seededRandom(seed, "seconds", number, at)),
      after: at === 0 ? 0 : Math.floor(10 * seededRandom(seed, "after", number, at)),
    };
  });
  return {
    number,
    faults,
    next: hand.some(({ harm, members }) => harm === "lost" && members > 1),
    served: taken <= 1 && !hand.some(({ blocksWrites }) => blocksWrites),
  };
}

/**
 * All rounds of a seed. Every card is played once before any is repeated. `only` names the cards to
 * play; empty means all.
 */
export function rounds(seed: number, only = ""): Generator<Round, never> {
  const words = chosen(cards.map(wordOf), only);
  return dealt(
    cards.filter((card) => words.includes(wordOf(card))),
    seed,
  );
}

function* dealt(all: readonly Card[], seed: number): Generator<Round, never> {
  for (let deck = 0, number = 1; ; deck += 1) {
    let left = shuffled(all, seed, "deck", deck);
    while (left.length > 0) {
      const size = 1 + Math.floor(3 * seededRandom(seed, "size", number));
      const hand: Card[] = [];
      for (const card of left) {
        if (hand.length < size && fit([...hand, card])) hand.push(card);
      }
      left = left.filter((card) => !hand.includes(card));
      yield played(hand, seed, number);
      number += 1;
    }
  }
}

/** The results of one kind so far. */
interface KindTally {
  readonly times: number;
  /** Longest time without an acknowledged write in a round that it was part of. */
  readonly worstGapSeconds: number;
}

/** What a seed's rounds have done so far. */
export interface Tally {
  readonly seed: number;
  readonly rounds: number;
  readonly acknowledged: number;
  readonly lost: number;
  /** Acknowledged writes that only destroyed disks held. */
  readonly onlyOnDestroyed: number;
  readonly kinds: Readonly<Record<string, KindTally>>;
  /** Number of rounds by the verdict of etcd's validators. */
  readonly verdicts: Readonly<Record<string, number>>;
  /** Rounds in which a promise was broken, and how. */
  readonly broken: Readonly<Record<number, string>>;
}

/** Before the first round. */
export function noTally(seed: number): Tally {
  return {
    seed,
    rounds: 0,
    acknowledged: 0,
    lost: 0,
    onlyOnDestroyed: 0,
    kinds: {},
    verdicts: {},
    broken: {},
  };
}

/** The figures of a round that go into the tally. */
export type Figures = Pick<Tally, "acknowledged" | "lost" | "onlyOnDestroyed"> & {
  readonly silenceSeconds: number;
  /** What etcd's validators said; absent if an unexpected second cluster kept them from judging. */
  readonly judged?: string;
};

/** Name of a fault in the tally. */
export function nameOf({ kind, how }: Pick<Fault, "kind" | "how">): string {
  return how === undefined ? kind : `${kind} ${how}`;
}

/** Adds a round. `figures` is undefined if the round did not get that far. */
export function counted(
  tally: Tally,
  { number, faults }: Round,
  figures: Figures | undefined,
  problem?: string,
): Tally {
  const kinds = Object.fromEntries(
    faults.map((fault): [string, KindTally] => {
      const { times = 0, worstGapSeconds = 0 } = tally.kinds[nameOf(fault)] ?? {};
      const gap = Math.max(worstGapSeconds, figures?.silenceSeconds ?? 0);
      return [nameOf(fault), { times: times + 1, worstGapSeconds: gap }];
    }),
  );
  const verdict = figures?.judged ?? "not judged";
  return {
    ...tally,
    verdicts: { ...tally.verdicts, [verdict]: (tally.verdicts[verdict] ?? 0) + 1 },
    rounds: number,
    acknowledged: tally.acknowledged + (figures?.acknowledged ?? 0),
    lost: tally.lost + (figures?.lost ?? 0),
    onlyOnDestroyed: tally.onlyOnDestroyed + (figures?.onlyOnDestroyed ?? 0),
    kinds: { ...tally.kinds, ...kinds },
    broken: problem === undefined ? tally.broken : { ...tally.broken, [number]: problem },
  };
}
