/**
 * Moves all keys of one etcd to another while the first one serves:
 *
 * 1. All keys are compared at one revision, and the differences are written, followed by the changes made meanwhile. This repeats until a
 *    whole comparison finds no difference.
 * 2. The new one follows the old one, its leases too, until the switch is wanted.
 * 3. The old one is made read-only. The new one takes the last changes, and is handed over. Then all keys and leases are compared once more, while
 *    clients may use the new one already.
 *
 * A run that ends before the hand-over leaves the old one as it was. The next one compares again, and writes only what differs.
 */

import { shortName } from "../../../components/contract/movedData.ts";
import { differences, transactions, type Change } from "./changes.ts";
import { inBatches, isCompacted, isOwn, type Etcd } from "./etcd.ts";
import { proveLeases } from "./leases.ts";
import { alarmsOf, allowWrites, stopWrites } from "./stop.ts";
import { BeginAgain, Target } from "./target.ts";
import { Watch } from "./watch.ts";
import { counted, listed } from "./words.ts";

/** Milliseconds between two comparisons of the leases, while the move waits for the switch. */
const leaseRoundMs = 10_000;

/** The options of a move. */
export interface MoveOptions {
  readonly from: Etcd;
  readonly to: Etcd;
  /** Whether the switch is wanted. It is made when the new etcd has caught up. */
  readonly isWanted: () => boolean;
  /** How to request the switch; shown while the move waits for it. */
  readonly hint?: string;
  readonly report: Report;
  /** Gets the old etcd's last revision, and throws if the new one must not be handed over. */
  readonly beforeHandOver?: (revision: bigint) => Promise<void>;
}

/** Reports progress. */
export interface Report {
  /** The current activity; replaces the previous one. */
  now(text: string): void;
  /** A line that stays. */
  say(text: string): void;
}

/** The result of a move. */
export interface Moved {
  /** From before the old etcd was made read-only until the new one was handed over. */
  readonly stopMilliseconds: number;
  /** The last revision of the old etcd, and that of the new one at which it held the same. */
  readonly revisions: { readonly from: bigint; readonly to: bigint };
}

/** Moves. Returns after the switch; when it throws, the old etcd serves as before. */
export async function move(request: MoveOptions): Promise<Moved> {
  const { from, to, report } = request;
  const { header } = await from.ask(async (client) => client.maintenance.status());
  for (;;) {
    const target = await Target.open(to, from, BigInt(header.cluster_id).toString(16));
    const at = await from.revision();
    const watch = new Watch(from, at);
    try {
      await watch.open();
      return await new Move(request, target, watch, at).run();
    } catch (error) {
      if (!(error instanceof BeginAgain) && !isCompacted(error)) throw error;
      report.say(`${(error as Error).message}: all keys are compared again`);
    } finally {
      watch.close();
      target.close();
    }
  }
}

/** One attempt. */
class Move {
  readonly #request: MoveOptions;
  readonly #target: Target;
  readonly #watch: Watch;
  /** Revision of the old etcd that the new one is at, or will be after the first comparison. */
  #at: bigint;
  #hasNamedLeases = false;

  constructor(request: MoveOptions, target: Target, watch: Watch, at: bigint) {
    this.#request = request;
    this.#target = target;
    this.#watch = watch;
    this.#at = at;
  }

