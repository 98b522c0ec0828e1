/**
 * One random sequence of changes, starts, kills and alarms, applied to the model's etcds
 * (test/model) and to real ones at the same time.
 */

import assert from "node:assert/strict";
import fc from "fast-check";
import type { EtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { EtcdsAlone } from "../../model/etcdsAlone.ts";
import { until, eventually } from "../poll.ts";
import type { AlarmKind, RealEtcds, MemberView } from "./realEtcds.ts";

/**
 * Seconds for which etcd wants members to be connected. Between these two, its answer is
 * unpredictable.
 */
const healthy = { notBefore: 4, certainlyAfter: 6 };

const names = ["m1", "m2", "m3", "m4", "m5"] as const;

/**
 * A step. Its numbers index into whatever exists at that moment, so that any part of a sequence is
 * valid too.
 */
export type Step =
  | { does: "add"; kind: "addLearner" | "addVoter"; through: number; whom: number; second: boolean }
  | { does: "change"; kind: "promote" | "remove"; through: number; whom: number }
  | { does: "update"; through: number; whom: number; url: number; second: boolean }
  | { does: "start"; whom: number; startAs: "new" | "existing"; list: List }
  | { does: "kill"; whom: number; data: "kept" | "lost" }
  | { does: "alarm"; kind: "arm" | "disarm"; alarm: AlarmKind; through: number; whom: number }
  | { does: "write"; through: number }
  | { does: "rest" };

/**
 * `--initial-cluster`: what etcd lists, the first members, one too few, or another one in place of
 * one.
 */
type List = "right" | "first" | "fewer" | "other";

const number = fc.nat({ max: 9 });
const asked = { through: number, whom: number };
const doing = <T extends string>(does: T) => ({ does: fc.constant(does) });
/** Any step. */
export const anyStep: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      ...doing("add"),
      ...asked,
      second: fc.boolean(),
      kind: fc.constantFrom("addLearner", "addLearner", "addVoter"),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      ...doing("change"),
      ...asked,
      kind: fc.constantFrom("promote", "remove"),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ ...doing("update"), ...asked, url: number, second: fc.boolean() }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      ...doing("start"),
      whom: number,
      startAs: fc.constantFrom("existing", "existing", "existing", "new"),
      list: fc.constantFrom("right", "right", "right", "first", "fewer", "other"),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ ...doing("kill"), whom: number, data: fc.constantFrom("kept", "lost") }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      ...doing("alarm"),
      ...asked,
      kind: fc.constantFrom("arm", "arm", "disarm"),
      alarm: fc.constantFrom("CORRUPT", "NOSPACE"),
    }),
  },
  { weight: 1, arbitrary: fc.record({ ...doing("write"), through: number }) },
  { weight: 2, arbitrary: fc.record(doing("rest")) },
);

const at = <T>(list: readonly T[], index: number): T | undefined => list[index % list.length];

/** One sequence, applied to both. */
export class Sequence {
  /** What was done, and what was answered. */
  readonly said: string[] = [];
  readonly #model = new EtcdsAlone(names.length);
  readonly #real: RealEtcds;
  readonly #minor: string;
  readonly #began = performance.now();
  /**
   * When processes were started, and when they were seen to be up, in seconds from the beginning.
   * They have connected in between.
   */
  readonly #started = new Map<string, { readonly began: number; up?: number }>();
  /**
   * Every id that there ever was, for the model and for etcd. The first one belongs to no member.
   */
  readonly #ids = [{ model: "0", real: "0" }];
  #first: readonly string[] = [];

  constructor(real: RealEtcds, version: EtcdVersion) {
    this.#real = real;
    this.#minor = version.slice(0, 3);
  }

