/** Tests what `history` says when the bucket has no log after a backup. */

import { listKeyChanges } from "../../../../scripts/agent/history/keyChanges.ts";
import { backup, minute, noon } from "../backups.ts";
import { listedBucket } from "../listedBucket.ts";

const { key, revision, takenAt } = backup();
const since = noon + 30 * minute;
const cluster = { generation: 1, roster: [{ name: "m1", address: "10.0.0.1", volumeId: "vol-1" }] };
const workshop = { folder: "", etcdFolder: "", log: () => undefined };

it.each([
  ["the cluster is idle", { revision, dueAt: since }, []],
  ["the upload is behind", { revision: revision + 1, dueAt: since }, [{ from: since }]],
  ["the write is not due yet", { revision: revision + 1, dueAt: takenAt }, []],
  ["etcd does not answer", undefined, []],
])("it says how far it has read, and what is missing when %s", async (_, live, missing) => {
  const request = { since, prefix: "", values: false, live };
  expect(await listKeyChanges(listedBucket([key]), cluster, request, workshop)).toEqual({
    changes: [],
    omitted: 0,
    missing,
    until: takenAt,
  });
});

it.each([
  [1, []],
  [2, [{ from: noon - minute, to: takenAt + 1000 }]],
])("before a first backup at revision %i, it misses %j", async (first, missing) => {
  const bucket = listedBucket([backup({ revision: first }).key]);
  const request = { since: noon - minute, prefix: "", values: false };
  expect((await listKeyChanges(bucket, cluster, request, workshop)).missing).toEqual(missing);
});
