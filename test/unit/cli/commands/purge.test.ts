/** Tests what `purge` may delete. */

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { buildPhysicalNames } from "../../../../components/contract/names/names.ts";
import { ownerTagKeys } from "../../../../components/contract/names/tags.ts";
import {
  filterActiveResources,
  filterClusterBuckets,
  filterRegionalCopies,
} from "../../../../scripts/cli/commands/purge.ts";
import { callCli } from "../../../support/inProcess/programs.ts";
import { staging, startShell } from "../twoAccounts.ts";

const shell = await startShell();
after(() => {
  shell.stop();
});

/** Runs `purge` while these ids have the cluster's tag, and EC2 still has these snapshots and images. */
async function runPurge(
  tagged: readonly string[],
  snapshots: string[] = [],
  images: string[] = [],
) {
  shell.reset([]);
  const reply = (action: string, set: string, items: readonly string[]): void => {
    const body = items.map((item) => `<item>${item}</item>`).join("");
    shell.replies.set(action, () => [200, `<R><${set}>${body}</${set}></R>`]);
  };
  const tag = `<key>${ownerTagKeys.cluster}</key><value>dev</value>`;
  reply(
    "DescribeTags",
    "tagSet",
    tagged.map((id) => `<resourceId>${id}</resourceId>${tag}`),
  );
  reply(
    "DescribeSnapshots",
    "snapshotSet",
    snapshots.map((id) => `<snapshotId>${id}</snapshotId>`),
  );
  reply(
    "DescribeImages",
    "imagesSet",
    images.map((id) => `<imageId>${id}</imageId>`),
  );
  const { exitCode, stdout, stderr } = await executePurge();
  return [exitCode, stdout || stderr.split("\n").at(-1)];
}

async function executePurge() {
  const line = `purge dev --region eu-central-1 --account ${staging} --confirm dev`;
  return callCli(line.split(" "), {
    env: { ...shell.variables, AWS_PROFILE: "staging" },
    extendEnv: false,
  });
}

const listRequests = (action: string): string[] =>
  shell.requests.filter((each) => each.action === action).map(({ body }) => body);

const parseKeyId = (body: string): string => (JSON.parse(body) as { KeyId: string }).KeyId;

test("a disabled key is deleted too, and a key of others costs one call", async () => {
  shell.reset([]);
  const own = ["Enabled", "Disabled", "PendingDeletion"];
  const refusals = ["AccessDeniedException", "NotFoundException"];
  const others = Array.from({ length: 40 }, (_, at) => `other-${at}`);
  const ids = [...refusals, ...others, ...own];
  shell.results.set("ListKeys", JSON.stringify({ Keys: ids.map((KeyId) => ({ KeyId })) }));
  shell.replies.set("ListResourceTags", (_, body) => {
    const id = parseKeyId(body);
    if (refusals.includes(id)) return [400, JSON.stringify({ __type: id })];
    const Tags = [{ TagKey: ownerTagKeys.cluster, TagValue: own.includes(id) ? "dev" : "dev-2" }];
    return [200, JSON.stringify({ Tags })];
  });
  shell.replies.set("DescribeKey", (_, body) => [
    200,
    JSON.stringify({ KeyMetadata: { KeyManager: "CUSTOMER", KeyState: parseKeyId(body) } }),
  ]);
  const { exitCode, stderr } = await executePurge();
  assert.equal(exitCode, 0, stderr);
  assert.deepEqual(listRequests("ScheduleKeyDeletion").map(parseKeyId), ["Enabled", "Disabled"]);
  assert.deepEqual(listRequests("DescribeKey").map(parseKeyId).sort(), own.toSorted());
  assert.equal(listRequests("ListResourceTags").length, ids.length);
});

const bucket = `dev-${staging}-eu-central-1`;

/**
 * Purges a bucket of 21 versions, in pages of two. `refuse` may give S3's error code for a key.
 * `calls` has an L for each listing, and a D for each deletion.
 */
