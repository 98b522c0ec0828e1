/** Tests the way of a notice of possible data loss through the bucket, to the alarm and `status`. */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { basename } from "node:path";
import { after, before, beforeEach, test } from "node:test";
import {
  buildLossNoticeKey,
  type LossNoticeId,
} from "../../../../components/contract/stored/lossNotices.ts";
import type { ClusterRecord } from "../../../../scripts/agent/cluster/record.ts";
import { describeRecoveryLoss } from "../../../../scripts/agent/decisions/recovery/lossNotices.ts";
import {
  hasRecentDataLoss,
  trackDataLoss,
  type DataLossState,
} from "../../../../scripts/agent/upkeep/dataLoss.ts";
import { readClusterEvents } from "../../../../scripts/cli/aws/events.ts";
import { readPossibleDataLoss } from "../../../../scripts/cli/status/dataLoss.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";
import { pastLosses, readPastBucket } from "../../../fixtures/stateFixture.ts";
import { tmpdir } from "node:os";
import { keepLossNotice } from "../../../../scripts/agent/adapters/aws/lossNoticeStore.ts";
import { paths } from "../../../../scripts/agent/adapters/os/paths.ts";

const s3 = new FakeS3();
before(async () => s3.start());
const folder = mkdtempSync(`${tmpdir()}/notices-`);
Object.assign(paths, { lossNotices: `${folder}/kept` });
after(() => {
  rmSync(folder, { recursive: true });
});
beforeEach(() => {
  rmSync(paths.lossNotices, { force: true });
  s3.objects.clear();
  s3.storeIsDown = false;
});
after(async () => s3.stop());

const [now, hourMs] = [Date.now(), 3_600_000];
const source = (digit: string): string => `control/sources/${digit.repeat(64)}`;
const record = {
  generation: 4,
  source: { kind: "snapshot", key: source("4") },
  earlierSources: [{ key: source("2") }, { key: source("3") }],
} as unknown as ClusterRecord;

function putNotice(what: string, id: Partial<LossNoticeId>): void {
  const key = buildLossNoticeKey({ member: "m1", at: now, generation: 4, ...id });
  s3.put(key, JSON.stringify({ what, copy: "m1", missing: "writes" }));
}

const readShown = async (at = now): Promise<string[]> =>
  (await readPossibleDataLoss(s3.client, "bucket", record, at)).map(({ what }) => what);

async function track(before?: DataLossState, ids = ["1", "2"], divergedAt: number[] = []) {
  const members = ids.map((id) => ({ status: { id } }));
  const facts = { machine: { bucket: s3.bucket, member: "m2" }, record, members, now };
  const copy = { folder: "data", generation: 4, volumeId: "vol-00000002" };
  return trackDataLoss(
    before,
    facts,
    divergedAt.map((at) => ({ ...copy, at })),
  );
}

test("a notice raises the alarm for an hour, and is shown for a week", async () => {
  putNotice("recovered", { member: "m7", source: source("4") });
  const state = await track();
  assert.deepEqual(
    [0, hourMs - 1, hourMs].map((later) => hasRecentDataLoss(state, now + later)),
    [true, true, false],
  );
  assert.deepEqual(await readShown(now + 168 * hourMs - 1), ["recovered"]);
  assert.deepEqual(await readShown(now + 168 * hourMs), []);
});

test("a proposal that the record does not name, or a notice from the future, says nothing", async () => {
  putNotice("lost the race", { source: source("a") });
  putNotice("never began", { generation: 5, source: source("4") });
  putNotice("another generation's source", { generation: 3, source: source("2") });
  putNotice("the first generation has no source", { generation: 1, source: source("2") });
  putNotice("future", { at: now + hourMs });
  s3.put("events/m1/.losses/other.json", "{}");
  assert.deepEqual(await readShown(), []);
  assert.equal(hasRecentDataLoss(await track(), now), false);
});

test("each step is shown once, also after later generations, and never as an event", async () => {
  putNotice("second", { at: now - 4, generation: 2, source: source("2") });
  putNotice("third, by m1", { at: now - 3, generation: 3, source: source("3") });
  putNotice("third, by m2", { member: "m2", at: now - 2, generation: 3, source: source("3") });
  putNotice("diverged", { at: now - 1 });
  assert.deepEqual(await readShown(), ["diverged", "third, by m2", "second"]);
  assert.deepEqual(await readClusterEvents(s3.client, "bucket", 0), { events: [], problems: [] });
});

