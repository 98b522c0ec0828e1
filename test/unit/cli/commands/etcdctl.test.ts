/** Tests the command `etcdctl`. */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { execa } from "execa";
import { parseEtcdctlArguments } from "../../../../scripts/cli/remote/etcdctlArguments.ts";
import {
  buildDefaultEtcdctlFlags,
  buildDefragCommand,
  buildSnapshotCommand,
} from "../../../../scripts/cli/remote/etcdctlCommand.ts";
import { buildLockArguments } from "../../../../scripts/cli/remote/lockedProgram.ts";
import { needs } from "../../../support/programs.ts";
import { encodeRemoteCommand } from "../../../../components/contract/api/agentWire.ts";

describe("etcdctl's arguments", () => {
  const addresses = ["10.42.0.10", "10.42.1.10"];
  const parse = (line: string) => parseEtcdctlArguments(line.split(" "));
  test("endpoints and certificates are filled in, unless the caller gives them", () => {
    const all = [
      "--endpoints=https://10.42.0.10:2379,https://10.42.1.10:2379",
      "--cacert=/etc/etcd/pki/client-ca.crt",
      "--cert=/etc/etcd/pki/agent.crt",
      "--key=/etc/etcd/pki/agent.key",
    ];
    assert.deepEqual(buildDefaultEtcdctlFlags(parse("put -- --endpoints=x v"), addresses), all);
    for (const line of ["--endpoints=x get k", "get k --endpoints x"]) {
      assert.deepEqual(buildDefaultEtcdctlFlags(parse(line), addresses), all.slice(1));
    }
  });
  test("the file of a snapshot is this machine's, wherever the flags are", () => {
    for (const line of [
      "--user x:y snapshot save save",
      "snapshot --user x:y save save",
      "snapshot save --user=x:y save",
      "snap s --user x:y -- save",
    ]) {
      const { snapshotFile, args } = parse(line);
      assert.deepEqual([snapshotFile, args.length], ["save", line.includes(" -- ") ? 4 : 3], line);
    }
    for (const line of [
      "snapshot save",
      "snapshot save f -h",
      "put snapshot save",
      "snapshot x y",
    ]) {
      assert.equal(parse(line).snapshotFile, undefined, line);
    }
  });
  test("input is read only where etcdctl reads it", () => {
    const reading = [
      "put k",
      "-w json p --lease 7 k",
      "put -- -k",
      "txn",
      "watch -i",
      "user passwd a",
      "user add a",
      "get k --user a",
      "make-mirror --dest-user a b",
    ];
    const others = [
      "put k v",
      "put k --ignore-value",
      "del k",
      "get put",
      "watch k",
      "user add a:b",
      "user add a --no-password",
      "user add a --new-user-password b",
      "get k --user a:b",
      "get k --user a --password b",
      "put k -- --user",
    ];
    assert.deepEqual(
      [...reading, ...others].filter((line) => parse(line).readsInput),
      reading,
    );
  });
  test("what cannot be done as etcdctl does it is refused", () => {
    for (const flag of ["--stack", "--stack=dev", "-s", "-C", "--cwd", "--member", "--cluster"]) {
      assert.throws(() => parse(`get /x ${flag} dev`), {
        message: `${flag} is not an option of etcdctl: put it before etcdctl's arguments`,
      });
    }
    assert.throws(() => parse("--user orders -- get /x"), /no command after .* connect --user/);
    assert.deepEqual(parse("--user=a:b get -- -x").operands, ["get", "-x"]);
    assert.deepEqual(parse("endpoint status --cluster").flags, ["--cluster"]);
    assert.deepEqual(parse("lock a -- ls -s").program, ["ls", "-s"]);
    assert.throws(() => parse("lock --user a b ls"), /cannot both read input and run a program/);
  });
  test(
    "a snapshot is copied here, and deleted on the member's machine",
    needs("python3"),
    async () => {
      const volume = mkdtempSync(join(tmpdir(), "etcd-volume-"));
      try {
        const save = async (script: string, freeKiB = 9_000_000) => {
          const df = `#!/bin/sh\necho Avail 1K-blocks\necho ${freeKiB} 12000000`;
          writeFileSync(join(volume, "df"), df, { mode: 0o755 });
          const etcdctl = ["sh", "-c", script, "etcdctl"];
          const command = buildSnapshotCommand(etcdctl, "m1", {
            volume,
            lock: join(volume, "lock"),
          });
          return execa("sh", ["-c", encodeRemoteCommand(command)], {
            reject: false,
            encoding: "buffer",
            env: { PATH: `${volume}:${process.env["PATH"] ?? ""}` },
          });
        };
        const saved = await save(
          'echo saved; head -c 3000000 /dev/zero > "$1"; printf end >> "$1"',
        );
        assert.equal(saved.exitCode, 0);
        assert.equal(saved.stdout.length, 3_000_003);
        const failed = await save('echo half > "$1"; echo "no leader" >&2; exit 5');
        assert.deepEqual([failed.exitCode, failed.stdout.length], [5, 0]);
        assert.equal(Buffer.from(failed.stderr).toString(), "no leader");
        const full = await save('echo all > "$1"', 4_500_000);
        assert.deepEqual([full.exitCode, full.stdout.length], [1, 0]);
        assert.match(Buffer.from(full.stderr).toString(), /no room for a copy/);
        assert.deepEqual(readdirSync(join(volume, "upkeep")), []);
      } finally {
        rmSync(volume, { recursive: true });
      }
    },
  );
  test("a stalled download is given up, and a slow one is not", needs("python3"), async (t) => {
    const volume = mkdtempSync(join(tmpdir(), "etcd-volume-"));
    t.after(() => {
      rmSync(volume, { recursive: true });
    });
    writeFileSync(join(volume, "df"), "#!/bin/sh\necho 9000000 12000000", { mode: 0o755 });
    const etcdctl = ["sh", "-c", 'head -c 3000000 /dev/zero > "$1"', "etcdctl"];
    const download = (stallSeconds: number, reader: string) => {
      const options = { volume, lock: join(volume, "lock"), stallSeconds };
      const command = encodeRemoteCommand(buildSnapshotCommand(etcdctl, "m1", options));
      return execa("sh", ["-c", `{ ${command}; touch ended; } | { ${reader}; } | wc -c`], {
        cwd: volume,
        env: { PATH: `${volume}:${process.env["PATH"] ?? ""}` },
      });
    };
    const stalled = await download(0.2, "until [ -e ended ]; do sleep 0.1; done");
    assert.equal(stalled.stderr, "m1: the download has stalled for 0.2 s, and is given up");
    const slow = await download(2, "for _ in $(seq 30); do head -c 100000; sleep 0.1; done");
    assert.deepEqual([slow.stdout, slow.stderr], ["3000000", ""]);
  });
});