async function purgeBucket(refuse: (key: string) => string | undefined) {
  shell.reset([]);
  const left = new Set(Array.from({ length: 21 }, (_, at) => `k${at + 10}`));
  let calls = "";
  shell.replies.set("GET", ({ url = "" }) => {
    const query = new URL(url, "http://s3").searchParams;
    if (query.has("list-type")) return [200, "<R></R>"];
    if (!query.has("versions")) {
      return [200, `<R><Buckets><Bucket><Name>${bucket}</Name></Bucket></Buckets></R>`];
    }
    calls += "L";
    const rest = [...left].filter((key) => key > (query.get("key-marker") ?? ""));
    const items = rest.slice(0, 2).map((key, at) => {
      const kind = at === 0 ? "Version" : "DeleteMarker";
      return `<${kind}><Key>${key}</Key><VersionId>v</VersionId></${kind}>`;
    });
    const next = `<NextKeyMarker>${rest[1]}</NextKeyMarker><NextVersionIdMarker>v</NextVersionIdMarker>`;
    const more = rest.length > 2 ? `<IsTruncated>true</IsTruncated>${next}` : "";
    return [200, `<R>${items.join("")}${more}</R>`];
  });
  shell.replies.set("POST", (_, body) => {
    calls += "D";
    const errors = [...body.matchAll(/<Key>(\w+)<\/Key><VersionId>v</g)].map(([, key = ""]) => {
      const code = refuse(key);
      if (code === undefined) left.delete(key);
      return code && `<Error><Key>${key}</Key><Code>${code}</Code><Message>no</Message></Error>`;
    });
    return [200, `<DeleteResult>${errors.join("")}</DeleteResult>`];
  });
  const { exitCode, stdout, stderr } = await executePurge();
  return { exitCode, calls, left: left.size, stdout, last: stderr.split("\n").at(-1) };
}

/** The plan lists all 11 pages. */
const planCalls = "L".repeat(11);
const plan = `${bucket}  bucket, 0 backups; 0 B in all 21 object versions`;

test("four pages are deleted at once and counted, and what a busy S3 skips is tried again", async () => {
  const busy = new Set(["k11"]);
  assert.deepEqual(await purgeBucket((key) => (busy.delete(key) ? "SlowDown" : undefined)), {
    exitCode: 0,
    calls: `${planCalls}LLLLDDDDLLLLDDDDLLLDDDL`,
    left: 0,
    stdout: `${plan}\n\ndeleted. The name dev can be used again`,
    last: "deleted 21 object versions",
  });
});

for (const [code, calls, left] of [
  ["AccessDenied", "LLLLDDDD", 14],
  ["SlowDown", "LLLLDDDDLLLLDDDDLLLLDDDDLD", 1],
] as const) {
  test(`a version that S3 always refuses with ${code} ends the run`, async () => {
    assert.deepEqual(await purgeBucket((key) => (key === "k11" ? code : undefined)), {
      exitCode: 1,
      calls: planCalls + calls,
      left,
      stdout: plan,
      last: `etcd-cluster: ${bucket}: 1 objects cannot be deleted, first k11: no; run this again to continue`,
    });
  });
}