  async run(size: number, steps: readonly Step[]): Promise<void> {
    this.#first = names.slice(0, size);
    for (const name of this.#first) this.#start(name, "new", this.#first);
    await this.#settle();
    for (const [url, real] of await this.#real.ids("m1")) {
      this.#ids.push({ model: this.#model.firstId(url), real });
    }
    for (const each of steps) {
      await this.#do(each);
      await this.#settle();
    }
  }

  /** Seconds from the beginning, for the model as well. */
  #now(): number {
    const now = (performance.now() - this.#began) / 1000;
    this.#model.now = now;
    return now;
  }

  async #do(each: Step): Promise<void> {
    const running = names.filter((name) => typeof this.#model.seen()[name] === "object");
    switch (each.does) {
      case "start": {
        const stopped = names.filter((name) => !running.includes(name));
        const listed = stopped.filter((name) => this.#listed().some((url) => url.includes(name)));
        // Listed members come first.
        const name = at([...new Set([...listed, ...stopped])], each.whom);
        if (name !== undefined) this.#start(name, each.startAs, this.#list(each, name));
        return;
      }
      case "kill": {
        const name = at(running, each.whom);
        if (name === undefined) return;
        this.said.push(`kills ${name}, whose data is ${each.data}`);
        this.#model.kill(name, each.data);
        return this.#real.kill(name, each.data);
      }
      case "rest":
        this.said.push("rests");
        return this.#rest(0);
      default: {
        const through = at(this.#real.answering, each.through);
        if (through !== undefined) await this.#ask(each, through);
      }
    }
  }

  async #ask(
    each: Exclude<Step, { does: "start" | "kill" | "rest" }>,
    through: string,
  ): Promise<void> {
    if (each.does === "write") {
      const real = await this.#real.write(through);
      this.#same(`writes through ${through}`, real, this.#model.write(through));
      return;
    }
    const id = at(this.#ids, each.whom) ?? { model: "0", real: "0" };
    if (each.does === "alarm") {
      const { kind, alarm } = each;
      // etcd 3.5 forgets one kind when the other one is raised or disarmed; alarms.test.ts has
      // that.
      const others = this.#model.alarms(through).some((raised) => raised.kind !== alarm);
      if (this.#minor === "3.5" && others) return;
      const real = await this.#real.alarm(through, kind, alarm, id.real);
      const model = this.#model.alarm(through, kind, alarm, id.model);
      this.#same(`${kind}s ${alarm} of ${id.model} through ${through}`, real, model);
      return;
    }
    await this.#rest(healthy.notBefore);
    const whose = at(names, each.does === "update" ? each.url : each.whom) ?? "m1";
    const url = each.does !== "change" && each.second ? `${whose}'` : whose;
    const kind = each.does === "update" ? "update" : each.kind;
    const asked = each.does === "add" ? `${whose}.n${this.#ids.length}` : id.model;
    const words = `${kind} ${asked}${each.does === "change" ? "" : ` at ${url}`} through ${through}`;
    const real = await this.#real.change(through, kind, id.real, url);
    this.#now();
    this.#same(words, real.refused, this.#model.change(through, kind, asked, url));
    if (real.id !== undefined) this.#ids.push({ model: asked, real: real.id });
  }

  #start(name: string, startAs: "new" | "existing", initial: readonly string[]): void {
    this.said.push(`starts ${name} as ${startAs} among ${initial.join(",")}`);
    this.#started.set(name, { began: this.#now() });
    this.#real.start(name, startAs, initial);
    this.#model.start(name, startAs, initial);
  }

  /** Peer addresses that etcd lists. */
  #listed(): string[] {
    const led = Object.values(this.#model.seen()).find(
      (each): each is MemberView => typeof each === "object" && each.leader !== "",
    );
    return (led?.members ?? this.#first).map((member) => member.split(" ")[0] ?? "");
  }

  #list({ list, startAs }: Extract<Step, { does: "start" }>, name: string): string[] {
    const isOwn = (url: string): boolean => url.startsWith(name);
    const listed = this.#listed();
    const all = [...new Set([...(list === "first" ? this.#first : listed), name])]
      // A first member bootstraps under the address that it advertises.
      .map((url) => (startAs === "new" && isOwn(url) ? name : url));
    const right = all.filter((url, index) => !isOwn(url) || all.findIndex(isOwn) === index);
    const other = right.findLast((url) => !isOwn(url));
    const stranger = names.find((each) => !right.some((url) => url.startsWith(each)));
    if (other === undefined || list === "right" || list === "first") return right;
    const rest = right.filter((url) => url !== other);
    return list === "fewer" || stranger === undefined ? rest : [...rest, stranger];
  }

  /**
   * Waits while any connection is at least `from` seconds old, but not yet certainly old enough for
   * etcd.
   */
  async #rest(from: number): Promise<void> {
    const doubtful = (): boolean =>
      [...this.#started.values()].some(
        ({ began, up = began }) =>
          this.#now() - began >= from && this.#now() - up < healthy.certainlyAfter,
      );
    await until("the connections are old enough", () => !doubtful());
  }

  #same(words: string, real: string, model: string): void {
    this.said.push(`${words}: ${real === "" ? "done" : real}`);
    assert.equal(model, real, "the model answers otherwise");
  }

  /** Lets both settle, and checks that they agree. */
  async #settle(): Promise<void> {
    const compareAll = async (): Promise<void> => {
      const real = await this.#real.look(names);
      this.#now();
      this.#model.settle(this.#real.leaders());
      const model = this.#model.seen();
      for (const name of names) compare(name, model, real);
      for (const each of this.#started.values()) each.up ??= this.#now();
    };
    await eventually(compareAll, 30, 20);
  }
}

/** Whether a member shows the same in both. */
function compare(
  name: string,
  model: Record<string, MemberView | string>,
  real: Record<string, MemberView | string>,
): void {
  const [one = "", other = ""] = [model[name], real[name]];
  if (typeof one === "string" || typeof other === "string") {
    const isSame = typeof one === "string" && typeof other === "string" && other.includes(one);
    assert.ok(isSame, `${name}: ${JSON.stringify(one)} in the model, really ${tail(other)}`);
    return;
  }
  // Without a leader a member may not know what was committed last.
  const shown = ({ leader, members }: MemberView): object =>
    leader === "" ? {} : { leader, members };
  assert.deepEqual(shown(one), shown(other), `${name} shows something else`);
}

const tail = (seen: MemberView | string): string =>
  typeof seen === "string" ? seen.slice(-1500) : JSON.stringify(seen);