test("a notice that cannot be read is still shown", async () => {
  const key = buildLossNoticeKey({ member: "m3", at: now, generation: 4 });
  s3.put(key, "{");
  assert.deepEqual(await readPossibleDataLoss(s3.client, "bucket", record, now), [
    {
      at: now,
      cause: "divergence",
      member: "m3",
      generation: 4,
      what: "the data of m3 differed from the majority's",
      copy: null,
      missing: `not known: ${key} is not a valid notice`,
    },
  ]);
});

test("the bucket is asked again only when a member has changed", async () => {
  const quiet = await track();
  const { requests } = s3;
  assert.deepEqual([await track(quiet), s3.requests], [quiet, requests]);
  putNotice("diverged", {});
  assert.equal(hasRecentDataLoss(await track(quiet, ["3", "2"]), now), true);
});

test("without the bucket, only a member's own copy says something, and its notice follows", async () => {
  s3.storeIsDown = true;
  assert.equal(hasRecentDataLoss(await track(), now), undefined);
  const owed = await track(undefined, ["1", "2"], [now]);
  assert.equal(hasRecentDataLoss(owed, now), true);
  s3.storeIsDown = false;
  await track(owed, ["1", "2"], [now]);
  assert.deepEqual(await readShown(), [
    "m2 gave up its data for the majority's, because they differed",
  ]);
});

test("a recovery from the bucket names the log's end, a lost generation and a replay that differs", () => {
  const [rank, end] = [5, 9].map((index) => ({ generation: 1, term: 2, index }));
  assert.ok(rank && end);
  const last = {
    key: "journal/m1/x",
    member: "m1",
    rank: end,
    first: 6,
    committedAt: 0,
    sha256: "",
  };
  const backup = { key: "backups/m1/b", sha256: "", rank, journal: [last] };
  const recovered = { rank: end, revision: 7 };
  assert.deepEqual(
    describeRecoveryLoss("m3", 2, { kind: "backup", backup, upTo: end }, recovered),
    {
      what: "the cluster recovered from backups/m1/b and the log archive, as generation 3",
      copy: "journal/m1/x",
      missing:
        "writes after revision 7 (about 1970-01-01T00:00:00Z), and all writes since generation 1 ended",
    },
  );
});

for (const file of readdirSync(pastLosses)) {
  test(`${file}: the notice of the recovery that took place is shown whole`, async () => {
    for (const [key, bytes] of readPastBucket(file, pastLosses)) s3.put(key, bytes);
    const past = s3.json("control/cluster.json") as ClusterRecord & { source: { key: string } };
    const keys = [...s3.objects.keys()];
    const key = keys.find((each) => each.endsWith(`-g2-${basename(past.source.key)}.json`)) ?? "";
    const [, member, , name = ""] = key.split("/");
    const at = parseInt(name, 10);
    assert.deepEqual(await readPossibleDataLoss(s3.client, "bucket", past, at + hourMs), [
      { at, cause: "recovery", member, generation: 2, ...(s3.json(key) as object) },
    ]);
  });
}

test("a recovery raises the alarm once its generation begins, even if S3 refuses the notice", async () => {
  s3.storeIsDown = true;
  const keep = (digit: string) =>
    keepLossNotice(
      { member: "m2", at: now, generation: 4, source: source(digit) },
      { what: digit, copy: "", missing: "" },
    );
  await keep("a");
  assert.equal(hasRecentDataLoss(await track(), now), undefined);
  await keep("4");
  const state = await track();
  assert.equal(hasRecentDataLoss(state, now), true);
  s3.storeIsDown = false;
  await track(state);
  assert.deepEqual(await readShown(), ["4"]);
});

test("vanished keys raise the alarm, although no generation or member has changed", async () => {
  const quiet = await track();
  const id = { member: "m2", at: now, generation: 4, hasVanishedKeys: true };
  await keepLossNotice(id, { what: "", copy: "", missing: "" });
  assert.equal(hasRecentDataLoss(await track(quiet), now), true);
  const [shown] = await readPossibleDataLoss(s3.client, "bucket", record, now);
  assert.equal(shown?.cause, "vanishedKeys");
});
