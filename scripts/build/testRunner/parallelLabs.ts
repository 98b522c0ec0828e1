/** Runs several labs on one host, for tests that spend most of their time waiting. */

import { buildSideLabEnvironment } from "../../../lab/cli/sideLabs.ts";
import type { BuildableEtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { ownNetworkPrefix } from "./ownNetwork.ts";

/** One of several labs that run in parallel. */
export interface ParallelLab {
  /**
   * A command prefix that gives the lab its own network namespace, so that labs share no address or
   * port. Downloads do not work there.
   */
  readonly wrapper: readonly [string, ...string[]];
  readonly env: Readonly<Record<string, string>>;
}

/**
 * Plans the parallel labs that `LABS` asks for; none if it is 1. They divide one lab's load unless
 * `LOAD` is set, and their seeds count up from `SEED`.
 * @param claims a folder in which each lab records the test cases that it has taken
 * @throws when LABS is not a number from 1 to 9
 */
export function planParallelLabs(variables: NodeJS.ProcessEnv, claims: string): ParallelLab[] {
  const { LABS, LOAD, SEED } = variables;
  if (!LABS || LABS === "1") return [];
  if (!/^[2-9]$/.test(LABS)) throw new Error(`LABS=${LABS}: expected a number from 1 to 9`);
  return Array.from({ length: Number(LABS) }, (_, index) => ({
    wrapper: ownNetworkPrefix,
    env: {
      ...buildSideLabEnvironment(index + 1),
      ETCD_LAB_CLAIMS: claims,
      LOAD: LOAD || String(Math.floor(100 / Number(LABS))),
      ...(SEED ? { SEED: String(Number(SEED) + index) } : {}),
    },
  }));
}

/** Builds the toolchain beforehand, because parallel labs have no network to download it. */
export async function prepareParallelLabs(): Promise<void> {
  const { ensureToolchain } = await import("../../../lab/cli/up.ts");
  const { ensureEtcdBuilt, ensureHistoryChecker, goModuleByEtcdVersion } =
    await import("../../../lab/toolchain/artifacts.ts");
  const { logToStderr } = await import("../../../lab/toolchain/progress.ts");
  await ensureToolchain("dev", logToStderr);
  await ensureHistoryChecker(logToStderr);
  for (const version of Object.keys(goModuleByEtcdVersion) as BuildableEtcdVersion[]) {
    await ensureEtcdBuilt(version, logToStderr);
  }
}
