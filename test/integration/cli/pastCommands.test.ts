/** Tests what `history` and `revert` tell an operator, with a real etcd and its log archive. */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { scaleDeadline } from "../../support/deadline.ts";
import { bytes, startArchivedCluster, prefixRange } from "../../support/etcd/archivedCluster.ts";
import { until } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const cluster = await startArchivedCluster();
after(async () => cluster.stop());

async function fill(prefix: string, count: number): Promise<void> {
  const puts = Array.from({ length: count }, (_, at) => ({
    request_put: { key: bytes(prefix + String(at).padStart(4, "0")), value: bytes("1") },
  }));
  while (puts.length > 0) await cluster.client.kv.txn({ success: puts.splice(0, 125) });
}

const stored = async (prefix: string) =>
  (await cluster.read(prefix)).map(({ key, value }) => `${key.toString()}=${value.toString()}`);

/** The cells of `history`'s rows. */
async function listRows(...args: string[]): Promise<string[][]> {
  await cluster.uploaded();
  const { stdout, stderr, exitCode } = await cluster.run(["history", ...args]);
  assert.equal(exitCode, 0, stderr);
  return stdout
    .split("\n")
    .slice(1)
    .map((row) => row.split(/ {2,}/));
}

const confirmed = ["--confirm", "dev"];
const revert = async (prefix: string, revision: number, flags = confirmed, preload = "") => {
  await cluster.uploaded();
  const moment = ["--before-revision", revision + 1];
  return cluster.run(["revert", "--prefix", prefix, ...moment, ...flags], preload);
};

/** Runs the command that follows a text in a message. */
async function runSuggestion(message: string, before: string) {
  const words = message.split(`${before}: etcd-cluster `)[1]?.split("\n")[0]?.split(" ");
  await cluster.uploaded();
  return cluster.run([...(words ?? assert.fail(message)), ...confirmed]);
}

async function expireLease(key: string): Promise<void> {
  const { ID } = await cluster.client.leaseClient.leaseGrant({ TTL: scaleDeadline(1) });
  await cluster.put(key, "", ID);
  await until(
    "the lease has expired",
    async () => !(await cluster.client.get(key).exists()),
    60,
    100,
  );
}

/** Two `TIME` cells. On a busy host an upload may be late, and then a cell is a range. */
let [putCell, deletionCell] = ["", ""];
let deletionTime = "";

test("a deletion has its own time, not that of a retry, and is one row with its count", async () => {
  await fill("/shop/", 1501);
  await cluster.uploaded();
  const sent = Date.now();
  await cluster.client.kv.deleteRange(prefixRange("/shop/"));
  await cluster.uploaded();
  const retried = Date.now();
  await cluster.client.kv.deleteRange(prefixRange("/shop/"));
  const rows = await listRows("--prefix", "/shop/");
  [putCell = "", deletionCell = ""] = rows.slice(-2).map((row) => row[1]);
  deletionTime = deletionCell.split("..").at(-1) ?? "";
  assert.deepEqual(rows.slice(-2), [
    ["14", putCell, "operator (person unknown)", "put", "/shop/1500"],
    ["15", deletionCell, "operator (person unknown)", "delete", "1501 keys: /shop/0000, …"],
  ]);
  assert.ok(sent <= Date.parse(deletionTime) && Date.parse(deletionTime) <= retried, deletionTime);
  const period = ["--since", deletionTime, "--until", deletionTime];
  const keys = await listRows("--prefix", "/shop/", "--each-key", ...period);
  assert.deepEqual([keys.length, keys[1500]?.slice(3)], [1501, ["delete", "/shop/1500"]]);
});

test("the plan says that a change at exactly --at is kept, and its remedy undoes it", async () => {
  const args = ["revert", "--prefix", "/shop/", ...confirmed, "--at"];
  const deletion = `revision 15 at ${deletionCell} by operator: delete 1501 keys: /shop/0000, …`;
  const earlier = new Date(Date.parse(deletionTime) - 1).toISOString();
  assert.deepEqual((await cluster.run([...args, deletionTime])).stdout.split("\n").slice(1), [
    `last change kept: ${deletion}`,
    "first change undone: none in the part of the log that was read",
    `WARNING: changes at exactly this time are kept. To undo them too: --at ${earlier}`,
    "nothing to revert",
  ]);
  const { stdout, stderr } = await cluster.run([...args, earlier]);
  const lines = stdout.split("\n");
  if (deletionCell !== deletionTime) assert.match(lines.splice(3, 1).join(), /--at lies inside/);
  assert.deepEqual(lines.slice(1, 4), [
    `last change kept: revision 14 at ${putCell} by operator: put /shop/1500`,
    `first change undone: ${deletion}`,
    "create: 1501",
  ]);
  assert.ok(stderr.startsWith(`--at is ${earlier}\n`), stderr);
  assert.equal((await stored("/shop/")).length, 1501);
});

