/**
 * Installs and runs the programs of docs/clients.md, and kills the member that each one uses.
 * CLIENT selects some. With FIRING=1, Prometheus's alerts must fire, after ten quiet minutes.
 */

import assert from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { Resolver } from "node:dns/promises";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { waitFor, eventually } from "../../support/poll.ts";
import { chosen } from "../../../scripts/build/testRunner/chosen.ts";
import { install } from "./installed.ts";
import { recipes } from "./page.ts";
import { Program } from "./program.ts";
import { World } from "./world.ts";

/**
 * The longest that a client may be without an answer, in seconds: an election, and an attempt or
 * two at members that cannot answer.
 */
const timeoutSeconds = 15;

const orders = "/shop/orders/";

const world = new World();
before(async () => world.start());
after(async () => world.stop());

/**
 * What a test of a recipe gets: the folder in which it is installed, and the command that runs it
 * there.
 */
type Body = (
  home: string,
  command: readonly [string, ...string[]],
  context: TestContext,
) => Promise<void>;

/** A program that writes goes on by itself, and what it was promised is there. */
const writes: Body = async (home, command, context) => {
  for (const fault of ["killed", "frozen"] as const) {
    await world.etcdctl("del", "--prefix", orders);
    const program = new Program(home, command, { ENDPOINTS: (await world.endpoints()).join() });
    try {
      await program.writes(10);
      const since = performance.now();
      await world.withoutLeader(fault, async () => program.writes(10, timeoutSeconds));
      await program.stop();
      const there = await world.etcdctl("get", "--prefix", "--keys-only", orders);
      const kept = new Set(there.split("\n"));
      const lost = program.said.filter((key) => !kept.has(key));
      assert.deepEqual(lost, [], "acknowledged and gone");
      const seconds = program.longestGap(since);
      const said = program.problems.slice(0, 300);
      context.diagnostic(`${fault}: ${seconds.toFixed(1)} s without an answer. ${said}`);
    } finally {
      await program.stop();
    }
  }
};

/** Whether alerts must fire, which takes ten minutes each, or only be pending. */
const mustFire = process.env["FIRING"] === "1";

/**
 * Prometheus scrapes without a certificate, and has the right alerts: none in health, then those of
 * a lost member, of a lost quorum and of NOSPACE.
 */
const scrapes: Body = async (home, command, context) => {
  const endpoints = await world.endpoints();
  const targets = endpoints.map((url) => `${new URL(url).hostname}:2381`);
  writeFileSync(
    join(home, "etcd-members.json"),
    JSON.stringify([{ labels: { etcd_cluster: "etcd" }, targets }]),
  );
  copyFileSync(
    join(repositoryRoot, "docs", "prometheus-rules.yml"),
    join(home, "prometheus-rules.yml"),
  );
  const program = new Program(home, command, {});
  const readRules = async () => {
    program.mustRun();
    const answer = await fetch("http://127.0.0.1:9090/api/v1/rules");
    const rules = ((await answer.json()) as PrometheusRules).data.groups[0]?.rules ?? [];
    // A busy host's disk really is slow.
    const active = rules.filter(({ name, state }) => state !== "inactive" && !/Slow$/.test(name));
    return { rules, active, names: active.map(({ name }) => name) };
  };
  const expectAlerts = async (wanted: string[], meanwhile?: () => Promise<unknown>) => {
    const since = Date.now();
    const probe = async () => {
      await meanwhile?.();
      const { rules, active, names } = await readRules();
      assert.deepEqual(names, wanted);
      assert.ok(!mustFire || active.every(({ state }) => state === "firing"), "still pending");
      const isFresh = rules.every(
        ({ health, lastEvaluation }) => health === "ok" && Date.parse(lastEvaluation) > since,
      );
      return (rules.length > 0 && isFresh) || undefined;
    };
    const what = `the alerts [${wanted.join()}]`;
    const { seconds } = await waitFor(what, mustFire ? 720 : 120, probe, 2000);
    context.diagnostic(`${what} after ${seconds.toFixed(0)} s`);
  };
  const isWritten = async (value: string): Promise<boolean> =>
    world.etcdctl("put", "/filler", value).then(
      () => true,
      (error: unknown) => !String(error).includes("database space exceeded"),
    );
  try {
    await expectAlerts([]);
    for (const end = Date.now() + (mustFire ? 600_000 : 0); Date.now() < end;) {
      await sleep(5000);
      await isWritten("x");
      assert.deepEqual((await readRules()).names, []);
    }
    await world.withoutLeader("killed", async () => {
      await expectAlerts(["EtcdQuorumAtRisk", "EtcdMemberDown"]);
      await world.whileFrozen(endpoints[1] ?? "", async () =>
        expectAlerts(["EtcdNoLeader", "EtcdQuorumAtRisk", "EtcdMemberDown"]),
      );
    });
    while (await isWritten("x".repeat(120_000)));
    await expectAlerts(["EtcdDbNearQuota", "EtcdNoSpace"], async () => isWritten("x"));
    await world.reclaimSpace();
    await expectAlerts([]);
  } finally {
    await program.stop();
  }
};

interface PrometheusRules {
  data: {
    groups: {
      rules: { name: string; health: string; lastEvaluation: string; state: string }[];
    }[];
  };
}

/** CoreDNS answers from what is in etcd, and again soon after the leader's death. */
const resolves: Body = async (home, command, context) => {
  await world.etcdctl("put", "/skydns/internal/shop/db", '{"host":"10.42.0.9","ttl":10}');
  // In the balancer's place a member that goes on.
  const [, follower] = await world.endpoints();
  const program = new Program(home, command, { ENDPOINT: follower });
  const resolver = new Resolver({ timeout: scaleDeadline(1000), tries: 1 });
  resolver.setServers(["127.0.0.1:1053"]);
  const answers = async (): Promise<void> => {
    await eventually(async () => {
      program.mustRun();
      const seen = await resolver.resolve4("db.shop.internal").catch(String);
      assert.deepEqual(seen, ["10.42.0.9"], `${String(seen)}. ${program.problems}`);
    }, timeoutSeconds);
  };
  try {
    await answers();
    const since = performance.now();
    await world.withoutLeader("killed", answers);
    const seconds = (performance.now() - since) / 1000;
    context.diagnostic(`killed: an answer after ${seconds.toFixed(1)} s`);
  } finally {
    await program.stop();
  }
};

const others: Readonly<Record<string, Body>> = { coredns: resolves, prometheus: scrapes };

const page = recipes();
for (const name of chosen([...page.keys()], process.env["CLIENT"] ?? "")) {
  test(name, async (context) => {
    const recipe = page.get(name);
    assert.ok(recipe);
    const home = join(world.folder, name);
    const command = await install(name, recipe, home);
    world.admit(home);
    await (others[name] ?? writes)(home, command, context);
  });
}
