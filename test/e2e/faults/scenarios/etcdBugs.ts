/** Fault scenarios in which a client's request runs into a bug of etcd. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../support/poll.ts";
import type { Cluster } from "../harness/cluster.ts";
import { etcdctl } from "../harness/machine.ts";
import { scenario } from "../harness/scenario.ts";
import { now } from "../writer/clock.ts";
import { run } from "../../lab/support.ts";
import { runOnMember } from "../../../../lab/cli/fault/processes.ts";

/** The crashes that the members have recorded since a time, one line each. */
export async function listCrashEvents(cluster: Cluster, since: Date): Promise<string[]> {
  const events = await cluster.runCli("events", "--since", since.toISOString());
  return events.split("\n").filter((line) => line.includes("etcd has crashed"));
}

async function waitForStatus(cluster: Cluster, pattern: RegExp, seconds: number): Promise<string> {
  const { value } = await waitFor(`status to say ${pattern}`, seconds, async () => {
    await sleep(5000);
    const { stdout: text } = await run("etcd-cluster", ["status"], { env: cluster.environment });
    assert.match(text, pattern);
    return text;
  });
  return value;
}

export function etcdBugScenarios(): void {
  let restoredAt = new Date();
  scenario({
    name: "bad-entry",
    what: "a request crashes every etcd at each start",
    then: "an operator restores the log up to that entry",
    withinSeconds: 300,
    clusters: 2,
    act: async ({ cluster, note, context }) => {
      const { leader } = await cluster.roles();
      const { epoch } = await cluster.bucketView().record();
      const [at, began] = [now(), new Date()];
      await assert.rejects(etcdctl(leader, "user", "add", "x".repeat(32_769), "--no-password"));
      const status = await waitForStatus(cluster, /is down: etcd crashes on an entry/, 120);
      note("named after, s", Math.round((now() - at) / 1000));
      assert.ok(now() - at <= 180_000);
      assert.match(
        status.replace(/\s+/g, " "),
        /keeps crashing: failed to write to a bucket: key too large/,
      );
      const [, runbook = ""] = /Next:\n +etcd-cluster runbook (\S+)/.exec(status) ?? [];
      assert.match(await cluster.runCli("runbook", runbook), /^\s*etcd-cluster restore\b/m);
      // Longer than the members wait before they report a lost quorum.
      await sleep(Math.max(0, at + 200_000 - now()));
      assert.ok((await cluster.bucketView().record()).epoch <= epoch + 2, "several roll calls");
      const plan = await cluster.runCli("restore", "--confirm", cluster.name);
      restoredAt = new Date();
      assert.match(plan, /^lost: nothing that a member, a backup or the log archive shows/m);
      const events = await listCrashEvents(cluster, began);
      context.diagnostic([status, plan, ...events].join("\n"));
      assert.ok(events.length >= 2 && events.length <= 12, events.join("\n"));
      assert.doesNotMatch(await cluster.runCli("events"), /xxxx/);
      return { at, inEffectAt: now() };
    },
    check: async ({ cluster }) => {
      assert.deepEqual(await listCrashEvents(cluster, restoredAt), []);
    },
  });

  scenario({
    name: "vanished-keys",
    what: "a compaction deletes live keys",
    then: "the alarm is raised, and an operator reverts them",
    withinSeconds: 120,
    act: async ({ cluster, context }) => {
      const { leader, all } = await cluster.roles();
      const at = now();
      // These keys sort after the writer's, which the open range would delete too.
      for (const key of ["~/a", "~/b"]) await etcdctl(leader, "put", key, "1");
      const steps = ["", "del ~/ --from-key", "put ~/a 2", "put ~/b 2", "put ~/c 2", "", ""];
      const script = 'printf "%s\\n" "$@" | etcdctl txn -w fields';
      const stdout = await runOnMember(leader, ["sh", "-c", script, "sh", ...steps]);
      const [, revision = ""] = /"Revision" : (\d+)/.exec(stdout) ?? [];
      await etcdctl(leader, "compact", revision, "--physical");
      await etcdctl(leader, "get", "~/a").catch(() => undefined);
      const status = await waitForStatus(cluster, /^alarms raised: .*possible-data-loss/m, 300);
      context.diagnostic(status);
      assert.match(status.replace(/\s+/g, " "), new RegExp(`keys that revision ${revision} wrote`));
      for (const { name } of all) await cluster.runCli("restart", name, "--confirm", cluster.name);
      await etcdctl(leader, "put", "~/b", "later");
      const point = ["--before-revision", String(Number(revision) + 1), "--only-missing"];
      await cluster.runCli("revert", "--prefix", "~/", ...point, "--confirm", cluster.name);
      const values = await etcdctl(leader, "get", "~/", "--prefix", "--print-value-only");
      assert.deepEqual(values.trim().split("\n"), ["2", "later", "2"]);
      return { at, inEffectAt: now() };
    },
  });
}
