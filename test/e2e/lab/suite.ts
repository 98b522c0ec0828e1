/** Runs many cases in one lab. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import { otherLabSkipReason } from "../../../scripts/build/testRunner/testResults.ts";
import { chosen } from "../../../scripts/build/testRunner/chosen.ts";
import type { Kept } from "./kept.ts";

/** One of the things that a suite does with its lab. */
interface Case {
  readonly name: string;
  readonly work: (context: TestContext) => Promise<void>;
}

/** What a suite is made of. */
export interface SuiteOptions<Lab, Result> {
  /** The environment variable that selects cases. */
  readonly variable: string;
  readonly up: () => Promise<Lab>;
  readonly down: () => Promise<void>;
  /** What the cases measured, for the end of a run. */
  readonly table: (results: readonly Result[]) => string;
  /** Where the figures of cases that passed are kept. */
  readonly kept: Kept<Result>;
}

/** Cases that share one lab, which the first of them brings up; the environment may choose some. */
export class Suite<Lab, Result> {
  readonly #options: SuiteOptions<Lab, Result>;
  readonly #cases: Case[] = [];
  readonly #results: Result[] = [];
  #lab: Promise<Lab> | undefined;

  constructor(options: SuiteOptions<Lab, Result>) {
    this.#options = options;
  }

  /** The one lab of this run. */
  lab(): Promise<Lab> {
    this.#lab ??= this.#options.up();
    return this.#lab;
  }

  /** Makes another lab the one that later cases get, and that is taken down at the end. */
  replaceLab(lab: Promise<Lab>): Promise<Lab> {
    this.#lab = lab;
    return lab;
  }

  /** Adds a case. */
  step(name: string, work: Case["work"]): void {
    this.#cases.push({ name, work });
  }

  /** Adds figures to the final table, whether the case passes or not. */
  measured(result: Result): void {
    this.#results.push(result);
  }

  /** Saves the figures of a case that passed. */
  keep(result: Result): void {
    this.#options.kept.keep(result);
  }

  /**
   * To be called after all cases: runs those that were chosen, RUNS times, shows the figures, and
   * takes the lab down.
   */
  run(): void {
    const runs = Array.from({ length: Number(process.env["RUNS"] ?? "") || 1 }, (_, run) => run);
    const { variable, table, down } = this.#options;
    after(async () => {
      if (this.#results.length > 0) process.stdout.write(`\n${table(this.#results)}\n\n`);
      if (this.#lab !== undefined) await down();
    });
    const names = chosen(
      this.#cases.map(({ name }) => name),
      process.env[variable] ?? "",
    );
    for (const { name, work } of this.#cases) {
      if (!names.includes(name)) continue;
      for (const run of runs) {
        const title = run === 0 ? name : `${name}, run ${run + 1}`;
        test(title, async (context) => {
          if (claim(title)) await work(context);
          else context.skip(otherLabSkipReason);
        });
      }
    }
  }
}

/** Whether this lab is the first to ask for a case. */
function claim(title: string): boolean {
  const claims = process.env["ETCD_LAB_CLAIMS"];
  return claims === undefined || mkdirSync(join(claims, title), { recursive: true }) !== undefined;
}
