/** Tests which steps of a recovery go on without an object that S3 has but does not hand out. */

import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import { recordVolumeFirstUse } from "../../../../scripts/agent/adapters/aws/firstUse.ts";
import { readClusterRecord } from "../../../../scripts/agent/adapters/aws/recordStore.ts";
import type { Machine } from "../../../../scripts/agent/adapters/machine/desiredState.ts";
import type { RollCallAttestation } from "../../../../scripts/agent/cluster/memberReports.ts";
import type { ClusterRecord } from "../../../../scripts/agent/cluster/record.ts";
import type { VolumeContents } from "../../../../scripts/agent/cluster/volumeMarker.ts";
import type { AgentFacts } from "../../../../scripts/agent/decisions/facts.ts";
import { nextAction } from "../../../../scripts/agent/decisions/member/nextAction.ts";
import { CommitIndexReporter } from "../../../../scripts/agent/member/commitIndex.ts";
import { readReachedIndex } from "../../../../scripts/agent/member/uncheckedLog.ts";
import { RecoveryCache, type ActionContext } from "../../../../scripts/agent/recovery/context.ts";
import { RollCallObserver } from "../../../../scripts/agent/recovery/observe.ts";
import { giveUpOnSource } from "../../../../scripts/agent/recovery/restore.ts";
import { publishMemberReport } from "../../../../scripts/agent/recovery/rollCall.ts";
import { uploadSource } from "../../../../scripts/agent/recovery/source.ts";
import { fakeKeyArn, FakeS3 } from "../../../support/agent/fakeS3.ts";
import {
  clusterUid,
  facts,
  ids,
  instances,
  live,
  marker,
  present,
  record,
  report,
  volumes,
} from "../facts.ts";

type Member = keyof typeof volumes;

const s3 = new FakeS3();
let cache: RecoveryCache;
beforeAll(() => s3.start());
afterAll(() => s3.stop());
beforeEach(() => {
  for (const each of [s3.objects, s3.archived, s3.denied, s3.underDeletedKey]) each.clear();
  for (const each of [s3.nextReadErrors, s3.nextWriteErrors]) each.clear();
  s3.refuse = () => false;
  cache = new RecoveryCache();
  jest.spyOn(process.stderr, "write").mockReturnValue(true);
  jest.spyOn(console, "warn").mockReturnValue();
});
afterEach(() => {
  jest.restoreAllMocks();
});

const members = ["m1", "m2", "m3"] as const;
const { self } = facts();
const open = record({ epoch: 3 });
const called = record({ epoch: 4, phase: "rollCall" });
const withoutQuorum = { ...live, running: true, withoutQuorumSeconds: 600 };
const ownKey = bucketKeys.report("m1");
const reached = { id: ids.m1, index: 90 };

function putReports(epoch: number): void {
  for (const member of members)
    s3.put(bucketKeys.report(member), JSON.stringify(report(member, "data", { epoch, reached })));
}

function putAttestations(epoch: number, intact: readonly Member[]): void {
  const voters = Object.values(ids);
  for (const member of members) {
    const data = {
      generation: 1,
      term: 2,
      index: 90,
      votersAtCommit: voters,
      votersAtLast: voters,
    };
    const attestation: RollCallAttestation = {
      schema: 1,
      clusterUid,
      member,
      epoch,
      instanceId: instances[member],
      volumeId: volumes[member],
      setAside: [],
      ...(intact.includes(member) ? { data: { ...data, id: ids[member] } } : {}),
    };
    s3.put(bucketKeys.attestation(epoch, member), JSON.stringify(attestation));
  }
}

async function gatherFacts(now: ClusterRecord, etcd = withoutQuorum): Promise<AgentFacts> {
  const observer = new RollCallObserver(s3.bucket, cache, () => Promise.resolve([]));
  const roll = await observer.observe(self, present(now), etcd);
  return facts({ record: present(now), live: etcd, roll });
}

async function reportQuorumLoss(): Promise<void> {
  const machine = { bucket: s3.bucket } as Machine;
  const context = { machine, processState: cache, facts: facts() } as ActionContext;
  await publishMemberReport(context, open, "data");
}

const readReached = (disk: VolumeContents, now = open): Promise<unknown> =>
  readReachedIndex(s3.bucket, cache, { self, disk, record: present(now) });

