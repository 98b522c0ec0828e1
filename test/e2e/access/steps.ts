/** What happens to the cluster while the limited client keeps trying. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import type { TestContext } from "node:test";
import { S3 } from "@aws-sdk/client-s3";
import { execa } from "execa";
import { bucketKeys } from "../../../components/contract/names/storage.ts";
import { destroyMachinesAndVolumes } from "../../../lab/cli/fault/actions.ts";
import { labAdminCredentials, labApiEndpoint } from "../../../lab/paths.ts";
import { paths } from "../../../scripts/agent/adapters/os/paths.ts";
import { eventually, until, waitFor } from "../../support/poll.ts";
import type { Cluster } from "../faults/harness/cluster.ts";
import { etcdctl, memberNow, on } from "../faults/harness/machine.ts";
import { untilAged } from "../faults/harness/volumes.ts";
import { must, run } from "../lab/support.ts";
import { untilTargetIs } from "../lab/targetHealth.ts";
import type { RollStack } from "../rolls/harness/stack.ts";
import { prepareEtcdctl, type Probe } from "./clients.ts";

export interface Scene {
  readonly stack: RollStack;
  readonly cluster: Cluster;
  readonly probe: Probe;
  readonly context: TestContext;
}

/** The settings of a stack whose clients each have the prefix of their name. */
export function buildAccessSettings(clients: readonly string[], enabled = true) {
  const mapClients = (describe: (name: string) => unknown) =>
    Object.fromEntries(clients.map((name) => [name, describe(name)]));
  const users = mapClients((name) => [{ prefix: `/${name}/`, access: "readwrite" }]);
  return {
    "etcd-cluster:accessControl": { enabled, users },
    "etcd-cluster:clientCertificates": mapClients((name) => ({ parameterName: `/${name}/etcd` })),
  };
}

export const firstClients = ["app", "batch"];

export const operate = (cluster: Cluster, line: string) => cluster.runCli(...line.split(" "));

/** Checks that etcd has only the program's users and these, and that the client is not root. */
async function assertUsers({ cluster }: Scene, ...handMade: string[]): Promise<void> {
  const builtIn = [
    ...[1, 2, 3, 4, 5, 6, 7].map((number) => `agent-m${number}`),
    "operator",
    "root",
  ];
  assert.deepEqual(
    (await operate(cluster, "etcdctl -- user list")).split("\n").toSorted(),
    [...builtIn, ...firstClients, ...handMade].toSorted(),
  );
  assert.match(await operate(cluster, "etcdctl -- user get app"), /^Roles: (?!root)\S+$/m);
}

/**
 * Notes how much later the client wrote than the first etcd served. etcd logs that line once it has
 * committed its first entry, so without a block a client could have written from then on.
 */
export async function noteDelay({ cluster, probe, context }: Scene, since: number): Promise<void> {
  await probe.untilAnswered("denied");
  const journal = ["journalctl", "--unit=etcd.service", "--output=short-unix", "--quiet"];
  const filter = [`--since=@${Math.floor(since / 1000)}`, "--grep=ready to serve client requests"];
  const times = await Promise.all(
    (await cluster.members()).map(async (member) =>
      Number.parseFloat((await on(member, [...journal, ...filter])).stdout),
    ),
  );
  context.diagnostic(`first writes: ${probe.describeFirstWrites(1000 * Math.min(...times))}`);
}

async function restore(scene: Scene, source: string): Promise<void> {
  const since = Date.now();
  await operate(scene.cluster, `restore ${source} --again --confirm ${scene.cluster.name}`);
  await noteDelay(scene, since);
}

const openBackupReason = "open";

/** The backup that `turnOffAndOn` took, in which the client is root. */
async function findOpenBackup(cluster: Cluster): Promise<string> {
  const bucket = cluster.bucketView();
  for (const backup of await bucket.backups())
    if ((await bucket.reasonOf(backup)) === openBackupReason) return backup.key;
  assert.fail("this step needs the backup of the step off-and-on");
}

