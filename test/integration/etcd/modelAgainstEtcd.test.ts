/**
 * Compares the simulated etcd of test/model with the real one. Both get the same random member
 * changes, starts with right and wrong lists, kills, lost data and alarms. Any difference in what
 * they accept, in their errors or in the member list is a bug in the model. `make test-etcd` runs
 * SEQUENCES for each minor, from SEED on.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import fc from "fast-check";
import { etcdGoModules, type EtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { ensureEtcdPrograms } from "../../support/etcd/etcdPrograms.ts";
import { anyStep, Sequence, type Step } from "../../support/etcd/etcdSequence.ts";
import { RealEtcds } from "../../support/etcd/realEtcds.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const sequences = Number(process.env["SEQUENCES"] ?? 12);
const seed = Number(process.env["SEED"] || 1);

/** So many run at the same time: mostly they wait for connections to become old enough for etcd. */
const abreast = 4;

/** Milliseconds after which a failure is not made smaller any more. */
const shrinkingMs = 60_000;

const base = mkdtempSync(join(tmpdir(), "etcd-model-"));
after(() => {
  rmSync(base, { recursive: true, force: true });
});

/** The sequences against one version. */
class Runs {
  readonly #version: EtcdVersion;
  readonly #programs: string;
  #failedAt = Infinity;
  /** What was done. */
  readonly count = { sequences: 0, steps: 0 };

  constructor(version: EtcdVersion, programs: string) {
    this.#version = version;
    this.#programs = programs;
  }

  /** Does some of them one after the other. */
  async track(number: number): Promise<void> {
    const property = fc.asyncProperty(
      fc.integer({ min: 1, max: 3 }),
      fc.array(anyStep, { maxLength: 12 }),
      async (size, steps) => {
        if (performance.now() > this.#failedAt + shrinkingMs) return;
        const difference = await this.#play(number, size, steps);
        if (difference === undefined) return;
        this.#failedAt = Math.min(this.#failedAt, performance.now());
        throw new Error(difference);
      },
    );
    await fc.assert(property, { seed: seed + number, numRuns: Math.ceil(sequences / abreast) });
  }

  /** Returns what was done and where the two differ, if they do. */
  async #play(track: number, size: number, steps: readonly Step[]): Promise<string | undefined> {
    const folder = join(base, `${this.#version}-${track}`);
    const real = new RealEtcds(folder, this.#programs);
    const sequence = new Sequence(real, this.#version);
    try {
      await sequence.run(size, steps);
      this.count.sequences += 1;
      this.count.steps += sequence.said.length;
      return undefined;
    } catch (error) {
      const what = error instanceof Error ? error.message : String(error);
      return `${sequence.said.join("\n")}\n${what}`;
    } finally {
      await real.end();
    }
  }
}

describe(
  "the model's etcd behaves like a real one",
  { ...beforeRelease, concurrency: true },
  () => {
    for (const version of Object.keys(etcdGoModules) as EtcdVersion[]) {
      it(`etcd ${version}`, async (t) => {
        const programs = await ensureEtcdPrograms(version);
        if (programs === undefined) {
          t.skip("in make test-etcd");
          return;
        }
        const runs = new Runs(version, programs);
        const tracks = Array.from({ length: abreast }, (_, number) => runs.track(number));
        await Promise.all(tracks);
        const { sequences: done, steps } = runs.count;
        t.diagnostic(`${done} sequences of ${steps} steps from seed ${seed} on`);
      });
    }
  },
);
