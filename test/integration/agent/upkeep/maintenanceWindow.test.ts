/**
 * Tests the work of a maintenance window, with real etcds, the real apt-get with a mirror on
 * loopback, and a stand-in for apt's daily script.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { execa } from "execa";
import { statusResponseSchema } from "../../../../components/contract/api/agentResponses.ts";
import { loadAgentAtRoot } from "../../../support/agent/agentLibrary.ts";
import { UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { connectToFirstMember } from "../../../support/agent/usageCommand.ts";
import { eventually, until } from "../../../support/poll.ts";
import { reservePort } from "../../../support/ports.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

const cluster = new UpkeepCluster(3, 2 ** 26);
await cluster.start();
after(async () => cluster.stop());

/** A daily window of two hours that starts some minutes from now. */
const windowIn = (minutes: number) => ({
  days: [0, 1, 2, 3, 4, 5, 6],
  startMinute: (Math.floor(Date.now() / 60_000) + minutes) % 1440,
  minutes: 120,
});

function writeOn(member: string, path: string, content: string): void {
  const file = join(cluster.root(member), path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content, { mode: 0o700 });
}

/** A repository without packages. */
const mirror = createServer(({ url = "" }, response) => {
  const sha256 = createHash("sha256").digest("hex");
  const release = `Date: ${new Date(0).toUTCString()}\nSHA256:\n ${sha256} 0 Packages\n`;
  if (url.endsWith("/Release")) response.end(release);
  else response.writeHead(url.endsWith("/Packages") ? 200 : 404).end();
});
const [mirrorPort, closedPort] = [await reservePort(), await reservePort()];
await once(mirror.listen(mirrorPort, "127.0.0.1"), "listening");
after(() => mirror.close());

/** Gives a member an apt-get that knows only its own folders, and a mirror list like Debian's. */
function installAptGet(member: string, port: number): void {
  const root = cluster.root(member);
  const settings = `Dir "${root}/";\nAcquire::Retries "0";\nAPT::Sandbox::User "root";\n`;
  writeOn(member, "etc/apt/test.conf", settings);
  writeOn(member, "etc/apt/mirrors.list", `http://127.0.0.1:${port}\n`);
  const source = `deb [trusted=yes] mirror+file://${root}/etc/apt/mirrors.list ./\n`;
  writeOn(member, "etc/apt/sources.list", source);
  writeOn(member, "var/lib/dpkg/status", "");
  for (const folder of ["var/lib/apt/lists/partial", "var/cache/apt/archives/partial"]) {
    mkdirSync(join(root, folder), { recursive: true });
  }
  const program = `exec env -i APT_CONFIG=${root}/etc/apt/test.conf /usr/bin/apt-get "$@"`;
  writeOn(member, "usr/bin/apt-get", `#!/bin/sh\n${program}\n`);
}

const [runs, hold] = [cluster.root("apt-runs"), cluster.root("apt-hold")];
const fail = cluster.root("apt-fail");
const readRuns = () => readFileSync(runs, "utf8");
writeFileSync(runs, "");
for (const { name } of cluster.members) {
  const apt = `#!/bin/sh\necho ${name} "$@" >> ${runs}\nwhile [ -e ${hold} ]; do sleep 0.1; done\n`;
  // Like apt's script, it exits with 0 in any case, and renews its stamp only after a success. The
  // stamp that it finds is from an earlier run today.
  const stamp = "var/lib/apt/periodic/upgrade-stamp";
  writeOn(name, stamp, "");
  installAptGet(name, mirrorPort);
  const end = `[ -e ${fail} ] || touch ${join(cluster.root(name), stamp)}\n`;
  writeOn(name, "usr/lib/apt/apt.systemd.daily", apt + end);
}

/** Runs a command of the agent; returns what it waits for, or else its outcome. */
async function ask(member: string, command = "os-update"): Promise<string> {
  const { stdout, stderr, exitCode } = await cluster.agent(member, command);
  assert.equal(exitCode, 0, stderr);
  const { kind, needs } = JSON.parse(stdout) as { kind: string; needs?: string };
  return needs ?? kind;
}

test("outside the window, a member neither updates nor reboots", async () => {
  cluster.desireWindow(windowIn(60));
  writeOn("m1", "run/reboot-required", "");
  assert.deepEqual(
    [await ask("m1"), await ask("m1", "reboot"), readRuns()],
    ["the next maintenance window", "the maintenance window", ""],
  );
});

test("in the window, neither an update nor a reboot disturbs a running boot script", async () => {
  cluster.desireWindow(windowIn(-60));
  writeOn("m1", "run/reboot-required", "");
  writeOn("m1", "var/lib/boot-script/result", "running\n");
  const answers = [await ask("m1"), await ask("m1", "reboot"), readRuns()];
  writeOn("m1", "var/lib/boot-script/result", "1\n");
  assert.deepEqual(answers, ["the boot script to finish", "the boot script to finish", ""]);
});

