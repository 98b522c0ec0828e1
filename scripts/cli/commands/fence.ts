/** Fences members by terminating their machines, or releases them. */

import { clusterOf, fenceAll, release, standing } from "../aws/fencing.ts";
import { readStack, membersNamed } from "../stack/outputs.ts";
import { exitCodes, print, tell } from "../terminal/output.ts";
import type { Confirmation } from "../terminal/confirmation.ts";

/** Runs the command `fence`; returns its exit code. */
export async function fence(
  names: readonly string[],
  seconds: number,
  confirmation: Confirmation,
): Promise<number> {
  const members = membersNamed(await readStack(), names);
  const cluster = await clusterOf(members);
  confirmation.check(cluster);
  const who = members.map(({ name }) => name).join(", ");
  if (confirmation.isInteractive || !confirmation.isPossible) {
    const left = await standing(members);
    print(left.length === 0 ? `${who}: fenced` : left.join("\n"));
  }
  tell(`fencing terminates the machines of ${who} and launches no others; the volumes stay`);
  if (!(await confirmation.ask(cluster, "fence"))) return exitCodes.notConfirmed;
  await fenceAll(members, seconds);
  print(`${who}: fenced; undo with \`etcd-cluster unfence ${who.replaceAll(",", "")}\``);
  return exitCodes.ok;
}

/** Runs the command `unfence`; returns its exit code. */
export async function unfence(names: readonly string[]): Promise<number> {
  const members = membersNamed(await readStack(), names);
  await release(members);
  const who = members.map(({ name }) => name).join(", ");
  print(
    `${who}: released; their groups launch machines, \`etcd-cluster status\` shows the progress`,
  );
  return exitCodes.ok;
}
