/**
 * Tests that a restore and a shrink lead to the tags, rules and folders by which old copies of the
 * keys expire. Time passes by changing the dates that the agents and the program have noted.
 */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import {
  buildBucketLifecycleRules,
  buildReplicaLifecycleRules,
} from "../../../components/plan/bucketLifecycle.ts";
import { setApiFaultSeed } from "../../../lab/cli/fault/actions.ts";
import { waitFor } from "../../support/poll.ts";
import { BucketView } from "../faults/harness/bucket.ts";
import { Cluster, defaultsStack } from "../faults/harness/cluster.ts";
import { must } from "../lab/support.ts";
import { RollStack } from "../rolls/harness/stack.ts";

const secondRegion = "eu-west-1";
const settings = {
  ...defaultsStack.settings,
  "etcd-cluster:backup": { keepLast: 2, secondRegion },
};
const monthAgo = Date.now() - 31 * 86_400_000;

let stack: RollStack;
let original: BucketView;
let replica: BucketView;

const command = async (...args: string[]) => stack.cluster.runCli(...args);
const pulumi = async (...args: string[]) =>
  (await must("pulumi", args, { env: stack.cluster.environment, timeoutSeconds: 120 })).stdout;
const backUp = async (member: string) =>
  command("ssh", member, "--", "sudo", "etcd-agent", "backup", "--reason", "asked");

async function locateOnM1(path: string): Promise<string> {
  const [m1] = await stack.cluster.members();
  return join(m1?.machine?.root ?? assert.fail(), path);
}

async function runOnM1(script: string): Promise<string> {
  writeFileSync(await locateOnM1("run/test.sh"), script);
  return command("ssh", "m1", "--", "sudo", "sh", "-e", "/run/test.sh");
}

/** As after a reboot, the member drills the newest backup, and then lets older copies expire. */
async function drillOnM1(prepare = ""): Promise<void> {
  await runOnM1(`flock /run/etcd-cluster/upkeep-run.lock sh -ec '
    ${prepare}
    rm /run/etcd-cluster/upkeep.json'`);
  const { problems } = JSON.parse(await runOnM1("etcd-agent upkeep")) as { problems: object };
  assert.deepEqual(problems, {});
}

const listTagged = async (bucket: BucketView) => ({
  ...(await bucket.listTagged("backups/")),
  ...(await bucket.listTagged("control/sources/")),
});

async function assertRules(removedMembers: string[]): Promise<void> {
  for (const [bucket, buildRules] of [
    [original, buildBucketLifecycleRules],
    [replica, buildReplicaLifecycleRules],
  ] as const) {
    assert.deepEqual(
      (await bucket.readLifecycleRules()).map(({ ID, Filter, Expiration }) => [
        ID,
        Filter?.Prefix ?? Filter?.And?.Prefix,
        Expiration?.Days,
      ]),
      buildRules(30, removedMembers).map(({ id, filter, expiration }) => [
        id,
        "and" in filter ? filter.and.prefix : filter.prefix,
        expiration && "days" in expiration ? expiration.days : undefined,
      ]),
    );
  }
}

async function countBackupsAfterShrink(): Promise<number> {
  const backups = await original.backups();
  const reasons = await Promise.all(backups.map(async (each) => original.reasonOf(each)));
  return reasons.filter((reason) => reason === "shrunk").length;
}

before(async () => {
  stack = await RollStack.up({ ...defaultsStack, settings });
  // One run of upkeep has to do all of its work.
  await setApiFaultSeed(undefined);
  original = stack.cluster.bucketView();
  replica = new BucketView(secondRegion, (await pulumi("stack", "output", "backupCopy")).trim());
  await command("etcdctl", "--", "put", "/secret", "deleted-later");
  await backUp("m3");
  await backUp("m1");
  const copy = (await original.keys("backups/m1/")).at(-1) ?? assert.fail();
  await command("restore", "--copy", copy, "--confirm", "etcd-defaults");
  await command("etcdctl", "--", "del", "/secret");
});

after(async () => {
  await Cluster.down(defaultsStack);
});

test("a shrink ends with one backup, and adds no rule yet", async () => {
  stack.set({ "etcd-cluster:size": 1 });
  await stack.apply();
  assert.equal(await countBackupsAfterShrink(), 1);
  await assertRules([]);
  assert.deepEqual(await stack.left(), []);
});

test("the source and the last backup of generation 1 are tagged only after the grace", async () => {
  const [source = assert.fail()] = await original.keys("control/sources/");
  await original.age(source);
  const old = await original.keys("backups/m1/g000001");
  const aged = old.map((key) => key.replace(/-\d{8}T/, "-20200101T"));
  for (const [at, key] of old.entries()) await original.rename(key, aged[at] ?? "");
  await backUp("m1");
  await drillOnM1();
  const earlier = await listTagged(original);
  assert.deepEqual(Object.keys(earlier), aged.slice(0, -1));

  await drillOnM1(
    `sed -i "s/upgradedAt.:[0-9]*/upgradedAt\\":${monthAgo}/" /var/lib/etcd/upkeep/drills.json`,
  );
  const expected = { ...earlier, [aged.at(-1) ?? ""]: "yes", [source]: "yes" };
  assert.deepEqual(await listTagged(original), expected);
  await waitFor("the source's tag in the replica", 60, async () =>
    isDeepStrictEqual(await replica.listTagged(source), { [source]: "yes" }) ? true : undefined,
  );
});

test("the folder of the restore is deleted, and status names any other", async () => {
  const listFolders = async () => (await runOnM1("cd /var/lib/etcd; ls -d set-aside-*")).trim();
  const [expired, kept] = ["01", "02"].map((day) => `set-aside-1-2020-01-${day}T000000.000Z`);
  const folder = await listFolders();
  assert.match(folder, /^set-aside-1-\S+$/);
  await drillOnM1(`cd /var/lib/etcd
    test "$(cat ${folder}/etcd-cluster.expires)" = ${folder}
    echo ${expired} > ${folder}/etcd-cluster.expires
    mv ${folder} ${expired}
    mkdir ${kept}`);
  assert.equal(await listFolders(), kept);
  assert.ok((await command("status")).includes(`/var/lib/etcd/${kept}`));
});

test("a run keepDays later adds the removed members' rules, and a grow takes them back", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-expiry-"));
  t.after(() => {
    rmSync(folder, { recursive: true });
  });
  const file = join(folder, "state.json");
  await pulumi("stack", "export", "--file", file);
  const state = readFileSync(file, "utf8");
  assert.equal(state.match(/"at": \d{13}/g)?.length, 2);
  writeFileSync(file, state.replaceAll(/"at": \d{13}/g, `"at": ${monthAgo}`));
  await pulumi("stack", "import", "--file", file);
  await stack.apply();
  await assertRules(["m2", "m3"]);
  assert.equal(await countBackupsAfterShrink(), 1);
  assert.deepEqual(await stack.left(), []);

  stack.set({ "etcd-cluster:size": 3 });
  await stack.apply();
  await assertRules([]);
});
