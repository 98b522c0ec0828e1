/** `history` names the people behind writes of `etcdctl` and `revert`, with a real etcd. */

import assert from "node:assert/strict";
import { userInfo } from "node:os";
import { after, test } from "node:test";
import type { ClusterEvent } from "../../../components/contract/stored/events.ts";
import { findEncodedForms } from "../../support/encodings.ts";
import { startArchivedCluster } from "../../support/etcd/archivedCluster.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const cluster = await startArchivedCluster();
after(async () => cluster.stop());

/** The people share AWS credentials and etcd's user `operator`, but have their own computers. */
const namePerson = (host: string): string => `user/ada (${userInfo().username} on ${host})`;
const [ada, bob] = [namePerson("ada"), namePerson("bob")];

async function runOn(host: string, line: string, input?: string, code = 0) {
  const preload = `import os from "node:os"; import { syncBuiltinESMExports } from "node:module";
os.hostname = () => "${host}"; syncBuiltinESMExports();`;
  const result = await cluster.run(line.split(" "), preload, input);
  assert.equal(result.exitCode, code, result.stderr);
  return result;
}

async function listPeople(prefix: string) {
  await cluster.uploaded();
  const { stdout, stderr } = await runOn("any", `history --prefix ${prefix} --json`);
  assert.doesNotMatch(stderr, /people/);
  const { changes } = JSON.parse(stdout) as {
    changes: { revision: number; kind: string; key: string; person?: string | null }[];
  };
  return changes;
}

const listRows = async (prefix: string) =>
  (await listPeople(prefix)).map(({ kind, key, person }) => [kind, key, person]);

const readEventObjects = (): string[] =>
  [...cluster.s3.objects]
    .filter(([key]) => key.startsWith("events/operator/"))
    .map(([, body]) => body.toString());

function readLastEvent(): ClusterEvent {
  const [event] = JSON.parse(readEventObjects().at(-1) ?? "") as [ClusterEvent];
  return event;
}

test(
  "two people and a busy client of the same etcd user are told apart",
  beforeRelease,
  async () => {
    const stop = new AbortController();
    const others = new Set<number>();
    const writing = (async () => {
      while (!stop.signal.aborted) others.add(await cluster.put("/busy/k", "same"));
    })();
    const written = await Promise.all(
      ["ada", "bob", "ada", "bob"].map(async (host) => {
        const { stdout } = await runOn(host, "etcdctl put /busy/k same -w json");
        const { header } = JSON.parse(stdout) as { header: { revision: number } };
        return [header.revision, namePerson(host)] as const;
      }),
    ).finally(() => {
      stop.abort();
    });
    await writing;
    const expected = [...written, ...[...others].map((revision) => [revision, null] as const)];
    assert.deepEqual(
      (await listPeople("/busy/")).map(({ revision, person }) => [revision, person]),
      expected.sort(([a], [b]) => a - b),
    );
  },
);

test("each kind of write is traced, and a client's has no person", async () => {
  await runOn("ada", "etcdctl put /w/a", "from input");
  await runOn("bob", "etcdctl txn", "\nput /w/b 1\n\n\n");
  await runOn("ada", "etcdctl del /w/a");
  await (await cluster.connect("app")).put("/w/app").value("1");
  const { ID } = await cluster.client.leaseClient.leaseGrant({ TTL: 600 });
  await cluster.put("/w/leased", "1", ID);
  await runOn("bob", `etcdctl lease revoke ${BigInt(ID).toString(16)}`);
  assert.deepEqual(await listRows("/w/"), [
    ["put", "/w/a", ada],
    ["put", "/w/b", bob],
    ["delete", "/w/a", ada],
    ["put", "/w/app", undefined],
    ["put", "/w/leased", null],
    ["delete", "/w/leased", bob],
  ]);
  const { stdout } = await runOn("any", "history --prefix /w/");
  assert.deepEqual(
    stdout.split("\n").map((row) => row.split(/ {2,}/)[2]),
    ["USER", ada, bob, ada, "app", "person unknown", bob].map((each) =>
      ["USER", "app"].includes(each) ? each : `operator (${each})`,
    ),
  );
});

