/**
 * etcd-agent, the program that runs beside etcd on every member's machine. Every command but `boot` ends within its time limit, prints one
 * line of JSON on stdout, and reports progress on stderr. No command prints a secret.
 *
 * Each command's code is loaded only when needed, because `boot` runs for as long as the machine does and has to stay small.
 */

import { setFlagsFromString } from "node:v8";

import { leavingSeconds } from "../../components/contract/balancerCheck.ts";
import { reasonOf, say } from "./adapters/os/log.ts";
import { bounded, until } from "./adapters/os/retry.ts";

const usage = `etcd-agent boot
etcd-agent repair|converge|bootstrap --config SHA256 --timeout-seconds N
etcd-agent verify --timeout-seconds N
etcd-agent replace --timeout-seconds N
etcd-agent resize --members m1=ADDRESS=VOLUME,... --timeout-seconds N
etcd-agent restore [--copy NAME [--up-to ENTRY --revision N]] [--fenced m2,m3] [--timeout-seconds N] [--confirm CLUSTER]
etcd-agent moment --before-revision N | --at MILLISECONDS
etcd-agent import --uid UUID [--key NAME]
etcd-agent history --since-seconds N [--prefix KEY] [--values yes]
etcd-agent status
etcd-agent backup --reason WORD
etcd-agent look
etcd-agent upkeep`;

class UsageError extends Error {}

/** Options of a command: exactly these, each once, each with a value. */
function options<Name extends string>(
  args: readonly string[],
  rules: Readonly<Record<Name, RegExp>>,
): Record<Name, string> {
  const values = given(args, rules);
  for (const name of Object.keys(rules)) {
    if (!(name in values)) {
      throw new UsageError(`--${name} is missing`);
    }
  }
  return values as Record<Name, string>;
}

/** Options of a command: some of these, each once, each with a value. */
function given<Name extends string>(
  args: readonly string[],
  rules: Readonly<Record<Name, RegExp>>,
): Partial<Record<Name, string>> {
  const values: Partial<Record<string, string>> = {};
  for (let at = 0; at < args.length; at += 2) {
    const name = args[at]?.replace(/^--/, "") ?? "";
    const value = args[at + 1];
    const rule = Object.hasOwn(rules, name) ? rules[name as Name] : undefined;
    if (rule === undefined || value === undefined || !rule.test(value) || name in values) {
      throw new UsageError(`${args[at] ?? ""} ${value ?? ""} is not an option of this command`);
    }
    values[name] = value;
  }
  return values;
}

/** An error whose cause another process has already printed. */
class ExitCode {
  readonly code: number;

  constructor(code: number) {
    this.code = code;
  }
}

/** Retry: the machine may still be being set up, or the bucket may not answer at once. */
async function byNamedAgent(config: string, limit: number): Promise<number | undefined> {
  const { thisMachine } = await import("./adapters/machine/desiredState.ts");
  const { withNamedAgent } = await import("./adapters/machine/selfUpdate.ts");
  return until(limit, async () => withNamedAgent(await thisMachine(), config));
}

const seconds = /^[1-9][0-9]{0,4}$/;

/** An entry, a revision, or a time in milliseconds. */
const number = /^[1-9][0-9]{0,14}$/;

/** Seconds for replaying the log of several hours, more than once. */
const replaySeconds = 3500;

/** Seconds beyond a command's own deadlines, for a call that hangs. */
const graceSeconds = 15;

/** Seconds for the largest database, and for a restore drill with it. */
const backupSeconds = 1800;
const upkeepSeconds = 3500;
/** Seconds for what the agent does every minute. */
const lookSeconds = 60;

/** These commands are not retried, so they wait for a busy S3. */
const insisting = [
  "repair",
  "converge",
  "bootstrap",
  "replace",
  "resize",
  "restore",
  "moment",
  "history",
  "import",
  "backup",
];

