/**
 * Tests that m1 and m3 keep backing up, keep their data and recover when an attacker writes
 * whatever m2's role allows.
 */

import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";

import type { ClusterRecord } from "../../../scripts/agent/cluster/record.ts";
import { withRecordCorrected } from "../../../scripts/agent/cluster/recordChanges.ts";
import { attachArchivedLog } from "../../../scripts/agent/archive/list.ts";
import {
  listBackupFacts,
  listBackups,
  tagBackupsForExpiry,
  findNewestBackup,
} from "../../../scripts/agent/backup/store.ts";
import { buildArchiveKey } from "../../../scripts/agent/cluster/archiveKey.ts";
import { buildLeaderReportKey } from "../../../scripts/agent/cluster/leaderReports.ts";
import {
  BadObjectError,
  type ObjectStore,
} from "../../../scripts/agent/adapters/aws/objectStore.ts";
import { readClusterRecord } from "../../../scripts/agent/adapters/aws/recordStore.ts";
import type { AwsClients } from "../../../scripts/agent/adapters/aws/clients.ts";
import { Bucket } from "../../../scripts/agent/adapters/aws/s3.ts";
import { findBackupDueReason } from "../../../scripts/agent/decisions/backup/backupSchedule.ts";
import { isDrillDue } from "../../../scripts/agent/decisions/backup/drill.ts";
import { nextAction } from "../../../scripts/agent/decisions/member/nextAction.ts";
import { findRecordContradiction } from "../../../scripts/agent/decisions/member/recordCheck.ts";
import { judgeRollCall } from "../../../scripts/agent/decisions/recovery/quorumLoss.ts";
import { rankRestoreCandidates } from "../../../scripts/agent/decisions/recovery/restoreSources.ts";
import { confirmedGeneration } from "../../../scripts/agent/decisions/upkeep/upkeepPlan.ts";
import {
  buildPeerUrl,
  findMajorityMemberList,
  type MemberList,
} from "../../../scripts/agent/cluster/memberList.ts";
import { buildMetricData, computeMetricValues } from "../../../scripts/agent/upkeep/metrics.ts";
import type { UpkeepObservation } from "../../../scripts/agent/upkeep/observe.ts";
import { backup, minute, noon } from "./backups.ts";
import { config } from "./config.ts";
import { knownFacts } from "./metricFacts.ts";
import {
  attestation,
  facts,
  holding,
  live,
  marker,
  present,
  record,
  roll,
  unreachable,
  word,
} from "./facts.ts";
import { listedBucket } from "./listedBucket.ts";

/** A copy of a real backup, under a name that claims to be newer than everything. */
const claimed = backup({ member: "m2", rank: { generation: 999_999, term: 2, index: 42 } });

describe("with an object that only m2 can decrypt", () => {
  it("m2 does not delay a recovery: the copy counts as unreadable", async () => {
    const error = Object.assign(new Error("stored using a form of Server Side Encryption"), {
      name: "InvalidRequest",
    });
    const s3 = () => Promise.resolve({ send: () => Promise.reject(error) });
    const bucket = new Bucket({ s3 } as unknown as AwsClients, "bucket");
    const read = bucket.download(claimed.key, claimed.sha256, join(tmpdir(), randomUUID()));
    await expect(read).rejects.toThrow(BadObjectError);
  });
});

describe("with the cluster record, again and again", () => {
  it.each<[string, ClusterRecord | undefined]>([
    ["what is no record", undefined],
    ["a record of the next generation", record({ generation: 2 })],
    ["a roll call", record({ phase: "rollCall" })],
  ])("m2 does not stop the backups of a member with a quorum: %s", (_, wrong) => {
    const view = { marker: marker(), record: wrong, own: { healthy: true } };
    expect(confirmedGeneration(view as UpkeepObservation)).toBe(1);
    const cutOff = { ...view, record: record(), own: { healthy: false } };
    expect(confirmedGeneration(cutOff as UpkeepObservation)).toBeUndefined();
  });
});

