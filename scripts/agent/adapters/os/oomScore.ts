/** Chooses what the kernel kills first when memory runs out. */

import { readFile, writeFile } from "node:fs/promises";

const adjustmentPath = "/proc/self/oom_score_adj";

/** As in etcd-upkeep.service: 1000 above etcd's, which outweighs any difference in size. */
const firstVictimAdjustment = "500";

/** Runs an action during which this process, and the programs that it starts, die before etcd. */
export async function runAsFirstOomVictim<T>(action: () => Promise<T>): Promise<T> {
  const before = await readFile(adjustmentPath, "utf8");
  await writeFile(adjustmentPath, firstVictimAdjustment);
  try {
    return await action();
  } finally {
    await writeFile(adjustmentPath, before);
  }
}