/** Runs `os-update` on m3 as if it were due; returns what `events` and `status` then show. */
async function updateM3() {
  const cache = join(cluster.root("m3"), "var/cache/etcd-cluster");
  writeOn("m3", "var/cache/etcd-cluster/events", "");
  const exitCode = await eventually(async () => {
    const ran = await cluster.agent("m3", "os-update");
    assert.notEqual(readRuns(), "", ran.stdout + ran.stderr);
    return ran.exitCode;
  });
  rmSync(join(cache, "os-updated-at"), { force: true });
  writeFileSync(runs, "");
  const failures = readFileSync(join(cache, "events"), "utf8").match(/Debian's updates have[^"]*/g);
  return { exitCode, failures, notice: await readNoticeOfM3() };
}

async function readNoticeOfM3(): Promise<string | undefined> {
  return statusResponseSchema.parse(JSON.parse((await cluster.agent("m3", "status")).stdout))
    .notice;
}

const expectFailure = (cause: string) => ({
  exitCode: 1,
  failures: [`Debian's updates have failed: ${cause}`],
  notice: `Debian's last updates failed: ${cause}`,
});

test("updates that fail are reported, although apt's script exits with 0", async (t) => {
  writeFileSync(fail, "");
  t.after(() => {
    rmSync(fail);
  });
  assert.deepEqual(
    await updateM3(),
    expectFailure("`sudo unattended-upgrade --dry-run -v` says why"),
  );
});

for (const [when, window] of [
  ["in a window", windowIn(-60)],
  ["without a window", undefined],
] as const) {
  test(`${when}, an unreachable mirror is a failure until an update succeeds`, async (t) => {
    t.after(() => {
      installAptGet("m3", mirrorPort);
    });
    cluster.desireWindow(window);
    installAptGet("m3", closedPort);
    const plain = await execa(join(cluster.root("m3"), "usr/bin/apt-get"), ["update"]);
    assert.match(plain.stderr, /^W: Failed to fetch/m);
    assert.deepEqual(
      await updateM3(),
      expectFailure("the package lists could not be fetched, and `sudo apt-get update` says why"),
    );
    installAptGet("m3", mirrorPort);
    assert.deepEqual(await updateM3(), { exitCode: 0, failures: null, notice: undefined });
  });
}

test("in the window, members update once, one at a time, while the others are healthy", async () => {
  cluster.desireWindow(windowIn(-60));
  writeFileSync(hold, "");
  const first = eventually(async () => {
    assert.equal(await ask("m1"), "done");
  });
  await until("apt runs on m1", () => readRuns() === "m1 install\n");
  await eventually(async () => {
    assert.equal(await ask("m2"), "its turn: m1 is being changed");
  });
  rmSync(hold);
  await first;
  assert.equal(await ask("m1"), "the next maintenance window");
  await eventually(async () => {
    assert.equal(await ask("m2"), "done");
  });
  await cluster.kill("m2");
  await cluster.serving("m3");
  assert.match(await ask("m3"), /m2/);
  assert.equal(readRuns(), "m1 install\nm2 install\n");
});

test("apt's timer is skipped only while the desired state has a window", async (t) => {
  writeOn("m1", "bin/systemctl", `#!/bin/sh\necho "$@" >> ${cluster.root("systemctl")}\n`);
  const path = process.env["PATH"] ?? "";
  process.env["PATH"] = `${cluster.root("m1")}/bin:${path}`;
  t.after(() => (process.env["PATH"] = path));
  const agent = loadAgentAtRoot(cluster.root("m1"));
  await agent.configureAptTimer();
  await agent.configureAptTimer();
  assert.equal(readFileSync(cluster.root("systemctl"), "utf8"), "daemon-reload\n");
  const dropIn = readFileSync(agent.paths.aptDropIn, "utf8");
  const script = /^ExecCondition=\/bin\/sh -c '([^']+)'$/m.exec(dropIn)?.[1] ?? assert.fail(dropIn);
  const check = async () =>
    (await execa("sh", ["-c", script.replaceAll("$$", "$")], { reject: false })).exitCode;
  assert.equal(await check(), 1);
  cluster.desireWindow(undefined);
  assert.equal(await check(), 0);
});

test(
  "a defragmentation waits for the window, and for the update lock",
  beforeRelease,
  async (t) => {
    const single = new UpkeepCluster(1, 2 ** 28);
    await single.start();
    const client = connectToFirstMember(single);
    t.after(async () => {
      client.close();
      await single.stop();
    });
    // Without etcd's programs, upkeep spends no time on backups and drills.
    rmSync(join(single.root("m1"), "opt/etcd-cluster/etcd/current"));
    for (let at = 0; at < 100; at += 1) await client.put("large").value(Buffer.alloc(2 ** 20));
    const { header } = await client.put("large").value("");
    await single.etcdctl("m1", "compact", "--physical", header.revision);
    const isDefragmented = async () =>
      (await single.upkeep("m1")).done.some((task) => task.startsWith("defragmented m1"));
    await until(
      "etcd has freed the pages",
      async () => {
        await client.put("large").value("");
        return /"DBSizeInUse" : \d{1,7}$/m.test(
          await single.etcdctl("m1", "endpoint", "status", "-w", "fields"),
        );
      },
      60,
      200,
    );
    single.clockAheadHours = -26;
    assert.equal(await isDefragmented(), false);
    single.clockAheadHours = 0;
    single.desireWindow(windowIn(60));
    assert.equal(await isDefragmented(), false);
    single.desireWindow(windowIn(-60));
    await client.put("etcd-cluster/turn").value("m1");
    assert.equal(await isDefragmented(), false);
    await client.delete().key("etcd-cluster/turn");
    assert.equal(await isDefragmented(), true);
    assert.equal(await client.get("etcd-cluster/turn").string(), null);
  },
);