test("the plan gives sizes, counts backups, names a key that stays, and ends on a huge bucket", async () => {
  shell.reset([]);
  const formatKeyArn = (id: string) => `arn:aws:kms:eu-central-1:${staging}:key/${id}`;
  const volumes = Object.entries({ "vol-1": "own", "vol-2": "theirs", "vol-3": "theirs" });
  const tag = `<key>${ownerTagKeys.cluster}</key><value>dev</value>`;
  const tags = volumes.map(([id]) => `<item><resourceId>${id}</resourceId>${tag}</item>`);
  const described = volumes.map(
    ([id, key], at) =>
      `<item><volumeId>${id}</volumeId><size>${20 + at}</size><status>available</status><kmsKeyId>${formatKeyArn(key)}</kmsKeyId></item>`,
  );
  shell.replies.set("DescribeTags", () => [200, `<R><tagSet>${tags.join("")}</tagSet></R>`]);
  shell.replies.set("DescribeVolumes", () => [
    200,
    `<R><volumeSet>${described.join("")}</volumeSet></R>`,
  ]);
  shell.results.set("ListKeys", JSON.stringify({ Keys: [{ KeyId: "own" }] }));
  shell.results.set(
    "ListResourceTags",
    JSON.stringify({ Tags: [{ TagKey: ownerTagKeys.cluster, TagValue: "dev" }] }),
  );
  shell.results.set("DescribeKey", JSON.stringify({ KeyMetadata: { KeyState: "Enabled" } }));
  const backups = [1, 2].map(
    (n) =>
      `<Contents><Key>backups/m${n}/g00000${n}-t0000000002-i0000000000000042-r0000000000000017-2026010${n}T030405Z-${"a".repeat(64)}.db</Key><Size>${2 ** 20}</Size></Contents>`,
  );
  const endlessPage = `<Version><Key>k</Key><Size>${2 ** 30}</Size></Version><IsTruncated>true</IsTruncated>`;
  shell.replies.set("GET", ({ url = "" }) => {
    const query = new URL(url, "http://s3").searchParams;
    if (query.has("list-type")) return [200, `<R>${backups.join("")}</R>`];
    if (query.has("versions")) return [200, `<R>${endlessPage}</R>`];
    return [200, `<R><Buckets><Bucket><Name>${bucket}</Name></Bucket></Buckets></R>`];
  });
  shell.replies.set("DeleteVolume", () => [403, ""]);
  const { stdout, stderr } = await executePurge();
  assert.deepEqual(
    stdout.split("\n").map((line) => line.split(/ {2,}/)),
    [
      ["vol-1", "volume, 20 GiB"],
      ["vol-2", "volume, 21 GiB"],
      ["vol-3", "volume, 22 GiB"],
      [
        bucket,
        "bucket, 2 backups (2.0 MiB, the newest of 2026-01-02T03:04:05Z); 20 GiB in just the first 20 object versions",
      ],
      ["own", "KMS key"],
    ],
  );
  assert.deepEqual(stderr.match(/purge leaves.*/g), [
    `purge leaves the key ${formatKeyArn("theirs")} as it is: delete it once nothing else needs it`,
  ]);
});

test("tags that only linger after `pulumi destroy` are skipped", async () => {
  assert.deepEqual(
    await runPurge([
      "sir-k7d2m4qh",
      "lt-0a1b2c3d4e5f60718",
      "snap-0a1b2c3d4e5f60718",
      "ami-0a1b2c3d",
    ]),
    [0, "nothing is left of cluster dev in this account and eu-central-1"],
  );
});

test("a snapshot and an image are named with what to do, because they may need the key", async () => {
  const [image, snapshot] = ["ami-0a1b2c3d4e5f60718", "snap-0a1b2c3d4e5f60718"];
  assert.deepEqual(await runPurge([image, snapshot], [snapshot], [image]), [
    1,
    `etcd-cluster: the tag of dev is also on ${image}, ${snapshot}, which Pulumi did not create. A snapshot of the cluster's volumes cannot be read once the key is deleted: copy what you need with another key. Then delete each, or remove its tag etcd-cluster:cluster, and run this again`,
  ]);
});

test("volumes that no machine has are all that a destroyed cluster leaves in EC2", () => {
  assert.deepEqual(filterActiveResources(["vol-1", "vol-2"], []), []);
  assert.deepEqual(filterActiveResources(["vol-1", "vol-2"], ["vol-2"]), ["vol-2"]);
  assert.deepEqual(filterActiveResources(["eni-1", "vol-1"], []), ["eni-1"]);
});

test("a cluster's bucket is recognised by its whole name, not by its prefix", () => {
  const names = [
    "orders-123456789012-eu-central-1",
    "orders-eu-123456789012-eu-central-1",
    "orders-123456789012-eu-central-1-logs",
    "orders-123456789012-eu-west-1",
    "orders-invoices-eu-central-1",
  ];
  assert.deepEqual(filterClusterBuckets("orders", "eu-central-1", names), [names[0]]);
});

test("a copy in a second region is told from those of clusters with similar names", () => {
  const nameCopy = (cluster: string, region: string) =>
    buildPhysicalNames(cluster, region).bucketCopy("123456789012", "eu-west-1");
  const names = [
    nameCopy("orders", "eu-central-1"),
    nameCopy("orders", "eu-north-1"),
    nameCopy("orders-eu", "eu-central-1"),
    "orders-123456789012-eu-west-1",
  ];
  assert.deepEqual(filterRegionalCopies("orders", "eu-central-1", names), [names[0]]);
});
