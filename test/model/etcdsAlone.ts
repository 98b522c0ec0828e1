/**
 * The model's etcds without agents, which test/integration/etcd/modelAgainstEtcd.test.ts compares
 * with real ones. Each call returns etcd's error message, or nothing.
 */

import { Abandoned, campaign, leaderOf, replicate, sync, type Etcd } from "./etcd.ts";
import { idOf } from "./firstLog.ts";
import { Ledger } from "./ledger.ts";
import { urlOf, type AlarmKind, type Change } from "./log.ts";
import { changeMembers, isStarted, setAlarm, write } from "./requests.ts";
import { realRules } from "./rules.ts";
import { scenarioOf } from "./scenario.ts";
import { World, type Machine } from "./world.ts";

/** Token of the first members. */
const token = "test";

/** Checks nothing, because manual changes can break any invariant. */
class NoPromises extends Ledger {
  override committed(): void {
    // Nothing is promised.
  }
  override elected(): void {
    // Nor here.
  }
  override starts(): void {
    // Nor here.
  }
}

class Playground extends World {
  override readonly ledger = new NoPromises(this);
  readonly lastWords = new Map<string, string>();

  override ends(etcd: Etcd, because: string): void {
    const machine = this.members.get(etcd.name)?.machine;
    if (machine !== undefined) {
      machine.permit = false;
    }
    this.lastWords.set(etcd.name, because);
    super.ends(etcd, because);
  }

  override startService(machine: Machine): string | undefined {
    const because = super.startService(machine);
    this.lastWords.set(machine.member.name, because ?? "");
    return because;
  }
}

/** What one member shows. */
interface Shown {
  /** Name of the leader, if there is one. */
  readonly leader: string;
  readonly clusterId: string;
  /** The members that it has applied; may be incomplete while it has no leader. */
  readonly members: readonly string[];
}

/** Some members, m1 and so on; none runs in the beginning. */
export class EtcdsAlone {
  readonly #world: Playground;
  readonly #terms = new Map<string, string>();

  constructor(size: number) {
    this.#world = new Playground({ ...scenarioOf(1, 0), size }, realRules, false);
    for (const member of this.#world.members.values()) {
      this.#world.addMachine(member);
      this.#world.volumeOf(member).data = {};
    }
  }

  /** Seconds since the beginning. */
  set now(seconds: number) {
    this.#world.now = seconds;
  }

  /** Id of one of the first members. */
  firstId(name: string): string {
    return idOf(name, token);
  }

  start(name: string, startAs: "new" | "existing", initial: readonly string[]): void {
    const machine = this.#machine(name);
    machine.settings = { startAs, initial, token, generation: 1 };
    machine.permit = true;
    machine.service = "starting";
    this.#world.startService(machine);
  }

  /** Kills it, and optionally deletes its data. */
  kill(name: string, data: "kept" | "lost"): void {
    const machine = this.#machine(name);
    machine.permit = false;
    this.#world.kill(machine);
    if (data === "lost") {
      this.#world.volumeOf(machine.member).data = {};
    }
  }

  change(through: string, kind: Change, id: string, url?: string): string {
    return this.#ask(through, (etcd) => changeMembers(this.#world, etcd, kind, id, url));
  }

  alarm(through: string, kind: "arm" | "disarm", alarm: AlarmKind, id: string): string {
    return this.#ask(through, (etcd) => {
      setAlarm(this.#world, etcd, kind, alarm, id);
    });
  }

  write(through: string): string {
    return this.#ask(through, (etcd) => {
      write(this.#world, etcd, 1);
    });
  }

  /**
   * Lets the model settle with the real cluster's leaders and terms, because elections are random.
   */
  settle(leaders: Readonly<Record<string, string>>): void {
    const world = this.#world;
    for (const etcd of world.running()) {
      const term = leaders[etcd.name];
      if (term !== undefined && (!etcd.leads || term !== this.#terms.get(etcd.name))) {
        etcd.follow(etcd.wal.term, undefined);
        campaign(world, etcd, 0);
        this.#terms.set(etcd.name, term);
      } else if (term === undefined) {
        // A leader that lost its quorum steps down, and forgets how far the others' logs had come.
        etcd.follow(etcd.wal.term, undefined);
      }
    }
    this.#replicate();
    for (const etcd of world.running().filter((each) => leaderOf(world, each) === undefined)) {
      campaign(world, etcd, 0);
      this.#replicate();
    }
  }

  /**
   * Repeats until nothing changes: a commit in one round is sent in the next, and members publish
   * themselves.
   */
  #replicate(): void {
    const world = this.#world;
    for (let round = 0; round < 6; round += 1) {
      for (const etcd of world.running().filter(({ leads }) => leads)) {
        const { voters, learners } = etcd.configuration;
        sync(world, etcd);
        for (const id of [...voters, ...learners]) {
          replicate(world, etcd, id, Infinity, 0);
        }
      }
    }
  }

  /** The state of running members, and the fatal messages of those that exited. */
  seen(): Record<string, Shown | string> {
    const running = this.#world.running().map((etcd): [string, Shown] => {
      const { configuration, wal, name } = etcd;
      const members = [...configuration.voters, ...configuration.learners].map((id) =>
        [
          urlOf(configuration, id),
          ...(configuration.learners.includes(id) ? ["learner"] : []),
          ...(isStarted(etcd, id) ? [] : ["unnamed"]),
        ].join(" "),
      );
      const leader = leaderOf(this.#world, etcd)?.name ?? "";
      return [name, { leader, clusterId: wal.clusterId, members: members.sort() }];
    });
    return { ...Object.fromEntries(this.#world.lastWords), ...Object.fromEntries(running) };
  }

  /** Raised alarms, as a voter sees them. */
  alarms(through: string): readonly { readonly kind: AlarmKind; readonly id: string }[] {
    return this.#machine(through).etcd?.configuration.alarms ?? [];
  }

  #ask(through: string, ask: (etcd: Etcd) => void): string {
    const { etcd } = this.#machine(through);
    if (etcd === undefined) {
      throw new Error(`${through} does not run`);
    }
    try {
      ask(etcd);
      // etcd answers only after the commit, so an election before `settle` must not lose the entry.
      this.#replicate();
      return "";
    } catch (error) {
      if (!(error instanceof Abandoned)) {
        throw error;
      }
      return error.message;
    }
  }

  #machine(name: string): Machine {
    const machine = this.#world.members.get(name)?.machine;
    if (machine === undefined) {
      throw new Error(`there is no ${name}`);
    }
    return machine;
  }
}
