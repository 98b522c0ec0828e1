/**
 * Tests the move from a file: the command finds the database, the agent merges it with the
 * cluster's, and a real etcd serves the result.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { Etcd3 } from "etcd3";
import { execa } from "execa";
import type { DatabaseFileSummary } from "../../../components/contract/api/migrationData.ts";
import { checkDatabase } from "../../../scripts/agent/adapters/datadir/database.ts";
import { mergeDatabases } from "../../../scripts/agent/adapters/datadir/mergedDatabase.ts";
import { appendSnapshotHash } from "../../../scripts/agent/adapters/datadir/snapshotFile.ts";
import { restoreSnapshot } from "../../../scripts/agent/adapters/etcd/snapshot.ts";
import { findEtcdDatabase } from "../../../scripts/cli/migration/snapshotFile.ts";
import { verifyRestoredFile } from "../../../scripts/cli/migration/verifyRestored.ts";
import { makeEtcdReadOnly } from "../../../scripts/cli/migration/readOnly.ts";
import {
  dump,
  Ends,
  fill,
  createReportRecorder,
  put,
  sourceVersions,
  type Side,
} from "../../support/etcd/moveEnds.ts";

const ends = new Ends();
after(async () => ends.end());

const scratch = (): string => mkdtempSync(join(ends.folder, "files-"));
const bump = 1_000_000_000;
const everything = { key: Buffer.of(0), range_end: Buffer.of(0) };

async function snapshotOf({ processes, member }: Side, ...options: string[]): Promise<string> {
  const file = join(scratch(), "snapshot");
  await processes.etcdctl(member, ...options, "snapshot", "save", file);
  return file;
}

/** Turns access control on. Only root has a password, with which the test goes on. */
async function protect(
  { processes, member }: Side,
  password: string,
  user: string,
): Promise<string[]> {
  await processes.etcdctl(member, "user", "add", `root:${password}`);
  await processes.etcdctl(member, "user", "grant-role", "root", "root");
  await processes.etcdctl(member, "user", "add", user, "--no-password");
  await processes.etcdctl(member, "role", "add", `of-${user}`);
  await processes.etcdctl(member, "auth", "enable");
  return ["--user", `root:${password}`];
}

/** What `move-in` and the members do with a file. */
async function restored(
  theirs: string,
  own: string,
): Promise<Side & { file: DatabaseFileSummary }> {
  const merged = join(scratch(), "merged");
  const etcdFolder = (await ends.processes()).programs;
  assert.equal(await checkDatabase(theirs, etcdFolder), undefined);
  const file = await mergeDatabases({ theirs, own, merged }, () => undefined);
  await appendSnapshotHash(merged);
  assert.equal(await checkDatabase(merged, etcdFolder), undefined);
  const side = await ends.side({
    prepare: async ({ name: member, data: dataDirectory, peerUrl }) => {
      const cluster = { member, peerUrl, initialCluster: `${member}=${peerUrl}`, token: "test" };
      await restoreSnapshot({ file: merged, dataDirectory, etcdFolder, bump, ...cluster });
    },
  });
  return { ...side, file };
}

const compare = async (
  { etcd, file }: Side & { file: DatabaseFileSummary },
  changed: Partial<DatabaseFileSummary> = {},
): Promise<unknown> =>
  verifyRestoredFile(
    etcd,
    { ...file, ...changed },
    { revision: BigInt(file.newest + bump), before: performance.now() },
    createReportRecorder(),
  );

let emptyCluster: string;
before(async () => {
  emptyCluster = await snapshotOf(await ends.side());
});

