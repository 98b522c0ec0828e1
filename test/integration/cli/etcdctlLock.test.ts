/** The local program of `etcdctl -- lock` does not outlive its lock. */

import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { startSshCluster } from "../../support/etcd/sshCluster.ts";
import { until } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const cluster = await startSshCluster();
after(() => cluster.stop());

/** Has a child without the lock's variables, and an orphan that ignores SIGTERM and SIGHUP. */
cluster.write(
  "job",
  `#!/bin/sh
exec >/dev/null 2>&1
trap 'touch $1.term; exit' TERM
env -i sleep 300 & child=$!
orphan=$(trap '' TERM HUP; sleep 300 >/dev/null & echo $!)
echo $$ $child $orphan > $1.new; mv $1.new $1.pids
wait
`,
);

function readProcessFile(pid: string, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return "";
  }
}

const readKey = async (name: string): Promise<string> =>
  (await cluster.etcdctl("get", "--prefix", "--keys-only", `${name}/`)).trim();

async function startJob(name: string) {
  const run = await cluster.start(["lock", "--ttl=2", name, "./job", name]);
  const file = join(cluster.folder, `${name}.pids`);
  await until("the job runs", () => existsSync(file), 30);
  const pids = readFileSync(file, "utf8").trim().split(" ");
  const countRunning = () => pids.filter((pid) => readProcessFile(pid, "cmdline") !== "").length;
  // A process has no command line while it calls exec.
  const isSleeping = (pid: string) => readProcessFile(pid, "cmdline").startsWith("sleep");
  await until("its children sleep", () => pids.slice(1).every(isSleeping), 30);
  assert.equal(countRunning(), 3);
  return { ...run, pids, countRunning, key: await readKey(name) };
}

type Job = Awaited<ReturnType<typeof startJob>>;

const readPid = (file: string): string => readFileSync(join(cluster.folder, file), "utf8").trim();

/** Queues for a lock with a program that prints how many of these processes run. */
async function queueCounter(name: string, pids: readonly string[]) {
  const files = pids.map((pid) => `/proc/${pid}/cmdline`).join(" ");
  const script = `grep -ls . ${files} | wc -l`;
  const run = await cluster.start(["lock", name, "--", "sh", "-c", script]);
  await until("it waits", async () => (await readKey(name)).split(/\s+/).length === 2, 30);
  return run;
}

const findEtcdctl = (name: string): string | undefined =>
  readdirSync("/proc").find((pid) => {
    const words = readProcessFile(pid, "cmdline").split("\0");
    return words[0] === `${cluster.processes.programs}/etcdctl` && words.includes(name);
  });