test("a command that writes nothing does not claim the revision before it", async () => {
  const { ID } = await cluster.client.leaseClient.leaseGrant({ TTL: 600 });
  for (const [line, input] of [
    ["del /none"],
    ["txn", "\nget /none\ndel /none\n\n\n"],
    [`lease revoke ${BigInt(ID).toString(16)}`],
  ]) {
    await runOn("ada", `etcdctl ${line}`, input);
    const { outcome, revisions } = readLastEvent();
    assert.deepEqual([outcome, revisions], ["done", undefined], line);
  }
});

test("a revert records each of its revisions", beforeRelease, async () => {
  const first = await cluster.put("/r/0", "1");
  for (let at = 1; at <= 100; at += 1) await cluster.put(`/r/${at}`, "1");
  await cluster.uploaded();
  await runOn("bob", `revert --prefix /r/ --before-revision ${first} --confirm dev`);
  const revisions = [first + 101, first + 102];
  assert.deepEqual(readLastEvent().revisions, revisions);
  assert.deepEqual(
    (await listRows("/r/")).map(([kind, , person]) => [kind, person]),
    [...Array<unknown>(101).fill(["put", null]), ...Array<unknown>(101).fill(["delete", bob])],
  );
  const { stdout } = await runOn("any", "events");
  assert.ok(stdout.endsWith(`revert, by ${bob}: done, revisions ${revisions.join(", ")}`), stdout);
});

test("an event has the verb and the revision, and nothing else that was typed", async () => {
  const mark = "marked-52c0e7d1";
  await runOn("ada", `etcdctl p /${mark} ${mark}`);
  assert.deepEqual(
    { ...readLastEvent(), at: 0 },
    {
      at: 0,
      kind: "command",
      text: `etcdctl put, by ${ada}`,
      outcome: "done",
      person: ada,
      verb: "put",
      revisions: [await cluster.revision()],
    },
  );
  await runOn("ada", `etcdctl ${mark}`, undefined, 1);
  assert.equal(readLastEvent().text, `etcdctl, by ${ada}`);
  await runOn("ada", `etcdctl user add bob:${mark}`);
  assert.equal(readLastEvent().text, `etcdctl user add, by ${ada}`);
  assert.deepEqual(findEncodedForms(readEventObjects().join("\n"), mark), []);
});

test(
  "without the events, history still lists the changes, and says why it names no one",
  beforeRelease,
  async (t) => {
    const { refuse } = cluster.s3;
    cluster.s3.refuse = (key) => key.startsWith("events/");
    t.after(() => (cluster.s3.refuse = refuse));
    const { stdout, stderr } = await runOn("any", "history --key /w/b");
    assert.match(stdout, /\n\d+ +\S+ +operator \(person unknown\) +put +\/w\/b$/);
    assert.match(stderr, /^people may be missing or wrong: .*SlowDown/m);
  },
);

test("a write is recorded although the reader of its output has gone", async () => {
  const revision = await cluster.put("/piped/k", "1");
  const preload = `process.stdout._write = (_chunk, _encoding, done) =>
  done(Object.assign(new Error("broken pipe"), { code: "EPIPE" }));`;
  const { exitCode, stderr } = await cluster.run(["etcdctl", "del", "/piped/k"], preload);
  assert.equal(exitCode, 0, stderr);
  const { outcome, revisions } = readLastEvent();
  assert.deepEqual([outcome, revisions], ["done", [revision + 1]]);
});

test("a last flag without its value is refused, as by etcdctl", async () => {
  const { stderr } = await runOn("ada", "etcdctl del /w/b --password", undefined, 2);
  assert.match(stderr, /etcdctl's flag --password needs a value/);
});
