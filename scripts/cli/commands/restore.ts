/** Restores the cluster from a copy of its data, as the next generation. */

import { restoreAnswer } from "../../../components/contract/agentAnswers.ts";
import type { AgentAnswer, AgentOptions } from "../../../components/contract/agentApi.ts";
import { fencingProblem } from "../aws/fencing.ts";
import { askBesideEtcd, timeOf } from "../remote/agentCalls.ts";
import { memberBesideLeader } from "../status/members.ts";
import { oneLine } from "../terminal/untrustedText.ts";
import { options, secondsOf, UsageError } from "../terminal/errors.ts";
import { answerOf, SshSession } from "../remote/sshSession.ts";
import { memberNamed, readStack, type Stack } from "../stack/outputs.ts";
import { table } from "../terminal/table.ts";

const usage = `restore.ts [--copy NAME | --before-revision N | --at TIME] [--fenced m2,m3] [--timeout-seconds 120] [--confirm CLUSTER]
Restores the cluster, as its next generation, from the newest copy of its data or the one that --copy names. Without --confirm
and the cluster's name it changes nothing: it prints the copies and what each member has reported.
--before-revision 4711 and --at 2026-12-17T15:03:10Z go back to a moment; that needs backup.journalSeconds. They first print what is lost.
Every member in the roster must have stopped etcd and reported its data, or be fenced. --fenced names members that cannot
answer; each must have its group at zero, its machine terminated and its volume detached.`;

/** The agent's answer. */
export type Answer = AgentAnswer<"restore">;

/** The answer as text. */
export function describe(answer: Answer): string {
  const { cluster, generation, phase, epoch, attested, unaccounted, candidates, chosen } = answer;
  const lines = [`cluster ${cluster}, generation ${generation}, ${phase}, epoch ${epoch}`, ""];
  if (attested.length > 0) {
    const rows = attested.map(({ member, data, setAside }) => [
      member,
      data === undefined ? "blank" : `${data.term}/${data.index}`,
      data?.damage ?? (data === undefined ? "-" : "intact"),
      String(setAside.length),
    ]);
    lines.push(table(["MEMBER", "TERM/INDEX", "DATA", "SET ASIDE"], rows), "");
  }
  if (candidates.length === 0) lines.push("there is no copy of the data");
  else {
    const rows = candidates.map(({ name, rank, damage }) => [
      name === chosen?.name ? "->" : "",
      String(rank.generation),
      String(rank.term),
      String(rank.index),
      name,
      damage ?? "",
    ]);
    lines.push(table(["", "GENERATION", "TERM", "INDEX", "COPY", "DAMAGE"], rows));
  }
  if (unaccounted.length > 0) {
    const who = unaccounted.join(", ");
    lines.push(
      "",
      `${who}: ${phase === "open" ? "will have to report its data" : "has not reported its data yet"}; fence a member that cannot answer`,
    );
  }
  return lines.join("\n");
}

type Moment = AgentAnswer<"moment">;

/** The moment as text. */
export function describeMoment({ copy, upTo, revision, generation, lost }: Moment): string {
  const since =
    lost.since === undefined ? "" : `, the first at ${new Date(lost.since).toISOString()}`;
  const last = generation + lost.generations;
  const atLeast = lost.isMore ? "at least " : "";
  return [
    `goes back to revision ${revision} of generation ${generation}: ${copy}, and the log after it up to entry ${upTo}`,
    `lost: ${atLeast}${lost.revisions} revisions, which changed ${atLeast}${lost.keys} keys${since}`,
    ...(lost.isMore && lost.entries !== undefined
      ? [
          `not all of the later log was read: it has ${lost.entries} entries, each one revision at most`,
        ]
      : []),
    ...(lost.generations === 0 ? [] : [`lost: everything since, up to generation ${last}`]),
  ].join("\n");
}

/** Turns `--before-revision` and `--at` into options of the agent; undefined without them. */
export function momentOptions(given: {
  readonly copy?: string | undefined;
  readonly "before-revision"?: string | undefined;
  readonly at?: string | undefined;
}): AgentOptions<"moment"> | undefined {
  const { copy, "before-revision": revision, at } = given;
  if ([copy, revision, at].filter((each) => each !== undefined).length > 1) {
    throw new UsageError("only one of --copy, --before-revision and --at can be the source");
  }
  if (revision !== undefined) {
    if (!/^[1-9]\d{0,14}$/.test(revision)) {
      throw new UsageError(`--before-revision ${revision}: expected a revision, such as 4711`);
    }
    return { "before-revision": revision };
  }
  return at === undefined ? undefined : { at: String(timeOf(at)) };
}

/** Calls the agent on a member; its progress goes to this terminal. */
async function ask(
  session: SshSession,
  host: string,
  request: AgentOptions<"restore", string | number>,
  timeoutSeconds: number,
): Promise<Answer> {
  const outcome = await session.agent(host, "restore", request, timeoutSeconds);
  const answer = answerOf(outcome, restoreAnswer);
  if (typeof answer === "string") throw new Error(`${host}: ${answer}`);
  for (const line of outcome.stderr.split("\n").filter((each) => each !== "")) {
    process.stderr.write(`${host}: ${oneLine(line)}\n`);
  }
  return answer;
}

async function fencedMembers(stack: Stack, names: readonly string[]): Promise<void> {
  for (const name of names) {
    const problem = await fencingProblem(memberNamed(stack, name));
    if (problem !== undefined) throw new Error(`${name} is not fenced: ${problem}`);
  }
}

/** Runs the command `restore`; returns its exit code. */
export async function restore(): Promise<number> {
  const { values } = options(usage, {
    copy: { type: "string" },
    "before-revision": { type: "string" },
    at: { type: "string" },
    fenced: { type: "string" },
    confirm: { type: "string" },
    "timeout-seconds": { type: "string", default: "120" },
    help: { type: "boolean" },
  } as const);
  if (values.help === true) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  const { fenced, confirm } = values;
  const seconds = secondsOf(values["timeout-seconds"]);
  const wanted = momentOptions(values);
  let source: AgentOptions<"restore", string | number> = { copy: values.copy };
  const stack = await readStack();
  const off = fenced?.split(",") ?? [];
  await fencedMembers(stack, off);
  const session = new SshSession(stack);
  const members = stack.members.filter(({ name }) => !off.includes(name));
  if (wanted !== undefined) {
    const asked = await memberBesideLeader(session, members);
    const moment = await askBesideEtcd(session, asked, "moment", wanted);
    process.stdout.write(`${describeMoment(moment)}\n`);
    if (confirm === undefined) {
      const how = `stop the clients, fence all members but one, and add --confirm ${moment.cluster}`;
      process.stdout.write(`\nnothing was changed; to restore: ${how}\n`);
      return 0;
    }
    const { copy, upTo, revision } = moment;
    source = { copy, "up-to": upTo, revision };
  }
  const host = await session.reachable(members.map(({ name }) => name));
  const common = { ...source, fenced };
  const before = await ask(session, host, common, 60);
  process.stdout.write(`${describe(before)}\n`);
  if (confirm === undefined) {
    process.stdout.write(`\nnothing was changed; to restore: --confirm ${before.cluster}\n`);
    return 0;
  }
  // Only the member that has a copy on its volume can upload it.
  const holder = before.chosen?.holder ?? host;
  const requested = { ...common, confirm, "timeout-seconds": seconds };
  const after = await ask(session, holder, requested, seconds + 1800);
  process.stdout.write(
    `\n${describe(after)}\n\ngeneration ${String(after.begun)} is starting; \`make status\` shows its progress\n`,
  );
  return 0;
}
