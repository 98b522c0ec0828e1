/**
 * Tests a roll call, with real etcds' data, in which a member's database has writes that its
 * damaged log has lost.
 */

import assert from "node:assert/strict";
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { readWal } from "../../../scripts/agent/adapters/datadir/wal/log.ts";
import type { ClusterRecord } from "../../../scripts/agent/cluster/record.ts";
import {
  AgentMachine,
  buildRollCallRecord,
  clusterUid,
  installStubs,
} from "../../support/agent/agentMachine.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { EtcdProcesses, type Member } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";
import { until } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const base = mkdtempSync(join(tmpdir(), "etcd-short-log-"));
const keys = Array.from({ length: 30 }, (_, n) => `key-${String(n).padStart(2, "0")}`);
const logOf = (data: string): string => join(data, "member", "wal");

/** The log's only segment, and where a key is in it. */
function placeOf(data: string, key: string): [file: string, offset: number] {
  const [name = ""] = readdirSync(logOf(data)).filter((each) => each.endsWith(".wal"));
  const file = join(logOf(data), name);
  return [file, readFileSync(file).indexOf(key)];
}

describe("a database that is ahead of its log", { timeout: scaleDeadline(600_000) }, () => {
  let etcd: EtcdProcesses;
  let takeStubsAway: () => void;
  /** A member with all keys, and one that stopped after 25 of them. */
  const [newer, older] = [join(base, "newer"), join(base, "older")];
  /**
   * The newer one's log when it ended in 40 entries that no other member got, and that the next
   * leader replaced.
   */
  const replacedLog = join(base, "replaced");
  let s3: FakeS3;
  let m1: AgentMachine, m2: AgentMachine, m3: AgentMachine;

  before(async () => {
    const programs = await ensureDefaultEtcd();
    etcd = new EtcdProcesses(join(base, "cluster"), programs);
    const members = await etcd.form(["a", "b", "c"]);
    const first = await etcd.leading(members);
    const [second, third] = members.filter((each) => each !== first);
    assert.ok(second !== undefined && third !== undefined);
    const write = async (through: Member, from: number, to: number): Promise<void> => {
      for (const key of keys.slice(from, to)) await etcd.put(through, key, "x".repeat(100));
    };
    await write(first, 0, 20);
    const { index } = await readWal(first.data);
    await Promise.all([etcd.stop(second, "SIGKILL"), etcd.stop(third, "SIGKILL")]);
    const unanswered = Promise.allSettled(
      Array.from({ length: 40 }, (_, n) => etcd.put(first, `never-${n}`, "acknowledged")),
    );
    await until(
      "the leader has logged them",
      async () => (await readWal(first.data)).index >= index + 40n,
    );
    await etcd.stop(first, "SIGKILL");
    await unanswered;
    cpSync(logOf(first.data), replacedLog, { recursive: true });
    for (const each of [second, third]) etcd.start(each, members, "existing");
    await write(await etcd.leading([second, third]), 20, 25);
    etcd.start(first, members, "existing");
    await etcd.serving(first);
    await etcd.etcdctl(third, "get", "key-24");
    await etcd.stop(third);
    await write(await etcd.leading([first, second]), 25, 30);
    await etcd.etcdctl(first, "get", "key-29");
    await etcd.stop(first);
    await etcd.end();
    cpSync(first.data, newer, { recursive: true });
    cpSync(third.data, older, { recursive: true });
    takeStubsAway = installStubs(base);
  });

  after(async () => {
    await etcd.end();
    takeStubsAway();
    rmSync(base, { recursive: true, force: true });
  });

  beforeEach(async () => {
    s3 = new FakeS3();
    await s3.start();
    s3.objects.set("control/cluster.json", Buffer.from(JSON.stringify(buildRollCallRecord())));
    const machine = (name: string) => new AgentMachine(base, name, s3.client, etcd.programs);
    [m1, m2, m3] = [machine("m1"), machine("m2"), machine("m3")];
    give(m3, older);
  });

  afterEach(async () => s3.stop());

  const record = (): ClusterRecord => s3.json("control/cluster.json") as ClusterRecord;

  function give(to: AgentMachine, from: string, folder = "data"): string {
    const data = to.at(`var/lib/etcd/${folder}`);
    cpSync(from, data, { recursive: true });
    const { name: member, volumeId } = to;
    const marker = { clusterUid, member, volumeId, generation: 1, instanceId: "i-00000009" };
    writeFileSync(join(data, "etcd-cluster.json"), JSON.stringify(marker));
    return data;
  }

  /** All attest; the member with the older copy has to leave the next step to m1. */
  async function callTheRoll(): Promise<void> {
    for (const machine of [m1, m2, m3]) {
      if ((await machine.round()).kind === "hold") await machine.round();
    }
    assert.partialDeepStrictEqual(await m3.round(), { needs: "m1 to upload its copy, the newest" });
  }

  /** The keys that an etcd serves from the next generation's source. */
  async function keysOfNextGeneration(): Promise<string[]> {
    assert.equal(record().generation, 2);
    const file = join(base, "source.db");
    writeFileSync(file, s3.objects.get((record().source as { key: string }).key) ?? "");
    const next = etcd.member("next");
    rmSync(next.data, { recursive: true, force: true });
    await etcd.restore(file, next);
    etcd.start(next, [next], "new");
    await etcd.serving(next);
    const listed = await etcd.etcdctl(next, "get", "", "--prefix", "--keys-only");
    await etcd.stop(next, "SIGKILL");
    return listed.split("\n").filter((key) => key !== "");
  }

  for (const [folder, withShortLog, withoutLog] of [
    ["data", {}, beforeRelease],
    ["set-aside-1-2026-01-02T030405.678Z", beforeRelease, {}],
  ] as const) {
    it(
      `a log in ${folder} that lost its end: the next generation has the database's writes`,
      withShortLog,
      async () => {
        truncateSync(...placeOf(give(m1, newer, folder), "key-10"));
        await callTheRoll();
        assert.equal((await m1.round()).kind, "propose");
        assert.deepEqual(await keysOfNextGeneration(), keys);
      },
    );

    it(`no log at all in ${folder}: the same`, withoutLog, async () => {
      rmSync(logOf(give(m1, newer, folder)), { recursive: true });
      await callTheRoll();
      assert.equal((await m1.round()).kind, "propose");
      assert.deepEqual(await keysOfNextGeneration(), keys);
    });
  }

  it("a longer log that lost the entries which replaced its end: it is not replayed", async () => {
    const data = give(m1, newer);
    const whole = await readWal(data);
    rmSync(logOf(data), { recursive: true });
    cpSync(replacedLog, logOf(data), { recursive: true });
    const log = await readWal(data);
    assert.ok(log.index > whole.index && log.term < whole.term, `${log.term}/${log.index}`);
    assert.equal(
      await m1.agent.findWalDamage(new m1.agent.CachedWalFacts()),
      `the write-ahead log ends in term ${log.term}, but the database has entries of term ${whole.term}`,
    );
    await callTheRoll();
    assert.equal((await m1.round()).kind, "propose");
    assert.deepEqual(await keysOfNextGeneration(), keys);
  });

  for (const [where, offsetIn, options] of [
    ["in the middle", (data: string) => placeOf(data, "key-10")[1], {}],
    ["before its first entry", () => 30, beforeRelease],
  ] as const) {
    it(
      `a log with a wrong byte ${where}: the older copy does not win, and an operator gets all writes`,
      options,
      async () => {
        const data = give(m1, newer);
        const whole = await readWal(data);
        const [file] = placeOf(data, "");
        const bytes = readFileSync(file);
        const offset = offsetIn(data);
        bytes.writeUInt8(bytes.readUInt8(offset) ^ 1, offset);
        writeFileSync(file, bytes);
        await callTheRoll();
        const action = await m1.round();
        assert.equal(action.kind, "propose");
        assert.deepEqual(action.source, {
          kind: "own",
          rank: { generation: 1, term: Number(whole.term), index: Number(whole.index) },
        });
        assert.partialDeepStrictEqual(await m1.round(), { name: "survivor" });
        await m1.chooseDamaged(action);
        assert.deepEqual(await keysOfNextGeneration(), keys);
      },
    );
  }
});
