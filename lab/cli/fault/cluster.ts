/** Finds the cluster that a fault targets, whichever program has deployed it to the lab. */

import { statSync } from "node:fs";
import { execa } from "execa";
import { z } from "zod";
import { checkpointSchema } from "../../../scripts/cli/stack/deployment.ts";
import { listMembersInState } from "../../../scripts/cli/stack/outputs.ts";
import { findClustersInState } from "../../../scripts/cli/stack/stateOutputs.ts";
import type { DeclaredMember } from "./members.ts";

export interface LabCluster {
  readonly members: readonly DeclaredMember[];
  readonly region: string;
  /** The stack's name, for a `pulumi` that runs in `folder`. */
  readonly stack: string;
  readonly folder: string;
}

/** The PROGRAM and STACK variables of `make fault`. */
export interface ClusterChoice {
  readonly program: string | undefined;
  readonly stack: string | undefined;
}

const stackListSchema = z.array(z.object({ name: z.string() }));

/** Reads the states, because a program need not export its members. */
async function listClusters(
  env: Record<string, string>,
  folder: string,
  wantedStack: string | undefined,
  ...listFlags: string[]
): Promise<LabCluster[]> {
  const queryStack = async (...args: string[]): Promise<unknown> => {
    const options = { env, cwd: folder, stdin: "ignore" } as const;
    return JSON.parse((await execa("pulumi", ["stack", ...args], options)).stdout);
  };
  const stacks = stackListSchema
    .parse(await queryStack("ls", "--json", ...listFlags))
    .filter(({ name }) => wantedStack === undefined || name.split("/").at(-1) === wantedStack);
  const found = stacks.map(async ({ name: stack }) => {
    const state = checkpointSchema.parse(await queryStack("export", "--stack", stack));
    return findClustersInState(state).flatMap((cluster) => {
      const members = listMembersInState(cluster) ?? [];
      const region = /^\D+\d+/.exec(members[0]?.zone ?? "")?.[0];
      return region === undefined ? [] : { members, region, stack, folder };
    });
  });
  return (await Promise.all(found)).flat();
}

/** Takes PROGRAM's cluster. Without PROGRAM, it takes the checkout's, or else the lab's only one. */
export async function findLabCluster(
  environment: Record<string, string>,
  { program, stack }: ClusterChoice,
): Promise<LabCluster> {
  if (program !== undefined && !statSync(program, { throwIfNoEntry: false })?.isDirectory()) {
    throw new Error(`PROGRAM=${program}: expected the folder of a Pulumi program`);
  }
  let found = await (program === undefined
    ? listClusters(environment, ".", stack ?? environment["PULUMI_STACK"])
    : listClusters(environment, program, stack));
  if (found.length === 0 && program === undefined) {
    // Inside a project's folder, Pulumi refuses the stacks of other projects.
    found = await listClusters(environment, "/", stack, "--all");
  }
  const [first] = found;
  if (first === undefined) {
    const where = [program && ` of PROGRAM=${program}`, stack && ` in STACK=${stack}`].join("");
    throw new Error(
      `the lab has no cluster${where}: run \`make up\`, or \`pulumi up\` in a shell with the variables of \`make env\``,
    );
  }
  if (found.length === 1) return first;
  const stacks = [...new Set(found.map((each) => each.stack))].sort();
  throw new Error(
    stacks.length === 1
      ? `the stack ${first.stack} has ${found.length} clusters, and a fault needs a stack with one`
      : `the lab has clusters in ${stacks.join(", ")}: choose one with PROGRAM=<its folder> or STACK=<name>`,
  );
}
