/** Shows the status of every member. */

import { type MemberRow, notesOn, machineOf, askAgent } from "../status/members.ts";
import { SshSession } from "../remote/sshSession.ts";
import { readStack, type Member, clusterName, type Stack } from "../stack/outputs.ts";
import { bytes, table } from "../terminal/table.ts";
import { exitCodes, print, printJson, coloured } from "../terminal/output.ts";
import { conditionOf, isUnreachable, type Examined } from "../status/condition.ts";
import { detailsOf, glanceAt } from "../status/glance.ts";
import { nextExpiry } from "../status/certificates.ts";

/** The table, and the notes below it. */
export function statusTable(rows: readonly MemberRow[], now = Date.now()): string {
  const header = ["MEMBER", "ZONE", "ADDRESS", "MACHINE", "ROLE", "VERSION", "SIZE", "REVISION"];
  const cells = rows.map((row) => [
    row.name,
    row.zone,
    row.address,
    row.instanceId ?? "-",
    row.role ?? "-",
    row.version ?? "-",
    row.dbSizeBytes === null ? "-" : bytes(row.dbSizeBytes),
    String(row.revision ?? "-"),
    row.health,
  ]);
  return [table([...header, "HEALTH"], cells), ...notesOn(rows, now)].join("\n");
}

/** Gets one member's status from its machine. If that does not name its instance, AWS does. */
async function ask(session: SshSession, member: Member): Promise<Examined> {
  const row = await askAgent(session, member);
  if (row.instanceId !== null) return row;
  const machine = await machineOf(member.groupName);
  if (typeof machine.instanceId !== "string" || !isUnreachable(row)) return { ...row, ...machine };
  const { machineFacts } = await import("../aws/console.ts");
  const { state, boot } = await machineFacts(machine.instanceId);
  return { ...row, ...machine, machineState: state, boot };
}

async function askAll(stack: Stack): Promise<Examined[]> {
  const session = new SshSession(stack);
  return Promise.all(stack.members.map((member) => ask(session, member)));
}

/** Runs the command `status`; returns its exit code. */
export async function status(json: boolean, verbose: boolean): Promise<number> {
  const stack = await readStack();
  const members = await askAll(stack);
  const bucket = members.every(isUnreachable)
    ? await (await import("../status/bucket.ts")).bucketFacts(stack)
    : undefined;
  const cluster = clusterName(stack);
  const expiry = nextExpiry(stack.issued);
  const findings = { cluster, bucketName: stack.backupBucket, members, bucket, expiry };
  const glance = glanceAt(findings);
  const { healthy, summary } = glance;
  const rows = members.map((row) => ({ ...row, condition: conditionOf(row).words }));
  if (json) printJson({ cluster, ...glance, members: rows, bucket, nextExpiry: expiry });
  else print(`${coloured(summary, healthy)}\n\n${detailsOf(findings, Date.now(), verbose)}`);
  return healthy ? exitCodes.ok : exitCodes.unhealthy;
}

/** Prints the members' table of `make status`, or its JSON. */
export async function plainStatus(json: boolean): Promise<number> {
  const members = await askAll(await readStack());
  const boots = members.flatMap(({ name, boot }) =>
    boot === undefined ? [] : [`${name}: its boot is waiting: ${boot}`],
  );
  if (json) printJson({ members });
  else print([statusTable(members), ...boots].join("\n"));
  return exitCodes.ok;
}
