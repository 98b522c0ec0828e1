/** `etcdctl -- defrag` and `snapshot save` share the agents' locks, and outlast no connection. */

import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, beforeEach, describe, it } from "node:test";
import { withNamedLock } from "../../../scripts/agent/adapters/os/namedLock.ts";
import { verifySnapshotHash } from "../../../scripts/agent/adapters/datadir/snapshotFile.ts";
import type { Member } from "../../support/etcd/etcdProcesses.ts";
import { startSshCluster } from "../../support/etcd/sshCluster.ts";
import { until } from "../../support/poll.ts";

const cluster = await startSshCluster();
after(() => cluster.stop());

const [m1, m2, m3] = cluster.endpoints as [string, string, string];
const inFolder = (name: string): string => join(cluster.folder, name);
const readDefrags = (): string[] =>
  readFileSync(inFolder("defrags"), "utf8").split("\n").slice(0, -1);
const listInTurn = (...endpoints: string[]) => endpoints.flatMap((e) => [`begin ${e}`, `end ${e}`]);
const readTurn = async (): Promise<string> =>
  (await cluster.etcdctl("get", "--print-value-only", "etcd-cluster/turn")).trim();

async function startHeldDefrag() {
  cluster.write("hold", "");
  const run = await cluster.start(["defrag"]);
  await until("m1 defragments", () => readDefrags().length === 1, 30);
  return run;
}

describe("defrag", () => {
  beforeEach(() => void cluster.write("defrags", ""));
  afterEach(() => {
    rmSync(inFolder("hold"), { force: true });
  });

  it("keeps the turn to its end when the connection closes, and starts no other", async () => {
    const first = await startHeldDefrag();
    first.link.close();
    const { exitCode, stderr } = await first.child;
    assert.equal(exitCode, 255);
    assert.match(stderr, /^ {2}known: no member after m1 will be defragmented$/m);
    const second = await cluster.start(["--member", "m2", "defrag", "--endpoints", `${m3},${m2}`]);
    await second.waitForText("m3: waiting for its turn: m1 is being defragmented or changed");
    rmSync(inFolder("hold"));
    assert.equal((await second.child).exitCode, 0);
    assert.deepEqual([readDefrags(), await readTurn()], [listInTurn(m1, m3, m2), ""]);
  });

  it("starts on no further member after a silent drop", async () => {
    const { link } = await startHeldDefrag();
    link.forgetConnections();
    rmSync(inFolder("hold"));
    await until("m2 has the turn", async () => (await readTurn()) === "m2", 30);
    link.close();
    await until("the turn is free", async () => (await readTurn()) === "", 30);
    assert.deepEqual(readDefrags(), listInTurn(m1));
  });

  it("overwrites a turn without a lease, and reads a password once", async () => {
    await cluster.etcdctl("put", "etcd-cluster/turn", "foreign");
    const { child } = await cluster.start(["defrag", "--user", "root"], { input: "pw\n" });
    const { exitCode, stderr } = await child;
    assert.equal(exitCode, 0, stderr);
    assert.deepEqual([readDefrags(), await readTurn()], [listInTurn(m1, m2, m3), ""]);
  });

  it("starts nowhere while a member does not answer", async () => {
    const down = "https://127.0.0.1:1";
    const { child } = await cluster.start(["defrag", `--endpoints=${m1},${down}`]);
    const { exitCode, stderr } = await child;
    assert.equal(exitCode, 1);
    assert.ok(stderr.startsWith(`stopped at ${down}, which may be down`), stderr);
    assert.deepEqual([readDefrags(), await readTurn()], [[], ""]);
  });

  it("works during NOSPACE, when etcd grants no lease", async (t) => {
    const alarm = { action: "ACTIVATE", alarm: "NOSPACE", memberID: "1" };
    await cluster.processes.call(cluster.members[0] as Member, "maintenance/alarm", alarm);
    t.after(() => cluster.etcdctl("alarm", "disarm"));
    const { exitCode, stderr } = await (await cluster.start(["defrag", "--endpoints", m2])).child;
    assert.deepEqual([exitCode, readDefrags()], [0, listInTurn(m2)], stderr);
    assert.match(stderr, /^m2: going on without the turn/);
  });
});

