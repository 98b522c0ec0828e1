/** Several labs on one host, for tests that spend most of their time waiting. */

import { sideLab } from "../../lab/cli/sideLabs.ts";

/** One of several labs. */
export interface SideLab {
  /** Command prefix that gives it its own network, so that labs share no address or port. Nothing can be downloaded there. */
  readonly wrapper: readonly [string, ...string[]];
  readonly env: Readonly<Record<string, string>>;
}

/**
 * The labs that `LABS` asks for; none for one lab, which is the host's usual one. They share the load of one unless `LOAD` is given, and
 * count up from `SEED`.
 *
 * @param claims a folder in which each lab notes the cases that it has taken
 * @throws when LABS is not a number from 1 to 9
 */
export function sideLabs(variables: NodeJS.ProcessEnv, claims: string): SideLab[] {
  const { LABS, LOAD, SEED } = variables;
  if (!LABS || LABS === "1") return [];
  if (!/^[2-9]$/.test(LABS)) throw new Error(`LABS=${LABS}: expected a number from 1 to 9`);
  return Array.from({ length: Number(LABS) }, (_, index) => ({
    wrapper: ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "lab"],
    env: {
      ...sideLab(index + 1),
      ETCD_LAB_CLAIMS: claims,
      LOAD: LOAD || String(Math.floor(100 / Number(LABS))),
      ...(SEED ? { SEED: String(Number(SEED) + index) } : {}),
    },
  }));
}

/** Builds what those labs need and cannot download. */
export async function prepareSideLabs(): Promise<void> {
  const { ensureToolchain } = await import("../../lab/cli/up.ts");
  const { ensureJudge } = await import("../../lab/toolchain/artifacts.ts");
  const { standardError } = await import("../../lab/toolchain/progress.ts");
  await ensureToolchain("dev", standardError);
  await ensureJudge(standardError);
}