describe("with keys under backups/m2/", () => {
  const bucket = {
    keys: (prefix: string) =>
      Promise.resolve(
        [backup(), claimed].map(({ key }) => key).filter((key) => key.startsWith(prefix)),
      ),
  } as unknown as Bucket;
  const now = noon + 60 * minute;

  it("m2 does not stop m1's scheduled backups", async () => {
    const fresh = backup({ member: "m2", takenAt: now });
    const keys = () => Promise.resolve([fresh.key]);
    const newest = await findNewestBackup({ keys } as unknown as Bucket, ["m2"], {}, 1);
    expect(newest).toEqual(fresh);
    const status = { id: "a", leader: "a", isLearner: false };
    const situation = { status, generation: 1, corrupt: false, newest, everyMinutes: 15, now };
    const own = { at: noon, generation: 1 };
    expect(findBackupDueReason({ ...situation, own, since: 0 })).toBe("scheduled");
  });

  it("m2 does not keep m1 from seeing that its own backups are old", () => {
    const own = { status: { id: "a", leader: "a", errors: [] } };
    const newest = backup({ member: "m2", takenAt: now });
    const view = {
      machine: {},
      config: config(),
      own,
      newest,
      members: [],
      now,
    };
    const earlier = { since: 0, counters: undefined, newestAt: undefined, ownAt: noon };
    const { backupAgeSeconds } = computeMetricValues(
      view as unknown as UpkeepObservation,
      earlier,
      undefined,
    );
    expect(backupAgeSeconds).toBe(3600);
    // Nor does a backup that m1 took while its own clock was a day ahead.
    const setBack = { ...earlier, since: noon, ownAt: now + 86_400_000 };
    expect(
      computeMetricValues(view as unknown as UpkeepObservation, setBack, undefined)
        .backupAgeSeconds,
    ).toBe(3600);
  });

  it("m2 is named by an alarm, whatever it reports about itself", async () => {
    const distrusted = new Set<string>();
    await findNewestBackup(
      bucket,
      ["m1", "m2", "m3"],
      { m2: backup({ member: "m2" }).key },
      1,
      distrusted,
    );
    expect([...distrusted]).toEqual(["m2"]);
    const output = buildMetricData({ ...knownFacts, distrusted: { m2: true, m3: false } });
    const about = output.filter(({ MetricName }) => MetricName === "distrusted");
    expect(about.map(({ Value, Dimensions }) => [Dimensions?.at(1)?.Value, Value])).toEqual([
      ["m2", 1],
      ["m3", 0],
    ]);
  });

  it("m2 does not stop the drills", async () => {
    const newest = await findNewestBackup(bucket, ["m1", "m2", "m3"], {}, 1);
    expect(newest).toEqual(backup());
    const situation = { isOurs: true, generation: 1, newest, last: undefined, everyHours: 24, now };
    expect(isDrillDue(situation)).toBe(true);
  });

  it("m2 does not make m1 give up its own", async () => {
    const many = Array.from({ length: 96 }, (_, at) =>
      backup({ member: "m2", rank: { generation: 1, term: 3, index: at + 1 } }),
    );
    const all = [backup(), ...many].map(({ key }) => key);
    const keys = (prefix: string) => Promise.resolve(all.filter((key) => key.startsWith(prefix)));
    const tag = () => Promise.reject(new Error("something is to expire"));
    const proven = { generation: 1, term: 3, index: 96 };
    const now = { newest: backup().key, proven, keepLast: 1 };
    await tagBackupsForExpiry({ keys, tag }, "m1", now, undefined);
  });

  it("m2 does not keep the others' backups from being found, however many it has", async () => {
    const keys = (prefix: string) =>
      prefix === "backups/m2/"
        ? Promise.reject(new BadObjectError("the bucket lists more than 200000 keys"))
        : bucket.keys(prefix);
    expect(await listBackups({ keys } as unknown as Bucket, 1)).toEqual([backup()]);
  });

  it("m2 does not decide what happens when all volumes are lost, nor does an old record: an operator is asked", () => {
    const called = record({ phase: "rollCall", epoch: 2 });
    const blank = (["m1", "m2", "m3"] as const).map((name) => attestation(name));
    const backups = [claimed, backup()];
    const lost = judgeRollCall(called, { ...roll, attestations: blank, backups });
    expect(lost).toMatchObject({ kind: "nothing" });
    expect(lost.kind === "nothing" && lost.needs).toContain(claimed.key);
    // A survivor of the record's generation goes before all that.
    const attestations = [attestation("m1", holding("m1")), ...blank.slice(1)];
    expect(judgeRollCall(called, { ...roll, attestations, backups })).toMatchObject({
      kind: "source",
      copy: { name: "m1" },
    });
  });
});

it("by reporting the newest backup as unreadable, m2 does not make it unusable for all", () => {
  const called = record({ phase: "rollCall", epoch: 2 });
  const [newest, older] = [43, 42].map((index) =>
    backup({ rank: { generation: 1, term: 2, index }, sha256: String(index).repeat(32) }),
  ) as [ReturnType<typeof backup>, ReturnType<typeof backup>];
  const attestations = [
    attestation("m1"),
    attestation("m2", undefined, { unreadable: newest.sha256 }),
    attestation("m3"),
  ];
  expect(judgeRollCall(called, { ...roll, attestations, backups: [older, newest] })).toMatchObject({
    copy: { name: newest.key },
  });
});