async function command(name: string | undefined, args: readonly string[]): Promise<unknown> {
  if (insisting.includes(name ?? "")) {
    (await import("./adapters/aws/clients.ts")).insistOnS3();
  }
  switch (name) {
    case "boot":
      options(args, {});
      // Loaded only when something is due: as compiled code it would take 6 MiB.
      setFlagsFromString("--optimize-for-size");
      // Otherwise V8 may take the journal's records for long-lived, and then collects all garbage every second.
      setFlagsFromString("--no-allocation-site-pretenuring");
      return (await import("./member/loop.ts")).bootLoop();
    case "repair":
    case "converge":
    case "bootstrap": {
      const wish = options(args, { config: /^[0-9a-f]{64}$/, "timeout-seconds": seconds });
      const limit = Number(wish["timeout-seconds"]);
      const code = await bounded(limit + 2 * graceSeconds, name, byNamedAgent(wish.config, limit));
      if (code !== undefined) {
        return new ExitCode(code);
      }
      const { bootstrap } = await import("./rollout/updateMember.ts");
      return bounded(limit + graceSeconds, name, bootstrap(name, wish.config, limit));
    }
    case "verify": {
      const limit = Number(options(args, { "timeout-seconds": seconds })["timeout-seconds"]);
      const { verifyMember } = await import("./rollout/verify.ts");
      return bounded(limit + graceSeconds, "verify", verifyMember(limit));
    }
    case "replace": {
      const limit = Number(options(args, { "timeout-seconds": seconds })["timeout-seconds"]);
      const { replace } = await import("./rollout/updateMember.ts");
      // A turn that is granted at the last moment still has to leave the balancer.
      return bounded(limit + leavingSeconds + graceSeconds, "replace", replace(limit));
    }
    case "resize": {
      const wish = options(args, { members, "timeout-seconds": seconds });
      const limit = Number(wish["timeout-seconds"]);
      const { desiredMembers, resize } = await import("./rollout/resize.ts");
      return bounded(limit + graceSeconds, "resize", resize(desiredMembers(wish.members), limit));
    }
    case "restore":
      return restore(args);
    case "moment": {
      const { momentWish, moment } = await import("./commands/history.ts");
      const wish = given(args, { "before-revision": number, at: number });
      return bounded(replaySeconds, "moment", moment(momentWish(wish)));
    }
    case "history": {
      const { history } = await import("./commands/history.ts");
      const wish = given(args, { prefix: /^/, "since-seconds": number, values: /^yes$/ });
      const since = Date.now() - 1000 * Number(wish["since-seconds"] ?? 3600);
      const keys = { since, prefix: wish.prefix ?? "", values: wish.values === "yes" };
      return bounded(replaySeconds, "history", history(keys));
    }
    case "import": {
      const { importCopy } = await import("./commands/import.ts");
      const wish = given(args, {
        uid: /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/,
        key: copyName,
      });
      if (wish.uid === undefined) throw new UsageError("--uid is missing");
      return bounded(replaySeconds, "import", importCopy(wish.uid, wish.key));
    }
    case "status": {
      options(args, {});
      const { status } = await import("./commands/status.ts");
      return bounded(graceSeconds, "status", status());
    }
    case "backup": {
      const { reasonPattern, takeBackup } = await import("./backup/take.ts");
      const { thisMachine } = await import("./adapters/machine/desiredState.ts");
      const { reason } = options(args, { reason: reasonPattern });
      return bounded(backupSeconds, "backup", takeBackup(await thisMachine(), reason));
    }
    case "look": {
      options(args, {});
      const { look } = await import("./upkeep/tasks.ts");
      const { thisMachine } = await import("./adapters/machine/desiredState.ts");
      return bounded(lookSeconds, "look", thisMachine().then(look)).then((due) => ({ due }));
    }
    case "upkeep": {
      options(args, {});
      const { upkeep } = await import("./upkeep/tasks.ts");
      return bounded(upkeepSeconds, "upkeep", upkeep());
    }
    case undefined:
    default:
      throw new UsageError(`${name ?? "nothing"} is not a command`);
  }
}

/** `m1=10.42.0.4=vol-0123abcd,…` */
const members =
  /^m[1-9][0-9]?=[0-9.]{7,15}=vol-[0-9a-f]{8,17}(,m[1-9][0-9]?=[0-9.]{7,15}=vol-[0-9a-f]{8,17}){0,6}$/;

const copyName = /^[A-Za-z0-9/.-]{1,300}$/;

/** Seconds beyond the roll call: a copy has to be made, uploaded, fetched and test-restored. */
const restoreGraceSeconds = 1800;

async function restore(args: readonly string[]): Promise<unknown> {
  const wish = given(args, {
    copy: copyName,
    "up-to": number,
    revision: number,
    confirm: /^[a-z][a-z0-9-]{0,23}$/,
    fenced: /^m[1-9][0-9]?(,m[1-9][0-9]?)*$/,
    "timeout-seconds": seconds,
  });
  const limit = Number(wish["timeout-seconds"] ?? 120);
  const { copy, "up-to": upTo, revision } = wish;
  const isCut = upTo !== undefined && revision !== undefined;
  if ((upTo === undefined) !== (revision === undefined) || (isCut && copy === undefined)) {
    throw new UsageError("--up-to and --revision belong together, with --copy");
  }
  const { operatorRestore } = await import("./commands/restore.ts");
  return bounded(
    limit + restoreGraceSeconds,
    "restore",
    operatorRestore({
      copy,
      ...(isCut ? { cut: { index: Number(upTo), revision: Number(revision) } } : {}),
      confirm: wish.confirm,
      fenced: wish.fenced?.split(",") ?? [],
      timeoutSeconds: limit,
    }),
  );
}

async function main(): Promise<number> {
  const [name, ...args] = process.argv.slice(2);
  try {
    const answer = await command(name, args);
    if (answer instanceof ExitCode) {
      return answer.code;
    }
    process.stdout.write(`${JSON.stringify(answer)}\n`);
    return 0;
  } catch (error) {
    say(reasonOf(error));
    if (error instanceof UsageError) {
      process.stderr.write(`${usage}\n`);
      return 2;
    }
    return 1;
  }
}

void main().then((code) => {
  // An open connection must not delay the command that waits for this one.
  process.exit(code);
});
