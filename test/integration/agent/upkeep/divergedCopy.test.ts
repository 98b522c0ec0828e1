/**
 * Tests what the owner learns after a member of a real etcd 3.6 has diverged: the alarm's metric,
 * the notice, the name of the old copy, and the runbook's commands.
 */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { statusResponseSchema } from "../../../../components/contract/api/agentResponses.ts";
import type { ActionContext } from "../../../../scripts/agent/recovery/context.ts";
import { readPossibleDataLoss } from "../../../../scripts/cli/status/dataLoss.ts";
import { buildMachineIdentity } from "../../../support/agent/agentClients.ts";
import { loadAgentAtRoot } from "../../../support/agent/agentLibrary.ts";
import { installStubs } from "../../../support/agent/agentMachine.ts";
import { ensureEtcdRelease, UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { readPage } from "../../../support/markdown.ts";
import { until } from "../../../support/poll.ts";

const startOldCopy = String.raw`pki=/etc/etcd/pki prefix= seconds=300
export ETCDCTL_CACERT=$pki/client-ca.crt ETCDCTL_CERT=$pki/agent.crt ETCDCTL_KEY=$pki/agent.key
export ETCDCTL_DIAL_TIMEOUT=5m ETCDCTL_COMMAND_TIMEOUT=5m
old() { timeout $seconds etcdctl --endpoints unixs://$PWD/localhost "$@"; }
live() { timeout $seconds etcdctl --endpoints https://127.0.0.1:2379 "$@"; }
test -d member && mkdir -p compare && cp -a member compare/ &&
  exec unshare --net /opt/etcd-cluster/etcd/current/etcd --data-dir compare --force-new-cluster \
    --listen-client-urls unixs://localhost --advertise-client-urls https://localhost:2379 \
    --listen-peer-urls unix://peer --client-cert-auth --trusted-ca-file $pki/client-ca.crt \
    --cert-file $pki/server.crt --key-file $pki/server.key --log-level error &
server=$!
while kill -0 $server && ! test -S localhost; do sleep 1; done
old alarm disarm
`;

const compareKeys = String.raw`for side in old live; do
  $side get --prefix "$prefix" -w fields |
    grep -E '^"(Key|Version|Value)"' | paste - - - > compare/$side.keys
done
diff compare/old.keys compare/live.keys
`;

const compareWrites = String.raw`for side in old live; do
  compacted=$($side endpoint hashkv -w json | grep -oP 'compact_revision":\K\d+')
  seconds=5 $side watch --prefix "$prefix" --rev $((compacted + 1)) -w fields |
    grep -E '^"(Type|Key|Value)"' | paste - - - > compare/$side.writes
done
comm -23 <(sort compare/old.writes) <(sort compare/live.writes)
`;

const cluster = new UpkeepCluster(3, 2 ** 26, {}, await ensureEtcdRelease("3.6.17"));
const stubs = mkdtempSync(join(tmpdir(), "etcd-diverged-"));
const removeStubs = installStubs(stubs);
const onM1 = (path: string): string => join(cluster.root("m1"), path);

/** One refused transaction, and then 30 acknowledged updates, of which the others apply five. */
async function divergeM1(): Promise<void> {
  for (let key = 0; key < 5; key += 1) await cluster.etcdctl("m1", "put", `k${key}`, "0");
  await cluster.etcdctl("m1", "compact", "6");
  await assert.rejects(
    cluster.transact("m1", "\nput refused 1\nget k0 --rev=2\n\n\n"),
    /compacted/,
  );
  for (let update = 1; update <= 30; update += 1) {
    const key = `k${(update - 1) % 5}`;
    const txn = `mod("${key}") = "${update + 1}"\n\nput ${key} ${update}\n\n\n`;
    assert.match(await cluster.transact("m1", txn), /^SUCCESS/);
  }
}

async function sendAlarmMetric(member: string): Promise<number | undefined> {
  await cluster.look(member);
  const sent = cluster.cloud.calls.at(-1)?.MetricData;
  return sent?.find(({ MetricName }) => MetricName === "possibleDataLoss")?.Value;
}

async function listNamedCopies(): Promise<string[]> {
  const { stdout } = await cluster.agent("m1", "status");
  const { divergedCopies = [] } = statusResponseSchema.parse(JSON.parse(stdout));
  return divergedCopies.map(({ folder }) => folder);
}

const readNotices = async () =>
  readPossibleDataLoss(cluster.cloud.client, "test-bucket", {
    generation: 1,
    source: { kind: "new" },
  });

describe("after a member has diverged", { timeout: scaleDeadline(120_000) }, () => {
  let folder = "";

  before(async () => {
    await cluster.start();
    // With access control, the old copy too answers only to a user's certificate.
    cluster.desire({ enabled: true, users: [] });
    await cluster.upkeep(await cluster.leader());
    assert.match(await cluster.etcdctl("m1", "auth", "status"), /Status: true/);
    await divergeM1();
  });

  after(async () => {
    await cluster.stop();
    removeStubs();
    rmSync(stubs, { recursive: true });
  });

  it("every member raises the alarm, and `status` has the notice and the folder", async () => {
    assert.equal(await sendAlarmMetric("m2"), 0);
    process.kill(cluster.pidOf("m1"), "SIGTERM");
    await until("m1 has stopped", () => cluster.hasEnded("m1"), 30);
    const agent = loadAgentAtRoot(cluster.root("m1"));
    const machine = buildMachineIdentity(agent, "m1", cluster.cloud.client);
    const context = { machine } as ActionContext;
    await agent.runAction({ kind: "markCorrupt", because: "the revisions differ" }, context);
    await agent.runAction({ kind: "setAside", generation: 1, because: "it differs" }, context);
    [folder = ""] = readdirSync(onM1("var/lib/etcd"));
    assert.match(folder, /^set-aside-1-/);
    assert.deepEqual(await listNamedCopies(), [folder]);
    assert.deepEqual([await sendAlarmMetric("m2"), await sendAlarmMetric("m1")], [1, 1]);
    assert.deepEqual(
      (await readNotices()).map(({ cause, member, copy }) => [cause, member, copy]),
      [["divergence", "m1", "vol-00000001"]],
    );
  });

  it("the runbook finds every key that differs, and every missing write", async () => {
    const { blocks } = readPage(
      join(import.meta.dirname, "../../../.."),
      "docs/runbooks/members.md",
    );
    assert.deepEqual(
      blocks
        .filter(({ comment }) => comment?.endsWith("divergedCopy.test.ts"))
        .map(({ text }) => text),
      [startOldCopy, compareKeys, compareWrites],
    );
    await cluster.serving("m2");
    // Only the machine's root folder and the address of a serving member are filled in.
    const script = ["trap 'kill $server; wait' EXIT", startOldCopy, compareKeys, compareWrites]
      .join("\n")
      .replaceAll(/\/(etc|opt)\//g, (path) => onM1(path))
      .replace("127.0.0.1", cluster.addressOf("m2"))
      .replace("seconds=5", `seconds=${scaleDeadline(2)}`);
    const { stdout, stderr } = await execa("bash", ["-c", script], {
      cwd: onM1(`var/lib/etcd/${folder}`),
      env: { PATH: `${onM1("opt/etcd-cluster/etcd/current")}:${process.env["PATH"] ?? ""}` },
    });
    const rows = stdout
      .replaceAll(/"\w+" : |"/g, "")
      .replaceAll("\t", " ")
      .split("\n");
    const keys = [0, 1, 2, 3, 4];
    assert.deepEqual(
      rows.filter((row) => /^[<>]/.test(row)),
      [
        ...keys.map((key) => `< k${key} 7 ${26 + key}`),
        ...keys.map((key) => `> k${key} 2 ${1 + key}`),
        "> refused 1 1",
      ],
      stderr,
    );
    assert.deepEqual(
      rows.filter((row) => row.startsWith("PUT")).sort(),
      Array.from({ length: 25 }, (_, at) => `PUT k${at % 5} ${at + 6}`).sort(),
      stderr,
    );
  });

  it("the notice and the alarm outlive the copy and the machine's state", async () => {
    rmSync(onM1(`var/lib/etcd/${folder}`), { recursive: true });
    cluster.forget("m1");
    assert.deepEqual(await listNamedCopies(), []);
    assert.equal(await sendAlarmMetric("m1"), 1);
    assert.equal((await readNotices()).length, 1);
  });
});
