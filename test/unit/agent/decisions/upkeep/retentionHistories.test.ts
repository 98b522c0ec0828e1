/**
 * Plays seeded histories of restores, resizes and failing backups against the real retention code
 * and lifecycle rules. Each day, the real recovery must find every write in both buckets.
 */

import { createHash } from "node:crypto";
import * as fc from "fast-check";

import { allMemberNames, bucketKeys } from "../../../../../components/contract/names/storage.ts";
import type { Bucket } from "../../../../../scripts/agent/adapters/aws/s3.ts";
import { attachArchivedLog } from "../../../../../scripts/agent/archive/list.ts";
import { listBackupFacts } from "../../../../../scripts/agent/backup/store.ts";
import { buildArchiveKey } from "../../../../../scripts/agent/cluster/archiveKey.ts";
import type { BackupInfo } from "../../../../../scripts/agent/cluster/backupKey.ts";
import { buildLeaderReportKey } from "../../../../../scripts/agent/cluster/leaderReports.ts";
import type { ClusterRecord } from "../../../../../scripts/agent/cluster/record.ts";
import { nextGeneration } from "../../../../../scripts/agent/cluster/recordChanges.ts";
import { trackDrillTimes } from "../../../../../scripts/agent/decisions/backup/proof.ts";
import { rankRestoreCandidates } from "../../../../../scripts/agent/decisions/recovery/restoreSources.ts";
import type { UpkeepObservation } from "../../../../../scripts/agent/upkeep/observe.ts";
import * as retention from "../../../../../scripts/agent/upkeep/retention.ts";
import type { UpkeepState } from "../../../../../scripts/agent/upkeep/upkeepState.ts";
import { backup, noon } from "../../backups.ts";
import { record as buildRecord } from "../../facts.ts";
import { ClusterBuckets, dayMs, type BucketModel } from "./bucketModel.ts";

jest.mock("../../../../../scripts/agent/backup/unproven.ts", () => ({
  listUnprovenBackups: () => Promise.resolve([]),
}));

jest.mock("../../../../../scripts/agent/adapters/os/log.ts");

const hash = (text: string) => createHash("sha256").update(text).digest("hex");

class History {
  readonly buckets: ClusterBuckets;
  readonly #settings: { keepDays: number; keepLast: number; journalSeconds: number };
  readonly #states = new Map<string, UpkeepState>();
  #record: ClusterRecord = buildRecord({ generation: 1, source: { kind: "new" } });
  #now = noon;
  #position = { generation: 1, term: 1, index: 0 };
  #leader = "m1";
  #newest: BackupInfo | undefined;
  backupsWork = true;
  hasCopy = true;
  lookUpsWork = true;
  readonly #copied = new Set<string>();

  constructor(keepDays: number, keepLast: number) {
    this.#settings = { keepDays, keepLast, journalSeconds: 1 };
    this.buckets = new ClusterBuckets(keepDays);
    this.elect(0);
  }