export async function turnOffAndOn(scene: Scene): Promise<void> {
  const { stack, cluster, probe, context } = scene;
  const [app = []] = await prepareEtcdctl("app", context);
  await probe.allowDuring(async () => {
    stack.set(buildAccessSettings(firstClients, false));
    await stack.apply();
    await probe.untilAnswered("accepted");
    await must("nsenter", [...app, "user", "add", "backdoor:password"]);
    await must("nsenter", [...app, "user", "grant-role", "backdoor", "root"]);
    assert.match(await operate(cluster, "etcdctl -- user get app"), /^Roles: .*\broot\b/m);
    const { leader } = await cluster.roles();
    await on(leader, ["etcd-agent", "backup", "--reason", openBackupReason], 120);
    stack.set(buildAccessSettings(firstClients));
    const { code, output } = await stack.start().end();
    assert.equal(code, 0, output);
  });
  await assertUsers(scene);
}

export async function restoreOpenBackup(scene: Scene): Promise<void> {
  await restore(scene, `--copy ${await findOpenBackup(scene.cluster)}`);
  await assertUsers(scene);
}

/** Takes a backup with an administrator's user in it, and then deletes that user. */
async function backUpHandMadeUser(cluster: Cluster): Promise<string> {
  await operate(cluster, "etcdctl -- user add auditor:password");
  await operate(cluster, "etcdctl -- user grant-role auditor root");
  const key = await operate(cluster, "backup create");
  await operate(cluster, "etcdctl -- user delete auditor");
  return key;
}

export async function restoreHandMadeUser(scene: Scene): Promise<void> {
  await restore(scene, `--copy ${await backUpHandMadeUser(scene.cluster)}`);
  await assertUsers(scene, "auditor");
  const [app = []] = await prepareEtcdctl("app", scene.context);
  await must("nsenter", [...app, "--user=auditor:password", "get", "/other/secret"]);
  await operate(scene.cluster, "etcdctl -- user delete auditor");
}

/** The other cluster is a bucket with a backup of this one, and a record with another uid. */
export async function restoreOtherCluster(scene: Scene): Promise<void> {
  const { cluster } = scene;
  const [own, clusterUid] = [cluster.bucketView(), randomUUID()];
  const Bucket = `other-${clusterUid}`;
  const lab = { endpoint: labApiEndpoint, credentials: labAdminCredentials, forcePathStyle: true };
  const s3 = new S3({ ...lab, region: cluster.region, maxAttempts: 25 });
  await operate(cluster, `etcdctl -- put /other/origin ${Bucket}`);
  const Key = await backUpHandMadeUser(cluster);
  await operate(cluster, "etcdctl -- del /other/origin");
  await s3.createBucket({
    Bucket,
    CreateBucketConfiguration: { LocationConstraint: "eu-central-1" },
  });
  await s3.putObject({ Bucket, Key, Body: await own.bytes(Key) });
  const Body = JSON.stringify({ ...(await own.record()), clusterUid });
  await s3.putObject({ Bucket, Key: bucketKeys.record, Body });
  await restore(scene, `--from ${Bucket} --copy ${Key}`);
  assert.equal(await operate(cluster, "etcdctl -- get /other/origin --print-value-only"), Bucket);
  await assertUsers(scene);
}

const dropInFolder = "/run/systemd/system/etcd.service.d";
/** The agent needs this lock to turn access control on. It blocks clients before it starts etcd. */
const holdLockFromEtcdStart = `mkdir -p ${dropInFolder}
cat > ${dropInFolder}/hold.conf <<END
[Service]
ExecStartPre=-+systemd-run --unit=hold-access flock ${paths.accessLock} sleep infinity
END
systemctl daemon-reload`;
const releaseLock = `rm -f ${dropInFolder}/hold.conf
systemctl daemon-reload
systemctl stop 'hold-access*'`;