describe("with a record of the next generation, and a source of its own", () => {
  const source: ClusterRecord["source"] = {
    kind: "snapshot",
    key: `control/sources/${"a".repeat(64)}`,
    sha256: "a".repeat(64),
    rank: { generation: 1, term: 9, index: 9 },
    bump: 1,
  };
  const put = present({ generation: 2, epoch: 3, joined: [], formed: false, source });

  it("m2 does not make a member give up its data that has a quorum: the record is put right", () => {
    const running = { ...live, running: true, quorum: true, ownCluster: "alive" } as const;
    const lastGood = record();
    const action = nextAction(facts({ record: put, live: running, lastGood }));
    if (action.kind !== "correctRecord") throw new Error(action.kind);
    const { epoch, ...after } = withRecordCorrected(action.lastGood, action.record);
    expect({ ...after, epoch }).toEqual(record({ epoch: 4 }));
  });

  it("nor one that has no leader at the moment, and no place in that record", () => {
    const roster = record().roster.filter(({ name }) => name === "m2");
    const disk = { kind: "data", marker: marker() } as const;
    const without = present({ generation: 2, epoch: 3, joined: [], source, roster });
    const running = { ...live, running: true };
    const decide = (ownCluster: Partial<typeof live>) =>
      word(nextAction(facts({ record: without, disk, live: { ...running, ...ownCluster } })));
    expect(decide({})).toBe("wait:quorum");
    expect(decide({ ownCluster: "left" })).toBe("setAside");
  });

  it("nor one that starts again, on the machine that it was on", () => {
    const disk = { kind: "data", marker: marker() } as const;
    expect(word(nextAction(facts({ record: put, disk })))).toBe("start");
  });

  it("m2 does not stop backups with something that is no record: the last correct one is put back", async () => {
    const text = JSON.stringify({ ...record(), roster: [] });
    const object = { text, etag: '"9"' };
    const store = { get: () => Promise.resolve(object) } as unknown as ObjectStore;
    const view = await readClusterRecord(store);
    expect(view).toMatchObject({ kind: "unreachable", etag: '"9"' });
    const running = { ...live, running: true, quorum: true, ownCluster: "alive" } as const;
    const lastGood = record();
    expect(nextAction(facts({ record: view, live: running, lastGood }))).toMatchObject({
      kind: "correctRecord",
      lastGood,
    });
    // While S3 does not answer, nothing is changed.
    expect(word(nextAction(facts({ record: unreachable, live: running })))).toBe("idle");
  });

  it.each<[string, Partial<ClusterRecord>]>([
    ["leaves m3 out while it is down", { roster: record().roster.slice(0, 2) }],
    ["says that m3 never started, so that it begins anew under its old id", { joined: ["m1"] }],
    ["says that nothing was ever acknowledged", { formed: false }],
  ])("m2 does not get away with a record that %s", (_, changes) => {
    const listed = record().roster.map(({ address }) => buildPeerUrl(address));
    const wrong = record(changes);
    expect(findRecordContradiction(marker(), wrong, record(), listed)).toBeDefined();
    // A member that etcd does not list any more has left.
    const left = { roster: record().roster.slice(0, 2), joined: ["m1", "m2"] };
    expect(
      findRecordContradiction(marker(), record(left), record(), listed.slice(0, 2)),
    ).toBeUndefined();
  });

  it("m2 does not keep later generations from beginning with a number after which there is none", () => {
    const wrong = record({ generation: 9, epoch: Number.MAX_SAFE_INTEGER });
    expect(withRecordCorrected(record({ epoch: 5 }), wrong)).toEqual(record({ epoch: 6 }));
  });
});

describe("with a member list of its own", () => {
  const list = (...ids: readonly string[]): MemberList => ({
    clusterId: "c1",
    members: ids.map((id) => ({ id, name: "", peerUrls: [], isLearner: false })),
  });
  const [all, without] = [list("a1", "a2", "a3"), list("a2", "a3")];

  it("m2 does not make m1 give up its data", () => {
    expect(findMajorityMemberList([without], 2)).toBeUndefined();
    expect(findMajorityMemberList([without, all], 2)).toBeUndefined();
    expect(findMajorityMemberList([without, all, all, all], 4)).toBe(all);
  });

  it("a majority of the others is believed, in whatever order they list the members", () => {
    expect(findMajorityMemberList([without, list("a3", "a2")], 2)).toBe(without);
    expect(findMajorityMemberList([without], 1)).toBe(without);
    expect(findMajorityMemberList([], 0)).toBeUndefined();
  });
});

