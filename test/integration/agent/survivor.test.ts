/**
 * Tests that recovery from one surviving member keeps every acknowledged write in its log, whatever
 * its role was. `make test-etcd` runs it with every minor.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { execa, execaSync } from "execa";
import { defaultLabEtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { readDatabase, checkDatabase } from "../../../scripts/agent/adapters/datadir/database.ts";
import { readWal } from "../../../scripts/agent/adapters/datadir/wal/log.ts";
import {
  DataChangedError,
  snapshotSurvivorData,
  type RecoveredSnapshot,
} from "../../../scripts/agent/backup/snapshotFromWal.ts";
import { commitAllWalEntries } from "../../support/agent/committedWal.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { EtcdProcesses, type Member } from "../../support/etcd/etcdProcesses.ts";
import { forEachMinor } from "../../support/etcd/etcdPrograms.ts";
import { eventually } from "../../support/poll.ts";
import { allRepetitions, beforeRelease } from "../../support/repetitions.ts";

const base = mkdtempSync(join(tmpdir(), "etcd-survivor-"));
after(() => {
  rmSync(base, { recursive: true, force: true });
});

const silent = (): void => undefined;
const trials = Number(process.env["SURVIVOR_TRIALS"] ?? (allRepetitions ? 4 : 2));
const options = ["--strict-reconfig-check=false", "--snapshot-count", "25"];

/** Hashes of all files, to see that nothing was altered. */
function fingerprint(folder: string): Record<string, string> {
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" }).sort();
  return Object.fromEntries(
    files
      .map((name) => join(folder, name))
      .filter((path) => statSync(path).isFile())
      .map((path) => [path, createHash("sha256").update(readFileSync(path)).digest("hex")]),
  );
}

/** What etcd logs with --force-new-cluster on a member's own data, which the agent must not do. */
async function forced(etcd: EtcdProcesses, { name, data }: Member): Promise<string> {
  const copy = etcd.member(`forced-${name}`);
  cpSync(data, copy.data, { recursive: true });
  etcd.start(copy, [copy], "new", ["--force-new-cluster"]);
  await etcd.exit(copy);
  return etcd.readLog(copy);
}