describe.each([
  [
    "archived",
    "InvalidObjectState: The operation is not valid for the object's storage class. Remedy: run `aws s3api restore-object` for it, which may take hours, and exempt the bucket from the rule that archives objects",
  ],
  [
    "underDeletedKey",
    `KMS.NotFoundException: Key '${fakeKeyArn}' does not exist. Remedy: if that key is deleted, use a copy of the bucket in another region or account`,
  ],
  ["denied", "AccessDenied: Access Denied"],
] as const)("an object that is %s", (how, answer) => {
  const describeRead = (key: string): string => `s3://bucket/${key} cannot be read: ${answer}`;

  it("opens the next roll call, if it is an attestation of the last one", async () => {
    putReports(3);
    putAttestations(2, members);
    s3[how].add(bucketKeys.attestation(2, "m2"));
    expect(nextAction(await gatherFacts(open))).toEqual({ kind: "callRoll", record: open });
  });

  it("is named, if it is an attestation of the open roll call", async () => {
    const key = bucketKeys.attestation(4, "m2");
    putAttestations(4, ["m2"]);
    s3[how].add(key);
    await expect(gatherFacts(called)).rejects.toMatchObject({ message: describeRead(key) });
  });

  it("makes its member silent, if it is a report before a roll call", async () => {
    putReports(3);
    s3[how].add(bucketKeys.report("m2"));
    expect(nextAction(await gatherFacts(open))).toEqual({
      kind: "wait",
      name: "quorum",
      needs:
        "a quorum, or m2 to report that there is none: a silent member may still run behind a broken network",
    });
  });

  it("is named, if it is a report that may say that two intact copies differ", async () => {
    const key = bucketKeys.report("m2");
    putReports(3);
    putAttestations(4, ["m1", "m2"]);
    s3[how].add(key);
    await expect(gatherFacts(called)).rejects.toMatchObject({ message: describeRead(key) });
  });

  it.each([[["m2"]], [["m1", "m3"]]] as const)(
    "is left out of a roll call, if it is the report of m2 and %j are intact",
    async (intact) => {
      putReports(3);
      putAttestations(4, intact);
      s3[how].add(bucketKeys.report("m2"));
      const { roll } = await gatherFacts(called);
      expect(roll.reports.map(({ member }) => member)).toEqual(["m1", "m3"]);
    },
  );

  it("keeps etcd from starting, if it is the report that would show an older copy", async () => {
    putReports(1);
    s3[how].add(ownKey);
    // This look goes on without the report, and must not remember it as absent.
    const serving = await gatherFacts(open, { ...withoutQuorum, quorum: true });
    expect(nextAction(serving)).toEqual({ kind: "idle" });
    const message = `only its last report shows whether the volume of m1 is an older copy, and ${describeRead(ownKey)}`;
    await expect(readReached(facts().disk)).rejects.toMatchObject({ message });
    const elsewhere = marker({ instanceId: instances.m2 });
    await expect(readReached({ kind: "data", marker: elsewhere })).rejects.toMatchObject({
      message,
    });
    const later = record({ generation: 2 });
    await expect(readReached(facts().disk, later)).rejects.toMatchObject({ message });
    s3[how].clear();
    expect(await readReached(facts().disk)).toEqual(reached);
  });

  it("is not needed, if it is the report about data on which etcd never starts again", async () => {
    putReports(1);
    s3[how].add(ownKey);
    const elsewhere = marker({ instanceId: instances.m2 });
    const later = record({ generation: 2 });
    expect(await readReached({ kind: "data", marker: elsewhere }, later)).toBeUndefined();
    expect(await readReached({ kind: "data", marker: marker(), held: 2 }, later)).toBeUndefined();
    expect(await readReached({ kind: "data", marker: marker(), damage: "torn" })).toBeUndefined();
  });

  it("is not absent, if it is the cluster record", async () => {
    s3.put(bucketKeys.record, JSON.stringify(open));
    s3[how].add(bucketKeys.record);
    expect(await readClusterRecord(s3.bucket)).toEqual({
      kind: "unreachable",
      reason: `the cluster record cannot be read: ${describeRead(bucketKeys.record)}`,
    });
  });

  it("is kept, if it records a volume's first use", async () => {
    const key = bucketKeys.firstUse("m1", volumes.m1);
    s3.put(key, "long ago");
    s3[how].add(key);
    await recordVolumeFirstUse(s3.bucket, "m1", volumes.m1);
    expect(s3.objects.get(key)?.toString()).toBe("long ago");
  });
});

describe.each(["archived", "underDeletedKey"] as const)(
  "a member's own report that is %s",
  (how) => {
    beforeEach(() => {
      putReports(3);
      s3[how].add(ownKey);
    });

    it("is replaced when the quorum is lost", async () => {
      const action = nextAction(await gatherFacts(open));
      expect(action).toEqual({ kind: "report", record: open, holds: "data" });
      await reportQuorumLoss();
      expect(nextAction(await gatherFacts(open))).toEqual({ kind: "callRoll", record: open });
    });

    it("is replaced while the member serves", async () => {
      await new CommitIndexReporter(s3.bucket, cache).update({ self, record: open, reached });
      expect(await s3.bucket.probe(ownKey)).toBe("readable");
      expect(s3.json(ownKey)).toEqual(report("m1", "withdrawn", { epoch: 3, reached }));
    });
  },
);

