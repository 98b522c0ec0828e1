/** Tests the real command `revert` when it is killed and typed again, with a real etcd. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, beforeEach, test } from "node:test";
import { bytes, prefixRange, startArchivedCluster } from "../../support/etcd/archivedCluster.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const cluster = await startArchivedCluster();
after(async () => cluster.stop());

const hourMs = 3_600_000;
const formatTime = (time: number): string => new Date(time).toISOString();
const countKeys = async (prefix: string) => (await cluster.read(prefix)).length;

const listOpenNotes = () =>
  [...cluster.s3.objects].filter(([key, body]) => key.includes("/.reverts/") && body.length > 0);

beforeEach(() => {
  for (const [key] of listOpenNotes()) cluster.s3.objects.delete(key);
  cluster.s3.refuse = () => false;
});

/** Returns a time that the log archive has after all writes so far, and before all later ones. */
async function markTime(): Promise<number> {
  await cluster.uploaded();
  const time = Date.now();
  await cluster.uploaderRounds(2);
  await cluster.put("/clock", "");
  await cluster.uploaded();
  return time;
}

/** Writes 250 keys and deletes them. Returns a time before the deletion, and one after it. */
async function causeAccident(prefix: string): Promise<{ good: number; bad: number }> {
  const puts = Array.from({ length: 250 }, (_, at) => ({
    request_put: { key: bytes(prefix + String(at).padStart(3, "0")), value: bytes("good") },
  }));
  while (puts.length > 0) await cluster.client.kv.txn({ success: puts.splice(0, 125) });
  const good = await markTime();
  await cluster.client.kv.deleteRange(prefixRange(prefix));
  return { good, bad: await markTime() };
}

/** Code that kills the command as it sends etcd a request of this kind for the nth time. */
const killAt = (method: "Range" | "Txn", nth: number): string => `
  import http2 from "node:http2";
  const connect = http2.connect;
  let count = 0;
  http2.connect = (...target) => {
    const session = connect(...target);
    const request = session.request.bind(session);
    session.request = (headers) => {
      if (headers[":path"].endsWith("/${method}") && (count += 1) === ${nth})
        process.kill(process.pid, "SIGKILL");
      return request(headers);
    };
    return session;
  };`;

/** Runs a confirmed revert whose clock shows `typedAt` until it has read its options. */
async function revert(words: string, typedAt = Date.now(), preload = "") {
  const setClock = `
    const [now, write] = [Date.now, process.stderr.write.bind(process.stderr)];
    Date.now = () => ${typedAt};
    process.stderr.write = (text) => ((Date.now = now), write(text));`;
  return cluster.run(["revert", ...words.split(" "), "--confirm", "dev"], preload + setClock);
}

/** Reverts to an hour ago, and is killed when 200 of the 250 keys are back. */
async function interruptRevert(prefix: string) {
  const times = await causeAccident(prefix);
  const first = await revert(`--prefix ${prefix} --at 1h`, times.good + hourMs, killAt("Txn", 3));
  assert.deepEqual([first.signal, await countKeys(prefix)], ["SIGKILL", 200], first.stderr);
  return times;
}

const lastLines = (text: string, count: number) => text.split("\n").slice(-count);

const formatCommand = (prefix: string, time: number): string =>
  `\`etcd-cluster revert --prefix ${prefix} --at ${formatTime(time)}\``;

test("the same words finish the first run, and print the command that undoes both", async () => {
  const { bad } = await interruptRevert("/a/");
  await cluster.put("/elsewhere", "newer");
  const { exitCode, stdout, stderr } = await revert("--prefix /a/ --at 1h", bad + hourMs);
  const values = (await cluster.read("/a/")).map(({ value }) => value.toString());
  assert.deepEqual(values, Array<string>(250).fill("good"));
  assert.deepEqual(
    [exitCode, lastLines(stdout, 1), listOpenNotes()],
    [0, ["reverted 50 keys"], []],
  );
  await cluster.uploaded();
  await revert(/to undo this: etcd-cluster revert (.*)/.exec(stderr)?.[1] ?? assert.fail(stderr));
  assert.equal(await countKeys("/a/"), 0);
});

for (const [prefix, act, reason, keys] of [
  ["/put/", () => cluster.put("/put/000", "newer"), "a client has changed 1 key", 200],
  ["/del/", () => cluster.client.delete().key("/del/000"), "a client has changed 1 key", 199],
  ["/all/", () => cluster.client.delete().prefix("/all/"), "a client has changed 200 keys", 0],
] as const) {
  const options = prefix === "/del/" ? {} : beforeRelease;
  test(`the same words are refused after a client's change: ${prefix}`, options, async () => {
    const { good, bad } = await interruptRevert(prefix);
    await act();
    const { exitCode, stderr } = await revert(`--prefix ${prefix} --at 1h`, bad + hourMs);
    assert.ok(stderr.includes(`has not finished, and ${reason}`), stderr);
    assert.deepEqual(lastLines(stderr, 2), [
      `  to finish that revert: ${formatCommand(prefix, good)}`,
      `  to revert anew, which may undo it: ${formatCommand(prefix, bad)}`,
    ]);
    assert.deepEqual([exitCode, await countKeys(prefix)], [1, keys]);
    await revert(`--prefix ${prefix} --at ${formatTime(good)}`);
    assert.deepEqual([await countKeys(prefix), listOpenNotes()], [250, []]);
  });
}

