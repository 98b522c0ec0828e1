/** Tests named operators and the rotation of the SSH keys on lab machines, with plain ssh. */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { agentBinaryPath } from "../../../components/contract/machinePaths.ts";
import { terminateMachines } from "../../../lab/cli/fault/actions.ts";
import { encodeRemoteCommand } from "../../../scripts/cli/remote/sshSession.ts";
import { waitFor } from "../../support/poll.ts";
import { Cluster, defaultsStack, writeConfig } from "../faults/harness/cluster.ts";
import { must, run } from "../lab/support.ts";

let cluster: Cluster;
const folder = mkdtempSync(join(tmpdir(), "etcd-cluster-operators-"));
const place = () => ({ env: cluster.environment, timeoutSeconds: 900 });
const output = async (name: string) =>
  (await must("pulumi", ["stack", "output", "--show-secrets", name], place())).stdout.trim();
const operator = (name: string, role: string) => ({
  [name]: { role, sshPublicKey: readFileSync(join(folder, `${name}.pub`), "utf8") },
});
const agent = (...args: string[]) =>
  encodeRemoteCommand([agentBinaryPath, ...args], { root: true });

async function deploy(operators: object, sshKeyGeneration = 1): Promise<void> {
  writeConfig(defaultsStack, {
    ...defaultsStack.settings,
    "etcd-cluster:operators": operators,
    "etcd-cluster:sshKeyGeneration": sshKeyGeneration,
  });
  await must("pulumi", ["up", "--yes"], place());
}

/** Logs in to m1 with a key. The jump is always alice's, so that the member itself decides. */
async function ssh(login: string, key: string, ...words: string[]) {
  const config = join(folder, `${key}.config`);
  const lines = [
    `Host bastion\nHostName ${await output("bastionHost")}\nUser op-alice`,
    `IdentityFile ${folder}/alice`,
    `Host m1\nHostName ${cluster.declared[0]?.address ?? ""}\nUser ${login}\nProxyJump bastion`,
    `IdentityFile ${folder}/${key}`,
    "Host *\nIdentitiesOnly yes\nIdentityAgent none\nBatchMode yes\nConnectTimeout 10",
    "StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel ERROR",
  ];
  writeFileSync(config, `${lines.join("\n")}\n`);
  return run("ssh", ["-F", config, "m1", ...words], place());
}

/** m1's machine, and when its etcd started. */
async function readEtcdStart(): Promise<string> {
  const command = "cat /etc/machine-id; systemctl show -p InvocationID etcd.service";
  const { code, stdout } = await ssh("op-alice", "alice", command);
  assert.equal(code, 0);
  return stdout;
}

async function replaceMachineOfM1(): Promise<void> {
  const machine = async () => (await ssh("op-alice", "alice", "cat /etc/machine-id")).stdout;
  const old = await machine();
  await terminateMachines((await cluster.members()).slice(0, 1), cluster.region);
  await waitFor("m1's next machine", 600, async () =>
    ["", old].includes(await machine()) ? undefined : true,
  );
  await cluster.verify();
}

before(async () => {
  for (const name of ["alice", "bob"]) {
    await must("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", join(folder, name)]);
  }
  cluster = await Cluster.up(defaultsStack);
  await deploy({ ...operator("alice", "admin"), ...operator("bob", "viewer") });
});

after(async () => {
  rmSync(folder, { recursive: true });
  await Cluster.down(defaultsStack);
});

for (const [what, words, code] of [
  ["status", [agent("status")], 0],
  ["a shell", ["-T", "bash"], 77],
  ["values", [agent("history", "--values", "yes")], 77],
  ["a restart", [agent("restart")], 77],
  ["a private key", ["sudo cat /etc/etcd/pki/agent.key"], 77],
  ["file transfer", ["-s", "sftp"], 77],
  ["a tunnel", ["-W", "127.0.0.1:2379"], 255],
] as const) {
  void test(`a viewer asks for ${what}: exit code ${code}`, async () => {
    assert.equal((await ssh("op-bob", "bob", ...words)).code, code);
  });
}

void test("removal ends a connection, restarts nothing, and holds on the next machine", async () => {
  const start = await readEtcdStart();
  const loop = ["sh", "-c", 'while "$@" 2>&1 | tail -n 1; do sleep 2; done', "sh"];
  const watch = encodeRemoteCommand([...loop, agentBinaryPath, "status"], { root: true });
  const open = ssh("op-bob", "bob", watch);
  await deploy(operator("alice", "admin"));
  const { code, stdout } = await open;
  assert.deepEqual([code, stdout.startsWith("{")], [255, true]);
  assert.equal(await readEtcdStart(), start);
  await replaceMachineOfM1();
  assert.match((await ssh("op-bob", "bob", "true")).stderr, /Permission denied/);
});

void test("after a rotation, no old SSH key works, on the next machine either", async () => {
  writeFileSync(join(folder, "old"), `${await output("sshPrivateKey")}\n`, { mode: 0o600 });
  const hostKey = async () =>
    (await ssh("op-alice", "alice", "cat /etc/ssh/ssh_host_ed25519_key.pub")).stdout;
  const [start, oldHostKey] = [await readEtcdStart(), await hostKey()];
  assert.equal((await ssh("admin", "old", "true")).code, 0);
  await deploy(operator("alice", "admin"), 2);
  assert.equal(await readEtcdStart(), start);
  assert.notEqual(await hostKey(), oldHostKey);
  assert.match((await ssh("admin", "old", "true")).stderr, /Permission denied/);
  await replaceMachineOfM1();
  assert.notEqual(await hostKey(), oldHostKey);
  assert.match((await ssh("admin", "old", "true")).stderr, /Permission denied/);
});
