/** The one cluster that these tests share, and how they reach it. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { scaleDeadline } from "../../../support/deadline.ts";
import {
  control,
  inside,
  labEnvironment,
  run,
  shellBlocks,
  source,
  status,
  type MemberStatus,
  type Outcome,
} from "../support.ts";

/** The README's shell blocks: the first brings the cluster up, the last takes it down. */
export const [first = "", ...others] = shellBlocks(source("README.md"));
/** The block with `make down`. */
export const last = others.pop() ?? "";
/** The shell of `make env`. */
export let environment: Record<string, string> = {};
/** The members, as last seen. */
export let members: MemberStatus[] = [];

/** Certificates and keys on a machine. */
export const pki = "/etc/etcd/pki";

/** What the lab's control interface tells of a running machine. */
export interface LabMachine {
  readonly id: string;
  readonly address?: string;
  readonly leaderPid: number;
  readonly rootFolder: string;
  readonly interfaceIds: readonly string[];
  readonly publicAddress?: string;
}

/** curl from inside a machine against an etcd listener, with the certificate files given. */
export function probe(member: MemberStatus, url: string, certificate: readonly string[]) {
  return inside(member.lab.pid, [
    "curl",
    "--silent",
    "--show-error",
    "--max-time",
    String(scaleDeadline(5)),
    ...certificate,
    url,
  ]);
}

/** Blocks of the README in one shell, as a reader would paste them. */
export async function paste(blocks: readonly string[], timeoutSeconds: number): Promise<Outcome> {
  const script = ["set -euxo pipefail", ...blocks].join("\n");
  const outcome = await run("bash", ["-c", script], { timeoutSeconds });
  assert.equal(outcome.code, 0, `${outcome.stdout.slice(-6000)}\n${outcome.stderr.slice(-6000)}`);
  return outcome;
}

/** `etcd-cluster` in the shell of `make env`. */
export function runCli(words: readonly string[], timeoutSeconds = 120): Promise<Outcome> {
  return run("etcd-cluster", words, { env: environment, timeoutSeconds });
}

/** etcdctl on a member, through the bastion. */
export function etcdctl(...args: string[]) {
  return runCli(["etcdctl", "--", ...args], 60);
}

/**
 * `etcd-cluster status`, once the agents run on other machines than these. It takes seconds of
 * processor time, which the boots need.
 */
export async function statusAfter(dead: readonly MemberStatus[]): Promise<MemberStatus[]> {
  const machines = (await control("GET", "machines")) as LabMachine[];
  for (const { address, instanceId } of dead) {
    const next = machines.find((each) => each.address === address && each.id !== instanceId);
    assert.ok(next, `no new machine at ${address}`);
    assert.match(
      readFileSync(`/proc/${next.leaderPid}/root/run/etcd-cluster/state.json`, "utf8"),
      /"running"/,
    );
  }
  return status(environment);
}

/** Reads the members again, after their machines have changed. */
export async function readMembers(): Promise<void> {
  members = await status(environment);
}

/** Reads the lab's environment, once it runs. */
export async function readEnvironment(): Promise<void> {
  environment = await labEnvironment();
}