describe("snapshot save", () => {
  const takeBackupLock = <T>(action: () => Promise<T>) =>
    withNamedLock(cluster.backupLock, "m1", 20, action);

  const listFiles = (file: string): string[] => globSync(`${file}*`, { cwd: cluster.folder });

  async function startSlowDownload(file: string, downMbit = 1) {
    for (let key = 0; key < 8; key += 1)
      await cluster.processes.put(cluster.members[0] as Member, `big${key}`, "x".repeat(1e6));
    const run = await cluster.start(["snapshot", "save", file], { downMbit });
    const hasBytes = (name: string): boolean => statSync(inFolder(name)).size > 0;
    await until("the download runs", () => listFiles(file).some(hasBytes), 30);
    return run;
  }

  async function startStalledDownload(file: string) {
    const run = await startSlowDownload(file);
    run.link.forgetConnections();
    return run;
  }

  it("saves a whole file while another run to the same name fails", async () => {
    const first = await startSlowDownload("twice.db", 16);
    first.child.kill("SIGSTOP");
    const second = await cluster.start(["snapshot", "save", "--no-such-flag", "twice.db"]);
    assert.equal((await second.child).exitCode, 1);
    first.child.kill("SIGCONT");
    assert.deepEqual([(await first.child).exitCode, listFiles("twice.db")], [0, ["twice.db"]]);
    await verifySnapshotHash(inFolder("twice.db"));
    assert.equal(statSync(inFolder("twice.db")).mode & 0o777, 0o600);
  });

  it("keeps the earlier file if the hash is wrong", async (t) => {
    const wrapper = readFileSync(inFolder("etcdctl"), "utf8");
    t.after(() => cluster.write("etcdctl", wrapper));
    const damage =
      'for file; do :; done; printf x | dd of="$file" bs=1 seek=9 conv=notrunc status=none';
    cluster.write("etcdctl", `${wrapper.replace("\nexec ", "\n")}${damage}\n`);
    cluster.write("bad.db", "earlier");
    const { child } = await cluster.start(["snapshot", "save", "bad.db"]);
    const { exitCode, stdout, stderr } = await child;
    assert.deepEqual(
      [exitCode, stdout, listFiles("bad.db"), readFileSync(inFolder("bad.db"), "latin1")],
      [1, "", ["bad.db"], "earlier"],
    );
    assert.match(stderr, /does not match the hash at its end, so bad\.db was not written/);
  });

  it("leaves no file after Ctrl-C", async () => {
    const { child } = await startSlowDownload("stopped.db");
    child.kill("SIGINT");
    assert.deepEqual([(await child).exitCode, listFiles("stopped.db")], [130, []]);
  });

  it("says what it waits for", async () => {
    const { child } = await takeBackupLock(async () => {
      const run = await cluster.start(["snapshot", "save", "a.db"]);
      await run.waitForText("m1: waiting for a backup of this member");
      return run;
    });
    assert.equal((await child).exitCode, 0);
  });

  it("holds up no backup during its download, and says that it has saved nothing", async () => {
    const { child, link } = await startStalledDownload("b.db");
    await withNamedLock(cluster.backupLock, "m1", 0, () => Promise.resolve());
    link.close();
    const { exitCode, stderr } = await child;
    assert.deepEqual([exitCode, existsSync(inFolder("b.db"))], [255, false]);
    assert.match(stderr, /^ {2}known: the snapshot was not saved, and b\.db was not written$/m);
  });

  it("is named by a backup that has to wait for its space", async (t) => {
    cluster.write("df", "#!/bin/sh\n[ -e $0.full ] && echo 1 9 || echo 9000000 9; touch $0.full\n");
    const { link } = await startStalledDownload("c.db");
    const log = t.mock.method(process.stderr, "write", () => true);
    const pid = readFileSync(cluster.backupLock, "utf8");
    const backup = takeBackupLock(() => Promise.resolve());
    await until("the backup waits", () => log.mock.callCount() > 0, 10);
    assert.equal(
      log.mock.calls[0]?.arguments[0],
      `progress: waiting for a \`snapshot save\` on this member. Stopping it changes no data: \`etcd-cluster ssh m1 -- sudo kill ${pid}\`\n`,
    );
    link.close();
    await backup;
  });
});

it("defrag gives up on a member that dies, and leaves its turn to expire", async () => {
  cluster.write("defrags", "");
  cluster.write("hold", "");
  const { child } = await cluster.start(["defrag", "--endpoints", m3]);
  await until("m3 defragments", () => readDefrags().length === 1, 30);
  await cluster.processes.stop({ name: "m3" }, "SIGKILL");
  const { exitCode, stderr } = await child;
  assert.deepEqual([exitCode, await readTurn()], [1, "m3"]);
  assert.ok(stderr.startsWith(`stopped at ${m3}, which may be down`), stderr);
});
