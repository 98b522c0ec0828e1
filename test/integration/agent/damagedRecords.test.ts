/** Tests databases whose pages are intact, but in which one record does not decode. */

import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { Etcd3 } from "etcd3";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { forEachMinor } from "../../support/etcd/etcdPrograms.ts";

const base = mkdtempSync(join(tmpdir(), "etcd-records-"));
after(() => {
  rmSync(base, { recursive: true, force: true });
});

// The agent's paths are fixed when its modules load.
process.env["ETCD_AGENT_ROOT"] = base;
const { paths } = await import("../../../scripts/agent/adapters/os/paths.ts");
const { checkDatabase, readDatabase } =
  await import("../../../scripts/agent/adapters/datadir/database.ts");
const { readWal } = await import("../../../scripts/agent/adapters/datadir/wal/log.ts");
const { restoreSnapshot } = await import("../../../scripts/agent/adapters/etcd/snapshot.ts");
const { snapshotSurvivorData } = await import("../../../scripts/agent/backup/snapshotFromWal.ts");
assert.ok(paths.data.startsWith(base));

await forEachMinor((version, etcdFolder) => {
  const etcd = new EtcdProcesses(join(base, version), etcdFolder);
  after(async () => etcd.end());

  /** Leaves a member's data, with one bit flipped in the protobuf tag that `record` begins with. */
  async function prepareDamagedData(name: string, record: Buffer): Promise<void> {
    const [member = assert.fail()] = await etcd.form([name]);
    const client = new Etcd3({ hosts: member.clientUrl });
    await client.leaseClient.leaseGrant({ ID: "77", TTL: 600 });
    client.close();
    await etcd.put(member, "password", 'secret": permission denied');
    await etcd.stop(member);
    rmSync(paths.data, { recursive: true, force: true });
    cpSync(member.data, paths.data, { recursive: true });
    const bytes = readFileSync(paths.database);
    assert.ok(bytes.includes(record));
    for (let at = bytes.indexOf(record); at >= 0; at = bytes.indexOf(record, at + 1))
      bytes.writeUInt8(bytes.readUInt8(at) ^ 4, at);
    writeFileSync(paths.database, bytes);
  }

  const skip = version.startsWith("3.5.") && "this etcdutl decodes no records";
  it(
    "a key's record counts as damage whatever its value says, and is not shown",
    { skip },
    async () => {
      await prepareDamagedData("key", Buffer.from("\x0a\x08password"));
      const damage = (await checkDatabase(paths.database, etcdFolder)) ?? "";
      assert.match(damage, /cannot unmarshal value, key: … value: … err: proto/);
      assert.doesNotMatch(damage, /password|secret|denied/);
    },
  );

  it("a survivor with a damaged lease is refused, although it has applied its whole log", async () => {
    await prepareDamagedData("lease", Buffer.from("084d10d804", "hex"));
    const { consistentIndex } = await readDatabase(paths.database);
    assert.equal(consistentIndex, (await readWal(paths.data)).index);
    const folders = { dataDirectory: paths.data, workFolder: join(base, "work"), etcdFolder };
    await assert.rejects(snapshotSurvivorData({ ...folders, log: () => undefined }), {
      reason: "survivorDoesNotReplay",
      message: /failed to unmarshal lease/i,
    });
  });
});

it("a restore blames the machine for its own error, and not for a quoted one", async () => {
  const etcdFolder = join(base, "failing");
  mkdirSync(etcdFolder);
  const restore = async (output: string): Promise<void> => {
    const program = join(etcdFolder, "etcdutl");
    writeFileSync(program, `#!/bin/sh\necho '${output}' >&2; exit 1\n`, { mode: 0o755 });
    const names = { member: "m1", initialCluster: "", peerUrl: "", token: "", bump: 0 };
    await restoreSnapshot({ ...names, file: program, dataDirectory: etcdFolder, etcdFolder });
  };
  await assert.rejects(restore('bad key "permission denied"'), {
    message: "it cannot be restored: etcdutl snapshot restore ended with 1: bad key …",
  });
  await assert.rejects(restore('open "db": permission denied'), {
    message: "etcdutl snapshot restore ended with 1: open …: permission denied",
  });
});