describe("a file's keys", () => {
  for (const version of sourceVersions) {
    it(`of etcd ${version} keep values, revisions and leases, from a snapshot and from a dead member`, async () => {
      const old = await ends.side({ version });
      const { client } = old;
      await fill(old, 12_000, 500);
      await client.leaseClient.leaseGrant({ ID: "-7", TTL: 600 });
      await client.leaseClient.leaseGrant({ ID: "8", TTL: 900 });
      await client.kv.txn({
        success: [put("/registry/pods/0000001", "second", "-7"), put("empty", "")],
      });
      await client.kv.txn({ success: [put(Buffer.of(0xff, 0), Buffer.alloc(1_200_000, 1))] });
      await client.kv.deleteRange({ key: Buffer.from("/registry/pods/0000002") });
      const [wanted, { kvs }] = [await dump(old), await client.kv.range(everything)];
      await client.kv.txn({ success: [put("etcd-cluster/turn", "theirs")] });
      await makeEtcdReadOnly(old.etcd);
      const snapshot = await snapshotOf(old);
      await old.processes.stop(old.member, "SIGKILL");

      for (const [typed, hasHash] of [
        [snapshot, true],
        [join(old.member.data, "member/snap/db"), false],
      ] as const) {
        const database = await findEtcdDatabase(typed, scratch());
        assert.equal(database.hasHash, hasHash);
        const fresh = await restored(database.path, emptyCluster);
        assert.equal(fresh.file.version, version.replace(/\d+$/, "0"));
        assert.deepEqual(fresh.file.ownKeys, { count: 1, some: ["etcd-cluster/turn"] });
        assert.equal(fresh.file.contents.largest.bytes, 1_200_002);
        assert.deepEqual((await fresh.client.kv.range(everything)).kvs, kvs);
        assert.deepEqual((await dump(fresh)).leases, wanted.leases);
        assert.deepEqual(await compare(fresh), { keys: 12_001, leases: 2, ended: 0 });
        // No alarm has come along, and bbolt can split and merge the new pages.
        await fresh.client.kv.deleteRange({
          key: Buffer.from("/registry/pods/0000100"),
          range_end: Buffer.from("/s"),
        });
        await fill(fresh, 1000);
        await fresh.client.kv.compact({
          revision: String(await fresh.etcd.revision()),
          physical: true,
        });
        assert.equal(
          await checkDatabase(await snapshotOf(fresh), fresh.processes.programs),
          undefined,
        );
      }
    });
  }

  it("come without the file's users, which need no password, and under the cluster's own", async () => {
    const [old, cluster] = await Promise.all([ends.side(), ends.side()]);
    await fill(old, 100);
    const wanted = await dump(old);
    const theirs = await snapshotOf(old, ...(await protect(old, "theirs", "operator")));
    const own = await snapshotOf(cluster, ...(await protect(cluster, "ours", "agent-m1")));
    const fresh = await restored(theirs, own);
    assert.deepEqual(fresh.file.users, { count: 2, some: ["operator", "root"] });
    assert.deepEqual(fresh.file.roles, { count: 1, some: ["of-operator"] });
    const as = (password: string): Etcd3 =>
      ends.closing(
        new Etcd3({ hosts: fresh.member.clientUrl, auth: { username: "root", password } }),
      );
    await assert.rejects(fresh.client.kv.range(everything), /user name is empty/);
    await assert.rejects(as("theirs").kv.range(everything), /authentication failed/);
    assert.deepEqual((await as("ours").auth.userList()).users, ["agent-m1", "root"]);
    assert.deepEqual(await dump({ client: as("ours") }), wanted);
  });

  it("may be none, or of a cluster that was restored before; the comparison finds any difference", async () => {
    assert.deepEqual(await compare(await restored(emptyCluster, emptyCluster)), {
      keys: 0,
      leases: 0,
      ended: 0,
    });
    const old = await ends.side();
    await fill(old, 100);
    await old.client.leaseClient.leaseGrant({ ID: "26", TTL: 600 });
    const once = await snapshotOf(await restored(await snapshotOf(old), emptyCluster));
    const twice = await restored(once, once);
    assert.equal(twice.file.revision, bump + 2);
    assert.deepEqual(await compare(twice), { keys: 100, leases: 1, ended: 0 });
    await old.client.kv.txn({ success: [put("/registry/pods/0000001", "second")] });
    const files = {
      theirs: await snapshotOf(old),
      own: emptyCluster,
      merged: join(scratch(), "merged"),
    };
    const { fingerprint } = await mergeDatabases(files, () => undefined);
    await assert.rejects(
      compare(twice, { fingerprint }),
      /100 keys are not the same as the file's 100/,
    );
    await assert.rejects(
      compare(twice, { leases: [{ id: "26", seconds: 60 }] }),
      /another time.*1 lease \("1a"\)/,
    );
    await assert.rejects(
      compare(twice, { leases: [{ id: "27", seconds: 60 }] }),
      /not in the cluster: 1 lease \("1b"\)/,
    );
  });
});

