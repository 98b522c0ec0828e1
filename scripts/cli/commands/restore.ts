/** Restores the cluster from a copy of its data, as its next generation. */

import { surveyAnswer } from "../../../components/contract/agentAnswers.ts";
import { fenceAll, fencingProblem, release } from "../aws/fencing.ts";
import { planRestore, stepsOf, type Plan, type Surveyed } from "../recovery/plan.ts";
import { findSource, namesSource, type SourceOptions } from "../recovery/source.ts";
import { switchGeneration } from "../recovery/switch.ts";
import { restoreWithoutQuorum } from "../recovery/withoutQuorum.ts";
import { answerOf, SshSession } from "../remote/sshSession.ts";
import { askToVerify, disagreement } from "../remote/verification.ts";
import { clusterName, membersNamed, readStack, type Member, type Stack } from "../stack/outputs.ts";
import { memberBesideLeader } from "../status/members.ts";
import { byName, type Confirmation } from "../terminal/confirmation.ts";
import { exitCodes, print, printJson, tell } from "../terminal/output.ts";

/** The options of `restore`. */
export interface RestoreOptions extends SourceOptions {
  readonly fence?: readonly string[] | undefined;
  readonly confirm?: string | undefined;
  readonly json?: boolean | undefined;
  /** For fencing, and again for the members to come back. */
  readonly timeoutSeconds: number;
}

/** One run of the command. */
interface Run {
  readonly stack: Stack;
  readonly session: SshSession;
  readonly options: RestoreOptions;
}

/** What an agent of an earlier release answers. */
const tooOld = "its agent is of an earlier release";

async function surveyOf(session: SshSession, member: Member): Promise<Surveyed> {
  const { name } = member;
  const outcome = await session.agent(name, "survey", {}, 45);
  const survey = outcome.stderr.includes("survey is not a command")
    ? tooOld
    : answerOf(outcome, surveyAnswer);
  const isFenced = typeof survey === "string" && (await fencingProblem(member)) === undefined;
  return { name, survey, isFenced };
}

/** Runs the command `restore`; returns its exit code. */
export async function restore(options: RestoreOptions): Promise<number> {
  const hasSource = namesSource(options);
  const stack = await readStack();
  const confirmation = byName(options.confirm);
  confirmation.check(clusterName(stack));
  const named = membersNamed(stack, options.fence ?? []).map(({ name }) => name);
  const session = new SshSession(stack);
  const members = await Promise.all(stack.members.map(async (each) => surveyOf(session, each)));
  if (members.some(({ survey }) => survey === tooOld)) return withOlderAgents(members, options);
  const plan = planRestore(members, named);
  const run = { stack, session, options };
  if (!hasSource && plan.isRestoring && options.again !== true) {
    tell(`generation ${plan.generation} has begun already; waiting for its members`);
    return finish(run, { ...plan, proposed: [] }, plan.generation);
  }
  if (!hasSource && plan.hasQuorum) {
    throw new Error(
      `${clusterName(stack)} serves, so say what to go back to: --at TIME or --before-revision N (see \`etcd-cluster history\`), --copy KEY (see \`etcd-cluster backup list\`), or --from BUCKET`,
    );
  }
  process.once("SIGINT", () => {
    tell(
      "\ninterrupted: the members go on as they were, or with the restored data if the switch was made. Run the same command again to continue",
    );
    process.exit(130);
  });
  return carryOut(run, plan, confirmation);
}

async function carryOut(run: Run, plan: Plan, confirmation: Confirmation): Promise<number> {
  const { stack, session, options } = run;
  const cluster = clusterName(stack);
  const worker = await memberBesideLeader(session, membersNamed(stack, plan.present));
  tell(`finding the data, on ${worker}`);
  const { description, prepare } = await findSource(session, stack, worker, options);
  const isPrepared = prepare !== undefined && confirmation.isPossible;
  if (isPrepared) tell("preparing the data; the cluster is not disturbed");
  const source = isPrepared ? (await prepare()).source : undefined;
  if (isPrepared && source === undefined) {
    tell(
      `generation ${plan.generation} began with this very data, so it is not restored twice; --again discards the writes since`,
    );
    return finish(run, { ...plan, proposed: [] }, plan.generation);
  }
  const steps = stepsOf(plan).map((each, at) => `  ${at + 1}. ${each}`);
  (options.json === true ? tell : print)([`${cluster} ${description}`, "", ...steps].join("\n"));
  if (plan.obstacles.length > 0) throw new Error(plan.obstacles.join("\n"));
  if (plan.proposed.length > 0 && !confirmation.isInteractive) {
    tell(
      `\nnothing was changed; only members that you name are fenced. To restore: --fence ${[...plan.named, ...plan.proposed].join()} --confirm ${cluster}`,
    );
    return exitCodes.notConfirmed;
  }
  if (!(await confirmation.ask(cluster, "restore"))) return exitCodes.notConfirmed;
  await fenceAll(
    membersNamed(stack, [...plan.named, ...plan.proposed, ...plan.fenced]),
    options.timeoutSeconds,
  );
  const request = { cluster, plan, worker, source: source?.sha256, copy: options.copy };
  const generation = await switchGeneration(session, request);
  tell(`generation ${generation} has begun; the members restore its data`);
  return finish(run, plan, generation);
}

/** Releases the members that this restore has fenced, and verifies all. */
async function finish(
  { stack, session, options }: Run,
  plan: Plan,
  generation: number,
): Promise<number> {
  await release(membersNamed(stack, [...plan.named, ...plan.proposed]));
  // A verification fails while any member is missing.
  const verdicts = await Promise.all(
    (plan.fenced.length > 0 ? [] : stack.members).map(async ({ name }) =>
      askToVerify(session, name, options.timeoutSeconds),
    ),
  );
  const problems = [
    ...plan.fenced.map((name) => `${name} stays fenced until \`etcd-cluster unfence ${name}\``),
    ...verdicts.flatMap((each) => ("failure" in each ? [`${each.member}: ${each.failure}`] : [])),
    ...[disagreement(verdicts) ?? []].flat(),
  ];
  const cluster = clusterName(stack);
  const verified = problems.length === 0;
  const result = verified
    ? `all ${verdicts.length} members verified`
    : `not verified:\n  ${problems.join("\n  ")}`;
  if (options.json === true) printJson({ cluster, generation, verified, problems });
  else print(`${cluster} is restored, as generation ${generation}; ${result}`);
  return verified ? exitCodes.ok : exitCodes.unhealthy;
}

async function withOlderAgents(
  members: readonly Surveyed[],
  options: RestoreOptions,
): Promise<number> {
  const { copy, at, beforeRevision, confirm, from, fence } = options;
  const rule =
    "the members' agents are of an earlier release, which restores only without a quorum; `pulumi up` updates them. Until then: `etcd-cluster fence` all members but one, restore, and `etcd-cluster unfence` them";
  if (from !== undefined || fence !== undefined) {
    throw new Error(`${rule}. In place of --from, use \`etcd-cluster backup import\` and --copy`);
  }
  tell(rule);
  const fenced =
    members.flatMap(({ name, isFenced }) => (isFenced ? [name] : [])).join() || undefined;
  return restoreWithoutQuorum({
    copy,
    at,
    "before-revision": beforeRevision,
    confirm,
    fenced,
    "timeout-seconds": "120",
  });
}