await forEachMinor((version, programs) => {
  const folder = join(base, version);
  const etcd = new EtcdProcesses(folder, programs);
  after(async () => etcd.end());

  const recover = async (member: Member): Promise<RecoveredSnapshot> => {
    const before = fingerprint(member.data);
    const recovered = await snapshotSurvivorData({
      dataDirectory: member.data,
      workFolder: join(folder, "work"),
      etcdFolder: programs,
      log: silent,
    });
    assert.deepEqual(fingerprint(member.data), before, "the survivor's data was altered");
    assert.equal(existsSync(join(folder, "work")), false);
    const sha256 = createHash("sha256").update(readFileSync(recovered.file)).digest("hex");
    assert.equal(recovered.sha256, sha256);
    const { stdout } = await execa(join(programs, "etcdutl"), [
      "snapshot",
      "status",
      recovered.file,
      "-w",
      "json",
    ]);
    const { revision } = JSON.parse(stdout) as { revision: number };
    assert.equal(recovered.revision, BigInt(revision));
    return recovered;
  };

  /** A cluster of one, restored from a file as a next generation is. */
  const restored = async (file: string, name: string): Promise<Member> => {
    const member = etcd.member(name);
    await etcd.restore(file, member, [
      "--initial-cluster-token",
      "next",
      "--bump-revision",
      "1000000",
      "--mark-compacted",
    ]);
    etcd.start(member, [member], "new");
    // Not its health, which an alarm spoils.
    await etcd.leading([member]);
    return member;
  };

  const keysOf = async (member: Member): Promise<Set<string>> =>
    new Set((await etcd.etcdctl(member, "get", "", "--prefix", "--keys-only")).split("\n"));

  it(`leader and follower killed at an acknowledgement, ${trials} times: nothing is lost`, async () => {
    const members = await etcd.form(["a", "b", "c"], options);
    const acknowledged: string[] = [];
    for (let trial = 0; trial < trials; trial += 1) {
      const leader = await etcd.leading(members);
      const [survivor, destroyed] = members.filter((each) => each !== leader);
      assert.ok(survivor !== undefined && destroyed !== undefined);
      // From here on only the survivor can make a majority with the leader: what is acknowledged
      // was fsynced by it.
      await etcd.stop(destroyed, "SIGKILL");
      const count = 20 + ((trial * 37) % 60);
      for (let n = 0; n < count; n += 1) {
        const key = `trial-${trial}-${n}`;
        await etcd.put(leader, key, "x".repeat(50 + n));
        acknowledged.push(key);
      }
      await Promise.all([etcd.stop(leader, "SIGKILL"), etcd.stop(survivor, "SIGKILL")]);
      const log = await readWal(survivor.data);
      const recovered = await recover(survivor);
      assert.equal(recovered.index, log.index);
      const next = await restored(recovered.file, `next-${trial}`);
      const there = await keysOf(next);
      const lost = acknowledged.filter((key) => !there.has(key));
      assert.deepEqual(lost, [], `trial ${trial}, commit ${log.commit} of ${log.index}`);
      assert.ok((await etcd.put(next, "after", "1")) > recovered.revision + 1_000_000n);
      await etcd.stop(next, "SIGKILL");
      for (const member of members) etcd.start(member, members, "existing", options);
      for (const member of members) await etcd.serving(member);
    }
    for (const member of members) await etcd.stop(member, "SIGKILL");
  });

  it("a running etcd's data is copied only while etcd writes nothing, as without a quorum", async () => {
    const members = await etcd.form(["running-1", "running-2"], options);
    const leader = await etcd.leading(members);
    const follower = members.find((each) => each !== leader) ?? assert.fail();
    const snapshot = async (log: (line: string) => void) =>
      snapshotSurvivorData({
        dataDirectory: follower.data,
        workFolder: join(folder, "work"),
        etcdFolder: programs,
        log,
        isInUse: true,
      });
    // The first line is logged after the log was read, and before the files are copied.
    const write = (): unknown =>
      execaSync(join(programs, "etcdctl"), ["--endpoints", leader.clientUrl, "put", "late", "1"]);
    await assert.rejects(snapshot(write), DataChangedError);
    await etcd.stop(leader, "SIGKILL");
    const recovered = await eventually(() => snapshot(silent), 20, 200);
    await etcd.stop(follower);
    const { term, index } = await readWal(follower.data);
    assert.deepEqual([recovered.term, recovered.index], [term, index]);
    const next = await restored(recovered.file, "next-running");
    assert.ok((await keysOf(next)).has("late"));
    await etcd.stop(next, "SIGKILL");
  });

  it(
    "a learner's data, and a removed member's: etcd alone panics, the agent gets everything",
    beforeRelease,
    async () => {
      const members = await etcd.form(["d", "e", "f"], options);
      const [first, second, removed] = members;
      assert.ok(first !== undefined && second !== undefined && removed !== undefined);
      for (let n = 0; n < 40; n += 1) await etcd.put(first, `key-${n}`, "before");
      const learner = etcd.member("g");
      const add = ["--learner", `--peer-urls=${learner.peerUrl}`];
      await etcd.etcdctl(first, "member", "add", "g", ...add);
      etcd.start(learner, [...members, learner], "existing", options);
      await etcd.caughtUp(learner, first);
      // With the second down the removal needs the removed member's own disk: otherwise its peers may
      // turn it away before it has the entry.
      await etcd.stop(second, "SIGKILL");
      const removedId = (await readWal(removed.data)).memberId ?? "";
      await etcd.leading([first, removed]);
      await etcd.etcdctl(first, "member", "remove", removedId);
      etcd.start(second, members, "existing", options);
      await etcd.exit(removed);
      const others = members.filter((each) => each !== removed);
      await etcd.put(await etcd.leading(others), "key-last", "after the removal");
      await etcd.caughtUp(learner, first);
      for (const member of [...others, learner]) await etcd.stop(member, "SIGKILL");

      for (const member of [learner, removed]) {
        const log = await readWal(member.data);
        assert.equal(log.votersAtLast.includes(log.memberId ?? ""), false, member.name);
        assert.match(await forced(etcd, member), /removed all voters|permanently removed/);
        const next = await restored((await recover(member)).file, `next-${member.name}`);
        const there = await keysOf(next);
        for (let n = 0; n < 40; n += 1) assert.ok(there.has(`key-${n}`), `key-${n}`);
        assert.equal(there.has("key-last"), member === learner);
        const list = await etcd.etcdctl(next, "member", "list");
        assert.equal(list.split("\n").length, 1);
        await etcd.put(next, "after", "1");
        await etcd.stop(next, "SIGKILL");
      }
    },
  );

  it("a CORRUPT alarm for an unknown id is restored with the data, and can be listed and disarmed", async () => {
    const [only] = await etcd.form(["h"]);
    assert.ok(only !== undefined);
    await etcd.put(only, "key", "value");
    await etcd.alarm(only, "ACTIVATE", "1311768467463790320", "CORRUPT");
    await assert.rejects(etcd.put(only, "key", "2"), /corrupt/);
    await etcd.stop(only, "SIGKILL");
    const next = await restored((await recover(only)).file, "next-h");
    const listed = await etcd.etcdctl(next, "alarm", "list");
    assert.match(listed, /^memberID:1311768467463790320 +alarm:CORRUPT *$/);
    await assert.rejects(etcd.put(next, "key", "2"), /corrupt/);
    await etcd.alarm(next, "DEACTIVATE", "1311768467463790320", "CORRUPT");
    assert.equal(await etcd.etcdctl(next, "alarm", "list"), "");
    await etcd.put(next, "key", "2");
    await etcd.stop(next, "SIGKILL");
  });

  it("etcd accepts a log whose commit index was raised, and continues from it", async () => {
    const members = await etcd.form(["i"]);
    const [only] = members;
    assert.ok(only !== undefined);
    for (let n = 0; n < 10; n += 1) await etcd.put(only, `key-${n}`, "1");
    await etcd.stop(only, "SIGKILL");
    const before = await readWal(only.data);
    await commitAllWalEntries(only.data);
    etcd.start(only, members, "existing");
    await etcd.serving(only);
    await etcd.put(only, "after", "1");
    await etcd.stop(only);
    const log = await readWal(only.data);
    assert.ok(log.index > before.index && log.term > before.term);
    assert.equal(log.damage, undefined);
    const database = await readDatabase(join(only.data, "member", "snap", "db"));
    assert.equal(database.consistentIndex, log.index);
    assert.equal(database.revision, 12n);
  });

  it("an etcdutl that cannot run proves nothing about a database", async () => {
    const [only] = await etcd.form(["q"]);
    assert.ok(only !== undefined);
    await etcd.stop(only);
    const file = join(only.data, "member", "snap", "db");
    const program = readFileSync(join(programs, "etcdutl"));
    // The processor that its header names: another one than this host's.
    program.writeUInt16LE(0xb7, 18);
    for (const [name, content] of [
      ["foreign", program],
      ["empty", ""],
    ] as const) {
      mkdirSync(join(folder, name));
      writeFileSync(join(folder, name, "etcdutl"), content, { mode: 0o755 });
      await assert.rejects(checkDatabase(file, join(folder, name)), /etcdutl cannot be run/);
    }
    await assert.rejects(checkDatabase(file, folder), /ENOENT/);
  });

  it("nor does one that is killed, or runs out of disk space", async () => {
    const file = join(folder, "untried.db");
    writeFileSync(file, "");
    mkdirSync(join(folder, "killed"));
    for (const end of ["kill -9 $$", "echo 'write x: no space left on device' >&2; exit 1"]) {
      const text = `#!/bin/sh\n[ "$1" = snapshot ] || { echo "etcdutl version: 3"; exit; }\n${end}\n`;
      writeFileSync(join(folder, "killed", "etcdutl"), text, { mode: 0o755 });
      await assert.rejects(checkDatabase(file, join(folder, "killed")), /could not be checked/);
    }
  });

  it(
    "a damaged page of a database is found, even where bbolt's check would not end",
    { timeout: scaleDeadline(120_000) },
    async () => {
      const [only] = await etcd.form(["k"]);
      assert.ok(only !== undefined);
      await etcd.put(only, "key", "value");
      await etcd.stop(only);
      const file = join(only.data, "member", "snap", "db");
      assert.equal(await checkDatabase(file, programs), undefined);
      const bytes = readFileSync(file);
      // The page of bucket key, by what is in it; older states of the page may still stand
      // elsewhere.
      const pages = new Set<number>();
      for (let at = bytes.indexOf("value"); at >= 0; at = bytes.indexOf("value", at + 1)) {
        pages.add(Math.floor(at / 4096) * 4096);
      }
      const check = async (offset: number, mask: number, etcdFolder = programs) => {
        const changed = Buffer.from(bytes);
        for (const page of pages) changed[page + offset] = (changed[page + offset] ?? 0) ^ mask;
        const copy = join(folder, "flipped.db");
        writeFileSync(copy, changed);
        return checkDatabase(copy, etcdFolder);
      };
      assert.notEqual(await check(0, 1), undefined, "another page's number");
      assert.notEqual(await check(8, 8), undefined, "a kind of page that there is not");
      assert.notEqual(await check(11, 0x10), undefined, "4096 keys more");
      // On a large file, the endless check runs out of memory before it reaches its CPU limit.
      const starved = join(folder, "starved");
      const text = `#!/bin/sh\n[ "$1" != snapshot ] || kill -9 $$\necho "etcdutl version: 3"\n`;
      mkdirSync(starved);
      writeFileSync(join(starved, "etcdutl"), text, { mode: 0o755 });
      await assert.rejects(check(15, 0, starved), /could not be checked/);
      assert.match((await check(15, 0x40, starved)) ?? "", /^page \d+ claims \d+ bytes$/);
      // Takes seconds, of which the processor is busy.
      if (!allRepetitions || version !== defaultLabEtcdVersion) return;
      assert.equal(await check(15, 0x40), "etcdutl did not reach the end of its pages");
    },
  );

  it("a log that lost its end: the database has the rest", async () => {
    const members = await etcd.form(["l"]);
    const [only] = members;
    assert.ok(only !== undefined);
    for (let n = 0; n < 30; n += 1) await etcd.put(only, `key-${n}`, "x".repeat(100));
    await etcd.stop(only);
    const wal = join(only.data, "member", "wal");
    const [segment = ""] = readdirSync(wal).filter((name) => name.endsWith(".wal"));
    truncateSync(join(wal, segment), readFileSync(join(wal, segment)).indexOf("key-20"));
    const log = await readWal(only.data);
    assert.equal(log.damage, undefined, "nothing in the log tells");
    const database = await readDatabase(join(only.data, "member", "snap", "db"));
    assert.ok(database.consistentIndex > log.index);
    const recovered = await recover(only);
    assert.equal(recovered.revision, 31n);
    const next = await restored(recovered.file, "next-l");
    assert.ok((await keysOf(next)).has("key-29"));
    await etcd.stop(next, "SIGKILL");
  });

  it("damage is refused by its name, and accepted up to where it is when told so", async () => {
    const members = await etcd.form(["j"]);
    const [only] = members;
    assert.ok(only !== undefined);
    await etcd.stop(only);
    const blank = join(folder, "blank");
    cpSync(only.data, blank, { recursive: true });
    etcd.start(only, members, "existing");
    await etcd.serving(only);
    for (let n = 0; n < 30; n += 1) await etcd.put(only, `key-${n}`, "x".repeat(100));
    await etcd.stop(only, "SIGKILL");
    const work = { workFolder: join(folder, "work"), etcdFolder: programs, log: silent };
    const wal = join(only.data, "member", "wal");
    const [segment = ""] = readdirSync(wal).filter((name) => name.endsWith(".wal"));
    const whole = await readWal(only.data);
    const bytes = readFileSync(join(wal, segment));
    const place = bytes.indexOf("key-20");
    const damaged = Buffer.from(bytes);
    damaged[place] = 0x4b;
    const copy = { ...only, data: join(folder, "damaged") };
    cpSync(only.data, copy.data, { recursive: true });
    writeFileSync(join(copy.data, "member", "wal", segment), damaged);
    const dataDirectory = copy.data;
    await assert.rejects(snapshotSurvivorData({ ...work, dataDirectory }), {
      reason: "survivorIsDamaged",
      message: /^a record has a wrong checksum at byte \d+ of segment /,
    });
    const accepted = { ...work, dataDirectory, acceptDamage: true };
    const log = await readWal(dataDirectory);
    assert.ok(log.index < whole.index);
    const { index, revision } = await snapshotSurvivorData(accepted);
    const database = await readDatabase(join(dataDirectory, "member", "snap", "db"));
    assert.equal(
      index,
      database.consistentIndex > log.index ? database.consistentIndex : log.index,
    );
    // Key 20 is the damaged one; the database may be ahead of where the log breaks off.
    assert.ok(revision >= 21n && revision <= 31n, `${revision}`);

    // With the database of a moment when nothing was applied, the log alone has it.
    const early = { ...only, data: join(folder, "early") };
    cpSync(blank, early.data, { recursive: true });
    cpSync(join(dataDirectory, "member", "wal"), join(early.data, "member", "wal"), {
      recursive: true,
    });
    const replayed = await snapshotSurvivorData({ ...accepted, dataDirectory: early.data });
    assert.equal(replayed.revision, 21n);

    truncateSync(join(dataDirectory, "member", "snap", "db"), 4096);
    await assert.rejects(snapshotSurvivorData(accepted), { reason: "survivorDoesNotReplay" });
    assert.equal(existsSync(work.workFolder), false);
  });
});