describe("a database is found by its content", () => {
  /**
   * Runs a shell script in a folder with the file `snapshot`, and the data directory `data`; it
   * leaves `it`.
   */
  async function made(script: string): Promise<string> {
    const cwd = scratch();
    cpSync(emptyCluster, join(cwd, "snapshot"));
    mkdirSync(join(cwd, "data/member/snap"), { recursive: true });
    writeFileSync(join(cwd, "data/member/snap/db"), readFileSync(emptyCluster).subarray(0, -32));
    writeFileSync(join(cwd, "data/member/snap/1.snap"), "other");
    await execa("sh", ["-ec", script], { cwd });
    return join(cwd, "it");
  }

  /** A script that zips files under the given names, which `zip` itself would tidy up. */
  function zipAs(filesByName: Record<string, string>): string {
    const writes = Object.entries(filesByName).map(
      ([name, file]) => `z.writestr(${JSON.stringify(name)}, open("${file}", "rb").read())`,
    );
    return `echo {} > notes; python3 -c 'import zipfile; z = zipfile.ZipFile("it", "w"); ${writes.join("; ")}; z.close()'`;
  }

  /** As `zipAs`, but sets the last file's flag for encryption, in both of its headers. */
  function zipEncrypted(filesByName: Record<string, string>): string {
    const flags = 'b[b.rfind(b"PK\\3\\4") + 6] |= 1; b[b.rfind(b"PK\\1\\2") + 8] |= 1';
    return `${zipAs(filesByName)}; python3 -c 'b = bytearray(open("it", "rb").read()); ${flags}; open("it", "wb").write(b)'`;
  }

  const opensslEncrypt = "openssl enc -aes-256-cbc -pbkdf2 -pass pass:test -in snapshot";

  const packed = [
    ["gzip", "gzip < snapshot > it", true],
    ["zstd", "zstd < snapshot > it", true],
    ["pzstd", "pzstd -q snapshot -o it", true],
    ["gzip", "mkdir it; gzip < snapshot > it/etcd.backup.gz; echo > it/README", true],
    ["tar", "gzip snapshot; tar -czf it snapshot.gz", true],
    ["xz", "xz -0 < snapshot > it", true],
    ["bzip2", "bzip2 < snapshot > it", true],
    ["unzip", "python3 -m zipfile -c it snapshot", true],
    ["tar", "tar -czf it data", false],
    ["mv", "mv data it", false],
    // RKE 1, k3s and RKE2, macOS's Finder, and Windows PowerShell 5.
    ["unzip", zipAs({ "/backup/daily": "snapshot", "/etc/daily.rkestate": "notes" }), true],
    ["unzip", zipAs({ "etcd-snapshot-node-1": "snapshot" }), true],
    ["unzip", zipAs({ "a.db": "snapshot", "__MACOSX/._a.db": "notes" }), true],
    ["unzip", zipAs({ "backup\\a.db": "snapshot" }), true],
    ["tar", 'tar -Pczf it "$PWD/data"', false],
    ["gzip", "gzip < snapshot > it; echo saved >> it", true],
    // A member keeps the databases that it has received from a leader, and one of a broken defrag.
    ["tar", "cp snapshot data/member/snap/0000000000000009.snap.db; tar -czf it data", false],
    ["mv", "cp snapshot data/member/snap/db.tmp.123; mv data it", false],
  ] as const;
  for (const [program, script, hasHash] of packed) {
    it(`after ${script}`, async (test) => {
      if ((await execa("which", [program], { reject: false })).failed) {
        test.skip(`${program} is not installed`);
        return;
      }
      const found = await findEtcdDatabase(await made(script), scratch());
      const bytes = readFileSync(emptyCluster).subarray(0, hasHash ? undefined : -32);
      assert.deepEqual(
        [found.sha256, found.hasHash],
        [createHash("sha256").update(bytes).digest("hex"), hasHash],
      );
    });
  }

  const openShift = "mkdir b; mv snapshot b/s.db; echo {} > pod; tar -czf b/static.tar.gz pod";
  const gardener = "mkdir it; mv snapshot it/Full; echo '[{}]' > it/Incr";
  const named = [
    ["gzip < snapshot > it", "", []],
    [`${openShift}; mv b it`, "/s.db", ["static.tar.gz"]],
    [`${openShift}; tar -czf it b`, "/b/s.db", ["b/static.tar.gz"]],
    [gardener, "/Full", ["Incr"]],
    ["mkdir it; ln -s ../snapshot it/new; ln -s gone it/old", "/new", ["old"]],
    // In unzip's listing, the line with this name resembles that of an encrypted file.
    ["mkdir it; python3 -m zipfile -c 'it/a b 1 Tue.zip' snapshot", "/a b 1 Tue.zip/snapshot", []],
    [`${gardener}; gzip it/*`, "/Full.gz", ["Incr.gz"]],
    [
      "mkdir it; tar -cf it/a.tar data; ln -s a.tar it/link",
      "/a.tar/data/member/snap/db",
      ["a.tar/data/member/snap/1.snap", "link"],
    ],
  ] as const;
  for (const [script, name, leftFiles] of named) {
    it(`and named, with what is left, after ${script}`, async () => {
      const typed = await made(script);
      const found = await findEtcdDatabase(typed, scratch());
      assert.deepEqual([found.name, found.leftFiles], [typed + name, leftFiles]);
    });
  }

  it("or refused at its first bytes, or at the limit", async () => {
    const zeros = await made("head -c 20000000 /dev/zero | gzip -1 > it");
    const folder = scratch();
    await assert.rejects(findEtcdDatabase(zeros, folder), /it is not a database of etcd/);
    assert.ok(Number.parseInt((await execa("du", ["-sk", folder])).stdout) < 100);
    for (const script of ["gzip < snapshot > it", "tar -cf it snapshot"]) {
      await assert.rejects(
        findEtcdDatabase(await made(script), scratch(), 8192),
        /it cannot be unpacked \(it has a file of more than 8.0 KiB\)/,
      );
    }
  });

  const refused = [
    ["true", /it: no such file; expected/],
    [": > it", /it is empty: expected/],
    ["mkfifo it", /it is a pipe or a device/],
    ["echo '{}' | gzip > it", /it is JSON: expected/],
    ["echo 'SQLite format 3' > it", /it is an SQLite database/],
    ["echo other > it", /it is not a database of etcd: expected/],
    ["head -c 9000 snapshot > it", /it is cut off: its 9000 bytes/],
    ["gzip < snapshot | head -c 100 > it", /it cannot be unpacked \(gzip: .*end of file\)/],
    [
      "cp snapshot it; printf x | dd of=it bs=1 seek=9000 conv=notrunc",
      /it is damaged: it does not match the hash/,
    ],
    [
      "mkdir it; gzip < snapshot | tee it/a > it/b",
      /it holds 2 possible snapshots \("a", "b"\): name one/,
    ],
    [
      `${zipAs({ db: "snapshot" })}; mv it z; mkdir it; cp z it/new1.zip; cp z it/new2.zip; cp snapshot it/old`,
      /it holds 3 possible snapshots \("new1.zip", "new2.zip", "old"\): name one of them$/,
    ],
    [
      "mkdir it; cp snapshot it/old; ln -s ../snapshot it/new",
      /it holds 2 possible snapshots \("new", "old"\): name one/,
    ],
    [
      "mkdir it; cp snapshot it/old; ln -s ../data it/new",
      /it holds 2 possible snapshots \("new", "old"\): name one/,
    ],
    [
      "mkdir it; cp snapshot it/old; xz --format=lzma -0 < snapshot > it/new",
      /it holds 2 possible snapshots \("new", "old"\): name one/,
    ],
    [
      "mkdir -p it/a/b; tar -czf it/a/b/new.tgz data; cp snapshot it/old",
      /it holds 2 possible snapshots \("a\/b\/new.tgz", "old"\): name one/,
    ],
    [
      "gzip < snapshot > new.gz; tar -czf it new.gz snapshot",
      /it holds 2 possible snapshots \("new.gz", "snapshot"\): unpack it, and name one/,
    ],
    [
      "mkdir it; tar -cf it/both.tar data snapshot",
      /it\/both.tar holds 2 possible snapshots \("data\/member\/snap\/db", "snapshot"\): unpack it/,
    ],
    ...[
      "gzip < snapshot > data/member/snap/new",
      "cp snapshot data/member/snap/new",
      "gzip < snapshot | head -c 100 > data/member/snap/new",
      `${opensslEncrypt} -out data/member/snap/new`,
      `${opensslEncrypt} | gzip > data/member/snap/new`,
      "printf '7z\\274\\257\\047\\034' > data/member/snap/new",
    ].map(
      (script) =>
        [
          `${script}; mv data it`,
          /it holds 2 possible snapshots \("member\/snap\/db", "member\/snap\/new"\): name one/,
        ] as const,
    ),
    [`${opensslEncrypt} -out it`, /it is encrypted with openssl: decrypt it first$/],
    [`${opensslEncrypt} -base64 | gzip > it`, /it is encrypted with openssl: decrypt it first$/],
    [`mkdir it; ${opensslEncrypt} -out it/a`, /it\/a is encrypted with openssl: decrypt it first$/],
    ["echo age-encryption.org/v1 > it", /it is encrypted with age: decrypt it first$/],
    ["echo '-----BEGIN AGE ENCRYPTED FILE-----' > it", /it is encrypted with age: decrypt/],
    ["echo '-----BEGIN PGP MESSAGE-----' > it", /it is encrypted with gpg: decrypt it first$/],
    // The first bytes of gpg's output for a passphrase, an RSA key and an elliptic-curve key.
    ["printf '\\214\\015\\004\\011' > it", /it is encrypted with gpg: decrypt it first$/],
    ["printf '\\205\\001\\214\\003' > it", /it is encrypted with gpg: decrypt it first$/],
    ["printf '\\204\\136\\003' > it", /it is encrypted with gpg: decrypt it first$/],
    ["printf '\\004\\042\\115\\030' > it", /it is packed with lz4: unpack it first$/],
    [zipEncrypted({ new: "snapshot" }), /it has encrypted files: unpack it first$/],
    [
      zipEncrypted({ "/old": "snapshot", new: "snapshot" }),
      /it has encrypted files: unpack it first$/,
    ],
    ["mkdir it", /it holds no database of etcd/],
    [
      "tar -cf it data snapshot",
      /it holds 2 possible snapshots \("data\/member\/snap\/db", "snapshot"\): unpack it, and name one/,
    ],
    [
      zipAs({ "/notes": "notes" }),
      /it holds no database of etcd \(warning: +stripped absolute path spec from \/notes\): expected/,
    ],
    [
      `${zipAs({ "/db": "snapshot" })}; printf x | dd of=it bs=1 seek=9000 conv=notrunc`,
      /it cannot be unpacked \(.*bad CRC/,
    ],
  ] as const;
  for (const [script, message] of refused) {
    it(`or refused after ${script}`, async () => {
      await assert.rejects(findEtcdDatabase(await made(script), scratch()), message);
    });
  }
});