test("defrag takes the named endpoints in order, or all, and waits an hour for each", () => {
  const build = (line: string): unknown[] => {
    const defaults = line.includes("--endpoints") ? [] : ["--endpoints=a,b,c"];
    const call = parseEtcdctlArguments(line.split(" "));
    assert.ok(call.defragments);
    const members = { a: "m1", b: "m2", c: "m3" };
    const [plan = "", ...words] = buildDefragCommand([], defaults, call, members, "m1").slice(3);
    return [(JSON.parse(plan) as { endpoints: string[] }).endpoints.join(), ...words];
  };
  for (const line of ["defrag", "def --cluster --endpoints b"])
    assert.deepEqual(build(line), ["a,b,c", "--command-timeout=1h"]);
  assert.deepEqual(build("--endpoints c,a defrag"), ["c,a", "--command-timeout=1h"]);
  assert.deepEqual(build("defrag --command-timeout 5s"), ["a,b,c", "--command-timeout=5s"]);
});

test("a lock's lease is long enough to end its program in time", () => {
  const ttls = ["", " --ttl 2", " --ttl=600"].map((flag) =>
    buildLockArguments(parseEtcdctlArguments(`lock${flag} l job`.split(" "))).findLast((word) =>
      word.startsWith("--ttl="),
    ),
  );
  assert.deepEqual(ttls, ["--ttl=40", "--ttl=40", "--ttl=600"]);
});

test("an interruption calls only reads harmless", () => {
  const reads = ["get k", "member list", "lease timetolive 1", "endpoint status", "put -h"];
  const writes = ["put get list", "del k", "txn", "member remove 1", "lease revoke 1", "lock get"];
  assert.deepEqual(
    [...reads, ...writes].filter((line) => parseEtcdctlArguments(line.split(" ")).isReadOnly),
    reads,
  );
});

test("snapshot restore names the commands that restore a cluster", () => {
  assert.throws(
    () => parseEtcdctlArguments(["snapshot", "restore", "backups/m1/a.db"]),
    /`etcd-cluster restore`.*`etcd-cluster migrate in`/,
  );
});
