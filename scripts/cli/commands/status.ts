/** Shows the status of every member. */

import { type MemberRow, notesOn, machineOf, askAgent } from "../status/members.ts";
import { options } from "../terminal/errors.ts";
import { SshSession } from "../remote/sshSession.ts";
import { readStack, type Member } from "../stack/outputs.ts";
import { bytes, table } from "../terminal/table.ts";

const usage = `status.ts [--json]
Shows one row per member: its machine, what etcd reports there, and what the agent is waiting for.`;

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

/** Gets one member's status from its machine. If that does not name its instance, EC2 does. */
async function ask(session: SshSession, member: Member): Promise<MemberRow> {
  const row = await askAgent(session, member);
  return row.instanceId === null ? { ...row, ...(await machineOf(member.groupName)) } : row;
}

/** Runs the command `status`; returns its exit code. */
export async function status(): Promise<number> {
  const { values } = options(usage, {
    json: { type: "boolean", default: false },
    help: { type: "boolean" },
  } as const);
  if (values.help === true) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  const stack = await readStack();
  const session = new SshSession(stack);
  const members = await Promise.all(stack.members.map((member) => ask(session, member)));
  process.stdout.write(
    values.json ? `${JSON.stringify({ members }, null, 2)}\n` : `${statusTable(members)}\n`,
  );
  return 0;
}
