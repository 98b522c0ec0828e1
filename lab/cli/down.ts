/** `make down`: destroys the stacks and removes the whole lab. */

import { existsSync, readdirSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { execa } from "execa";
import { progressReporter } from "../../scripts/cli/terminal/progress.ts";
import { errorMessage } from "../host/errorMessage.ts";
import { removeLabFromHost } from "../machines/clean.ts";
import { labStateFolder } from "../paths.ts";
import { repositoryRoot } from "../toolchain/engine.ts";
import type { LineLogger } from "../toolchain/progress.ts";
import { findDaemonPid, stopDaemon } from "./daemon.ts";
import { ensureLabEnvironment } from "./environment.ts";
import { killLeftoverPulumi } from "./leftovers.ts";
import { acquireLabLock } from "./lock.ts";
import { removeSideLabs } from "./sideLabs.ts";
import { checkoutProjectName, getStackSaltPath, getStackStatePath } from "./stackConfig.ts";
import { StageRunner } from "./stages.ts";

/** Lists the stacks that the lab has created. All others are removed with the lab's state. */
function listLabStacks(): string[] {
  const folder = dirname(getStackStatePath({ project: checkoutProjectName, stack: "any" }));
  if (!existsSync(folder)) return [];
  return readdirSync(folder)
    .filter((name) => name.endsWith(".json"))
    .map((name) => name.slice(0, -".json".length))
    .filter((stack) => existsSync(getStackSaltPath({ project: checkoutProjectName, stack })));
}

/** Tries `pulumi destroy` with a time limit, then removes the lab whatever state it is in. */
export async function runMakeDown(log: LineLogger): Promise<void> {
  const release = acquireLabLock("make down");
  try {
    const stages = new StageRunner(log);
    const left = await killLeftoverPulumi();
    if (left > 0) log(`   killed ${left} processes of an earlier pulumi run`);
    if (findDaemonPid() !== undefined) {
      for (const stack of listLabStacks()) {
        await stages.run(`pulumi destroy (${stack})`, () =>
          progressReporter
            .during("pulumi destroy", () => destroyStack(stack, log))
            .catch((error: unknown) => {
              log(
                `   destroy did not finish (${errorMessage(error)}); removing the lab as a whole instead`,
              );
            }),
        );
      }
    }
    await stages.run("the lab", async () => {
      if (!(await stopDaemon(10))) log("   the daemon did not exit in time, and was killed");
      // Kill Pulumi processes again: new ones may have started during the destroy.
      await killLeftoverPulumi();
      await removeLabFromHost();
      await removeSideLabs();
      rmSync(labStateFolder, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
    });
    log(stages.formatTimings());
  } finally {
    release();
  }
}

async function destroyStack(stack: string, log: LineLogger): Promise<void> {
  const environment = await ensureLabEnvironment(stack, log);
  // Clear a stale stack lock. This is safe because leftover Pulumi processes were just killed.
  await execa("pulumi", ["cancel", "--yes"], {
    cwd: repositoryRoot,
    env: environment,
    stdin: "ignore",
    reject: false,
  });
  const result = await execa(
    "pulumi",
    ["destroy", "--yes", "--skip-preview", "--color", "never", "--suppress-progress"],
    {
      cwd: repositoryRoot,
      env: environment,
      stdin: "ignore",
      timeout: 35_000,
      reject: false,
      all: true,
    },
  );
  if (result.exitCode === 0) return;
  throw new Error(
    result.timedOut ? "took longer than 35 s" : (result.all.trim().split("\n").at(-1) ?? ""),
  );
}
