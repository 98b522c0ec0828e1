/**
 * Tests point-in-time restores with real etcds. The log archive has random requests, many without
 * effect, a change of leader, and an upgrade if the next minor is tested too. What is restored has
 * to equal what clients saw at that revision. MOMENTS says how many revisions and times are
 * tried.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { BboltReader } from "../../../../scripts/agent/adapters/datadir/bbolt.ts";
import { readRevisionsAfter } from "../../../../scripts/agent/adapters/datadir/revisions.ts";
import { recoverFromArchive } from "../../../../scripts/agent/archive/replay.ts";
import { uploadLogArchive } from "../../../../scripts/agent/archive/upload.ts";
import {
  type LogArchiveObject,
  parseArchiveKey,
} from "../../../../scripts/agent/cluster/archiveKey.ts";
import { type BackupInfo, parseBackupKey } from "../../../../scripts/agent/cluster/backupKey.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import { listKeyChanges } from "../../../../scripts/agent/history/keyChanges.ts";
import { listLogWindow } from "../../../../scripts/agent/history/logWindow.ts";
import { readPastKeys } from "../../../../scripts/agent/history/pastKeys.ts";
import { readHistory } from "../../../../scripts/agent/history/readHistory.ts";
import {
  findRestorePoint,
  type RestorePoint,
} from "../../../../scripts/agent/history/restorePoint.ts";
import { allocateRoster } from "../../../support/etcd/addresses.ts";
import {
  createSeededRandom,
  createRandomClient,
  type Seen,
} from "../../../support/etcd/randomClient.ts";
import { EtcdProcesses, type Member } from "../../../support/etcd/etcdProcesses.ts";
import { forEachMinor, findNextMinor } from "../../../support/etcd/etcdPrograms.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";
import {
  putBackup,
  queryStatusWithRetry,
  queryStatus,
} from "../../../support/agent/archiveSupport.ts";
import { until } from "../../../support/poll.ts";
import { allRepetitions, beforeRelease } from "../../../support/repetitions.ts";

const seed = Number(process.env["SEED"] || 1);
const moments = Number(process.env["MOMENTS"] ?? (allRepetitions ? 2 : 1));
const base = mkdtempSync(join(tmpdir(), "etcd-moment-"));
after(() => {
  rmSync(base, { recursive: true, force: true });
});

await forEachMinor((version, programs) => {
  const folder = join(base, version);
  const etcd = new EtcdProcesses(folder, programs);
  let later: EtcdProcesses | undefined;
  const s3 = new FakeS3();
  const { bucket } = s3;
  const workshop = { folder, etcdFolder: programs, log: () => undefined };
  const cluster = { generation: 1, roster: allocateRoster("m1", "m2", "m3") };
  const pick = createSeededRandom(seed);
  const { seen, look, act } = createRandomClient(etcd, pick, version);
  /** By revision: when the request that made it was sent, and when it was answered. */
  const times = new Map<number, { readonly sent: number; readonly answered: number }>();
  const backups: BackupInfo[] = [];
  /** An object whose entries the next leader has uploaded too. */
  let overtaken: LogArchiveObject | undefined;
  const ending = new AbortController();

  /** What every member's agent does: names the leader, and uploads its log while it leads. */
  const keep = async (
    member: Member,
    signal: AbortSignal,
    generation = 1,
    status = async () => queryStatus(etcd, member),
  ): Promise<void> => {
    const roster = generation === 1 ? ["m1", "m2", "m3"] : [member.name];
    const upload = async (): Promise<void> => {
      const { id, leader, raftTerm } = await status();
      if (id !== leader) return;
      for (const name of roster) {
        const word = { member: name, generation, term: Number(raftTerm), leader: member.name };
        s3.objects.set(buildLeaderReportKey(word), Buffer.alloc(0));
      }
      await uploadLogArchive({
        member: member.name,
        generation,
        roster,
        bucket,
        seconds: 1,
        status,
        signal,
        logFolder: join(member.data, "member", "wal"),
        say: () => undefined,
      });
    };
    while (!signal.aborted) {
      await upload().catch(() => undefined);
      await sleep(100);
    }
  };
  const journal = (generation = 1): LogArchiveObject[] =>
    [...s3.objects.keys()]
      .flatMap((key) => parseArchiveKey(key) ?? [])
      .filter(({ rank }) => rank.generation === generation)
      .sort((a, b) => a.first - b.first);
  const stored = async (isThere: () => boolean): Promise<void> => {
    await until("the log is in the bucket", isThere, 60, 50);
  };
  const inBucket = async (index: bigint, generation: number): Promise<void> =>
    stored(() => journal(generation).some(({ rank }) => BigInt(rank.index) >= index));
  /** Waits until a leader has uploaded what it has applied, and something of its own term. */
  const uploaded = async (leader: Member): Promise<void> => {
    const { raftTerm, raftAppliedIndex } = await queryStatusWithRetry(etcd, leader);
    await stored(() =>
      journal().some(({ rank }) => rank.term >= raftTerm && rank.index >= raftAppliedIndex),
    );
  };

  before(async () => {
    await s3.start();
    const members = await etcd.form(["m1", "m2", "m3"], ["--unsafe-no-fsync"]);
    const keeping = members.map(async (member) => keep(member, ending.signal));
    const leases: string[] = [];
    const [any] = members;
    assert.ok(any !== undefined);
    const write = async (leader: Member, requests: number): Promise<void> => {
      for (let n = 0; n < requests; n += 1) {
        const sent = Date.now();
        // Some are refused by etcd, for a lease that is gone or a revision that is compacted.
        await act(leader, leases).catch(() => undefined);
        const answered = Date.now();
        const revision = await look(leader);
        if (!times.has(revision)) times.set(revision, { sent, answered });
        if (n % 20 === 19) await sleep(800);
      }
    };
    /** Moves leadership away from a member, unless an election has done so. */
    const handOver = async (from: string | undefined): Promise<void> => {
      const leader = await etcd.leading(members);
      const next = members.find((member) => member !== leader);
      assert.ok(next !== undefined);
      const id = BigInt((await queryStatusWithRetry(etcd, next)).id).toString(16);
      if (leader.name === from) await etcd.etcdctl(leader, "move-leader", id);
    };
    /**
     * S3 is slow to take an object of the old leader, so the new one uploads the same entries
     * again, with later ones.
     */
    const handOverDuringUpload = async (through: Member): Promise<void> => {
      await uploaded(await etcd.leading(members));
      s3.refuse = (key) => {
        const object = parseArchiveKey(key);
        if (object?.isRecent === true) overtaken ??= object;
        return key === overtaken?.key;
      };
      await write(through, 10);
      await stored(() => overtaken !== undefined);
      await write(through, 10);
      await handOver(overtaken?.member);
      await uploaded(await etcd.leading(members));
      s3.refuse = () => false;
      await stored(() => s3.objects.has(overtaken?.key ?? ""));
    };
    const newer = await findNextMinor(version);
    if (newer !== undefined) later = new EtcdProcesses(folder, newer.programs);
    for (let round = 0; round < 4; round += 1) {
      const leader = await etcd.leading(members);
      // A leader that finds a newer backup continues after it, which would leave a gap in the log.
      await uploaded(leader);
      backups.push(await putBackup(etcd, leader, 1, s3));
      await write(leader, 60);
      if (round === 1 && newer !== undefined) {
        for (const member of members) {
          await etcd.stop(member);
          later?.start(member, members, "existing", ["--unsafe-no-fsync"]);
          await etcd.serving(member);
          await write(await etcd.leading(members), 20);
        }
        await etcd.worksLike(any, newer.minor);
        workshop.etcdFolder = newer.programs;
      }
      if (round === 0) await handOver(leader.name);
      if (round === 2) await handOverDuringUpload(leader);
    }
    await uploaded(await etcd.leading(members));
    ending.abort();
    await Promise.all(keeping);
    await etcd.end();
    await later?.end();
  });
  after(async () => {
    ending.abort();
    await etcd.end();
    await later?.end();
    await s3.stop();
  });

  /** What a restore to a moment has, as clients would see it. */
  const restored = async ({ copy, upTo }: RestorePoint): Promise<Seen & { revision: number }> => {
    const backup = parseBackupKey(copy);
    assert.ok(backup !== undefined);
    const { recovered } = await recoverFromArchive(bucket, backup, backup.rank, workshop, {
      upTo,
    });
    assert.ok(recovered !== undefined);
    const keys: Record<string, string> = {};
    for (const { changes } of await readRevisionsAfter(recovered.file, 0, () => true)) {
      for (const { key, deleted, value, lease = 0n } of changes) {
        if (deleted) Reflect.deleteProperty(keys, key);
        else keys[key] = `${value?.toString() ?? ""} ${lease}`;
      }
    }
    const leases = await BboltReader.with(recovered.file, async (bolt) =>
      ((await (await bolt.bucket("lease"))?.items()) ?? []).map(({ key }) =>
        String(key.readBigInt64BE()),
      ),
    );
    rmSync(recovered.file);
    return { keys, leases: leases.sort(), revision: Number(recovered.revision) };
  };

  for (let n = 1; n <= moments; n += 1) {
    it(`goes back to just before a revision, exactly: ${n} of ${moments}`, async (t) => {
      const newest = Math.max(...seen.keys());
      const oldest = (backups[0]?.revision ?? 0) + 1;
      const terms = new Set(journal().map(({ rank }) => rank.term));
      assert.ok(terms.size >= 3, "the leader has changed");
      const revision = oldest + pick(newest - oldest + 2);
      const options = { beforeRevision: revision };
      const from = performance.now();
      const moment = await findRestorePoint(bucket, cluster, options, workshop);
      const found = performance.now();
      assert.equal(moment.revision, revision - 1);
      const expected = seen.get(revision - 1);
      assert.deepEqual(await restored(moment), { ...expected, revision: revision - 1 });
      assert.equal(moment.lost.revisions, newest - revision + 1);
      t.diagnostic(
        `before ${revision} of ${newest}: found in ${Math.round(found - from)} ms, restored in ${Math.round(performance.now() - found)} ms`,
      );
    });
  }

  it("reads the keys as they were before a revision", beforeRelease, async () => {
    const oldest = (backups[0]?.revision ?? 0) + 1;
    const full = [...seen].filter(([at, { keys }]) => at >= oldest && Object.keys(keys).length > 1);
    const [revision, { keys: expected }] = full[pick(full.length)] ?? assert.fail();
    const request = { prefix: "key-", moment: { beforeRevision: revision + 1 } };
    const { keys } = await readPastKeys(bucket, cluster, request, workshop);
    const found = keys.map(({ key, value, lease }) => [atob(key), `${atob(value)} ${lease}`]);
    assert.deepEqual(found, Object.entries(expected));
  });

  it("refuses to read the keys at a time that the upload has not reached", async () => {
    const newest = Math.max(...seen.keys());
    const ask = async (live: number) => {
      const index = Math.max(...journal().map(({ rank }) => rank.index)) + live - newest;
      const workDir = { ...workshop, liveReading: { generation: 1, index, min: live, max: live } };
      return readPastKeys(bucket, cluster, { prefix: "", moment: { at: Date.now() } }, workDir);
    };
    await assert.rejects(
      ask(newest + 1),
      new RegExp(`ends with revision ${newest}, and the cluster`),
    );
    assert.equal((await ask(newest)).keys.length, Object.keys(seen.get(newest)?.keys ?? {}).length);
  });

  it("says to take a backup if the present generation has none", beforeRelease, async () => {
    const request = { prefix: "", moment: { beforeRevision: 6e12 } };
    await assert.rejects(
      readPastKeys(bucket, { ...cluster, generation: 2 }, request, workshop),
      /generation 2 can be read only from its first backup on.*`etcd-cluster backup create`/,
    );
  });

  it("goes back to a time, exact to one object of the log", async (t) => {
    const [first] = backups;
    assert.ok(first !== undefined && overtaken !== undefined);
    const pieces = journal().filter(({ isRecent }) => isRecent);
    const ends = pieces.map(({ committedAt }) => committedAt).sort((a, b) => a - b);
    const late = ends.filter((time) => time >= first.takenAt + 1000);
    const [, from = 0] = late;
    const to = late.at(-2) ?? 0;
    // The very end of an object, just before it, and any times.
    const any = Array.from({ length: moments }, () => from + pick(to - from));
    const early: number[] = [];
    const edges = [from - 1, overtaken.committedAt];
    for (const at of allRepetitions ? [from, ...edges, ...any] : edges) {
      const moment = await findRestorePoint(bucket, cluster, { at }, workshop);
      const next = pieces.filter(
        (each) => each.first <= moment.upTo + 1 && each.rank.index > moment.upTo,
      );
      assert.notEqual(next.length, 0, `nothing follows entry ${moment.upTo}`);
      assert.deepEqual(
        next.filter(({ committedAt }) => committedAt <= at),
        [],
      );
      const { keys, revision } = await restored(moment);
      assert.equal(revision, moment.revision);
      assert.deepEqual(keys, seen.get(revision)?.keys);
      assert.ok((moment.lost.since ?? Infinity) > at);
      // By the clients' own clock.
      assert.ok((times.get(revision)?.sent ?? 0) <= at);
      const missing = [...times].filter(([each]) => each > revision).sort(([a], [b]) => a - b);
      early.push(at - (missing[0]?.[1].answered ?? at));
    }
    t.diagnostic(
      `${early.length} times; what is left out was written ${Math.max(...early)} ms before at most`,
    );
  });

  it("tells what every revision has changed, in portions, also what is compacted", async () => {
    const [first] = backups;
    assert.ok(first !== undefined);
    const window = await listLogWindow(bucket, cluster, first, Infinity);
    const { revisions } = await readHistory(bucket, window, workshop, {
      values: () => true,
      portionEntries: 40,
    });
    const newest = Math.max(...seen.keys());
    assert.equal(revisions.length, newest - first.revision);
    const keys = new Map(Object.entries(seen.get(first.revision)?.keys ?? {}));
    let next = first.revision;
    for (const { revision, changes, first: from, last: to } of revisions) {
      assert.equal(revision, (next += 1));
      for (const { key, deleted, value, lease = 0n } of changes) {
        if (deleted) keys.delete(key);
        else keys.set(key, `${value?.toString() ?? ""} ${lease}`);
      }
      assert.deepEqual(Object.fromEntries(keys), seen.get(revision)?.keys);
      assert.ok(from.index <= to.index && from.at <= to.at);
      // The same times as a restore goes by.
      const holding = journal().filter(({ isRecent, rank }) => isRecent && rank.index >= to.index);
      assert.equal(to.at, Math.min(...holding.map(({ committedAt }) => committedAt)));
    }
  });

  /** The revisions that `history` lists since a time, and the periods that it cannot list. */
  const listed = async (since: number): Promise<object> => {
    const request = { since, prefix: "", values: false };
    const { changes, missing } = await listKeyChanges(bucket, cluster, request, workshop);
    return { revisions: [...new Set(changes.map(({ revision }) => revision))], missing };
  };
  const revisionsFrom = (first: number): number[] =>
    Array.from({ length: Math.max(...seen.keys()) - first + 1 }, (_, place) => first + place);

  it(
    "lists every revision once, also past a damaged backup, and misses nothing before the first write",
    beforeRelease,
    async (t) => {
      const [first, second] = backups;
      assert.ok(first !== undefined && second !== undefined);
      const bytes = s3.objects.get(second.key) ?? Buffer.of();
      t.after(() => s3.objects.set(second.key, bytes));
      s3.objects.set(second.key, Buffer.from("damaged"));
      assert.deepEqual(await listed(0), { revisions: revisionsFrom(2), missing: [] });
    },
  );

  it(
    "says that it knows nothing before the oldest backup, if that has keys",
    beforeRelease,
    async (t) => {
      const [first, second] = backups;
      assert.ok(first !== undefined && second !== undefined);
      const bytes = s3.objects.get(first.key) ?? Buffer.of();
      t.after(() => s3.objects.set(first.key, bytes));
      s3.objects.delete(first.key);
      assert.deepEqual(await listed(0), {
        revisions: revisionsFrom(second.revision + 1),
        missing: [{ from: 0, to: second.takenAt + 1000 }],
      });
    },
  );

  it("names the period whose log has expired, and refuses a revision in it", async (t) => {
    const [first, second] = backups;
    assert.ok(first !== undefined && second !== undefined);
    const expired = journal().filter(({ rank }) => rank.index <= second.rank.index);
    const bodies = expired.map(({ key }) => [key, s3.objects.get(key) ?? Buffer.of()] as const);
    t.after(() => bodies.map(([key, body]) => s3.objects.set(key, body)));
    for (const { key } of expired) s3.objects.delete(key);
    const since = first.takenAt + 1000;
    assert.deepEqual(await listed(since), {
      revisions: revisionsFrom(second.revision + 1),
      missing: [{ from: since, to: second.takenAt + 1000 }],
    });
    await assert.rejects(
      findRestorePoint(bucket, cluster, { beforeRevision: second.revision }, workshop),
      {
        message: `the bucket lacks the log after revision ${first.revision} of generation 1: choose an earlier revision, or a backup`,
      },
    );
  });

  it("tells who it was where access control is on", async () => {
    const [only] = await etcd.form(["m4"], ["--unsafe-no-fsync"]);
    assert.ok(only !== undefined);
    const backup = await putBackup(etcd, only, 2, s3);
    const ctl = async (...args: string[]) => etcd.etcdctl(only, ...args);
    await ctl("put", "key", "1");
    await ctl("role", "add", "root");
    for (const user of ["root", "alice"]) {
      await ctl("user", "add", `${user}:secret`);
      await ctl("user", "grant-role", user, "root");
    }
    const { raftAppliedIndex, ...status } = await queryStatusWithRetry(etcd, only);
    await ctl("auth", "enable");
    await ctl("--user", "alice:secret", "put", "key", "2");
    await ctl("--user", "root:secret", "del", "key");
    // A status needs a password now. Five entries have followed: two logins are among them.
    const end = new AbortController();
    const keeping = keep(only, end.signal, 2, () =>
      Promise.resolve({
        ...status,
        raftAppliedIndex: raftAppliedIndex + 5n,
        revision: status.revision + 2n,
      }),
    );
    await inBucket(raftAppliedIndex + 5n, 2);
    end.abort();
    await keeping;
    const alone = { generation: 2, roster: allocateRoster(only.name) };
    const window = await listLogWindow(bucket, alone, backup, Infinity);
    const { revisions } = await readHistory(bucket, window, workshop);
    const users = revisions.map(({ user }) => user);
    assert.deepEqual(users, [undefined, "alice", "root"]);
  });

  it("a backup knows its revision also when the last change was a deletion that is compacted", async () => {
    const [only] = await etcd.form(["m5"], ["--unsafe-no-fsync"]);
    assert.ok(only !== undefined);
    await etcd.put(only, "key", "1");
    await etcd.etcdctl(only, "del", "key");
    await etcd.etcdctl(only, "compact", "--physical", "3");
    assert.equal((await putBackup(etcd, only, 3, s3)).revision, 3);
  });
});
