/**
 * Tests what an old cluster needs, with default settings: a revert, reboots, a client's certificate
 * that ends, and the story afterwards.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { S3 } from "@aws-sdk/client-s3";
import { destroyMachinesAndVolumes } from "../../../lab/cli/fault/actions.ts";
import { labAdminCredentials, labApiEndpoint } from "../../../lab/paths.ts";
import { waitFor } from "../../support/poll.ts";
import { assertOnlyToleratedAlarms } from "../../support/toleratedAlarms.ts";
import { Cluster, defaultsStack, writeConfig } from "../faults/harness/cluster.ts";
import { untilAged } from "../faults/harness/volumes.ts";
import { assertWhole } from "../faults/harness/whole.ts";
import { now } from "../faults/writer/clock.ts";
import { judge } from "../faults/writer/judge.ts";
import type { Line } from "../faults/writer/lines.ts";
import { must, run } from "../lab/support.ts";

let cluster: Cluster;
const confirmed = ["--confirm", "etcd-defaults"];
const place = () => ({ env: cluster.environment, timeoutSeconds: 900 });
const command = async (...args: string[]) => (await must("etcd-cluster", args, place())).stdout;
async function showStatus(): Promise<string> {
  const { stdout } = await run("etcd-cluster", ["status"], place());
  // These tests reboot one member after another, and destroy machines.
  assertOnlyToleratedAlarms(stdout, ["leader-changes", "quorum-at-risk", "machine-or-volume-lost"]);
  return stdout;
}
const etcdctl = async (...args: string[]) => command("etcdctl", "--", ...args);

interface Told {
  readonly by: string;
  readonly kind: string;
  readonly text: string;
}

const events = async () =>
  (JSON.parse(await command("events", "--json")) as { events: Told[] }).events;

/** A hash of the keys and values under a prefix. */
async function contentOf(prefix: string): Promise<string> {
  const script = 'etcdctl get --prefix "$1" | sha256sum';
  return (await command("connect", "--", "sh", "-c", script, "sh", prefix)).slice(0, 64);
}

async function revisionOf(...args: string[]): Promise<string> {
  const answer = await etcdctl(...args, "--write-out=fields");
  return /"Revision" : (\d+)/.exec(answer)?.[1] ?? assert.fail(answer);
}

/**
 * Does something while clients write; none that retries may see a failure. Returns the clients'
 * journal.
 */
async function underWriter(t: TestContext, work: () => Promise<void>): Promise<readonly Line[]> {
  const writer = await cluster.writer(`aging/${Date.now()}/`, 0, { retrying: 2 });
  t.after(async () => writer.end());
  await work();
  await writer.stop();
  const lines = writer.journal.read();
  const verdict = judge(lines, (await writer.read()).stored);
  assertWhole(verdict, 1);
  assert.deepEqual(
    lines.filter(({ kind }) => kind === "failed"),
    [],
  );
  t.diagnostic(`${verdict.acknowledged} writes, ${verdict.unknown} of them repeated`);
  return lines;
}

let deletion = "";
let whole = "";

before(async () => {
  cluster = await Cluster.up(defaultsStack);
});

after(async () => {
  await Cluster.down(defaultsStack);
});

test("10,000 deleted keys are reverted under a writer, and the revert is reverted", async (t) => {
  await command("backup", "create");
  const fill = join(import.meta.dirname, "..", "restore", "fill.ts");
  await command("connect", "--", "node", fill, "/app/", "40", "100");
  whole = await contentOf("/app/");
  await underWriter(t, async () => {
    deletion = await revisionOf("del", "--prefix", "/app/");
    await sleep(3000);
    const revert = ["revert", "--prefix", "/app/", "--before-revision", deletion];
    const began = now();
    const { stdout, stderr } = await must("etcd-cluster", [...revert, ...confirmed], place());
    t.diagnostic(`reverted in ${((now() - began) / 1000).toFixed(1)} s`);
    assert.match(stdout, /^create: 10240\n[^]*\nreverted 10240 keys$/m);
    assert.equal(await contentOf("/app/"), whole);
    assert.match(await command(...revert), /\nnothing to revert$/);
    const undo = /^to undo this: etcd-cluster (.*)$/m.exec(stderr)?.[1]?.split(" ") ?? [];
    assert.equal((await run("etcd-cluster", undo, place())).code, 4);
    assert.match(await command(...undo, ...confirmed), /^delete: 10240$/m);
    assert.equal(await contentOf("/app/"), createHash("sha256").digest("hex"));
  });
});

