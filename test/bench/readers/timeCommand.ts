/** Runs one command of `etcd-cluster`, and measures what it costs here and on the members. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { LabMember } from "../../../lab/cli/fault/members.ts";
import { exitCodes } from "../../../scripts/cli/terminal/output.ts";
import type { Cluster } from "../../e2e/faults/harness/cluster.ts";
import { repository, run } from "../../e2e/lab/support.ts";
import { countCpuSeconds } from "../size/harness/machines.ts";
import { printProgress } from "../size/harness/options.ts";
import { countWrittenBytes } from "../size/harness/volumes.ts";

/** The members' figures include whatever else their machines do meanwhile. */
export interface CommandCost {
  readonly name: string;
  readonly isAnswered: boolean;
  readonly stdout: string;
  readonly seconds: number;
  readonly ownCpuSeconds: number;
  readonly membersCpuSeconds: number;
  readonly writtenMiB: number;
}

const program = resolve(process.env["BASELINE"] || repository, "components/bin/etcd-cluster.mjs");

/** A bulk load may raise an alarm, and a plan that is not confirmed is still complete. */
const answeredExitCodes: number[] = [exitCodes.ok, exitCodes.unhealthy, exitCodes.notConfirmed];

/** Returns a function that tells by how much the members' counters have grown since now. */
function startCounting(members: LabMember[], count: (member: LabMember) => number): () => number {
  const addUp = (): number => members.reduce((sum, member) => sum + count(member), 0);
  const before = addUp();
  return () => addUp() - before;
}

/** @param line the arguments, separated by spaces */
export async function timeCommand(
  cluster: Cluster,
  line: string,
  name: string = line,
): Promise<CommandCost> {
  const members = await cluster.members();
  const downloads = mkdtempSync(join(tmpdir(), "etcd-bench-"));
  const argv = [process.execPath, program, "--cwd", repository, ...line.split(" ")];
  const readCpuSeconds = startCounting(members, countCpuSeconds);
  const readWrittenBytes = startCounting(members, countWrittenBytes);
  const { code, stdout, stderr, seconds } = await run(
    "bash",
    ["-c", 'TIMEFORMAT="%U %S"; time "$@"', "bash", ...argv],
    { cwd: downloads, env: { ...cluster.environment, LC_ALL: "C" }, timeoutSeconds: 600 },
  );
  const [user = NaN, system = NaN] = stderr.split(/\s/).slice(-2).map(Number);
  const figures = {
    seconds,
    ownCpuSeconds: user + system,
    membersCpuSeconds: readCpuSeconds(),
    writtenMiB: readWrittenBytes() / 2 ** 20,
  };
  rmSync(downloads, { recursive: true });
  const isAnswered = answeredExitCodes.includes(code);
  if (!isAnswered) printProgress(`${line} ended with ${code}:\n${stderr}`);
  const parts = Object.entries(figures).map(([label, value]) => `${label} ${value.toFixed(1)}`);
  printProgress(`${name}: ${parts.join(", ")}`);
  return { name, isAnswered, stdout, ...figures };
}
