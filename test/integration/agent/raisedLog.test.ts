/** Tests that a restore with a raised log refuses the tokens of earlier logins at once. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { appendRaisedIndex } from "../../../components/contract/stored/raisedLog.ts";
import { readDatabase, readLastApplied } from "../../../scripts/agent/adapters/datadir/database.ts";
import { readWal } from "../../../scripts/agent/adapters/datadir/wal/log.ts";
import { restoreSnapshot } from "../../../scripts/agent/adapters/etcd/snapshot.ts";
import { snapshotSurvivorData } from "../../../scripts/agent/backup/snapshotFromWal.ts";
import {
  AgentMachine,
  buildRollCallRecord,
  installStubs,
} from "../../support/agent/agentMachine.ts";
import { putBackup } from "../../support/agent/archiveSupport.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { EtcdProcesses, type Member } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd, forEachMinor } from "../../support/etcd/etcdPrograms.ts";

const base = mkdtempSync(join(tmpdir(), "etcd-raised-log-"));
after(() => {
  rmSync(base, { recursive: true, force: true });
});

const raisedIndex = 6_307_200_000_000;
const key = Buffer.from("key").toString("base64");
const login = { name: "root", password: "secret" };

/** Reads `key` through the gateway, as Patroni does. Returns its value, or etcd's refusal. */
async function readWithToken({ clientUrl }: Member, token: string): Promise<string | undefined> {
  const answer = await fetch(`${clientUrl}/v3/kv/range`, {
    method: "POST",
    headers: { authorization: token },
    body: JSON.stringify({ key }),
    signal: AbortSignal.timeout(scaleDeadline(10_000)),
  });
  const { message, kvs } = (await answer.json()) as { message?: string; kvs?: { value: string }[] };
  return message ?? atob(kvs?.[0]?.value ?? "");
}

await forEachMinor((version, programs) => {
  const etcd = new EtcdProcesses(join(base, version), programs);
  after(() => etcd.end());
  const file = join(base, `${version}.db`);
  const asRoot = `--user=${login.name}:${login.password}`;
  const logIn = async (member: Member): Promise<string> =>
    ((await etcd.call(member, "auth/authenticate", login)) as { token: string }).token;

  it("an earlier token is refused, and the cluster works, even with an unraised member", async () => {
    const [first = assert.fail()] = await etcd.form(["old"], ["--bcrypt-cost=4"]);
    await etcd.put(first, "key", "before");
    for (let n = 0; n < 100; n += 1) await etcd.put(first, "other", `${n}`);
    await etcd.call(first, "auth/user/add", login);
    await etcd.call(first, "auth/role/add", { name: "root" });
    await etcd.call(first, "auth/user/grant", { user: "root", role: "root" });
    await etcd.call(first, "auth/enable", {});
    const token = await logIn(first);
    assert.equal(await readWithToken(first, token), "before");
    await etcd.etcdctl(first, asRoot, "snapshot", "save", file);
    await etcd.stop(first, "SIGKILL");

    const members = ["m1", "m2", "m3"].map((name) => etcd.member(name));
    const [m1 = assert.fail(), m2 = assert.fail(), unraised = assert.fail()] = members;
    const initialCluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
    const clusterToken = appendRaisedIndex("next", raisedIndex);
    for (const { name, peerUrl, data } of [m1, m2]) {
      const target = { member: name, peerUrl, initialCluster, token: clusterToken, bump: 1000 };
      await restoreSnapshot({ ...target, file, dataDirectory: data, etcdFolder: programs });
    }
    // An agent of 0.6.0 only runs etcdutl.
    await etcd.restore(file, unraised, [
      `--initial-cluster=${initialCluster}`,
      `--initial-cluster-token=${clusterToken}`,
      "--bump-revision=1000",
      "--mark-compacted",
    ]);
    const logs = await Promise.all([m1, unraised].map(({ data }) => readWal(data)));
    for (const member of members) etcd.start(member, members, "new");
    for (const member of members) await etcd.serving(member);

    for (const member of members) {
      assert.equal(await readWithToken(member, token), "etcdserver: invalid auth token");
      assert.equal(await readWithToken(member, await logIn(member)), "before");
    }
    assert.deepEqual(
      logs.map(({ index, commit, damage, votersAtLast }) => [index, commit, damage, votersAtLast]),
      [BigInt(raisedIndex), 3n].map((index) => [index, index, undefined, logs[1]?.votersAtLast]),
    );

    // The members restart on their logs, change their membership, and serve as a survivor.
    await etcd.etcdctl(m1, asRoot, "put", "key", "after");
    await etcd.end();
    for (const member of [m1, m2]) etcd.start(member, members, "existing");
    await etcd.serving(m2);
    assert.equal(await readWithToken(m2, await logIn(m2)), "after");
    await etcd.etcdctl(m1, asRoot, "member", "remove", logs[1]?.memberId ?? "");
    await etcd.etcdctl(m1, asRoot, "put", "key", "last");
    await etcd.end();
    assert.ok(((await readLastApplied(m1.data))?.index ?? 0n) > raisedIndex);
    const work = { workFolder: `${m1.data}-work`, etcdFolder: programs, log: () => undefined };
    const recovered = await snapshotSurvivorData({ ...work, dataDirectory: m1.data });
    assert.equal(recovered.revision, 102n + 1000n + 2n);
  });
});

/** Has access control only until it restores, because its stubs cannot block clients. */
class OfferingMachine extends AgentMachine {
  isRestoring = false;

  override config(): MemberConfig {
    return { ...super.config(), access: { enabled: !this.isRestoring, users: [] } };
  }
}

for (const [title, LastMachine, isRaised] of [
  ["raises the log if every member offers it", OfferingMachine, true],
  ["leaves the log alone if one member does not offer", AgentMachine, false],
] as const) {
  it(`a recovery ${title}`, async (context) => {
    const folder = mkdtempSync(join(base, "recovery-"));
    const etcd = new EtcdProcesses(folder, await ensureDefaultEtcd());
    const s3 = new FakeS3();
    await s3.start();
    context.after(() => Promise.all([etcd.end(), s3.stop()]));
    const [lost = assert.fail()] = await etcd.form(["m1"]);
    await etcd.put(lost, "key", "before");
    await putBackup(etcd, lost, 1, s3);
    await etcd.end();
    context.after(installStubs(folder));
    s3.objects.set("control/cluster.json", Buffer.from(JSON.stringify(buildRollCallRecord())));
    const machines = [OfferingMachine, OfferingMachine, LastMachine].map(
      (Machine, place) => new Machine(folder, `m${place + 1}`, s3.client, etcd.programs),
    );
    for (const machine of machines) assert.equal((await machine.round()).kind, "attest");
    assert.equal((await machines[0]?.round())?.kind, "propose");
    for (const machine of machines) Object.assign(machine, { isRestoring: true });

    for (const machine of machines.slice(0, 2)) {
      assert.equal((await machine.round()).kind, "restore");
      const data = machine.at("var/lib/etcd/data");
      const { revision, consistentIndex } = await readDatabase(join(data, "member", "snap", "db"));
      const index = isRaised ? revision : 3n;
      assert.deepEqual([consistentIndex, (await readWal(data)).index], [index, index]);
    }
  });
}
