/** Reads the Patroni example's outputs, and asks its machines. */

import assert from "node:assert/strict";
import { z } from "zod";
import { listLabMachines } from "../../../../lab/cli/fault/members.ts";
import { waitFor } from "../../../support/poll.ts";
import { inside } from "../../lab/support.ts";

const machinesSchema = z.array(
  z.object({ name: z.string(), address: z.string(), instanceId: z.string() }),
);
/** What the test needs of the stack's outputs. */
export const outputSchema = z.object({
  connectionString: z.string(),
  password: z.string(),
  machines: machinesSchema,
  otherClusters: z.record(z.string(), z.object({ machines: machinesSchema })),
  etcdMembers: z.array(z.object({ name: z.string(), address: z.string() })),
});
export type Outputs = z.infer<typeof outputSchema>;

/** A row of `patronictl list`. */
const rowSchema = z.object({
  Member: z.string(),
  Role: z.string(),
  State: z.string(),
  TL: z.union([z.number(), z.literal("")]).optional(),
});
export type Row = z.infer<typeof rowSchema>;

export const patronictl = ["patronictl", "-c", "/etc/patroni/config.yml"];

export async function pidAt(address: string): Promise<number> {
  const machine = (await listLabMachines()).find((each) => each.address === address);
  assert.ok(machine?.leaderPid !== undefined, `no machine runs at ${address}`);
  return machine.leaderPid;
}

export async function ask(address: string, argv: readonly string[], input = ""): Promise<string> {
  const outcome = await inside(await pidAt(address), argv, { input, timeoutSeconds: 30 });
  assert.equal(outcome.code, 0, `${argv.join(" ")}: ${outcome.stdout}${outcome.stderr}`);
  return outcome.stdout;
}

export async function rows(address: string): Promise<Row[]> {
  const text = await ask(address, [...patronictl, "list", "--format", "json"]);
  return z.array(rowSchema).parse(JSON.parse(text));
}

export const leaderOf = (all: readonly Row[]): Row | undefined =>
  all.find(({ Role, State }) => Role === "Leader" && State === "running");

/** SQL on a machine, as its superuser; one value per row. */
export async function sql(address: string, text: string, database = "app"): Promise<string[]> {
  const psql = ["psql", "-qAtX", "-v", "ON_ERROR_STOP=1", "-d", database];
  const answer = await ask(address, ["runuser", "-u", "postgres", "--", ...psql], text);
  return answer.split("\n").filter((each) => each !== "");
}

/** Waits until all are there, one leads, and the others stream. */
export async function whole(outputs: Outputs, from: string): Promise<Row[]> {
  const { value } = await waitFor("a primary with two standbys that stream", 180, async () => {
    const all = await rows(from);
    const streaming = all.filter(({ State }) => State === "streaming");
    const complete =
      leaderOf(all) !== undefined && streaming.length === outputs.machines.length - 1;
    if (!complete) throw new Error(JSON.stringify(all));
    return all;
  });
  return value;
}

export function machineNamed(outputs: Outputs, name: string): Outputs["machines"][number] {
  const found = outputs.machines.find((each) => each.name === name);
  assert.ok(found, name);
  return found;
}

export const readPatroniLog = async (address: string): Promise<string> =>
  ask(address, ["journalctl", "--unit=patroni", "--output=cat"]);