  async run(): Promise<Moved> {
    const { from, isWanted, hint } = this.#request;
    await this.#copy();
    do {
      await this.#alignLeases();
      const next = performance.now() + leaseRoundMs;
      await this.#follow(() => isWanted() || performance.now() > next, hint);
    } while (!isWanted());
    await this.#getReady();
    const wasStopped = (await alarmsOf(from)).includes("moved");
    const began = performance.now();
    let to: bigint;
    try {
      await stopWrites(from);
      await this.#alignLeases();
      if (await this.#target.wasDisturbed()) await this.#countBoth();
      await this.#request.beforeHandOver?.(this.#at);
      to = await this.#target.handOver();
    } catch (error) {
      if (!wasStopped) await allowWrites(from);
      throw error;
    }
    const stopMilliseconds = Math.round(performance.now() - began);
    return { stopMilliseconds, revisions: { from: this.#at, to } };
  }

  /** Copies until a whole comparison finds no difference. */
  async #copy(): Promise<void> {
    for (;;) {
      await this.#target.wasDisturbed();
      if ((await this.#equalise()) === 0) return;
      await this.#catchUp();
    }
  }

  /** Does all that takes time with many keys or leases, while the old etcd still serves. */
  async #getReady(): Promise<void> {
    if (await this.#target.wasDisturbed()) await this.#copy();
    await this.#alignLeases();
    await this.#target.leases.renew();
    // Each round copies what was written during the one before.
    for (let round = 0; round < 5; round += 1) {
      const began = performance.now();
      await this.#catchUp();
      if (performance.now() - began < 100) return;
    }
  }

  async #alignLeases(): Promise<void> {
    const { leases } = this.#target;
    await leases.align(async () => this.#catchUp());
    if (this.#hasNamedLeases || leases.lengthened === 0) return;
    this.#hasNamedLeases = true;
    this.#request.report.say(
      `${counted(leases.lengthened, "lease")} will last longer: the new etcd grants none shorter than 1.5 election timeouts`,
    );
  }

  async #catchUp(): Promise<void> {
    await this.#follow(() => true);
  }

  /** Makes the new etcd match the old one at a revision. Returns how many keys differed. */
  async #equalise(): Promise<number> {
    let differing = 0;
    for await (const changes of compared(this.#request, { from: this.#at, to: 0n })) {
      differing += changes.length;
      for (const each of transactions(changes.map((change) => [change]))) {
        await this.#target.write(each);
      }
    }
    return differing;
  }

  /** Copies the old etcd's changes until the new one has caught up and `isDone` returns true. */
  async #follow(isDone: () => boolean, hint = ""): Promise<void> {
    const { from, report } = this.#request;
    for (let newest = await from.revision(); ;) {
      report.now(
        `following: ${newest > this.#at ? newest - this.#at : 0n} revisions behind${hint}`,
      );
      if (this.#at >= newest) {
        if (isDone()) return;
        newest = await from.revision();
      }
      const commits = await this.#watch.next(200);
      const groups = commits.map(({ changes }) => changes.filter(({ key }) => !isOwn(key)));
      for (const each of transactions(groups)) await this.#target.write(each);
      this.#at = commits.at(-1)?.revision ?? this.#at;
    }
  }

  async #countBoth(): Promise<void> {
    const { from, to } = this.#request;
    const [old, now] = await Promise.all([from.count(), to.count()]);
    if (old !== now) throw new BeginAgain(`${old} keys there, ${now} here`);
  }
}

/** The differences between two revisions, with progress reports. 0 is the newest. */
async function* compared(
  { from, to, report }: MoveOptions,
  revisions: Moved["revisions"],
): AsyncGenerator<readonly Change[]> {
  const all = await from.count(revisions.from);
  let seen = 0;
  const pages = [from.pages(revisions.from), to.pages(revisions.to)] as const;
  for await (const { changes, compared } of differences(...pages)) {
    report.now(`comparing: ${seen} of ${all} keys`);
    seen += compared;
    yield changes;
  }
}

/** What the last comparison has found to be the same. */
export interface Proven {
  readonly keys: number;
  readonly leases: number;
  /** Leases that have ended since the new etcd was handed over. */
  readonly ended: number;
}

/** Compares all keys, as they were at the switch, and all leases once more. Clients may use the new etcd meanwhile. Throws if any differs. */
export async function prove(request: MoveOptions, { revisions }: Moved): Promise<Proven> {
  const { from, to, report } = request;
  report.now("comparing leases");
  const wanted = await inBatches(await from.leases(), async (id) => ({
    id,
    seconds: await from.leaseSeconds(id),
  }));
  const ended = await proveLeases(to, wanted);
  let count = 0;
  const some: string[] = [];
  for await (const changes of compared(request, revisions)) {
    count += changes.length;
    some.push(...changes.slice(0, 3 - some.length).map(({ key }) => shortName(key)));
  }
  if (count > 0) throw new Error(`not as in the old etcd: ${listed({ count, some }, "key")}`);
  const keys = await from.count(revisions.from);
  return { keys, leases: wanted.length - ended.length, ended: ended.length };
}
