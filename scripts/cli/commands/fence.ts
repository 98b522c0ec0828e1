/** Fences members by terminating their machines, or releases them. */

import { AutoScaling } from "@aws-sdk/client-auto-scaling";
import { clusterOf, fencingProblem } from "../aws/fencing.ts";
import { options, secondsOf, UsageError } from "../terminal/errors.ts";
import { memberNamed, readStack, type Member, type Stack } from "../stack/outputs.ts";
import { untilDone, type Look } from "../terminal/waiting.ts";

const usage = `fence.ts --members m2,m3 [--confirm CLUSTER | --release] [--timeout-seconds 600]
Fences members: sets their auto scaling groups to zero, and waits until each machine is terminated and its volume detached, as
restore --fenced requires. Volumes and their data stay. Without --confirm and the cluster's name it changes nothing and shows the state
of each member. --release sets the groups back to one machine; each is the same member as before.`;

/** Sets the number of machines in a member's auto scaling group; does not wait for it. */
async function setMachines(member: Member, count: 0 | 1): Promise<void> {
  await new AutoScaling({}).updateAutoScalingGroup({
    AutoScalingGroupName: member.groupName,
    MinSize: count,
    DesiredCapacity: count,
  });
}

/** The members that were named, each once. */
export function chosenMembers(stack: Stack, text: string | undefined): Member[] {
  if (text === undefined) throw new UsageError(`--members is missing\nusage: ${usage}`);
  return [...new Set(text.split(","))].map((name) => memberNamed(stack, name));
}

/** Why members are not fenced yet, by member; empty when all are. */
async function standing(members: readonly Member[]): Promise<string[]> {
  const problems = await Promise.all(
    members.map(async (member) => {
      const problem = await fencingProblem(member);
      return problem === undefined ? [] : [`${member.name}: ${problem}`];
    }),
  );
  return problems.flat();
}

async function untilFenced(members: readonly Member[], seconds: number): Promise<void> {
  const look = async (): Promise<Look<true>> => {
    const left = await standing(members);
    return left.length === 0 ? { done: true } : { still: left.join("; ") };
  };
  await untilDone(
    look,
    seconds,
    (still, elapsed) => `not fenced after ${elapsed}: ${still}. Run this again to continue`,
  );
}

/** Runs the command `fence`; returns its exit code. */
export async function fence(): Promise<number> {
  const { values } = options(usage, {
    members: { type: "string" },
    confirm: { type: "string" },
    release: { type: "boolean", default: false },
    "timeout-seconds": { type: "string", default: "600" },
    help: { type: "boolean" },
  } as const);
  if (values.help === true) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  const { confirm, release } = values;
  const seconds = secondsOf(values["timeout-seconds"]);
  if (confirm !== undefined && release) {
    throw new UsageError("--confirm fences members and --release undoes it: give only one of them");
  }
  const stack = await readStack();
  const members = chosenMembers(stack, values.members);
  const names = members.map(({ name }) => name).join(", ");
  if (release) {
    await Promise.all(members.map((member) => setMachines(member, 1)));
    process.stdout.write(
      `${names}: released; their groups launch machines, \`make status\` shows the progress\n`,
    );
    return 0;
  }
  const cluster = await clusterOf(members);
  if (confirm === undefined) {
    const left = await standing(members);
    process.stdout.write(left.length === 0 ? `${names}: fenced\n` : `${left.join("\n")}\n`);
    process.stdout.write(`\nnothing was changed; to fence: --confirm ${cluster}\n`);
    return 0;
  }
  if (confirm !== cluster) {
    throw new Error(`this is the cluster ${cluster}, not ${confirm}`);
  }
  await Promise.all(members.map((member) => setMachines(member, 0)));
  await untilFenced(members, seconds);
  process.stdout.write(`${names}: fenced; undo with --release\n`);
  return 0;
}
