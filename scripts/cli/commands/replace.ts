/** Replaces a member's machine. */

import { replaceAnswer } from "../../../components/contract/agentAnswers.ts";
import { askToVerify } from "../remote/verification.ts";
import { askAgent } from "../status/members.ts";
import { answerOf, SshSession } from "../remote/sshSession.ts";
import { memberNamed, readStack, type Member, clusterName } from "../stack/outputs.ts";
import { untilDone, type Look } from "../terminal/waiting.ts";
import { exitCodes, tell } from "../terminal/output.ts";
import type { Confirmation } from "../terminal/confirmation.ts";

/** Seconds for a turn to be granted or refused. */
const turnSeconds = 90;

/** Seconds for one verification, which is repeated. */
const verifySeconds = 20;

/** Asks the member's machine to replace itself; returns its id. */
async function askToGo(session: SshSession, { name }: Member): Promise<string> {
  const outcome = await session.agent(
    name,
    "replace",
    { "timeout-seconds": turnSeconds },
    turnSeconds + 60,
  );
  const answer = answerOf(outcome, replaceAnswer);
  if (typeof answer === "string") throw new Error(`${name}: ${answer}`);
  return answer.leaves.instanceId;
}

/** The new machine's answer about the member, or why there is none yet. */
async function look(session: SshSession, member: Member, old: string): Promise<Look<string>> {
  const { name } = member;
  const { instanceId } = await askAgent(session, member);
  if (instanceId === null || instanceId === old) {
    return { still: `${name}: the new machine does not answer yet` };
  }
  const result = await askToVerify(session, name, verifySeconds);
  return "failure" in result ? { still: `${name}: ${result.failure}` } : { done: instanceId };
}

/** Runs the command `replace`; returns its exit code. */
export async function replace(
  wanted: string,
  seconds: number,
  confirmation: Confirmation,
): Promise<number> {
  const stack = await readStack();
  const member = memberNamed(stack, wanted);
  const { name, groupName } = member;
  confirmation.check(clusterName(stack));
  tell(
    `${name} hands leadership over, stops etcd and terminates its machine; the next machine takes over its volume and address`,
  );
  if (!(await confirmation.ask(clusterName(stack), "replace it"))) return exitCodes.notConfirmed;
  const session = new SshSession(stack);
  const old = await askToGo(session, member);
  process.stderr.write(`${name}: ${old} hands over and terminates\n`);
  const { done, elapsed } = await untilDone(
    () => look(session, member, old),
    seconds,
    (still, past) =>
      `not verified after ${past}: ${still}. See the activities of its group (${groupName}), and \`etcd-cluster logs ${name}\``,
  );
  process.stdout.write(`${name}: verified on ${done} after ${elapsed}\n`);
  return 0;
}