/** Restores data without access control, and keeps the agents from turning it on. */
async function openWindow({ cluster }: Scene): Promise<void> {
  const readGeneration = async () => (await cluster.bucketView().record()).generation;
  const [before, copy] = [await readGeneration(), await findOpenBackup(cluster)];
  const members = await cluster.members();
  for (const member of members) await on(member, ["sh", "-ec", holdLockFromEtcdStart]);
  const words = ["restore", "--copy", copy, "--again", "--confirm", cluster.name];
  const command = execa("etcd-cluster", words, { env: cluster.environment, reject: false });
  // The command would go on to verify the cluster, and wait for access control.
  await until("the restore takes effect", async () => (await readGeneration()) > before, 120, 100);
  command.kill("SIGINT");
  await command;
  for (const member of members) {
    await eventually(async () => {
      assert.match(await etcdctl(member, "auth", "status"), /Status: false/);
    }, 120);
  }
}

async function assertWindowIsClosedToClients(scene: Scene, since: number): Promise<void> {
  const { cluster, probe, context } = scene;
  await eventually(async () => {
    const { stdout } = await run("etcd-cluster", ["status"], { env: cluster.environment });
    assert.equal(stdout.match(/^m\d .*clients blocked$/gm)?.length, 3, stdout);
  });
  for (const app of await prepareEtcdctl("app", context)) {
    const { stderr } = await run("nsenter", [...app, "--command-timeout=1s", "get", "/app/probe"]);
    assert.match(stderr, /^Error: context deadline exceeded$/m);
  }
  assert.match(await operate(cluster, "etcdctl -- auth status"), /Status: false/);
  assert.deepEqual(probe.listAnswersSince(since), []);
}

/** Every etcd has a quorum, so only the block can fail the checks. One member's agent is frozen. */
async function assertBalancerAvoidsBlockedMembers({ cluster }: Scene): Promise<void> {
  const [frozen = assert.fail()] = (await cluster.roles()).followers;
  const signalAgent = async (signal: string) =>
    on(frozen, ["systemctl", "kill", "--kill-whom=main", `--signal=${signal}`, "agent-boot"]);
  await signalAgent("STOP");
  try {
    for (const member of await cluster.members()) {
      await eventually(async () => {
        const { stdout } = await on(member, ["ip", "rule", "list", "priority", "2380"]);
        assert.match(stdout, /sport 2381 blackhole/);
      }, 60);
      await untilTargetIs(member.address, "unhealthy");
      const url = `http://${member.address}:2381/readyz`;
      assert.equal((await on(member, ["curl", "-sf", "-m", "10", url])).stdout.trim(), "ok");
    }
  } finally {
    await signalAgent("CONT");
  }
}

export async function rebootInWindow(scene: Scene): Promise<void> {
  const { cluster } = scene;
  try {
    await openWindow(scene);
    const since = Date.now();
    await assertWindowIsClosedToClients(scene, since);
    await assertBalancerAvoidsBlockedMembers(scene);
    // Only the leader's agent turns access control on, so the window outlasts a follower's reboot.
    const [before = assert.fail()] = (await cluster.roles()).followers;
    await on(before, [
      "systemd-run",
      "--on-active=1",
      "--timer-property=AccuracySec=1ms",
      "reboot",
    ]);
    await waitFor(`${before.name} to serve again`, 120, async () => {
      const after = await memberNow(cluster, before.name);
      assert.notEqual(after.machine?.pid, before.machine?.pid);
      return etcdctl(after, "get", "/other/secret");
    });
    await assertWindowIsClosedToClients(scene, since);
  } finally {
    for (const member of await cluster.members()) await on(member, ["sh", "-ec", releaseLock]);
  }
  await cluster.runCli("verify");
  for (const { address } of await cluster.members()) await untilTargetIs(address, "healthy");
  await assertUsers(scene);
}

export async function loseAllVolumes(scene: Scene): Promise<void> {
  const { cluster } = scene;
  await untilAged(cluster, ["m1", "m2", "m3"]);
  const users = await operate(cluster, "etcdctl -- user list");
  const since = Date.now();
  await destroyMachinesAndVolumes(await cluster.members(), cluster.region);
  await eventually(async () => etcdctl(await memberNow(cluster, "m1"), "get", "x"), 600, 2000);
  await noteDelay(scene, since);
  await cluster.runCli("verify");
  assert.equal(await operate(cluster, "etcdctl -- user list"), users);
}
