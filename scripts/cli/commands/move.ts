/** Moves all keys from another etcd into this cluster, or the other way. */

import { readFileSync } from "node:fs";
import { ChangingLine } from "../terminal/line.ts";
import { printable } from "../terminal/untrustedText.ts";
import { UsageError } from "../terminal/errors.ts";
import { Etcd, type Access } from "../migration/etcd.ts";
import { factsOf, introduction, blocker } from "../migration/facts.ts";
import { move, prove, type Report } from "../migration/move.ts";
import { withSnapshot } from "../migration/snapshot.ts";
import { SshSession } from "../remote/sshSession.ts";
import { readStack, clusterName } from "../stack/outputs.ts";
import { exitCodes, tell } from "../terminal/output.ts";
import type { Confirmation } from "../terminal/confirmation.ts";
import { accessTo } from "../migration/ownCluster.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** The other etcd's endpoints, with credentials from etcdctl's variables. */
export function accessOf(urls: string, environment: Environment): Access {
  const endpoints = urls.split(",");
  const schemes = new Set(endpoints.map((url) => /^(https?):\/\/[^\s/@]+$/.exec(url)?.[1]));
  const [scheme] = schemes;
  if (schemes.size !== 1 || scheme === undefined) {
    throw new UsageError(
      `${urls}: expected https://HOST:2379, or several of one cluster with commas in between`,
    );
  }
  const file = (name: string): Buffer | undefined => {
    const path = environment[name] ?? "";
    return path === "" ? undefined : readFileSync(path);
  };
  const [certChain, privateKey] = [file("ETCDCTL_CERT"), file("ETCDCTL_KEY")];
  const credentials = {
    // The library's type wants one. Without it the system's authorities count.
    rootCertificate: file("ETCDCTL_CACERT") as Buffer,
    ...(privateKey && certChain ? { privateKey, certChain } : {}),
  };
  return {
    endpoints: endpoints.map((url) => (/:\d+$/.test(url) ? url : `${url}:2379`)),
    ...(scheme === "https" ? { credentials } : {}),
    ...userOf(environment),
  };
}

function userOf(environment: Environment): Pick<Access, "auth"> {
  const [username = "", ...typed] = (environment["ETCDCTL_USER"] ?? "").split(":");
  const password = environment["ETCDCTL_PASSWORD"] ?? typed.join(":");
  return username === "" ? {} : { auth: { username, password } };
}

/** Reports progress on stderr: ten times a second in a terminal, else every ten seconds. */
function reportOn(line: ChangingLine): Report {
  let shown = 0;
  return {
    now: (text) => {
      const now = performance.now();
      if (shown !== 0 && now - shown < (line.isTerminal ? 100 : 10_000)) return;
      shown = now;
      line.show(printable(text));
    },
    say: (text) => {
      line.clear();
      process.stderr.write(`${printable(text)}\n`);
      shown = 0;
    },
  };
}

/** Whether Enter was pressed since. */
function enter(): () => boolean {
  let isPressed = false;
  process.stdin.once("data", () => {
    isPressed = true;
    process.stdin.pause();
  });
  // A question may have paused it.
  process.stdin.resume().unref();
  return () => isPressed;
}

/** The options of `migrate in` and `migrate out`. */
export interface MoveOptions {
  readonly direction: "in" | "out";
  /** The other etcd's endpoints, or a snapshot's file. */
  readonly there: string;
  readonly switch?: boolean | undefined;
  readonly revisionsGoBack?: boolean | undefined;
}

/** Runs the command `migrate`; returns its exit code. */
export async function moveAll(values: MoveOptions, confirmation: Confirmation): Promise<number> {
  const { direction, there } = values;
  const isSnapshot = direction === "in" && !/^https?:/.test(there);
  const access = isSnapshot ? undefined : accessOf(there, process.env);
  const waits = !isSnapshot && values.switch !== true;
  if (waits && !process.stdin.isTTY) {
    throw new UsageError("there is no terminal to press Enter in: add --switch");
  }
  const stack = await readStack();
  if (direction === "out") {
    const cluster = clusterName(stack);
    confirmation.check(cluster);
    tell(
      `copies every key of ${cluster} to ${there}; after the switch, ${cluster} accepts no writes`,
    );
    if (!(await confirmation.ask(cluster, "move out"))) return exitCodes.notConfirmed;
  }
  const ended = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => {
      ended.abort(new Error("interrupted"));
    });
  }
  const run = async (other: Access, isWanted: () => boolean): Promise<void> => {
    const line = reportOn(new ChangingLine(process.stderr));
    const both = [
      new Etcd(other, ended.signal),
      new Etcd(await accessTo(new SshSession(stack), stack), ended.signal),
    ] as const;
    const [from, to] = direction === "out" ? [both[1], both[0]] : both;
    try {
      const facts = await factsOf(from, to);
      line.say(introduction(facts, isSnapshot));
      const problem = blocker(facts);
      if (problem !== undefined && values.revisionsGoBack !== true) throw new Error(problem);
      const hint = isWanted() ? "" : ". Press Enter to switch";
      const request = { from, to, isWanted, hint, report: line };
      const moved = await move(request).catch((error: unknown) => {
        line.say("Not switched: the old etcd still serves. Run this again to continue.");
        throw error;
      });
      line.say(
        `Switched: ${moved.keys} keys; writes stopped for ${moved.stopMilliseconds} ms. Give your clients the new endpoints now.`,
      );
      await prove(request, moved);
      line.say("Compared again: all keys are the same.");
    } finally {
      for (const each of both) each.close();
    }
  };
  if (access === undefined) {
    await withSnapshot(there, userOf(process.env), async (other) => run(other, () => true));
  } else {
    await run(access, waits ? enter() : () => true);
  }
  return 0;
}