test("members that need a reboot take it one after another, the leader last", async (t) => {
  const { leader, all } = await cluster.roles();
  const requests = async () =>
    (await cluster.members()).map(({ machine }) =>
      join(machine?.root ?? "", "run/reboot-required"),
    );
  await underWriter(t, async () => {
    for (const file of await requests()) writeFileSync(file, "*** System restart required ***\n");
    assert.match(await showStatus(), /^m1: an update asks for a reboot, which follows/m);
    await waitFor("three reboots", 900, async () => {
      await sleep(5000);
      return (await requests()).some((file) => existsSync(file)) ? undefined : true;
    });
    await command("verify", "--timeout-seconds", "180");
  });
  const order = (await events())
    .filter(({ text }) => text.startsWith("reboots"))
    .map(({ by }) => by);
  assert.deepEqual([order.toSorted(), order.at(-1)], [["m1", "m2", "m3"], leader.name]);
  const machines = (await cluster.members()).map(({ machine }) => machine?.instanceId);
  assert.deepEqual(
    machines,
    all.map(({ machine }) => machine?.instanceId),
  );
});

test("updates and reboots wait for the maintenance window", async (t) => {
  const setWindow = async (hoursFromNow?: number) => {
    const hour = (offset: number) => `${(new Date().getUTCHours() + offset) % 24}:00`;
    const window =
      hoursFromNow === undefined
        ? {}
        : {
            "etcd-cluster:maintenanceWindow": `daily ${hour(hoursFromNow)}-${hour(hoursFromNow + 2)}`,
          };
    writeConfig(defaultsStack, { ...defaultsStack.settings, ...window });
    await must("pulumi", ["up", "--yes", "--skip-preview"], place());
  };
  const onM1 = async (...args: string[]) => command("ssh", "m1", "--", "sudo", ...args);
  const runAptTimer = async () => {
    await onM1("systemctl", "start", "apt-daily-upgrade.service");
    return onM1("journalctl", "--unit=apt-daily-upgrade.service", "--lines=5");
  };
  const updated = async () =>
    (await events()).filter(({ text }) => text.startsWith("installs Debian")).map(({ by }) => by);
  await setWindow(6);
  const [first] = await cluster.members();
  const request = join(first?.machine?.root ?? "", "run/reboot-required");
  writeFileSync(request, "");
  await waitFor("the reboot to be put off", 180, async () => {
    await sleep(5000);
    const log = await command("logs", "m1", "--unit", "agent");
    return log.includes("waiting for the maintenance window") ? true : undefined;
  });
  assert.match(await runAptTimer(), /Skipped due to 'exec-condition'/);
  assert.deepEqual(await updated(), []);
  await underWriter(t, async () => {
    await setWindow(0);
    await waitFor("three updates and a reboot", 900, async () => {
      await sleep(5000);
      return (await updated()).length >= 3 && !existsSync(request) ? true : undefined;
    });
    await command("verify", "--timeout-seconds", "180");
  });
  assert.deepEqual((await updated()).toSorted(), ["m1", "m2", "m3"]);
  await setWindow();
  assert.match(await runAptTimer(), /Finished apt-daily-upgrade/);
});

test("the status and the bucket know when the operators' certificate expires", async () => {
  assert.match(await showStatus(), /^next certificate to expire: operator, .* \(in 364 days\)$/m);
  const { bucket } = JSON.parse(await command("backup", "list", "--json")) as { bucket: string };
  const { Contents = [] } = await new S3({
    region: cluster.region,
    endpoint: labApiEndpoint,
    credentials: labAdminCredentials,
    forcePathStyle: true,
  }).listObjectsV2({
    Bucket: bucket,
    Prefix: "certificates/",
  });
  const day = /expire: operator, on (\S+)/.exec(await showStatus())?.[1] ?? "";
  assert.deepEqual(
    Contents.map(({ Key }) => Key),
    [`certificates/${day}/operator`],
  );
});

test("after a majority was destroyed, the events tell the story, and a revert reaches the generation before", async (t) => {
  const doomed = (await cluster.members()).slice(1);
  await untilAged(cluster, ["m2", "m3"]);
  await destroyMachinesAndVolumes(doomed, cluster.region);
  await waitFor("the next generation", 400, async () =>
    (await cluster.bucketView().record()).generation === 2 ? true : undefined,
  );
  await command("verify", "--timeout-seconds", "180");
  await command("revert", "--prefix", "/app/", "--before-revision", deletion, ...confirmed);
  assert.equal(await contentOf("/app/"), whole);
  t.diagnostic(await command("events"));
  const story = (await events()).map(({ by, kind, text }) => `${by} ${kind} ${text}`).join("\n");
  for (const { name, machine } of doomed) {
    assert.ok(
      story.includes(`${name} machine its agent has started on ${machine?.instanceId ?? "?"}`),
    );
  }
  assert.match(
    story,
    /m2 volume vol-\w+ is lost[^]*m1 rollCall stopped etcd[^]*m1 restore proposed the source of generation 2: own[^]*election leads in term \d+ of generation 2[^]*operator command revert, by /,
  );
  assert.doesNotMatch(story, /\/app\//);
});