/** Sends SIGTERM to etcdctl and its children, as a shutdown does, and in the worst order. */
function terminateSession(name: string): void {
  const etcdctl = findEtcdctl(name) as string;
  const isChild = (pid: string) => readProcessFile(pid, "status").includes(`\nPPid:\t${etcdctl}\n`);
  for (const pid of [etcdctl, ...readdirSync("/proc").filter(isChild)].reverse()) {
    try {
      process.kill(Number(pid), "SIGTERM");
    } catch (error) {
      // A process may have ended since it was listed.
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }
}

const ended = "./job and its children were ended, because";
const lostLock = `${ended} its lock is lost: the lease has expired or was revoked, or the key was deleted`;
const lostConnection = `${ended} the connection to m1 was lost`;

/** The lock's name, the fault, the exit code, the last message, and whether the key stays. */
const faults: [string, (job: Job) => unknown, number | undefined, string, boolean][] = [
  [
    "silent",
    ({ link }) => {
      link.forgetConnections();
    },
    255,
    lostConnection,
    true,
  ],
  [
    "closed",
    ({ link }) => {
      link.close();
    },
    255,
    lostConnection,
    true,
  ],
  ["revoked", ({ key }) => cluster.etcdctl("lease", "revoke", key.slice(8)), 1, lostLock, false],
  ["deleted", ({ key }) => cluster.etcdctl("del", key), 1, lostLock, false],
  [
    "crashed",
    () => process.kill(Number(findEtcdctl("crashed")), "SIGKILL"),
    1,
    `${ended} the etcdctl that held its lock on m1 has ended`,
    true,
  ],
  [
    "shutDown",
    () => {
      terminateSession("shutDown");
    },
    255,
    lostConnection,
    true,
  ],
  [
    "killed",
    ({ child }) => child.kill("SIGKILL"),
    undefined,
    "ending ./job, because the command that held its lock was killed",
    true,
  ],
  [
    "interruptedTwice",
    async ({ child, waitForText }) => {
      child.kill("SIGINT");
      await waitForText("./job still runs");
      child.kill("SIGINT");
    },
    130,
    "ending ./job, because the command that held its lock was killed",
    true,
  ],
  ["hungUp", ({ child }) => child.kill("SIGHUP"), 129, `${ended} the terminal has closed`, true],
];

/** The lock's name, the signal, the exit code, and the message. */
const interruptions: [string, (job: Job) => unknown, number, string][] = [
  [
    "groupInterrupted",
    ({ child }) => process.kill(-Number(child.pid), "SIGINT"),
    255,
    "ending the children of ./job, because it was interrupted",
  ],
  [
    "programKilled",
    ({ pids }) => process.kill(Number(pids[0]), "SIGKILL"),
    255,
    "ending the children of ./job, because it was interrupted",
  ],
  [
    "terminated",
    ({ child }) => process.kill(Number(child.pid), "SIGTERM"),
    143,
    "ending ./job, because this command got SIGTERM",
  ],
];

/** Commands that leave an orphan behind and print its id. Each lacks one of the two marks. */
const orphanStarters = {
  emptyEnvironment: "env -i sleep 300 >/dev/null 2>&1 & echo $!",
  newTitle: `perl -e '$0 = "worker"; exit if fork; print $$; close STDOUT; sleep 300' 2>/dev/null`,
  closedDescriptors: `python3 -c 'from subprocess import *
print(Popen(["sleep", "300"], stdout=DEVNULL, stderr=DEVNULL).pid)'`,
};

function endIfRunning(pid: string): void {
  if (readProcessFile(pid, "cmdline") !== "") process.kill(Number(pid), "SIGKILL");
}

describe("the program of lock", { concurrency: 3 }, () => {
  for (const [name, cause, code, message, keepsKey] of faults) {
    const options = ["silent", "revoked", "crashed", "killed"].includes(name) ? {} : beforeRelease;
    it(`is ended with its children: ${name}`, options, async () => {
      const job = await startJob(name);
      await cause(job);
      const { exitCode, stderr } = await job.child;
      assert.deepEqual([exitCode, stderr.split("\n").at(-1)], [code, message], stderr);
      assert.equal(job.countRunning(), 0);
      assert.ok(existsSync(join(cluster.folder, `${name}.term`)));
      await until("the member stops renewing", () => findEtcdctl(name) === undefined, 20);
      assert.equal(await readKey(name), keepsKey ? job.key : "");
    });
  }

  for (const [name, interrupt, code, message] of interruptions) {
    const options = name === "terminated" ? {} : beforeRelease;
    it(`is ended with its children before the next holder begins: ${name}`, options, async () => {
      const job = await startJob(name);
      const next = await queueCounter(name, job.pids);
      await interrupt(job);
      const { exitCode, stderr } = await job.child;
      assert.deepEqual([exitCode, stderr.split("\n")[1]], [code, message], stderr);
      assert.notEqual(await readKey(name), job.key);
      assert.equal((await next.child).stdout, "0");
    });
  }

  it("keeps the lock until its children have ended, but not for a daemon", async (t) => {
    const script = `exec >/dev/null 2>&1
      setsid sleep 300 & echo $! > daemon.pid
      until [ -e finish ]; do sleep 0.1; done & echo $! > worker.pid
      exit 7`;
    const { child, waitForText } = await cluster.start(["lock", "left", "--", "sh", "-c", script]);
    await waitForText("sh has ended");
    const [daemon, worker] = [readPid("daemon.pid"), readPid("worker.pid")];
    t.after(() => process.kill(Number(daemon)));
    const next = await queueCounter("left", [worker]);
    cluster.write("finish", "");
    const { exitCode, stderr } = await child;
    assert.equal(exitCode, 7);
    assert.match(stderr, /^sh has ended, and the lock is held until its children have too: \d+/);
    assert.equal((await next.child).stdout, "0");
    assert.equal(readProcessFile(daemon, "cmdline"), "sleep\x00300\x00");
  });

  for (const [name, starter] of Object.entries(orphanStarters)) {
    const options = name !== "newTitle" ? {} : beforeRelease;
    it(`is ended with an orphan before the next holder begins: ${name}`, options, async (t) => {
      const script = `(${starter}) > ${name}.pid; echo runs; exec sleep 300`;
      const { child, waitForText } = await cluster.start(["lock", name, "--", "sh", "-c", script]);
      await waitForText("runs");
      await until("the orphan has written its id", () => readPid(`${name}.pid`) !== "", 30);
      const orphan = readPid(`${name}.pid`);
      t.after(() => {
        endIfRunning(orphan);
      });
      const next = await queueCounter(name, [orphan]);
      assert.notEqual(readProcessFile(orphan, "cmdline"), "");
      process.kill(Number(child.pid), "SIGTERM");
      assert.deepEqual([(await child).exitCode, (await next.child).stdout], [143, "0"]);
    });
  }

  it("keeps the lock for an orphan with an empty environment", beforeRelease, async () => {
    const script = "env -i sleep 2 >/dev/null 2>&1 & echo $! > bare.pid";
    const { child } = await cluster.start(["lock", "bare", "--", "sh", "-c", script]);
    const { exitCode } = await child;
    assert.deepEqual([exitCode, readProcessFile(readPid("bare.pid"), "cmdline")], [0, ""]);
  });

  it(
    "leaves its daemon alone when Ctrl-C ends the wait for its children",
    beforeRelease,
    async (t) => {
      const script = `exec >/dev/null 2>&1
      setsid sleep 300 & echo $! > spared.pid
      sleep 300 & echo $! > listed.pid`;
      const { child, waitForText } = await cluster.start([
        "lock",
        "spare",
        "--",
        "sh",
        "-c",
        script,
      ]);
      await waitForText("sh has ended");
      const [daemon, worker] = [readPid("spared.pid"), readPid("listed.pid")];
      t.after(() => {
        endIfRunning(daemon);
      });
      process.kill(-Number(child.pid), "SIGINT");
      const { exitCode, stderr } = await child;
      assert.deepEqual(
        [exitCode, readProcessFile(worker, "cmdline"), readProcessFile(daemon, "cmdline")],
        [0, "", "sleep\x00300\x00"],
      );
      assert.equal(
        stderr.split("\n")[0],
        `sh has ended, and the lock is held until its children have too: ${worker}. Ctrl-C ends them`,
      );
    },
  );

  it("is ended with its daemon if it still runs", beforeRelease, async (t) => {
    const script = "setsid sleep 300 >/dev/null 2>&1 & echo $! > both.pid; echo runs; wait";
    const { child, waitForText } = await cluster.start(["lock", "both", "--", "sh", "-c", script]);
    await waitForText("runs");
    const daemon = readPid("both.pid");
    t.after(() => {
      endIfRunning(daemon);
    });
    const next = await queueCounter("both", [daemon]);
    process.kill(Number(child.pid), "SIGTERM");
    assert.deepEqual([(await child).exitCode, (await next.child).stdout], [143, "0"]);
  });

  it(
    "has its remaining children ended by Ctrl-C, and keeps its exit code",
    beforeRelease,
    async () => {
      const script = "sleep 300 >/dev/null 2>&1 & echo $! > rest.pid; exit 7";
      const { child, waitForText } = await cluster.start([
        "lock",
        "rest",
        "--",
        "sh",
        "-c",
        script,
      ]);
      await waitForText("sh has ended");
      process.kill(-Number(child.pid), "SIGINT");
      const { exitCode } = await child;
      const rest = readProcessFile(readPid("rest.pid"), "cmdline");
      assert.deepEqual([exitCode, rest, await readKey("rest")], [7, "", ""]);
    },
  );

  it("may clean up after Ctrl-C, under its lock, and its children are ended then", async () => {
    const script = `trap 'until [ -e clean ]; do sleep 0.1; done; exit 4' INT
      sleep 300 >/dev/null 2>&1 & echo $! > slow.pid; echo runs; wait`;
    const { child, waitForText } = await cluster.start(["lock", "slow", "--", "sh", "-c", script]);
    await waitForText("runs");
    const next = await queueCounter("slow", [readPid("slow.pid")]);
    process.kill(-Number(child.pid), "SIGINT");
    await waitForText("sh still runs, under its lock. Another Ctrl-C, or SIGTERM, ends it");
    cluster.write("clean", "");
    assert.deepEqual([(await child).exitCode, (await next.child).stdout], [4, "0"]);
  });

  it("unlocks at once when it ends, with its own exit code", async () => {
    for (const code of [0, 255]) {
      const { child } = await cluster.start(["lock", "own", "--", "sh", "-c", `exit ${code}`]);
      const { exitCode, stderr } = await child;
      assert.deepEqual([exitCode, stderr, await readKey("own")], [code, "", ""]);
    }
  });

  it("unlocks at once when it cannot be started", beforeRelease, async () => {
    for (const [file, code] of [
      ["./missing", "ENOENT"],
      ["./job/x", "ENOTDIR"],
      ["", "ERR_INVALID_ARG_VALUE"],
    ] as const) {
      const { exitCode, stderr } = await (await cluster.start(["lock", "bad", file])).child;
      assert.deepEqual(
        [exitCode, stderr.split("\n")[0], await readKey("bad")],
        [1, `${file} cannot be started on this machine: ${code}`, ""],
      );
    }
  });

  it(
    "says when it raises --ttl, and does not run with one that is no number",
    beforeRelease,
    async () => {
      const lock = async (ttl: string) =>
        (await cluster.start(["lock", "--ttl", ttl, "ttl", "echo", "ran"])).child;
      const [short, long, bad] = [await lock("2"), await lock("40"), await lock("soon")];
      assert.deepEqual(
        [short.stderr, short.stdout, long.stderr, long.stdout, bad.failed, bad.stdout],
        [
          "using --ttl=40, not 2: a lock's lease needs at least 40 s, so that its program can be ended before it expires",
          "ran",
          "",
          "ran",
          true,
          "",
        ],
      );
    },
  );

  it("gets Ctrl-C from the terminal, and unlocks at once", beforeRelease, async () => {
    const program = ["sh", "-c", "echo runs; exec sleep 300"];
    const { child, waitForText } = await cluster.start(["lock", "ctrlC", "--", ...program]);
    await waitForText("runs");
    process.kill(-Number(child.pid), "SIGINT");
    const { exitCode, stderr } = await child;
    assert.deepEqual([exitCode, stderr, await readKey("ctrlC")], [255, "", ""]);
  });

  it("is ended before its lease expires while the command is stopped", beforeRelease, async () => {
    const job = await startJob("stopped");
    job.child.kill("SIGSTOP");
    await until("the lock is free", async () => (await readKey("stopped")) === "", 60, 200);
    assert.equal(job.countRunning(), 0);
    job.child.kill("SIGCONT");
    assert.equal((await job.child).exitCode, 255);
  });
});

it("a suspended elect says that it has resigned, and a watch goes on", beforeRelease, async () => {
  await cluster.etcdctl("put", "watched", "before");
  const watch = await cluster.start(["watch", "--rev=1", "watched"]);
  await watch.waitForText("before");
  watch.child.kill("SIGSTOP");
  const elect = await cluster.start(["elect", "paused", "me"]);
  await elect.waitForText("paused/");
  elect.child.kill("SIGSTOP");
  await until("it has resigned", async () => (await readKey("paused")) === "", 60, 200);
  for (const { child } of [watch, elect]) child.kill("SIGCONT");
  const { exitCode, stderr } = await elect.child;
  assert.deepEqual(
    [exitCode, stderr.split("\n")[0]],
    [255, "this command was suspended for over 40 s, which m1 takes for a lost connection"],
  );
  await cluster.etcdctl("put", "watched", "after");
  await watch.waitForText("after");
});

describe(
  "after a silent drop, the member gives up",
  { concurrency: true, ...beforeRelease },
  () => {
    it("a leadership", async () => {
      const { link, waitForText } = await cluster.start(["elect", "vote", "me"]);
      await waitForText("vote/");
      link.forgetConnections();
      await until("it has resigned", async () => (await readKey("vote")) === "", 60, 200);
    });

    it("a lease whose renewals print too often for sshd to probe", async () => {
      const lease = (await cluster.etcdctl("lease", "grant", "2")).split(" ")[1] as string;
      const { link, waitForText } = await cluster.start(["lease", "keep-alive", lease]);
      // The command can take longer to start than the lease lasts, so renew it until then.
      const renewLease = () => cluster.etcdctl("lease", "keep-alive", "--once", lease);
      const renewals = setInterval(() => void renewLease(), 500);
      await waitForText("keepalived").finally(() => {
        clearInterval(renewals);
      });
      link.forgetConnections();
      await until("etcdctl has ended", () => findEtcdctl(lease) === undefined, 60, 200);
    });

    it("a lock of a command that reads its input", async () => {
      const { link, waitForText } = await cluster.start(["lock", "--user=u", "asks"], {
        input: "pw\n",
      });
      await waitForText("asks/");
      link.forgetConnections();
      await until("the lock is free", async () => (await readKey("asks")) === "", 70, 200);
    });
  },
);