test("--only-missing brings back deleted keys, and touches nothing else", async () => {
  await cluster.put("/m/deleted", "old");
  const revision = await cluster.put("/m/rewritten", "old");
  await cluster.put("/m/rewritten", "new");
  await cluster.client.kv.deleteRange({ key: bytes("/m/deleted") });
  await cluster.put("/m/added", "new");
  const { stdout, stderr } = await revert("/m/", revision, [...confirmed, "--only-missing"]);
  assert.match(stderr, /such as Vault.*\nto undo this: .*\n.*such as Vault/);
  assert.match(stdout, /\nfirst change since: .* put \/m\/rewritten\ncreate: 1\n/);
  assert.match(stdout, /\n {2}\/m\/deleted\nreverted 1 keys$/);
  assert.deepEqual(await stored("/m/"), ["/m/added=new", "/m/deleted=old", "/m/rewritten=new"]);
});

test(
  "after Ctrl-C it says what is left, how to finish, and how to undo both runs",
  beforeRelease,
  async () => {
    const revision = await cluster.revision();
    await fill("/c/", 250);
    const whole = await stored("/c/");
    const pressCtrlC = `const write = process.stderr.write.bind(process.stderr);
    process.stderr.write = (text) => {
      if (text.startsWith("to undo this")) process.kill(process.pid, "SIGINT");
      return write(text);
    };`;
    const { stdout, stderr, exitCode } = await revert("/c/", revision, confirmed, pressCtrlC);
    // If the signal and etcd's first answer arrive together, Node handles the signal last, and a
    // second transaction of 100 keys has begun.
    const count = Number(/\nreverted (100|200) of 250 keys$/.exec(stdout)?.[1]);
    assert.ok(stdout.includes(`\nnot reverted yet: ${250 - count}\n  /c/0${count}\n`), stdout);
    assert.deepEqual([exitCode, await stored("/c/")], [130, whole.slice(count)]);
    await runSuggestion(stderr, "interrupted. To finish");
    assert.deepEqual(await stored("/c/"), []);
    await runSuggestion(stderr, "also after a second run");
    assert.deepEqual(await stored("/c/"), whole);
  },
);

test(
  "a value just below the request limit is listed, and the other keys are reverted",
  beforeRelease,
  async () => {
    await cluster.put("/v/a", "1");
    await cluster.put("/v/big", "A".repeat(1.5 * 2 ** 20 - 48));
    const revision = await cluster.put("/v/z", "1");
    const removal = await revert("/v/", revision - 3, []);
    assert.match(
      removal.stderr,
      /cannot undo this one, because it removes a value that is too close/,
    );
    await cluster.client.kv.deleteRange(prefixRange("/v/"));
    const { stdout, stderr, exitCode } = await revert("/v/", revision);
    assert.match(stdout, /exceed maxRequestMiB: 1\n {2}\/v\/big\nreverted 2 of 3 keys$/);
    assert.match(stderr, /raise the setting maxRequestMiB\. To finish: etcd-cluster revert/);
    assert.deepEqual([exitCode, await stored("/v/")], [1, ["/v/a=1", "/v/z=1"]]);
  },
);

test("an expired lease is shown as expired, with and without access control", async () => {
  const revokeLease = async (key: string): Promise<void> => {
    const { ID } = await cluster.client.leaseClient.leaseGrant({ TTL: 600 });
    await cluster.put(key, "", ID);
    await cluster.client.leaseClient.leaseRevoke({ ID });
  };
  await expireLease("/l/a");
  await revokeLease("/l/b");
  for (const name of ["root", "operator"]) {
    await cluster.etcd.etcdctl(cluster.member, "user", "add", name, "--no-password");
    await cluster.etcd.etcdctl(cluster.member, "user", "grant-role", name, "root");
  }
  await cluster.client.auth.authEnable();
  await expireLease("/l/c");
  await revokeLease("/l/d");
  await cluster.put("/l/e", "");
  const stranger = await cluster.connect("stranger");
  await assert.rejects(stranger.kv.deleteRange({ key: bytes("/l/e") }), /permission denied/);
  await cluster.uploaded();
  await cluster.client.kv.deleteRange({ key: bytes("/l/e") });
  const rows = (await listRows("--prefix", "/l/")).filter((row) => row[3] !== "put");
  assert.deepEqual(
    rows.map((row) => row.slice(2).join(" ")),
    [
      "- expired /l/a",
      "operator (person unknown) revoked /l/b",
      "- expired /l/c",
      "operator (person unknown) revoked /l/d",
      "- delete /l/e",
    ],
  );
  // The log does not say which of the two deletions etcd has denied.
  assert.match(rows[4]?.[1] ?? "", /^\S+Z\.\.\S+Z$/);
});

test("it warns before it asks if there will be no undo", async () => {
  const revision = await cluster.put("other", "");
  await cluster.uploaded();
  await cluster.stopArchive();
  for (let at = 0; at < 33; at += 1) await cluster.put(`/u/${at}`, "B".repeat(2 ** 20));
  const args = ["revert", "--prefix", "/u/", "--before-revision", revision + 1, "--json"];
  const obstacle =
    "the prefix holds 33 keys of 34 MiB, and a revert can bring back 100000 keys and 32 MiB";
  const { stdout, stderr, exitCode } = await cluster.run(args);
  assert.ok(stderr.includes(`cannot undo this one, because ${obstacle}\n\nnothing was`), stderr);
  const { undo, undoObstacle } = JSON.parse(stdout) as Record<string, unknown>;
  assert.deepEqual([exitCode, undo, undoObstacle], [4, undefined, obstacle]);
});
