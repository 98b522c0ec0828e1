/** Tests how a stale copy of a volume is recognised. */

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import { readMemberReport } from "../../../../scripts/agent/adapters/aws/reportStore.ts";
import type { MemberStatus } from "../../../../scripts/agent/cluster/memberList.ts";
import {
  detectStaleVolume,
  type MemberReport,
} from "../../../../scripts/agent/cluster/memberReports.ts";
import { CommitIndexReporter } from "../../../../scripts/agent/member/commitIndex.ts";
import { RecoveryCache, type ActionContext } from "../../../../scripts/agent/recovery/context.ts";
import { publishMemberReport } from "../../../../scripts/agent/recovery/rollCall.ts";
import { clusterUid, facts, instances, record, report as reported, volumes } from "../facts.ts";
import { FakeStore } from "../fakeStore.ts";
import { loadUnder } from "../loadUnder.ts";

// Its exception filters need a proto file that a unit test does not have.
jest.mock("etcd3", () => ({}));

const reached = { id: "a1", index: 100 };

describe("an older copy of the volume", () => {
  it.each<[string, { memberId: string | undefined; index: bigint }, boolean]>([
    ["ends before what the member had come to", { memberId: "a1", index: 99n }, true],
    ["a log that has it all is none", { memberId: "a1", index: 100n }, false],
    ["nor is one that has more", { memberId: "a1", index: 200n }, false],
    ["nor another id's, which began anew", { memberId: "a9", index: 0n }, false],
    ["nor one without an id", { memberId: undefined, index: 0n }, false],
  ])("%s", (_, log, older) => {
    expect(detectStaleVolume(log, reached) !== undefined).toBe(older);
  });

  it("cannot be recognised if no index was ever reported", () => {
    expect(detectStaleVolume({ memberId: "a1", index: 1n }, undefined)).toBeUndefined();
  });
});

describe("the reported commit index", () => {
  let store: FakeStore;
  let processState: RecoveryCache;
  let keeper: CommitIndexReporter;
  let now: number;
  let output: string;
  const self = { member: "m1", volumeId: volumes.m1, instanceId: instances.m1 };
  const note = async (index: number, id = "a1"): Promise<void> =>
    keeper.update({ self, record: record(), reached: { id, index } });
  const stored = async (): Promise<MemberReport | undefined> =>
    readMemberReport(store, "m1", clusterUid);

  beforeEach(() => {
    store = new FakeStore();
    processState = new RecoveryCache();
    keeper = new CommitIndexReporter(store, processState);
    now = 1000;
    output = "";
    jest.spyOn(performance, "now").mockImplementation(() => now);
    jest.spyOn(process.stderr, "write").mockImplementation((text) => {
      output += String(text);
      return true;
    });
  });
  afterEach(() => {
    jest.restoreAllMocks();
  });

  it("is reported once a minute, if it has grown", async () => {
    await note(100);
    expect(await stored()).toEqual(reported("m1", "withdrawn", { reached }));
    now += 59_000;
    await note(200);
    expect((await stored())?.reached?.index).toBe(100);
    now += 1000;
    await note(200);
    expect((await stored())?.reached?.index).toBe(200);
    now += 60_000;
    await note(200);
    now += 60_000;
    await note(150);
    expect(store.puts).toBe(2);
  });

  it("starts again with another id, whose log is shorter", async () => {
    await note(100);
    now += 60_000;
    await note(7, "a9");
    expect((await stored())?.reached).toEqual({ id: "a9", index: 7 });
  });

  it("is known to the next process", async () => {
    await note(100);
    keeper = new CommitIndexReporter(store, new RecoveryCache());
    await note(100);
    expect(store.puts).toBe(1);
  });

  it("delays nothing when S3 is unreachable, and is reported a minute later", async () => {
    store.before = () => {
      throw new Error("503 SlowDown");
    };
    await note(100);
    expect(output).toContain("cannot report to the bucket how far the log has come: 503 SlowDown");
    store.before = undefined;
    now += 60_000;
    await note(100);
    expect((await stored())?.reached).toEqual(reached);
  });

  it.each(["data", "damaged", "blank", "withdrawn"] as const)(
    "is kept by a report of %s, even from another process",
    async (holds) => {
      await note(100);
      const context = {
        facts: facts(),
        processState: new RecoveryCache(),
        machine: { bucket: store },
        status: undefined,
      } as unknown as ActionContext;
      await publishMemberReport(context, record(), holds);
      expect(await stored()).toEqual(reported("m1", holds, { reached }));
      expect(await store.get(bucketKeys.report("m1"))).toBeDefined();
    },
  );
});

describe("the highest commit index, noted on the volume", () => {
  let root: string;
  let now: number;
  let commitIndex: typeof import("../../../../scripts/agent/member/commitIndex.ts");
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "etcd-commit-"));
    mkdirSync(join(root, "var/lib/etcd/data"), { recursive: true });
    commitIndex = loadUnder(root, () =>
      jest.requireActual("../../../../scripts/agent/member/commitIndex.ts"),
    );
    now = 0;
    jest.spyOn(performance, "now").mockImplementation(() => now);
  });
  afterEach(() => {
    jest.restoreAllMocks();
    rmSync(root, { recursive: true });
  });
  const at = (raftIndex: number): MemberStatus =>
    ({ raftIndex: BigInt(raftIndex) }) as unknown as MemberStatus;
  const noted = (): string | undefined => {
    try {
      return readFileSync(join(root, "var/lib/etcd/data/etcd-cluster.commit"), "utf8");
    } catch {
      return undefined;
    }
  };

  it("is the one of an earlier look, because the newest entries may not be on this disk yet", async () => {
    const keeper = new commitIndex.CommitIndexRecorder();
    await keeper.update(at(10));
    expect(noted()).toBeUndefined();
    now = 3000;
    await keeper.update(at(20));
    expect(noted()).toBeUndefined();
    now = 5000;
    await keeper.update(at(30));
    expect(noted()).toBe("10\n");
    now = 10_000;
    await keeper.update(at(40));
    expect(noted()).toBe("30\n");
  });

  it("never goes down for the same data, and starts again with other data", async () => {
    const keeper = new commitIndex.CommitIndexRecorder();
    writeFileSync(join(root, "var/lib/etcd/data/etcd-cluster.commit"), "50\n");
    await keeper.update(at(10));
    now = 5000;
    await keeper.update(at(60));
    expect(noted()).toBe("50\n");
    keeper.forget();
    rmSync(join(root, "var/lib/etcd/data/etcd-cluster.commit"));
    now = 10_000;
    await keeper.update(at(3));
    now = 15_000;
    await keeper.update(at(4));
    expect(noted()).toBe("3\n");
  });
});
