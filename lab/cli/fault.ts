/** `make fault`: parses its variables and injects the fault. */

import { setTimeout as sleep } from "node:timers/promises";
import type { LineLogger } from "../toolchain/progress.ts";
import { findLabCluster, type ClusterChoice } from "./fault/cluster.ts";
import { type FaultKind, getFaultEffect } from "./fault/faultKind.ts";
import { faultKinds } from "./fault/kinds.ts";
import { findLeaderName, locateMembers, selectMembers } from "./fault/members.ts";

/** The KIND, MEMBER, SECONDS and HOW variables of `make fault`. */
export interface FaultRequest {
  readonly kind: string | undefined;
  readonly member: string | undefined;
  readonly seconds: string | undefined;
  readonly how: string | undefined;
}

/** Reads the variables that the Makefile exports. An empty variable counts as unset. */
export function parseFaultRequest(variables: NodeJS.ProcessEnv): FaultRequest {
  const given = (name: string): string | undefined =>
    variables[name] === "" ? undefined : variables[name];
  return {
    kind: given("KIND"),
    member: given("MEMBER"),
    seconds: given("SECONDS"),
    how: given("HOW"),
  };
}

export function parseFaultSeconds(text: string | undefined): number {
  if (text === undefined) return 60;
  if (!/^[1-9]\d{0,4}$/.test(text)) {
    throw new Error(`SECONDS=${text}: expected a number of seconds, for example 60`);
  }
  return Number(text);
}

export function formatFaultUsage(): string {
  const width = Math.max(...Object.keys(faultKinds).map((kind) => kind.length));
  const choice = ({ variants }: FaultKind): string =>
    "" in variants ? "" : `: HOW=${Object.keys(variants).join(" | ")}`;
  return [
    "make fault KIND=<kind> [MEMBER=m2 | m1,m2 | leader | follower | followers | all] [SECONDS=60] [HOW=…]",
    "",
    ...Object.entries(faultKinds).map(
      ([name, kind]) => `  ${name.padEnd(width)}  ${kind.summary}${choice(kind)}`,
    ),
    "",
    "Without MEMBER the fault hits a follower, and `heal` applies to all members. A lasting fault ends after SECONDS (60), or with Ctrl-C.",
    "It hits the checkout's cluster, or else the lab's only one. PROGRAM=<folder> and STACK=<name> choose another in the lab.",
    "Watch with: etcd-cluster status --watch, etcd-cluster verify, etcd-cluster logs",
  ].join("\n");
}

/** Injects a fault, and prints what broke, how the cluster should react and how to watch it. */
export async function runMakeFault(
  environment: Record<string, string>,
  request: FaultRequest & ClusterChoice,
  log: LineLogger,
): Promise<void> {
  const kind = request.kind === undefined ? undefined : faultKinds[request.kind];
  if (kind === undefined) {
    log(formatFaultUsage());
    if (request.kind !== undefined) throw new Error(`KIND=${request.kind}: there is no such fault`);
    return;
  }
  const seconds = parseFaultSeconds(request.seconds);
  const { expect } = getFaultEffect(kind.variants, request.how);
  const { members: declared, region, stack, folder } = await findLabCluster(environment, request);
  const all = await locateMembers(declared);
  const selector = request.member ?? (request.kind === "heal" ? "all" : "follower");
  const members = selectMembers(selector, all, await findLeaderName(all));
  const given = request.seconds === undefined ? undefined : seconds;
  const endFault = await kind.act({
    members,
    all,
    region,
    environment: { ...environment, PULUMI_STACK: stack },
    folder,
    how: request.how,
    seconds: given,
    log,
  });
  log(`expect: ${expect}`);
  log("watch:  etcd-cluster status --watch");
  if (endFault === undefined) return;
  log(`lasts ${seconds} s; Ctrl-C ends it now`);
  const stop = new AbortController();
  const interrupted = (): void => {
    stop.abort();
  };
  for (const name of ["SIGINT", "SIGTERM"] as const) process.once(name, interrupted);
  try {
    await sleep(seconds * 1000, undefined, { signal: stop.signal }).catch(() => undefined);
  } finally {
    for (const name of ["SIGINT", "SIGTERM"] as const) process.off(name, interrupted);
    await endFault();
  }
  log("the fault is over");
}
