/** Tests that `logs` has the first boot's lines, a crashing agent's, a shutdown's and lost ones. */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import * as faults from "../../../lab/cli/fault/actions.ts";
import { waitFor } from "../../support/poll.ts";
import { Cluster, faultsStack, type TestStack } from "../faults/harness/cluster.ts";
import { memberNow, on } from "../faults/harness/machine.ts";

const stack: TestStack = {
  name: "last-lines",
  settings: { "etcd-cluster:clusterName": "etcd-last-lines" },
  keep: faultsStack.keep,
};

let cluster: Cluster;
let bucket: string;

const runScript = async (name: string, script: string) =>
  (await on(await memberNow(cluster, name), ["sh", "-ec", script])).stdout;

const readLogs = async (name: string, ...flags: string[]) =>
  cluster.runCli("logs", name, "--lines", "all", ...flags);

/** Reads the bucket alone. */
const readStored = async (name: string, ...flags: string[]) =>
  readLogs(name, "--from", bucket, ...flags).catch(() => "");

const listNumbers = (text: string) =>
  [...text.matchAll(/: number (\d+)$/gm)].map(([, number]) => Number(number));

const countUpTo = (length: number) => Array.from({ length }, (_, at) => at + 1);

/** Logs 20 numbered lines a second as the boot script, and their count when it is stopped. */
const logNumbers = `systemd-run --unit=boot-script --description=numbers --property=KillMode=mixed python3 -uc '
import signal, time
stops, count = [], 0
signal.signal(signal.SIGTERM, lambda *_: stops.append(1))
while not stops:
    count += 1
    print("number", count)
    time.sleep(0.05)
print("stopped after", count)'`;

/** Makes the agent's unit fail at once, before any of the agent's code runs. */
const crashAgent = `mkdir -p /run/systemd/system/agent-boot.service.d
printf '[Service]\\nExecStart=\\nExecStart=sh -c "echo the reason; exit 1"\\n' > /run/systemd/system/agent-boot.service.d/crash.conf
systemctl daemon-reload
systemctl restart agent-boot.service || true`;

before(async () => {
  cluster = await Cluster.up(stack);
  await faults.setApiFaultSeed(undefined);
  bucket = (await runScript("m1", "sed -n s/^BUCKET=//p /etc/etcd-cluster/boot.env")).trim();
  for (const name of ["m1", "m3"]) await runScript(name, logNumbers);
  await runScript("m2", crashAgent);
});

after(async () => {
  await Cluster.down(stack);
});

test("the first boot's lines are in the journal and in the bucket, and are shown once", async (t) => {
  const listBootLines = (text: string) => text.match(/== boot: .*/g) ?? [];
  const { value: stored } = await waitFor("m1's first upload", 90, async () => {
    await sleep(1000);
    return (await readStored("m1", "--unit", "boot")) || undefined;
  });
  const lines = listBootLines(await readLogs("m1", "--unit", "boot"));
  t.diagnostic(lines.join("\n"));
  assert.match(lines[0] ?? "", /^== boot: member m1 of /);
  assert.deepEqual(listBootLines(stored), lines);
  t.diagnostic(await readLogs("m1", "--unit", "agent"));
});

test("an agent that crashes as it starts still has its logs uploaded", async (t) => {
  const { value } = await waitFor("the reason in the bucket", 90, async () => {
    await sleep(2000);
    return (await readStored("m2", "--unit", "agent")).match(/: the reason$/gm) ?? undefined;
  });
  t.diagnostic(`${value.length} crashes are in the bucket`);
  await runScript("m2", "rm -r /run/systemd/system/agent-boot.service.d; systemctl daemon-reload");
});

test("a whole journal gets no line from the bucket, and one with a hole gets the lost ones", async (t) => {
  const hasStored = async (text: string) => {
    await sleep(2000);
    return (await readStored("m3", "--unit", "script")).includes(text) || undefined;
  };
  // The middle one of three journal files is lost.
  await runScript(
    "m3",
    `journalctl --rotate; ls /var/log/journal/*/system@* > /run/kept; sleep 3; journalctl --rotate
ls /var/log/journal/*/system@* | grep -vFf /run/kept > /run/lost
systemctl stop boot-script.service`,
  );
  await waitFor("m3's last number in the bucket", 90, async () => hasStored("stopped after"));
  const until = ["--until", new Date().toISOString()];
  const journal = await cluster.runCli("logs", "m3", "-n", "all", "--since", "yesterday", ...until);
  const whole = await readLogs("m3", ...until);
  assert.deepEqual(whole.split("\n"), journal.split("\n"));

  const left = await runScript("m3", "xargs rm < /run/lost; journalctl --unit=boot-script");
  const text = await readLogs("m3", "--unit", "script");
  const count = Number(/stopped after (\d+)/.exec(text)?.[1]);
  t.diagnostic(`the journal has ${listNumbers(left).length} of ${count} lines`);
  assert.ok(listNumbers(left).length < count - 20);
  assert.deepEqual(listNumbers(text), countUpTo(count));
});

test("after `fence`, no line is missing, and etcd's last ones are there", async (t) => {
  await cluster.runCli("fence", "m1", "--confirm", cluster.name);
  const { value: text } = await waitFor("m1's last upload", 60, async () => {
    await sleep(1000);
    const stored = await readStored("m1");
    return stored.includes("stopped after") ? stored : undefined;
  });
  const count = Number(/stopped after (\d+)/.exec(text)?.[1]);
  t.diagnostic(`${listNumbers(text).length} of ${count} lines`);
  t.diagnostic(text.split("\n").slice(-12).join("\n"));
  assert.deepEqual(listNumbers(await readLogs("m1")), countUpTo(count));
  assert.match(text, /"msg":"closed etcd server"[^]*: Stopped etcd\.service/);
  assert.match(text, /: Stopped agent-boot\.service/);
});

test("without S3, the last upload gives up before systemd has to end it", async (t) => {
  await faults.partitionFromS3("no-s3", [await memberNow(cluster, "m3")]);
  const start = performance.now();
  const journal = await runScript(
    "m3",
    "systemctl stop etcd-last-logs.service; journalctl --unit=etcd-last-logs --output=cat",
  );
  const seconds = (performance.now() - start) / 1000;
  t.diagnostic(`${seconds.toFixed(1)} s\n${journal}`);
  assert.match(journal, /^etcd-last-logs\.service: Deactivated successfully/m);
});