describe("in a roll call", () => {
  const called = record({ phase: "rollCall", epoch: 2 });
  const sha = (at: number): string => at.toString(16).padStart(64, "0");

  it("m2's data of a generation that never was does not beat a survivor's", () => {
    const attestations = [
      attestation("m1", holding("m1")),
      attestation("m2", holding("m2", { generation: 7, damage: "none of its voters is known" })),
      attestation("m3"),
    ];
    expect(
      rankRestoreCandidates(called, { ...roll, attestations }).map(({ name }) => name),
    ).toEqual(["m1"]);
  });

  it("wrong backups do not make an older copy the better one: writes would be lost, and it may have been m1's bad memory", () => {
    const backups = [6, 5, 4, 3, 2, 1].map((index) =>
      backup({ rank: { generation: 1, term: 9, index }, sha256: sha(index) }),
    );
    const older = backup({ member: "m2" });
    const unreadable = backups.slice(0, 5).map(({ sha256 }) => sha256);
    const [first] = rankRestoreCandidates(called, {
      ...roll,
      backups: [...backups, older],
      unreadable,
    });
    expect(first?.name).toBe(backups[5]?.key);
  });
});

describe("with a log under journal/m2/", () => {
  const called = record({ phase: "rollCall", epoch: 2 });
  const piece = (member: string, term: number, first: number, last: number): string =>
    buildArchiveKey({
      member,
      first,
      rank: { generation: 1, term, index: last },
      committedAt: noon,
      sha256: `${member.slice(1)}${term}`.padEnd(64, "0"),
    });
  const word = (member: string, term: number, leader: string): string =>
    buildLeaderReportKey({ member, generation: 1, term, leader });
  /** m1 led in term 5, after a backup of its own. */
  const honest = [
    backup({ rank: { generation: 1, term: 5, index: 50 } }).key,
    piece("m1", 5, 51, 120),
    ...["m1", "m3"].map((member) => word(member, 5, "m1")),
  ];
  /** The best copy, when m3's disk ends at entry 100 and the others are blank. */
  const best = async (keys: readonly string[]) => {
    const bucket = listedBucket(keys);
    const backups = await attachArchivedLog(
      bucket,
      await listBackupFacts(bucket, 1),
      new Set(),
      called,
    );
    const disk = holding("m3", { term: 5, index: 100 });
    const attestations = [attestation("m1"), attestation("m2"), attestation("m3", disk)];
    const [first] = rankRestoreCandidates(called, { ...roll, attestations, backups });
    return first;
  };

  it("m2's log is ignored for terms in which it never led, whatever it claims", async () => {
    expect((await best(honest))?.name).toBe(honest[1]);
    const forged = [piece("m2", 5, 51, 9000), piece("m2", 9, 51, 9000)];
    const words = [word("m2", 5, "m2"), word("m2", 9, "m2"), word("m2", 5, "m3")];
    expect((await best([...honest, ...forged, ...words]))?.name).toBe(honest[1]);
  });

  it("m2 cannot add entries of its time as an earlier leader", async () => {
    const words = ["m1", "m2", "m3"].map((member) => word(member, 4, "m2"));
    const forged = [piece("m2", 4, 51, 9000), piece("m2", 5, 51, 9000)];
    expect((await best([...honest, ...words, ...forged]))?.name).toBe(honest[1]);
  });

  it.each([
    ["a log", piece("m2", 4, 51, 9000)],
    ["a backup", backup({ member: "m2", rank: { generation: 1, term: 4, index: 9000 } }).key],
  ])(
    "m2 does not hide what a later leader wrote behind %s that reaches further",
    async (_, forged) => {
      const { key } = backup({ member: "m2", rank: { generation: 1, term: 4, index: 50 } });
      const log = [piece("m2", 4, 51, 60), piece("m1", 5, 61, 120)];
      const words = ["m1", "m2", "m3"].map((member) => word(member, 4, "m2"));
      const found = await best([key, ...log, ...honest.slice(2), ...words, forged]);
      expect(found?.name).toBe(log[1]);
      expect(found?.source).toMatchObject({ kind: "backup", backup: { key } });
    },
  );

  it("m2's backup does not get in before the leader's log", async () => {
    const forged = backup({ member: "m2", rank: { generation: 1, term: 5, index: 110 } });
    const source = (await best([...honest, forged.key]))?.source;
    expect(source).toMatchObject({ kind: "backup", backup: { key: honest[0] } });
  });
});
