/**
 * Keeps clients away from this member's etcd, with routing rules that drop its answers from the
 * client port. `ip` is on every image, which no packet filter is. The rules outlast restarts of
 * etcd and of the agent. After a reboot, etcd starts only with the agent's permit.
 * etcd-blocked.service fails the load balancer's health check once `paths.clientsBlocked` is 30 s
 * old, so a block that goes on must leave that file's time as it is.
 */

import { existsSync } from "node:fs";
import { rm, stat } from "node:fs/promises";

import { z } from "zod";

import { tcpPorts } from "../../../../components/contract/names/ports.ts";
import type { RosterMember } from "../../cluster/record.ts";
import { writeFileDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";
import { runOrThrow } from "../os/process.ts";

/** Lower numbers match first. Loopback matches the kernel's own rule, which has priority 0. */
const rulePriorities = { members: 2378, clients: 2379 } as const;

const routingRulesSchema = z.array(z.object({ dst: z.string().optional() }));

export function areClientsBlocked(): boolean {
  return existsSync(paths.clientsBlocked);
}

/** Blocks all but the members. Calling it again adds what is missing, and never lifts the block. */
export async function blockClients(
  address: string,
  roster: readonly RosterMember[],
): Promise<void> {
  // Only etcd's own packets match, so that a closed port still refuses connections at once.
  const { uid } = await stat(paths.pkiFiles.serverKey);
  const answers = ["ipproto", "tcp", "sport", `${tcpPorts.client}`, "uidrange", `${uid}-${uid}`];
  const addRule = (priority: number, ...rest: string[]): Promise<string> =>
    // systemd-networkd removes rules of any other protocol when it configures an interface.
    runRuleCommand("add", address, priority, ...answers, "protocol", "kernel", ...rest);
  const admitted = await listRules(address, rulePriorities.members);
  for (const member of roster.filter((each) => !admitted.some(({ dst }) => dst === each.address))) {
    await addRule(rulePriorities.members, "to", member.address, "lookup", "main");
  }
  if ((await listRules(address, rulePriorities.clients)).length === 0) {
    await addRule(rulePriorities.clients, "blackhole");
  }
  await writeFileDurably(paths.clientsBlocked, "");
}

export async function admitClients(address: string): Promise<void> {
  for (const priority of [rulePriorities.clients, rulePriorities.members]) {
    const { length } = await listRules(address, priority);
    for (let left = length; left > 0; left -= 1) await runRuleCommand("delete", address, priority);
  }
  await rm(paths.clientsBlocked, { force: true });
}

async function listRules(
  address: string,
  priority: number,
): Promise<z.infer<typeof routingRulesSchema>> {
  return routingRulesSchema.parse(JSON.parse(await runRuleCommand("list", address, priority)));
}

async function runRuleCommand(
  verb: "add" | "delete" | "list",
  address: string,
  priority: number,
  ...rest: string[]
): Promise<string> {
  const selector = ["from", address, "priority", `${priority}`];
  return runOrThrow("ip", ["-json", "rule", verb, ...selector, ...rest]);
}
