/**
 * Tests a whole roll call with the agent's real code, a real etcd's data and a local bucket. Two of
 * three volumes are blank; what the third one's log holds must be in the next generation.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { execa } from "execa";
import { readDatabase } from "../../../scripts/agent/adapters/datadir/database.ts";
import { readWal } from "../../../scripts/agent/adapters/datadir/wal/log.ts";
import type { ClusterRecord } from "../../../scripts/agent/cluster/record.ts";
import { readPossibleDataLoss } from "../../../scripts/cli/status/dataLoss.ts";
import {
  AgentMachine,
  buildRollCallRecord,
  clusterUid,
  installStubs,
} from "../../support/agent/agentMachine.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const base = mkdtempSync(join(tmpdir(), "etcd-recovery-"));
const bump = 1_000_000_000;
let takeStubsAway: () => void;
let etcdFolder: string;
/** Data directory of a member that was killed with its cluster. */
let survivor: string;

describe("from a roll call to the next generation", { timeout: scaleDeadline(600_000) }, () => {
  let s3: FakeS3;
  let machines: AgentMachine[];

  const machine = (name: string): AgentMachine => {
    const found = machines.find((each) => each.name === name);
    assert.ok(found);
    return found;
  };
  const put = (record: ClusterRecord): void => {
    s3.objects.set("control/cluster.json", Buffer.from(JSON.stringify(record)));
  };
  const record = (): ClusterRecord => s3.json("control/cluster.json") as ClusterRecord;

  /** Gives a machine the survivor's data, as its agent would have marked it. */
  const give = (to: AgentMachine): void => {
    cpSync(survivor, to.at("var/lib/etcd/data"), { recursive: true });
    const marker = {
      clusterUid,
      member: to.name,
      volumeId: to.volumeId,
      generation: 1,
      instanceId: "i-00000009",
    };
    writeFileSync(to.at("var/lib/etcd/data/etcd-cluster.json"), JSON.stringify(marker));
  };

  /** Rounds of one machine until it decides something else than these. */
  const rounds = async (name: string, kinds: readonly string[]): Promise<void> => {
    for (const kind of kinds) {
      const action = await machine(name).round();
      assert.equal(action.kind, kind, JSON.stringify(action));
    }
  };

  before(async () => {
    etcdFolder = await ensureDefaultEtcd();
    const etcds = new EtcdProcesses(join(base, "cluster"), etcdFolder);
    try {
      const members = await etcds.form(["a", "b", "c"]);
      const [first, , last] = members;
      assert.ok(first && last);
      for (let count = 0; count < 50; count += 1)
        await etcds.put(first, `key-${count % 7}`, `${count}`);
      await etcds.put(first, "last", "acknowledged");
      await etcds.etcdctl(last, "get", "last");
      survivor = last.data;
    } finally {
      await etcds.end();
    }
    takeStubsAway = installStubs(base);
  });

  after(() => {
    takeStubsAway();
    rmSync(base, { recursive: true, force: true });
  });

  beforeEach(async () => {
    s3 = new FakeS3();
    await s3.start();
    machines = ["m1", "m2", "m3"].map(
      (name) => new AgentMachine(base, name, s3.client, etcdFolder),
    );
  });

  afterEach(async () => s3.stop());

  /** What `status` says about possible data loss. */
  const readNotices = async () =>
    (await readPossibleDataLoss(s3.client, "test-bucket", record())).map(
      ({ cause, member, generation, what, copy, missing }) =>
        [cause, member, generation, what, copy, missing].join(" | "),
    );

  const attestAroundSurvivor = async (): Promise<void> => {
    give(machine("m3"));
    put(buildRollCallRecord());
    await rounds("m3", ["hold", "attest"]);
    await rounds("m1", ["attest"]);
    await rounds("m2", ["attest"]);
  };

  it(
    "a notice that the bucket refuses does not hold up the recovery, and is stored after it",
    beforeRelease,
    async () => {
      await attestAroundSurvivor();
      s3.refuse = (key) => key.includes("/.losses/") && record().generation === 1;
      await rounds("m3", ["propose"]);
      assert.equal(record().generation, 2);
      assert.equal((await readNotices()).length, 1);
    },
  );

  it("an operator's restore leaves no notice", beforeRelease, async () => {
    await attestAroundSurvivor();
    const m3 = machine("m3");
    await m3.round({ action: { kind: "idle" } });
    const source = { kind: "own", rank: { generation: 1, term: 1, index: 1 } } as const;
    await m3.chooseDamaged({ kind: "propose", record: record(), source });
    assert.equal(record().generation, 2);
    assert.deepEqual(await readNotices(), []);
  });

  it("holds, attests what the log says, hands it over, and restores it everywhere", async () => {
    give(machine("m3"));
    put(buildRollCallRecord());
    await rounds("m3", ["hold", "attest", "wait"]);
    await rounds("m1", ["attest", "wait"]);
    assert.equal(
      readFileSync(machine("m3").at("var/lib/etcd/data/etcd-cluster.held"), "utf8"),
      "2\n",
    );
    const log = await readWal(survivor);
    assert.deepEqual(s3.json("control/attestations/2/m3.json"), {
      schema: 1,
      clusterUid,
      member: "m3",
      epoch: 2,
      instanceId: "i-00000003",
      volumeId: "vol-00000003",
      setAside: [],
      data: {
        commit: Number(log.commit),
        generation: 1,
        term: Number(log.term),
        index: Number(log.index),
        id: log.memberId,
        votersAtCommit: log.votersAtCommit,
        votersAtLast: log.votersAtLast,
      },
    });
    assert.equal(log.votersAtLast.length, 3);
    await rounds("m2", ["attest", "wait"]);
    const untouched = readdirSync(machine("m3").at("var/lib/etcd/data/member/wal"));
    await rounds("m3", ["propose"]);
    const next = record();
    assert.equal(next.generation, 2);
    assert.equal(next.phase, "open");
    assert.equal(next.epoch, 3);
    assert.deepEqual(next.joined, []);
    assert.deepEqual(await readNotices(), [
      "recovery | m3 | 2 | the cluster recovered from the copy on m3, as generation 2 | m3 | writes after revision 52",
    ]);
    // The notice is there before the record changes, whenever the machine dies.
    assert.match(s3.puts.slice(-2).join(" "), /^events\/m3\/\.losses\/\S+ control\/cluster\.json$/);
    const source = next.source as { key: string; sha256: string; bump: number; rank: object };
    assert.deepEqual(source.rank, {
      generation: 1,
      term: Number(log.term),
      index: Number(log.index),
    });
    assert.equal(s3.objectMetadata.get(source.key)?.["copy-of"], "m3");
    const bytes = s3.objects.get(source.key);
    assert.ok(bytes);
    assert.equal(createHash("sha256").update(bytes).digest("hex"), source.sha256);
    assert.deepEqual(readdirSync(machine("m3").at("var/lib/etcd/data/member/wal")), untouched);
    assert.equal(existsSync(machine("m3").at("var/lib/etcd/scratch")), false);

    await rounds("m3", ["setAside", "restore"]);
    await rounds("m1", ["restore"]);
    assert.deepEqual(record().joined, ["m1", "m3"]);
    assert.equal(record().formed, true);
    const aside = readdirSync(machine("m3").at("var/lib/etcd")).find((name) =>
      name.startsWith("set-aside-1-"),
    );
    assert.ok(aside !== undefined);
    const ids = [];
    for (const name of ["m1", "m3"]) {
      const data = machine(name).at("var/lib/etcd/data");
      const restored = await readDatabase(join(data, "member", "snap", "db"));
      assert.equal(restored.revision, 52n + BigInt(source.bump));
      const { votersAtLast, memberId } = await readWal(data);
      assert.equal(votersAtLast.length, 3);
      ids.push(memberId);
      const marker = JSON.parse(readFileSync(join(data, "etcd-cluster.json"), "utf8")) as object;
      assert.deepEqual(marker, {
        clusterUid,
        member: name,
        volumeId: machine(name).volumeId,
        generation: 2,
        instanceId: `i-0000000${name.slice(1)}`,
      });
      assert.match(
        readFileSync(machine(name).at("etc/etcd/etcd.env"), "utf8"),
        /^ETCD_INITIAL_CLUSTER_STATE=existing$/m,
      );
    }
    assert.notEqual(ids[0], ids[1]);
    const held = await execa(join(etcdFolder, "etcdutl"), [
      "snapshot",
      "status",
      "--write-out=json",
      join(machine("m1").at("var/lib/etcd/data"), "member", "snap", "db"),
    ]);
    assert.equal((JSON.parse(held.stdout) as { totalKey: number }).totalKey > 8, true, held.stdout);
  });

  it("an interrupted restore continues where that is safe, and otherwise begins again", async () => {
    give(machine("m3"));
    put(buildRollCallRecord());
    await rounds("m3", ["hold", "attest"]);
    await rounds("m1", ["attest"]);
    await rounds("m2", ["attest"]);
    await rounds("m3", ["propose"]);
    // What an attempt that was killed left is no data, and is not taken for any.
    const partial = machine("m2").at("var/lib/etcd/data.restoring");
    cpSync(survivor, partial, { recursive: true });
    assert.equal((await machine("m2").agent.classifyVolumeContent()).kind, "blank");
    // The name cannot be put into `joined`, and this ends before the data is in its place.
    let named = 0;
    s3.refuse = (key) => key === "control/cluster.json" && (named += 1) > 1;
    await assert.rejects(machine("m2").round(), /SlowDown|cannot be read/);
    assert.equal(existsSync(machine("m2").at("var/lib/etcd/data")), false);
    assert.equal(existsSync(join(partial, "etcd-cluster.intent")), true);
    assert.deepEqual(record().joined, []);
    // Its put went through all the same, and the answer was lost: the intent says that etcd never
    // ran here.
    put({ ...record(), joined: ["m2"] });
    // From here on the source is not needed any more.
    s3.refuse = (key) => key.startsWith("control/sources/");
    await rounds("m2", ["restore"]);
    assert.equal(existsSync(partial), false);
    assert.deepEqual(record().joined, ["m2"]);
    assert.equal((await machine("m2").agent.classifyVolumeContent()).kind, "data");
    await rounds("m2", ["start"]);
  });

  it("a source with another hash than the record's is never restored, and is reported as unreadable", async () => {
    const sha256 = "a".repeat(64);
    const source = {
      kind: "snapshot",
      key: `control/sources/${sha256}`,
      sha256,
      bump,
      rank: { generation: 1, term: 2, index: 3 },
    } as const;
    put(
      buildRollCallRecord({
        phase: "open",
        generation: 2,
        epoch: 3,
        joined: [],
        formed: false,
        source,
      }),
    );
    // A sound database, but another one.
    const other = join(survivor, "member", "snap", "db");
    s3.objects.set(`control/sources/${sha256}`, readFileSync(other));
    await rounds("m1", ["restore", "report"]);
    assert.deepEqual([...machine("m1").processState.unreadable], [sha256]);
    assert.deepEqual(s3.json("control/reports/m1.json"), {
      schema: 1,
      clusterUid,
      member: "m1",
      epoch: 3,
      holds: "blank",
      unreadable: sha256,
      instanceId: "i-00000001",
      volumeId: "vol-00000001",
    });
    assert.deepEqual(record().joined, []);
    assert.equal((await machine("m1").agent.classifyVolumeContent()).kind, "blank");
  });

  it("a source that cannot be fetched at the moment is not reported as unreadable", async () => {
    const sha256 = "a".repeat(64);
    const source = {
      kind: "snapshot",
      key: `control/sources/${sha256}`,
      sha256,
      bump,
      rank: { generation: 1, term: 2, index: 3 },
    } as const;
    put(
      buildRollCallRecord({
        phase: "open",
        generation: 2,
        epoch: 3,
        joined: [],
        formed: false,
        source,
      }),
    );
    s3.refuse = (key) => key.startsWith("control/sources/");
    await assert.rejects(machine("m1").round(), /SlowDown/);
    assert.deepEqual([...machine("m1").processState.unreadable], []);
  });

  it("a source's key cannot be foreseen from its hash", async () => {
    give(machine("m3"));
    put(buildRollCallRecord());
    await rounds("m3", ["hold", "attest"]);
    await rounds("m1", ["attest"]);
    await rounds("m2", ["attest"]);
    await rounds("m3", ["propose"]);
    const { generation, source } = record() as ClusterRecord & {
      source: { key: string; sha256: string };
    };
    assert.equal(generation, 2);
    assert.notEqual(source.key, `control/sources/${source.sha256}`);
    const bytes = s3.objects.get(source.key) ?? Buffer.alloc(0);
    assert.equal(createHash("sha256").update(bytes).digest("hex"), source.sha256);
    await rounds("m1", ["restore"]);
  });

  it(
    "a source is not prepared and uploaded again because S3 is busy when it is read back",
    beforeRelease,
    async () => {
      give(machine("m3"));
      put(buildRollCallRecord());
      await rounds("m3", ["hold", "attest"]);
      await rounds("m1", ["attest"]);
      await rounds("m2", ["attest"]);
      let refusals = 5;
      s3.refuse = (key) =>
        key.startsWith("control/sources/") && s3.objects.has(key) && refusals-- > 0;
      await rounds("m3", ["propose"]);
      assert.ok(refusals < 0);
      const sources = s3.puts.filter((key) => key.startsWith("control/sources/"));
      assert.deepEqual(sources, [(record().source as { key: string }).key]);
    },
  );

  it("a record that one member changed without a quorum is corrected, and the data stays", async () => {
    const m3 = machine("m3");
    give(m3);
    const lastGood = buildRollCallRecord({ phase: "open" });
    const wrong = buildRollCallRecord({
      phase: "open",
      generation: 2,
      epoch: 5,
      joined: [],
      formed: false,
    });
    put(wrong);
    const live = { running: true, quorum: true, ownCluster: "alive" } as const;
    const { kind } = await m3.round({ live, lastGood });
    assert.equal(kind, "correctRecord");
    assert.deepEqual({ ...record(), nonce: "" }, { ...lastGood, epoch: 6, nonce: "" });
    assert.equal((await m3.agent.classifyVolumeContent()).kind, "data");
  });

  it("a member whose put loses against another change of the record begins no generation", async () => {
    give(machine("m3"));
    put(buildRollCallRecord());
    await rounds("m3", ["hold", "attest"]);
    await rounds("m1", ["attest"]);
    await rounds("m2", ["attest"]);
    const other = buildRollCallRecord({
      phase: "open",
      epoch: 3,
      nonce: "22222222-2222-4333-8444-555555555555",
    });
    s3.refuse = (key) => {
      // While the source is uploaded, another member closes the roll call.
      if (key.startsWith("control/sources/")) put(other);
      return false;
    };
    await rounds("m3", ["propose"]);
    assert.deepEqual(record(), other);
    assert.deepEqual(await readNotices(), []);
  });

  it("a damaged survivor attests that it is damaged, and is waited for", async () => {
    const m3 = machine("m3");
    give(m3);
    put(buildRollCallRecord());
    writeFileSync(m3.at("var/lib/etcd/data/etcd-cluster.commit"), "999999\n");
    writeFileSync(m3.at("var/lib/etcd/data/etcd-cluster.damage"), "it ends too early\n");
    await rounds("m3", ["hold", "attest"]);
    const attested = s3.json("control/attestations/2/m3.json") as { data: { damage: string } };
    assert.equal(attested.data.damage, "it ends too early");
    await rounds("m1", ["attest"]);
    await rounds("m2", ["attest"]);
    await rounds("m1", ["wait"]);
    assert.equal((await m3.agent.classifyVolumeContent()).kind, "data");
  });
});