it("a denied report is named and not replaced, so it still shows an older copy later", async () => {
  putReports(3);
  s3.denied.add(ownKey);
  await expect(reportQuorumLoss()).rejects.toMatchObject({
    message: `s3://bucket/${ownKey} cannot be read: AccessDenied: Access Denied`,
  });
  s3.denied.clear();
  expect(await readReached(facts().disk)).toEqual(reached);
});

const passingKmsCodes = [
  "KMS.ThrottlingException",
  "KMS.KMSInternalException",
  "KMS.DependencyTimeoutException",
  "KMS.KeyUnavailableException",
  "KMS.NotYetInventedException",
];

it.each([...passingKmsCodes, "KMS.AccessDeniedException"])(
  "a report keeps its log index when one read of it fails with %s",
  async (code) => {
    putReports(3);
    s3.nextReadErrors.set(ownKey, code);
    await expect(reportQuorumLoss()).rejects.toMatchObject({ name: code });
    await reportQuorumLoss();
    expect(s3.json(ownKey)).toMatchObject({ holds: "data", reached });
  },
);

it.each([...passingKmsCodes, "RequestTimeout"])(
  "a member does not give up on the source of its generation after %s",
  async (code) => {
    const [sha256, rank] = ["a".repeat(64), { generation: 1, term: 2, index: 9 }];
    const key = bucketKeys.source(sha256);
    const source = { kind: "snapshot", key, sha256, rank, bump: 1 } as const;
    s3.nextReadErrors.set(key, code);
    const error = await s3.bucket.get(key).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ name: code });
    expect(giveUpOnSource(cache, record({ generation: 2, formed: true, source }), error)).toBe(
      false,
    );
    expect(cache.generationWithoutSource).toBeUndefined();
  },
);

it.each(["KMS.KMSInternalException", "RequestTimeout"])(
  "the upload of a source is repeated after %s, and so is reading it back",
  async (code) => {
    const sha256 = createHash("sha256").update("a snapshot").digest("hex");
    const folder = mkdtempSync(join(tmpdir(), "etcd-source-"));
    try {
      writeFileSync(join(folder, "source.db"), "a snapshot");
      const machine = { bucket: s3.bucket } as Machine;
      const upload = () => uploadSource({ machine }, join(folder, "source.db"), sha256);
      // A later attempt of the same process uses the same key.
      const key = await upload();
      s3.objects.delete(key);
      s3.nextWriteErrors.set(key, code);
      s3.nextReadErrors.set(key, code);
      expect(await upload()).toBe(key);
      expect([...s3.nextWriteErrors, ...s3.nextReadErrors]).toEqual([]);
    } finally {
      rmSync(folder, { recursive: true });
    }
  },
);

describe("the source of a generation, once it is archived,", () => {
  const content = Buffer.from("a snapshot");
  const sha256 = createHash("sha256").update(content).digest("hex");
  const key = bucketKeys.source(sha256);
  const rank = { generation: 1, term: 2, index: 9 };
  const source = { kind: "snapshot", key, sha256, rank, bump: 1 } as const;
  beforeEach(() => {
    s3.put(key, content);
    s3.archived.add(key);
  });

  it("is stored under another key when the same data is restored again", async () => {
    const folder = mkdtempSync(join(tmpdir(), "etcd-source-"));
    try {
      writeFileSync(join(folder, "source.db"), content);
      const machine = { bucket: s3.bucket } as Machine;
      const stored = await uploadSource({ machine }, join(folder, "source.db"), sha256);
      expect(await s3.bucket.hashOf(stored)).toBe(sha256);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

  async function decideAfterDownload(formed: boolean, quorum: boolean) {
    const now = record({ generation: 2, epoch: 3, joined: ["m2"], formed, source });
    const error = await s3.bucket.hashOf(key).catch((thrown: unknown) => thrown);
    if (!giveUpOnSource(cache, now, error)) return "fails";
    const own = { ...self, generationWithoutSource: cache.generationWithoutSource };
    const disk = { kind: "blank", formatted: true, setAside: [] } as const;
    const etcd = { ...live, quorum, othersAgree: quorum };
    return nextAction(facts({ self: own, disk, record: present(now), live: etcd })).kind;
  }

  it("is not needed by a member that comes late, and does not count as damaged", async () => {
    expect(await decideAfterDownload(true, true)).toBe("rejoin");
    expect(await decideAfterDownload(true, false)).toBe("report");
    expect([...cache.unreadable]).toEqual([]);
  });

  it("is needed until a majority has restored it", async () => {
    expect(await decideAfterDownload(false, false)).toBe("fails");
  });
});

it("an earlier attestation is not left out because S3 is busy", async () => {
  putReports(3);
  s3.refuse = (key) => key === bucketKeys.attestation(2, "m2");
  await expect(gatherFacts(open)).rejects.toMatchObject({ name: "SlowDown" });
});
