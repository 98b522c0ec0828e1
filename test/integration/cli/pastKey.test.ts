/** Tests `--key` of `history`, `get` and `revert`, with a real etcd and its log archive. */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { execa } from "execa";
import { bytes, startArchivedCluster } from "../../support/etcd/archivedCluster.ts";

const cluster = await startArchivedCluster();
after(async () => cluster.stop());

const confirmed = ["--confirm", "dev"];

const listValues = async (prefix: string) =>
  (await cluster.read(prefix)).map(({ value }) => value.toString());

async function run(...words: readonly (string | number)[]) {
  await cluster.uploaded();
  const result = await cluster.run(words);
  assert.equal(result.exitCode, 0, result.stderr);
  return result;
}

/** Runs the command that undoes a revert, with the words that a shell reads from it. */
async function runUndo(stderr: string): Promise<void> {
  const line = /^to undo this: etcd-cluster (.*?--before-revision \d+)$/ms.exec(stderr)?.[1];
  const { stdout } = await execa("bash", ["-c", `printf '%s\\0' ${line ?? assert.fail(stderr)}`]);
  await run(...stdout.split("\0").slice(0, -1), ...confirmed);
}

for (const usesSnapshot of [false, true]) {
  test(`--key leaves longer keys out, from a ${usesSnapshot ? "snapshot" : "replay"}`, async () => {
    cluster.usesSnapshot = usesSnapshot;
    const prefix = `/${String(usesSnapshot)}/`;
    const key = `${prefix}limit`;
    const putOthers = async (value: string): Promise<void> => {
      for (const suffix of ["\0", "-eu"]) await cluster.put(key + suffix, value);
    };
    const good = await cluster.put(key, "good");
    await putOthers("old");
    const bad = await cluster.put(key, "bad");
    await putOthers("new");
    await cluster.put(`${key}-us`, "new");

    const history = await run("history", "--key", key, "--values", "--json");
    const { changes } = JSON.parse(history.stdout) as { changes: { value: string }[] };
    assert.deepEqual(
      changes.map(({ value }) => value),
      ["good", "bad"],
    );
    const selection = ["--key", key, "--before-revision", bad];
    assert.equal((await run("get", ...selection)).stdout, `${key}\ngood`);

    const { stdout, stderr } = await run("revert", ...selection, ...confirmed);
    assert.deepEqual(stdout.replace(/ at \S+ by operator/g, "").split("\n"), [
      `the key ${key} as it was at revision ${bad - 1} of generation 1`,
      `last change kept: revision ${good}: put ${key}`,
      `first change undone: revision ${bad}: put ${key}`,
      "change: 1",
      `  ${key}`,
      "reverted 1 keys",
    ]);
    assert.deepEqual(await listValues(prefix), ["good", "new", "new", "new"]);
    await putOthers("newer");
    await runUndo(stderr);
    assert.deepEqual(await listValues(prefix), ["bad", "newer", "newer", "new"]);
  });
}

test("the printed command names the same key, whatever its characters", async () => {
  for (const key of ["--", "/o/ü $HOME 'a\\\r\n\u001b\u200bf"]) {
    const latin1 = Buffer.from(key).toString("latin1");
    const read = async () => (await cluster.client.kv.range({ key: bytes(latin1) })).kvs.length;
    const revision = await cluster.put(latin1, "added");
    const selection = [`--key=${key}`, "--before-revision", revision, "--stack", "dev"];
    const { stderr } = await run("revert", ...selection, ...confirmed);
    assert.equal(await read(), 0);
    await runUndo(stderr.replace(/ --stack dev$/m, ""));
    assert.equal(await read(), 1);
  }
});

test("an agent that does not know --key is refused, and not asked for a prefix", async (t) => {
  const revision = await cluster.put("/e/a", "1");
  await cluster.put("/e/ab", "2");
  await cluster.uploaded();
  cluster.hasEarlierAgent = true;
  t.after(() => (cluster.hasEarlierAgent = false));
  const when = ["--before-revision", revision];
  for (const words of [["history"], ["get", ...when], ["revert", ...when, ...confirmed]]) {
    const { exitCode, stdout, stderr } = await cluster.run([...words, "--key", "/e/a"]);
    assert.match(stderr, /m1: its agent is of an earlier release: run `pulumi up` first/);
    assert.deepEqual([exitCode, stdout], [1, ""]);
  }
  assert.deepEqual(await listValues("/e/"), ["1", "2"]);
});

test("keys that are not named clearly are refused", async () => {
  const when = ["--before-revision", "2"];
  for (const [words, message] of [
    [["history", "--key", "a", "--prefix", ""], /--key.* cannot be used with .*--prefix/],
    [["get", "--key", "a", "--prefix", "a", ...when], /--key.* cannot be used with .*--prefix/],
    [["revert", "--key", "a", "--key", "b", ...when], /Give --key only once/],
    [["revert", ...when], /say which keys: --key KEY or --prefix PREFIX/],
    [["history", "--key", ""], /--key is empty/],
    [["get", "--key", "a\ufffd", ...when], /--key a.: expected UTF-8 text/],
  ] as const) {
    const { exitCode, stderr } = await cluster.run(words);
    assert.match(stderr, message);
    assert.equal(exitCode, 2);
  }
});