  get #members() {
    return this.#record.roster.map(({ name }) => name);
  }

  #connect({ current }: BucketModel) {
    const list = (prefix: string, { after = "" } = {}) => {
      const objects = [...current.values()]
        .filter(({ key }) => key.startsWith(prefix) && key > after)
        .sort((a, b) => (a.key < b.key ? -1 : 1));
      return Promise.resolve({ objects, isTruncated: false, hasMore: false });
    };
    return {
      list,
      keys: async (prefix: string) => (await list(prefix)).objects.map(({ key }) => key),
      isReplicated: (key: string) =>
        this.lookUpsWork
          ? Promise.resolve(this.#copied.has(key))
          : Promise.reject(new Error("S3 does not answer")),
      head: () => Promise.resolve({ metadata: {} }),
      tag: (key: string, tag: { key: string; value: string }) => {
        this.buckets.tag(key, tag);
      },
      create: (key: string) => {
        this.buckets.put(key, this.#now);
      },
    } as unknown as Bucket;
  }

  #readState(member: string) {
    const blank = { schema: 1, at: 0, problems: {}, newestSeen: {}, defragmentedAt: {} } as const;
    const state = this.#states.get(member) ?? blank;
    this.#states.set(member, state);
    return state as UpkeepState;
  }

  elect(choice: number) {
    this.#leader = this.#members[choice % this.#members.length] ?? "m1";
    this.#position = { ...this.#position, term: this.#position.term + 1 };
    this.#reportLeader();
    this.#write();
  }

  #reportLeader() {
    for (const member of this.#members) {
      const key = buildLeaderReportKey({ ...this.#position, member, leader: this.#leader });
      this.buckets.put(key, this.#now);
    }
  }

  #write() {
    const rank = { ...this.#position, index: this.#position.index + 1 };
    this.#position = rank;
    const object = { member: this.#leader, rank, first: rank.index, committedAt: this.#now };
    const sha256 = hash(JSON.stringify(rank));
    for (const isRecent of [true, false]) {
      this.buckets.put(buildArchiveKey({ ...object, sha256, isRecent }), this.#now);
    }
  }

  #backUp(member: string) {
    if (!this.backupsWork) return false;
    const [rank, takenAt] = [this.#position, this.#now];
    this.#newest = backup({ member, rank, takenAt, sha256: hash(`${member} ${takenAt}`) });
    this.buckets.put(this.#newest.key, takenAt);
    if (this.buckets.replicatesObjects) this.#copied.add(this.#newest.key);
    Object.assign(this.#readState(member), { newestSeen: { [member]: this.#newest.key } });
    return true;
  }

  /** Uploads a source, as a restore does before it asks for confirmation. */
  prepareSource() {
    const sha256 = hash(JSON.stringify(this.#position));
    const source = { key: bucketKeys.source(sha256), sha256, rank: this.#position, bump: 1 };
    this.buckets.put(source.key, this.#now);
    return source;
  }

  restore() {
    this.#write();
    this.#record = { ...this.#record, ...nextGeneration(this.#record, [], this.prepareSource()) };
    const { generation, initial } = this.#record;
    this.#position = { generation, term: 1, index: initial.length };
    this.elect(generation);
  }

  resize(size: number) {
    // A resize does not go ahead without a backup.
    if (!this.#backUp("m1")) return;
    this.#write();
    const roster = allMemberNames
      .slice(0, size)
      .map((name) => ({ name, address: "10.0.0.1", volumeId: "vol-00000001" }));
    for (const name of allMemberNames.slice(size)) this.#states.delete(name);
    this.#record = { ...this.#record, roster };
    this.#reportLeader();
    this.elect(size - 1);
  }

  runPulumiUp() {
    this.buckets.runPulumiUp(this.#members, this.#now, () => this.#backUp("m1"));
  }

  reboot() {
    for (const [member, { drillTimes, newestSeen }] of [...this.#states]) {
      this.#states.delete(member);
      Object.assign(this.#readState(member), { drillTimes, newestSeen });
    }
  }

  async #runUpkeep(member: string, drills: boolean) {
    const [state, now, { generation }] = [this.#readState(member), this.#now, this.#record];
    if (drills && this.#newest !== undefined) {
      const { key } = this.#newest;
      const drill = { at: now, seconds: 0, generation, newest: key, proven: key, corrupt: [] };
      state.drilled = { ...drill, against: "live" };
    }
    state.drillTimes = trackDrillTimes(state.drillTimes, state.drilled, member, now);
    state.keepDays = this.#settings.keepDays;
    const view = {
      machine: { member, bucket: this.#connect(this.buckets.original) },
      config: { backup: { ...this.#settings, ...(this.hasCopy && { hasCopy: true }) } },
      marker: { generation },
      own: { name: member, healthy: true },
      now,
    } as unknown as UpkeepObservation;
    Object.assign(state, await retention.confirmCopiedProof(view, state));
    Object.assign(state, await retention.thinOutBackups(view, state));
    Object.assign(state, await retention.expireSources(view, state));
    Object.assign(state, await retention.expireArchivedLog(view, state));
  }

  async passDay(drills: boolean) {
    for (const member of this.#members) {
      this.#now += 1000;
      this.#write();
      this.#backUp(member);
      await this.#runUpkeep(member, drills);
    }
    this.#write();
    this.#now += dayMs;
    this.buckets.applyRules(this.#now);
  }

  async passDays(count: number) {
    for (let left = count; left > 0; left -= 1) await this.passDay(true);
  }

  /** Stops the replication of objects, and returns a check that the replica still has this state. */
  breakReplication() {
    this.buckets.replicatesObjects = false;
    const [record, position] = [this.#record, this.#position];
    return () => this.expectRecovery([this.buckets.replica], record, position);
  }

  /** As after the loss of all volumes. */
  async expectRecovery(
    models = this.buckets.all,
    record = this.#record,
    position = this.#position,
  ) {
    for (const model of models) {
      const bucket = this.#connect(model);
      const known = await listBackupFacts(bucket, record.generation);
      const backups = await attachArchivedLog(bucket, known, new Set(), record);
      const roll = { attestations: [], backups, unreadable: [] };
      const [best] = rankRestoreCandidates(record, roll);
      expect(best?.rank).toEqual(position);
      const base = best?.source.kind === "backup" ? best.source.backup.key : undefined;
      // The first generation begins with nothing.
      if (base !== "") expect([...model.current.keys()]).toContain(base);
    }
  }
}

const step = fc.record({
  event: fc.constantFrom("restore", "decline", "resize", "elect", "reboot", "nothing"),
  choice: fc.constantFrom(1, 3, 5),
  backupsWork: fc.boolean(),
  backupsWorkAfter: fc.boolean(),
  drills: fc.boolean(),
  runsPulumi: fc.boolean(),
  days: fc.integer({ min: 1, max: 9 }),
});

it("the cluster can always be recovered, and old copies do expire", async () => {
  const expiredKinds = new Set<string>();
  await fc.assert(
    fc.asyncProperty(
      fc.array(step, { minLength: 6, maxLength: 12 }),
      fc.constantFrom(1, 2, 5),
      fc.constantFrom(2, 7),
      async (steps, keepDays, keepLast) => {
        const history = new History(keepDays, keepLast);
        history.runPulumiUp();
        for (const { event, choice, drills, runsPulumi, days, ...backups } of steps) {
          history.backupsWork = backups.backupsWork;
          if (event === "restore") history.restore();
          if (event === "decline") history.prepareSource();
          if (event === "resize") history.resize(choice);
          if (event === "elect") history.elect(choice);
          if (event === "reboot") history.reboot();
          history.backupsWork = backups.backupsWorkAfter;
          if (event === "resize") history.runPulumiUp();
          for (let left = days; left > 0; left -= 1) {
            await history.passDay(drills);
            if (runsPulumi) history.runPulumiUp();
            await history.expectRecovery();
          }
        }
        for (const { key, tag } of history.buckets.replica.expired) {
          const isDated = tag === undefined && !key.includes("/recent/");
          expiredKinds.add(`${key.split("/")[0]} ${isDated ? "of a removed member" : "as usual"}`);
        }
      },
    ),
    { seed: 1, numRuns: 100, endOnFailure: true },
  );
  expect([...expiredKinds].sort()).toEqual([
    "backups as usual",
    "backups of a removed member",
    "control as usual",
    "journal as usual",
    "journal of a removed member",
  ]);
});

describe("a copy that no new object reaches", () => {
  const [keepDays, keepLast] = [10, 3];
  const listBackups = ({ current }: BucketModel) =>
    [...current.keys()].filter((key) => key.startsWith("backups/m1/"));

  async function runCluster() {
    const history = new History(keepDays, keepLast);
    await history.passDays(20);
    return { history, original: history.buckets.original, replica: history.buckets.replica };
  }

  it("keeps its newest backups and their log for a year, across reboots and a restore", async () => {
    const { history, replica } = await runCluster();
    const newest = listBackups(replica).slice(-keepLast);
    const expectOldState = history.breakReplication();
    await history.passDays(180);
    history.reboot();
    history.restore();
    await history.passDays(185);
    expect(listBackups(replica)).toEqual(newest);
    await expectOldState();
  });

  it("keeps the source of a generation of which it has no backup", async () => {
    const { history } = await runCluster();
    history.restore();
    const expectOldState = history.breakReplication();
    await history.passDays(3 * keepDays);
    await expectOldState();
  });

  it("gives up one old backup for each that arrives after a repair", async () => {
    const { history, original, replica } = await runCluster();
    history.breakReplication();
    await history.passDays(3 * keepDays);
    history.buckets.replicatesObjects = true;
    for (let day = 0; day < keepLast; day += 1) {
      await history.passDays(1);
      expect(listBackups(replica)).toHaveLength(keepLast);
      await history.expectRecovery();
    }
    expect(listBackups(original)).toHaveLength(keepDays);
  });

  it("stops holding up the first bucket's expiry when its setting is removed", async () => {
    const { history, original } = await runCluster();
    history.breakReplication();
    await history.passDays(3 * keepDays);
    expect(listBackups(original)).toHaveLength(keepLast + 3 * keepDays);
    history.hasCopy = false;
    await history.passDays(1);
    expect(listBackups(original)).toHaveLength(keepDays);
  });

  it("holds nothing up if it was added later, and has the backups since", async () => {
    const history = new History(keepDays, keepLast);
    history.hasCopy = history.buckets.replicatesObjects = false;
    await history.passDays(20);
    history.hasCopy = history.buckets.replicatesObjects = true;
    await history.passDays(1);
    expect(listBackups(history.buckets.original)).toHaveLength(keepDays);
    await history.expectRecovery();
  });

  it("is not taken for current while S3 cannot be asked", async () => {
    const { history } = await runCluster();
    const expectOldState = history.breakReplication();
    history.lookUpsWork = false;
    await history.passDays(3 * keepDays);
    await expectOldState();
  });
});
