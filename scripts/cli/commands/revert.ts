/** The commands `get` and `revert`: the keys under a prefix as they were at a moment. */

import type { AgentAnswer } from "../../../components/contract/agentApi.ts";
import { Etcd } from "../migration/etcd.ts";
import { momentOptions } from "../recovery/moment.ts";
import { askBesideEtcd } from "../remote/agentCalls.ts";
import { SshSession } from "../remote/sshSession.ts";
import { accessTo } from "../migration/ownCluster.ts";
import { applyWrites, compareWithLive } from "../revert/live.ts";
import type { LeftAlone, RevertPlan, Write } from "../revert/plan.ts";
import { clusterName, readStack, type Stack } from "../stack/outputs.ts";
import { commandLine } from "../stack/pulumi.ts";
import { memberBesideLeader } from "../status/members.ts";
import { byName } from "../terminal/confirmation.ts";
import { UsageError } from "../terminal/errors.ts";
import { exitCodes, print, printJson, tell } from "../terminal/output.ts";
import { printable } from "../terminal/untrustedText.ts";

/** The options of `get` and `revert`. */
export interface PastOptions {
  readonly prefix: string;
  readonly at?: string | undefined;
  readonly beforeRevision?: string | undefined;
  readonly keysOnly?: boolean | undefined;
  readonly json?: boolean | undefined;
  readonly confirm?: string | undefined;
}

type Past = AgentAnswer<"keys">;

/** Checks the options, and returns how to ask for the keys. */
function askerOf({ prefix, at, beforeRevision }: PastOptions) {
  const moment = momentOptions({ at, "before-revision": beforeRevision });
  if (moment === undefined) {
    throw new UsageError("say when: --at TIME or --before-revision N (see `etcd-cluster history`)");
  }
  if (Number(moment.at ?? 0) > Date.now()) {
    throw new UsageError(`--at ${at ?? ""} is in the future; it is ${new Date().toISOString()}`);
  }
  return async (session: SshSession, stack: Stack): Promise<Past> => {
    const member = await memberBesideLeader(session, stack.members);
    return askBesideEtcd(session, member, "keys", { ...moment, prefix });
  };
}

/** Runs the command `get`; returns its exit code. */
export async function get(options: PastOptions): Promise<number> {
  const ask = askerOf(options);
  const stack = await readStack();
  const past = await ask(new SshSession(stack), stack);
  tell(`${past.keys.length} keys at revision ${past.revision} of generation ${past.generation}`);
  if (options.json === true) {
    const keys = past.keys.map(({ value, ...rest }) =>
      options.keysOnly ? rest : { ...rest, value },
    );
    printJson({ ...past, keys });
    return exitCodes.ok;
  }
  for (const { key, value } of past.keys) {
    for (const part of options.keysOnly ? [key] : [key, value]) {
      const bytes = Buffer.concat([Buffer.from(part, "base64"), Buffer.from("\n")]);
      process.stdout.write(process.stdout.isTTY ? printable(bytes.toString()) : bytes);
    }
  }
  return exitCodes.ok;
}

const textOf = (key: string): string => Buffer.from(key, "latin1").toString();

const reasons: Readonly<Record<LeftAlone["reason"], string>> = {
  leaseEnded: "left alone, because their leases have ended",
  changedMeanwhile: "left alone, because a client has changed them meanwhile",
};

/** A title with a count, and the first keys. */
function listed(title: string, all: readonly { readonly key: string }[]): string[] {
  const shown = all
    .slice(0, 20)
    .map(({ key }) => `  ${printable(textOf(key)).replaceAll("\n", "\\n")}`);
  const more =
    all.length > shown.length
      ? [`  … and ${all.length - shown.length} more; --json lists all`]
      : [];
  return all.length === 0 ? [] : [`${title}: ${all.length}`, ...shown, ...more];
}

function leftInWords(leftAlone: readonly LeftAlone[]): string[] {
  return Object.entries(reasons).flatMap(([reason, title]) =>
    listed(
      title,
      leftAlone.filter((each) => each.reason === reason),
    ),
  );
}

const kinds: readonly Write["kind"][] = ["create", "change", "delete"];

/** The plan for a person. */
export function describePlan({ writes, leftAlone }: RevertPlan): string[] {
  const ofKind = (kind: string): string[] =>
    listed(
      kind,
      writes.filter((each) => each.kind === kind),
    );
  const leased = writes.filter(({ isLeased }) => isLeased === true);
  return [
    ...kinds.flatMap(ofKind),
    ...listed("of these, with a lease, so perhaps a lock or an election", leased),
    ...leftInWords(leftAlone),
  ];
}

/** Runs the command `revert`; returns its exit code. */
export async function revert(options: PastOptions): Promise<number> {
  const { prefix, json = false } = options;
  if (prefix === "") {
    throw new UsageError("--prefix is empty: `etcd-cluster restore` takes all keys back");
  }
  const ask = askerOf(options);
  const stack = await readStack();
  const cluster = clusterName(stack);
  const confirmation = byName(options.confirm);
  confirmation.check(cluster);
  const session = new SshSession(stack);
  const [access, past] = await Promise.all([accessTo(session, stack), ask(session, stack)]);
  const etcd = new Etcd(access, new AbortController().signal);
  try {
    const plan = await compareWithLive(etcd, prefix, past.keys);
    const goal = `${printable(prefix)} as it was at revision ${past.revision} of generation ${past.generation}`;
    (json ? tell : print)([goal, ...describePlan(plan)].join("\n"));
    const undo = commandLine(
      "revert",
      "--prefix",
      prefix,
      "--before-revision",
      String(plan.revision + 1n),
    );
    const isConfirmed = plan.writes.length === 0 || (await confirmation.ask(cluster, "revert"));
    if (isConfirmed && plan.writes.length > 0) tell(`to undo this: ${undo}`);
    const late = isConfirmed
      ? await applyWrites(etcd, plan.writes, counting(plan.writes.length))
      : [];
    const skipped = new Set(late.map(({ key }) => key));
    const writes = plan.writes.filter(({ key }) => !skipped.has(key));
    if (json) {
      printJson({
        cluster,
        revision: past.revision,
        generation: past.generation,
        reverted: isConfirmed,
        writes: writes.map(({ kind, key }) => ({ kind, key: textOf(key) })),
        leftAlone: [...plan.leftAlone, ...late].map(({ key, reason }) => ({
          key: textOf(key),
          reason,
        })),
        undo,
      });
    } else if (isConfirmed) {
      const result =
        plan.writes.length === 0 ? "nothing to revert" : `reverted ${writes.length} keys`;
      print([...leftInWords(late), result].join("\n"));
    }
    return isConfirmed ? exitCodes.ok : exitCodes.notConfirmed;
  } finally {
    etcd.close();
  }
}

/** Reports every two seconds. */
function counting(all: number): (count: number) => void {
  let last = performance.now();
  return (count) => {
    if (performance.now() - last < 2000) return;
    last = performance.now();
    tell(`${count} of ${all} keys`);
  };
}
