/** Checks regularly that a new machine could take this one's place. */

import { agentCommands } from "../../../components/contract/api/agentApi.ts";
import { readSuccessorProblem } from "../adapters/machine/successorProblem.ts";
import { logLine } from "../adapters/os/log.ts";
import { ProgramFailed, runProgram } from "../adapters/os/process.ts";

/** A starting agent has more urgent work, and a new machine has just proven that it can start. */
const firstCheckDelayMs = 600_000;

/** A check makes about a dozen requests to S3, Parameter Store and EC2, and as many to KMS. */
const regularCheckIntervalMs = 3_600_000;

/** A known problem is checked at every tick, so that its alarm clears soon after the repair. */
export function createSuccessorTick(): () => Promise<void> {
  let dueAt = performance.now() + firstCheckDelayMs;
  return async () => {
    if (performance.now() < dueAt && (await readSuccessorProblem()) === undefined) return;
    // Set first, so that a check that keeps failing, as on a full root disk, costs no more.
    dueAt = performance.now() + regularCheckIntervalMs;
    // In a child process, because the clients of EC2 and SSM would stay in the agent's memory.
    const [, program = ""] = process.argv;
    const { timeoutSeconds } = agentCommands["check-successor"];
    const ran = await runProgram(process.execPath, [program, "check-successor"], {
      timeoutSeconds,
    });
    if (ran.code !== 0) throw new ProgramFailed("check-successor", ran);
    for (const line of ran.stderr.split("\n").filter(Boolean)) logLine(line);
  };
}