test("a revert of only the missing keys leaves the note open", async () => {
  const { bad } = await interruptRevert("/m/");
  const other = await revert(`--prefix /m/ --at ${formatTime(bad)} --only-missing`);
  assert.deepEqual(lastLines(other.stdout, 1), ["nothing to revert"]);
  const { exitCode } = await revert("--prefix /m/ --at 1h", bad + hourMs);
  assert.deepEqual([exitCode, await countKeys("/m/")], [0, 250]);
});

test("a relative time that may undo the first run is refused, and others are not", async () => {
  const { good, bad } = await interruptRevert("/b/c/");
  const other = await revert("--prefix /b/c/ --at 2h", bad + 2 * hourMs);
  assert.deepEqual(lastLines(other.stderr, 2), [
    `  to finish that revert: ${formatCommand("/b/c/", good)}`,
    `  to revert anew, which may undo it: ${formatCommand("/b/c/", bad)}`,
  ]);
  const codes = [other.exitCode];
  for (const prefix of ["/b/", "/b/c/0", "/b/d/"])
    codes.push((await revert(`--prefix ${prefix} --at 1h`, bad + hourMs)).exitCode);
  assert.deepEqual([codes, await countKeys("/b/")], [[1, 1, 1, 0], 200]);
  // Viewers can read the notes, and may not see keys.
  assert.deepEqual(
    listOpenNotes().map(([, body]) => body.includes("/b/c/")),
    [false],
  );
  await revert(`--prefix /b/c/ --at ${formatTime(good)}`);
  assert.deepEqual([await countKeys("/b/"), listOpenNotes()], [250, []]);
});

test("a revert that was killed before it wrote is not counted anew", async () => {
  const { good, bad } = await causeAccident("/c/");
  await revert("--prefix /c/ --at 1h", good + hourMs, killAt("Range", 1));
  const { exitCode, stderr } = await revert("--prefix /c/ --at 1h", bad + hourMs);
  assert.deepEqual(
    [exitCode, lastLines(stderr, 2)[0]],
    [1, `  to finish that revert: ${formatCommand("/c/", good)}`],
  );
});

test("a note that cannot be read or stored refuses a relative time only", async () => {
  const { good, bad } = await interruptRevert("/d/");
  const [[key, body] = assert.fail()] = listOpenNotes();
  const assertRefused = async (cause: string): Promise<void> => {
    const { exitCode, stderr } = await revert("--prefix /d/ --at 1h", bad + hourMs);
    assert.ok(stderr.includes(cause) && stderr.endsWith(formatCommand("/d/", bad)), stderr);
    assert.deepEqual([exitCode, await countKeys("/d/")], [1, 200]);
  };
  cluster.s3.put(key, body.subarray(0, 20));
  await assertRefused(`s3://bucket/${key} is damaged`);
  cluster.s3.put(key, "");
  cluster.s3.refuse = (each) => each.includes("/.reverts/");
  await assertRefused("cannot be noted in the bucket");
  cluster.s3.put(key, body);
  await assertRefused(`s3://bucket/${key} cannot be read`);
  const { exitCode } = await revert(`--prefix /d/ --at ${formatTime(good)}`);
  assert.deepEqual([exitCode, await countKeys("/d/")], [0, 250]);
});

test("a time that the member refuses leaves no note open", beforeRelease, async () => {
  const { exitCode } = await revert("--prefix /e/ --at 1w");
  assert.deepEqual([exitCode, listOpenNotes()], [1, []]);
});

test("the same words are refused after a compaction, as a restore makes one", async () => {
  const { bad } = await interruptRevert("/f/");
  const { header } = await cluster.client.put("/clock").value("");
  await cluster.client.kv.compact({ revision: header.revision });
  const { exitCode, stderr } = await revert("--prefix /f/ --at 1h", bad + hourMs);
  assert.match(stderr, /has not finished, and a compaction or a restore hides/);
  assert.deepEqual([exitCode, await countKeys("/f/")], [1, 200]);
});

test("a revert whose tunnel fails starts no replay", beforeRelease, async (t) => {
  const replaceText = (name: string, text: string, replacement: string): void => {
    const path = join(cluster.etcd.folder, name);
    const before = readFileSync(path, "utf8");
    t.after(() => {
      writeFileSync(path, before);
    });
    writeFileSync(path, before.replace(text, replacement));
  };
  replaceText("state.json", '"bastionHost":""', '"bastionHost":"127.0.0.1"');
  replaceText("bin/ssh", '"true": sys.exit(0)', '"true": sys.exit(255 * ("bastion" in sys.argv))');
  const { backupReads } = cluster;
  const { exitCode, stderr } = await revert("--prefix /tunnel/ --before-revision 2");
  assert.match(stderr, /no machine can be reached by SSH:\n {2}bastion: /);
  assert.deepEqual([exitCode, cluster.backupReads], [1, backupReads]);
});

test(
  "a failed command does not wait for its other work, only for its output",
  beforeRelease,
  async () => {
    const outputBytes = 4 * 2 ** 20;
    const preload = `
    setTimeout(() => process.exit(99), 60_000);
    const write = process.stderr.write.bind(process.stderr);
    process.stderr.write = (text, ...rest) => {
      if (text.startsWith("etcd-cluster:")) process.stdout.write("x".repeat(${outputBytes}));
      return write(text, ...rest);
    };`;
    const args = ["revert", "--prefix", "/failed/", "--before-revision", 10 ** 9];
    const { exitCode, stdout, stderr } = await cluster.run(args, preload);
    assert.match(stderr, /etcd-cluster: m1: .*the log in the bucket ends with revision/);
    assert.deepEqual([exitCode, stdout.length], [1, outputBytes]);
  },
);
