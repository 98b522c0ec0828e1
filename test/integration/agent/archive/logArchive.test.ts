/**
 * Tests with real etcds that a backup and the log archive restore keys, leases, users and the
 * revision exactly. `make test-etcd` runs it with every minor.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { parseRaisedIndex } from "../../../../components/contract/stored/raisedLog.ts";
import { readDatabase } from "../../../../scripts/agent/adapters/datadir/database.ts";
import { readWal } from "../../../../scripts/agent/adapters/datadir/wal/log.ts";
import { attachArchivedLog } from "../../../../scripts/agent/archive/list.ts";
import { uploadLogArchive } from "../../../../scripts/agent/archive/upload.ts";
import { snapshotSurvivorData } from "../../../../scripts/agent/backup/snapshotFromWal.ts";
import type { LogArchiveObject } from "../../../../scripts/agent/cluster/archiveKey.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import { buildRollCallRecord } from "../../../support/agent/agentMachine.ts";
import { allocateAddress } from "../../../support/etcd/addresses.ts";
import { EtcdProcesses, type Member } from "../../../support/etcd/etcdProcesses.ts";
import { forEachMinor, findNextMinor } from "../../../support/etcd/etcdPrograms.ts";
import { setUpArchiveCluster } from "../../../support/agent/archiveCluster.ts";
import { queryStatusWithRetry } from "../../../support/agent/archiveSupport.ts";
import { eventually, until } from "../../../support/poll.ts";

const base = mkdtempSync(join(tmpdir(), "etcd-journal-"));
after(() => {
  rmSync(base, { recursive: true, force: true });
});
const options = ["--snapshot-count", "50"];

await forEachMinor((version, programs) => {
  const folder = join(base, version);
  const {
    caughtUpTimes,
    etcd,
    s3,
    bucket,
    output,
    keep,
    journal,
    inBucket,
    fresh,
    backUp,
    copied,
    recover,
    restored,
    everything,
    revisionOf,
    lease,
  } = setUpArchiveCluster(folder, programs);

  it("every disk is destroyed: keys, leases, users and the revision come back", async (t) => {
    const members = await etcd.form(["m1", "m2", "m3"], options);
    const [any] = members;
    assert.ok(any !== undefined);
    for (const member of members) keep(member, 1);
    for (let n = 0; n < 20; n += 1) await etcd.put(any, `before-${n}`, "1");
    const gone = await lease(any, "5000");
    const stays = await lease(any, "6000");
    await etcd.etcdctl(any, "put", `--lease=${BigInt(gone).toString(16)}`, "of-gone", "1");
    const backup = await backUp(any, 1);

    const lags: number[] = [];
    for (let round = 0; round < 3; round += 1) {
      const leader = await etcd.leading(members);
      for (let n = 0; n < 40; n += 1) await etcd.put(any, `round-${round}-${n}`, "x".repeat(n));
      lags.push(await inBucket(1, (await queryStatusWithRetry(etcd, any)).raftAppliedIndex));
      const next = members.find((member) => member !== leader);
      assert.ok(next !== undefined);
      const id = BigInt((await queryStatusWithRetry(etcd, next)).id).toString(16);
      await etcd.etcdctl(leader, "move-leader", id);
    }
    await etcd.etcdctl(any, "put", `--lease=${BigInt(stays).toString(16)}`, "of-stays", "1");
    await etcd.etcdctl(any, "lease", "revoke", BigInt(gone).toString(16));
    await etcd.etcdctl(any, "user", "add", "alice:secret");
    await etcd.etcdctl(any, "del", "--prefix", "before-1");
    await etcd.etcdctl(any, "compact", "--physical", "60");
    // Shorter than what the replaying etcd would grant if it could become leader.
    await lease(any, "70");
    await etcd.put(any, "last", "1");
    const leader = await etcd.leading(members);
    // Each new leader has packed what the one before it had only put into the recent copy.
    const endOf = (objects: LogArchiveObject[]): number =>
      objects
        .sort((a, b) => a.first - b.first)
        .reduce(
          (end, { first, rank }) => (first > end + 1 ? end : Math.max(end, rank.index)),
          backup.rank.index,
        );
    const { raftTerm } = await queryStatusWithRetry(etcd, leader);
    const earlier = endOf(journal(1).filter(({ rank }) => rank.term < raftTerm));
    await eventually(() => {
      assert.ok(endOf(journal(1).filter(({ key }) => !key.includes("/recent/"))) >= earlier);
      return Promise.resolve();
    });
    const revision = await revisionOf(leader);
    const expected = await everything(leader, revision);
    lags.push(await inBucket(1, (await queryStatusWithRetry(etcd, leader)).raftAppliedIndex));
    t.diagnostic(`in the bucket after ${lags.map(Math.round).join(", ")} ms`);

    // Without writes, nothing is put.
    const quiet = s3.puts.length;
    // Only an upload whose member is reported as the leader tells of its rounds.
    const reported = { member: leader.name, leader: leader.name, generation: 1 };
    const report = buildLeaderReportKey({ ...reported, term: Number(raftTerm) });
    s3.objects.set(report, Buffer.alloc(0));
    const lastRound = caughtUpTimes.length + 3;
    await until("the upload has looked three more times", () => caughtUpTimes.length >= lastRound);
    s3.objects.delete(report);
    assert.equal(s3.puts.length, quiet);

    for (const member of members) await etcd.stop(member, "SIGKILL");
    for (const member of members) rmSync(member.data, { recursive: true });
    const recovered = await recover(backup);
    assert.deepEqual(recovered.problems, []);
    assert.equal(recovered.revision, revision);
    const next = await restored(recovered.file, "next");
    assert.deepEqual(await everything(next, revision), expected);
    assert.ok((await etcd.put(next, "after", "1")) === revision + 1n);
    await etcd.stop(next, "SIGKILL");
  });

  it("a torn object and a missing one end the log there, and are named", async () => {
    const [only] = await etcd.form(["m4"]);
    assert.ok(only !== undefined);
    const backup = await backUp(only, 2);
    keep(only, 2);
    const revisions: bigint[] = [];
    for (let n = 0; n < 4; n += 1) {
      revisions.push(await etcd.put(only, `key-${n}`, "1"));
      await inBucket(2, (await queryStatusWithRetry(etcd, only)).raftAppliedIndex);
    }
    await etcd.stop(only, "SIGKILL");
    const objects = journal(2).sort((a, b) => a.first - b.first);
    const [, , third, fourth] = objects.slice(-4);
    assert.ok(third !== undefined && fourth !== undefined && objects.length >= 4);
    const bytes = s3.objects.get(third.key);
    assert.ok(bytes !== undefined);

    s3.objects.set(third.key, bytes.subarray(0, -8));
    const missing = `entries ${third.first} to ${fourth.first - 1} are missing before ${fourth.key}`;
    const torn = await recover(backup);
    const hash = createHash("sha256").update(bytes.subarray(0, -8)).digest("hex");
    const wrong = `${third.key} has the hash ${hash}, not ${third.sha256}`;
    assert.deepEqual(torn.problems, [`a damaged part of the log is not used: ${wrong}`, missing]);
    assert.equal(torn.revision, revisions[1]);
    assert.equal(torn.end.index, third.first - 1);

    s3.objects.delete(third.key);
    const without = await recover(backup);
    assert.deepEqual(without.problems, [missing]);
    assert.equal(without.revision, revisions[1]);

    s3.objects.set(third.key, bytes);
    const whole = await recover(backup);
    assert.deepEqual(whole.problems, []);
    assert.equal(whole.revision, revisions[3]);
  });

  it("what was never committed is never in the bucket, and what replaced it is", async () => {
    const members = await etcd.form(["m5", "m6", "m7"]);
    const old = await etcd.leading(members);
    const others = members.filter((member) => member !== old);
    const backup = await backUp(old, 3);
    for (const member of members) keep(member, 3);
    await etcd.put(old, "first", "1");
    const index = (await queryStatusWithRetry(etcd, old)).raftAppliedIndex;
    await inBucket(3, index);
    for (const member of others) await etcd.stop(member, "SIGKILL");
    const unanswered = assert.rejects(etcd.put(old, "never", "1"), /fetch failed/);
    await until(
      "the leader has logged the entry",
      async () => (await readWal(old.data)).index > index,
    );
    await etcd.stop(old, "SIGKILL");
    await unanswered;
    for (const member of others) etcd.start(member, members, "existing");
    const next = await etcd.leading(others);
    for (let n = 0; n < 5; n += 1) await etcd.put(next, "second", `${n}`);
    // Back again, and leading, it reads all of its log from the beginning: what was replaced is
    // still in it.
    etcd.start(old, members, "existing");
    await etcd.caughtUp(old, next);
    const id = BigInt((await queryStatusWithRetry(etcd, old)).id).toString(16);
    await etcd.etcdctl(next, "move-leader", id);
    keep(old, 4);
    const revision = await etcd.put(old, "third", "1");
    const last = (await queryStatusWithRetry(etcd, old)).raftAppliedIndex;
    const expected = await everything(old, revision);
    for (const generation of [3, 4]) {
      await inBucket(generation, last);
      const base = generation === 3 ? backup : copied(backup, generation);
      const recovered = await recover(base);
      assert.deepEqual(recovered.problems, []);
      assert.equal(recovered.revision, revision);
      const again = await restored(recovered.file, `again-${generation}`);
      assert.deepEqual(await everything(again, revision), expected);
      await etcd.stop(again, "SIGKILL");
    }
    for (const member of members) await etcd.stop(member, "SIGKILL");
  });

  it("goes on from one file of the log to the next, says which entries etcd has deleted, and repeats what S3 refuses", async () => {
    const [only] = await fresh(["m4"]);
    assert.ok(only !== undefined);
    const backup = await backUp(only, 5);
    keep(only, 5);
    // etcd begins another file after 64 MiB.
    for (let n = 0; n < 70; n += 1) await etcd.put(only, `large-${n}`, "x".repeat(1_000_000));
    const status = await queryStatusWithRetry(etcd, only);
    await inBucket(5, status.raftAppliedIndex);
    const revision = await revisionOf(only);
    const expected = await everything(only, revision);
    await etcd.stop(only, "SIGKILL");
    const wal = join(only.data, "member", "wal");
    const [first = "", second = ""] = readdirSync(wal).sort();
    assert.match(second, /\.wal$/);

    const recovered = await recover(backup);
    assert.deepEqual(recovered.problems, []);
    const next = await restored(recovered.file, "next-large");
    assert.deepEqual(await everything(next, revision), expected);
    await etcd.stop(next, "SIGKILL");

    rmSync(join(wal, first));
    const left = Number.parseInt(second.slice(17, 33), 16);
    let refusals = 3;
    s3.refuse = (key) => key.startsWith("journal/") && refusals-- > 0;
    const end = new AbortController();
    const lines: string[] = [];
    const keeping = uploadLogArchive({
      member: "m4",
      generation: 6,
      bucket,
      seconds: 1,
      logFolder: wal,
      roster: ["m4"],
      status: () => Promise.resolve(status),
      say: (line) => lines.push(line),
      signal: end.signal,
    });
    await inBucket(6, status.raftAppliedIndex);
    end.abort();
    await keeping;
    s3.refuse = () => false;
    assert.deepEqual(lines, [`entries 1 to ${left - 1} are in no log: a backup is due`]);
    assert.equal(Math.min(...journal(6).map((piece) => piece.first)), left);
  });

  it("the lasting copy catches up although etcd once does not answer", async (t) => {
    const [only] = await fresh(["m4"]);
    assert.ok(only !== undefined);
    await backUp(only, 13);
    for (const key of ["a", "b"]) await etcd.put(only, key, "1");
    const status = await queryStatusWithRetry(etcd, only);
    await etcd.stop(only, "SIGKILL");
    const lasting = () => journal(13).filter(({ key }) => !key.includes("/recent/"));
    // The third question is the first of catching up.
    for (const unanswered of [0, 3]) {
      for (const { key } of lasting()) s3.objects.delete(key);
      let asked = 0;
      const end = new AbortController();
      const running = uploadLogArchive({
        member: "m4",
        generation: 13,
        bucket,
        seconds: 1,
        roster: ["m4"],
        logFolder: join(only.data, "member", "wal"),
        status: () => Promise.resolve(++asked === unanswered ? undefined : status),
        say: (line) => output.push(line),
        signal: AbortSignal.any([end.signal, t.signal]),
      });
      await eventually(() => {
        assert.deepEqual(
          lasting().map(({ rank }) => BigInt(rank.index)),
          [status.raftAppliedIndex],
        );
        return Promise.resolve();
      });
      end.abort();
      await running;
    }
  });

  it("a database is at the revision of its compaction if the last key is older, as for etcd", async () => {
    const [only] = await fresh(["m4"]);
    assert.ok(only !== undefined);
    await etcd.put(only, "key", "1");
    await etcd.etcdctl(only, "compact", "--physical", "2");
    const file = join(folder, "compacted.db");
    await etcd.etcdctl(only, "snapshot", "save", file);
    const bytes = readFileSync(file);
    for (const name of ["finishedCompactRev", "scheduledCompactRev"]) {
      // The value follows its key: a revision, whose first number ends here. Pages that are no
      // longer used may have it too.
      const ends: number[] = [];
      for (let at = -1; (at = bytes.indexOf(`${name}\0`, at + 1)) !== -1;) {
        if (bytes[at + name.length + 7] === 2) ends.push(at + name.length + 7);
      }
      assert.ok(ends.length > 0);
      for (const end of ends) bytes[end] = 9;
      writeFileSync(file, bytes);
      assert.equal((await readDatabase(file)).revision, 9n);
      for (const end of ends) bytes[end] = 2;
    }
  });

  it("a log that does not count yet is not said to be safe", async () => {
    const [only] = await fresh(["m4"]);
    assert.ok(only !== undefined);
    const { raftTerm, raftAppliedIndex } = await queryStatusWithRetry(etcd, only);
    const end = new AbortController();
    let looks = 0;
    let reached = 0;
    const told: string[] = [];
    const keeping = uploadLogArchive({
      member: "m4",
      generation: 12,
      roster: ["m4", "m5", "m6"],
      bucket,
      seconds: 0.1,
      logFolder: join(only.data, "member", "wal"),
      status: async () => {
        looks += 1;
        return queryStatusWithRetry(etcd, only);
      },
      reached: () => {
        reached += 1;
        return Promise.resolve();
      },
      say: (line) => told.push(line),
      signal: end.signal,
    });
    const named = (member: string): void => {
      const word = { member, generation: 12, term: Number(raftTerm), leader: "m4" };
      s3.objects.set(buildLeaderReportKey(word), Buffer.alloc(0));
    };
    named("m4");
    await inBucket(12, raftAppliedIndex);
    const before = looks;
    await until("it has polled six more times", () => looks > before + 5, 30, 10);
    assert.equal(reached, 0);
    const lines = (): string[] =>
      told.filter((line) => line.startsWith("a restore would ignore this log"));
    await until("it warns", () => lines().length > 0, 30, 10);
    named("m6");
    await until("the log counts as current", () => reached > 0, 30, 10);
    assert.equal(lines().length, 1);
    end.abort();
    await keeping;
  });

  it("before a generation has a backup, its log follows what it began with", async () => {
    const [only] = await fresh(["m5"]);
    assert.ok(only !== undefined);
    const address = allocateAddress();
    const record = buildRollCallRecord({
      generation: 7,
      initial: ["m5"],
      token: "test",
      source: { kind: "new" },
      roster: [{ name: "m5", address, volumeId: "vol-00000005" }],
    });
    /** Writes, loses the disk, and returns what comes back, and what is expected. */
    const lost = async (member: Member, about: typeof record) => {
      const { generation } = about;
      keep(member, generation, parseRaisedIndex(about.token));
      for (let n = 0; n < 5; n += 1) await etcd.put(member, "key", `${generation}-${n}`);
      await etcd.etcdctl(member, "user", "add", `user-${generation}:secret`);
      const revision = await revisionOf(member);
      const expected = await everything(member, revision);
      // After a read: etcd answers a write before it counts it as applied.
      const { raftAppliedIndex, raftTerm } = await queryStatusWithRetry(etcd, member);
      await inBucket(generation, raftAppliedIndex);
      await etcd.stop(member, "SIGKILL");
      rmSync(member.data, { recursive: true });
      const word = { member: "m5", generation, term: Number(raftTerm), leader: "m5" };
      s3.objects.set(buildLeaderReportKey(word), Buffer.alloc(0));
      const [birth, ...others] = await attachArchivedLog(bucket, [], new Set(), about);
      assert.ok(birth !== undefined && others.length === 0);
      const recovered = await recover(birth);
      assert.ok(recovered.end.index >= raftAppliedIndex, `ends at ${recovered.end.index}`);
      assert.deepEqual(recovered.problems, []);
      assert.equal(recovered.revision, revision);
      return { ...recovered, expected };
    };

    const first = await lost(only, record);
    const again = await restored(first.file, "again-first");
    assert.deepEqual(await everything(again, first.revision), first.expected);
    await etcd.stop(again, "SIGKILL");

    // The next generation begins with that, as the agents restore it.
    const bump = 1_000_000_000;
    const key = `control/sources/${first.sha256}`;
    s3.objects.set(key, readFileSync(first.file));
    const token = ["--initial-cluster-token", "test-8"];
    const second = await restored(first.file, "m5", {
      peerUrl: `https://${address}:2380`,
      options: [...token, "--bump-revision", `${bump}`, "--mark-compacted"],
    });
    const source = { kind: "snapshot", key, sha256: first.sha256, bump, rank: first.end } as const;
    const next = await lost(second, { ...record, generation: 8, token: "test-8", source });
    assert.ok(next.revision > first.revision + BigInt(bump));
    const last = await restored(next.file, "again-second");
    assert.deepEqual(await everything(last, next.revision), next.expected);
    await etcd.stop(last, "SIGKILL");

    // The same with a raised log, whose beginning is no gap.
    const raised = { ...record, generation: 80, token: `test-index-${bump}`, source };
    writeFileSync(first.file, s3.objects.get(key) ?? "");
    const third = await restored(first.file, "m5", {
      peerUrl: `https://${address}:2380`,
      options: [
        "--initial-cluster-token",
        raised.token,
        "--bump-revision",
        `${bump}`,
        "--mark-compacted",
      ],
      raisedIndex: BigInt(bump),
    });
    const told = output.length;
    assert.equal((await lost(third, raised)).revision, next.revision);
    assert.deepEqual(
      output.slice(told).filter((line) => line.includes("in no log")),
      [],
    );
  });

  it("an upgrade in the middle of the log", async (t) => {
    const newer = await findNextMinor(version);
    if (newer === undefined) {
      t.skip("in make test-etcd");
      return;
    }
    const after = new EtcdProcesses(folder, newer.programs);
    const members = await fresh(["m1", "m2", "m3"]);
    const [any] = members;
    assert.ok(any !== undefined);
    const backup = await backUp(any, 9);
    for (const member of members) keep(member, 9);
    try {
      for (const member of members) {
        await etcd.put(any, `before-${member.name}`, "1");
        await etcd.stop(member);
        after.start(member, members, "existing");
        await after.serving(member);
        const id = await lease(member, "5000");
        const leased = `--lease=${BigInt(id).toString(16)}`;
        await after.etcdctl(member, "put", leased, `with-${member.name}`, "1");
      }
      await after.worksLike(any, newer.minor);
      await after.put(any, "after", "1");
      const leader = await after.leading(members);
      const revision = await revisionOf(leader);
      const expected = await everything(leader, revision);
      await inBucket(9, (await queryStatusWithRetry(etcd, leader)).raftAppliedIndex);
      for (const member of members) await after.stop(member, "SIGKILL");
      const recovered = await recover(backup, newer.programs);
      assert.deepEqual(recovered.problems, []);
      assert.equal(recovered.revision, revision);
      const next = await restored(recovered.file, "upgraded", { using: after });
      assert.deepEqual(await everything(next, revision), expected);
    } finally {
      await after.end();
    }
  });

  it("an upgrade that was taken back, in the middle of the log", async (t) => {
    const newer = await findNextMinor(version);
    if (newer === undefined || version.startsWith("3.5.")) {
      t.skip("in make test-etcd");
      return;
    }
    const later = new EtcdProcesses(folder, newer.programs);
    const [only] = await fresh(["m1"]);
    assert.ok(only !== undefined);
    const minor = version.split(".").slice(0, 2).join(".");
    const older = await backUp(only, 11);
    keep(only, 11);
    try {
      await etcd.stop(only);
      later.start(only, [only], "existing");
      await later.serving(only);
      await etcd.worksLike(only, newer.minor);
      await later.put(only, "while-newer", "1");
      const newest = await backUp(only, 11);
      await later.put(only, "after-the-backup", "1");
      await later.etcdctl(only, "downgrade", "enable", minor);
      await etcd.worksLike(only, minor);
      await later.stop(only);
      etcd.start(only, [only], "existing");
      await etcd.serving(only);
      await etcd.put(only, "after", "1");
      const revision = await revisionOf(only);
      const expected = await everything(only, revision);
      await inBucket(11, (await queryStatusWithRetry(etcd, only)).raftAppliedIndex);
      await etcd.stop(only, "SIGKILL");
      const copies = {
        older: async () => recover(older),
        newest: async () => recover(newest),
        batched: async () => recover(newest, programs, { portionEntries: 3 }),
        survivor: async () =>
          snapshotSurvivorData({
            dataDirectory: only.data,
            workFolder: join(folder, "survived"),
            etcdFolder: programs,
            log: () => undefined,
          }),
      };
      for (const [name, copy] of Object.entries(copies)) {
        const recovered = await copy();
        assert.equal(recovered.revision, revision);
        const next = await restored(recovered.file, name);
        assert.deepEqual(await everything(next, revision), expected);
        await etcd.stop(next, "SIGKILL");
        t.diagnostic(`from the ${name} copy`);
      }
    } finally {
      await later.end();
    }
  });
});
