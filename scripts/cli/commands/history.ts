/** Lists changes of keys from the log in the bucket. */

import type { AgentAnswer } from "../../../components/contract/agentApi.ts";
import { askBesideEtcd, durationOf } from "../remote/agentCalls.ts";
import { memberBesideLeader } from "../status/members.ts";
import { options } from "../terminal/errors.ts";
import { SshSession } from "../remote/sshSession.ts";
import { readStack } from "../stack/outputs.ts";
import { table } from "../terminal/table.ts";

const usage = `history.ts [--prefix /app] [--since 1h] [--values]
Lists who changed which key when, oldest first, from the log in the bucket (backup.journalSeconds). A member replays that log beside its
etcd, which gets no load from it. Times are by the leader's clock, accurate to backup.journalSeconds. Users are known if access control is on.`;

type History = AgentAnswer<"history">;

/** The changes as a table, one per line. */
export function describe({ changes, omitted }: History, values: boolean): string {
  const rows = changes.map(({ revision, at, user = "-", kind, key, value = "" }) => [
    String(revision),
    new Date(at).toISOString(),
    user,
    kind,
    key,
    ...(values ? [value] : []),
  ]);
  const header = ["REVISION", "TIME", "USER", "CHANGE", "KEY", ...(values ? ["VALUE"] : [])];
  const more = `${omitted} older changes are left out: choose a narrower --prefix or a shorter --since\n`;
  return `${omitted === 0 ? "" : more}${table(header, rows)}`;
}

/** What the table cannot show: periods without a log, and where the log ends. */
export function describeCoverage({ missing = [], until }: History): string[] {
  const time = (at: number): string => new Date(at).toISOString();
  return [
    ...missing.map(
      ({ from, to }) =>
        `INCOMPLETE: changes from ${time(from)} ${to === undefined ? "on" : `to ${time(to)}`} cannot be listed: the bucket lacks their log, or a backup from before it`,
    ),
    ...(until === undefined ? [] : [`the log was read up to ${time(until)}`]),
  ];
}

/** Runs the command `history`; returns its exit code. */
export async function history(): Promise<number> {
  const { values } = options(usage, {
    prefix: { type: "string", default: "" },
    since: { type: "string", default: "1h" },
    values: { type: "boolean", default: false },
    help: { type: "boolean" },
  } as const);
  if (values.help === true) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  const seconds = durationOf(values.since);
  const stack = await readStack();
  const session = new SshSession(stack);
  const member = await memberBesideLeader(session, stack.members);
  const found = await askBesideEtcd(session, member, "history", {
    "since-seconds": seconds,
    prefix: values.prefix,
    values: values.values ? "yes" : undefined,
  });
  process.stdout.write(`${describe(found, values.values)}\n`);
  for (const line of describeCoverage(found)) process.stderr.write(`${line}\n`);
  return 0;
}
