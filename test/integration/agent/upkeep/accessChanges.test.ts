/** Tests that etcd's users follow the settings after a restore, and without a rolling update. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { statusResponseSchema } from "../../../../components/contract/api/agentResponses.ts";
import { deriveGatewayLogin } from "../../../../components/contract/access/gatewayLogin.ts";
import { generateTestKey } from "../../../support/agent/testCertificates.ts";
import { UpkeepCluster, type Access } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";

const cluster = new UpkeepCluster(1, 2 ** 28);
const source = new UpkeepCluster(1, 2 ** 28);
const [ownKey, sourceKey] = [(await generateTestKey()).pem, (await generateTestKey()).pem];
const keyParameter = "/test/m1/password-key";
const permissions = [{ prefix: "/a/", access: "readwrite" }];
const approved: Access = {
  enabled: true,
  users: ["patroni", "shop"].map((name) => ({ name, permissions })),
  passwordKeys: [keyParameter],
};
const revoked: Access = { ...approved, users: [{ name: "patroni", permissions, revokedKeys: 1 }] };

async function runUpkeep(target = cluster): Promise<void> {
  assert.equal((await target.upkeep("m1")).problems["access"], undefined);
}

async function putAsPatroni(passwordKey: string, revokedKeys = 0): Promise<string> {
  const { username, password } = deriveGatewayLogin(passwordKey, "patroni", revokedKeys);
  return cluster.etcdctlAs("", `--user=${username}:${password}`, "put", "/a/1", "1");
}

async function assertRevoked(): Promise<void> {
  await assert.rejects(cluster.etcdctlAs("shop", "get", "/a/1"), /permission denied/);
  await assert.rejects(putAsPatroni(ownKey), /authentication failed/);
  assert.equal(await putAsPatroni(ownKey, 1), "OK");
}

void describe("etcd's users", { timeout: scaleDeadline(300_000) }, () => {
  before(async () => {
    cluster.cloud.parameters.set(keyParameter, ownKey);
    source.cloud.parameters.set(keyParameter, sourceKey);
    for (const each of [cluster, source]) {
      await each.start();
      each.desire(approved);
      await runUpkeep(each);
    }
  });
  after(async () => {
    await Promise.all([cluster.stop(), source.stop()]);
  });

  void it("another cluster's backup with the same auth revision gets this cluster's passwords", async () => {
    const snapshot = join(source.root("m1"), "source.db");
    await source.etcdctl("m1", "snapshot", "save", snapshot);
    const authStatus = await cluster.etcdctl("m1", "auth", "status");
    await cluster.restore(snapshot);
    assert.equal(await cluster.etcdctl("m1", "auth", "status"), authStatus);
    await runUpkeep();
    assert.equal(await putAsPatroni(ownKey), "OK");
    await assert.rejects(putAsPatroni(sourceKey), /authentication failed/);
  });

  void it("status names users and grants that were made by hand, until they are gone", async () => {
    const changeUsers = async (...lines: string[]) => {
      for (const line of lines) await cluster.etcdctl("m1", "user", ...line.split(" "));
      await runUpkeep();
      const { stdout } = await cluster.agent("m1", "status");
      return statusResponseSchema.parse(JSON.parse(stdout)).upkeep?.access?.unmanagedUsers;
    };
    assert.deepEqual(await changeUsers("add lea --no-password", "grant-role shop root"), [
      { name: "shop", roles: ["root"] },
      { name: "lea", roles: [] },
    ]);
    assert.deepEqual(await changeUsers("delete lea", "revoke-role shop root"), []);
  });

  void it("status counts the users that it leaves out, and names those with the role root first", async () => {
    const names = Array.from({ length: 50 }, (_, at) => `app${at + 10}`);
    const longNames = ["A", "B", "C", "D"].map((letter) => letter.repeat(2 ** 14));
    for (const name of [...longNames, ...names, "zoe"])
      await cluster.etcdctl("m1", "user", "add", name, "--no-password");
    await cluster.etcdctl("m1", "user", "grant-role", "zoe", "root");
    await runUpkeep();
    const { stdout } = await cluster.agent("m1", "status");
    // `status --watch` ends a connection with a longer line.
    assert.ok(stdout.length < 2 ** 16, `the status has ${stdout.length} characters`);
    assert.deepEqual(statusResponseSchema.parse(JSON.parse(stdout)).upkeep?.access, {
      unmanagedUsers: [
        { name: "zoe", roles: ["root"] },
        ...names.slice(0, -1).map((name) => ({ name, roles: [] })),
      ],
      omittedUserCount: 5,
    });
  });

  void it("new passwords and removed permissions arrive before the member's turn", async () => {
    assert.equal(await cluster.look("m1"), false);
    cluster.publish(revoked, { fieldOfNewerRelease: true });
    assert.equal(await cluster.look("m1"), true);
    await runUpkeep();
    await assertRevoked();
  });

  void it("verify fails while it cannot check the gateway's logins", async (t) => {
    cluster.cloud.parameters.set(keyParameter, "");
    t.after(() => cluster.cloud.parameters.set(keyParameter, ownKey));
    const { exitCode, stderr } = await cluster.agent("m1", "verify", "--timeout-seconds", "5");
    assert.equal(exitCode, 1);
    assert.match(stderr, /password-key holds no private key/);
  });

  void it("a reboot without the newest desired state brings no permission back", async (t) => {
    cluster.cloud.refuse = (key) => key.endsWith("/wanted");
    t.after(() => (cluster.cloud.refuse = () => false));
    cluster.forget("m1");
    await cluster.etcdctl("m1", "auth", "disable");
    await runUpkeep();
    await assertRevoked();
  });

  void it("access settings that only a newer agent understands change nothing", async () => {
    cluster.publish(approved, { access: { ...approved, fieldOfNewerRelease: true } });
    const { problems } = await cluster.upkeep("m1");
    assert.match(problems["access"] ?? "", /run `pulumi up`/);
    await assertRevoked();
  });

  void it("access control is turned off before the member's turn, and verify expects that", async () => {
    cluster.publish({ enabled: false, users: [] });
    await runUpkeep();
    assert.equal(await cluster.etcdctlAs("stranger", "put", "/other", "1"), "OK");
    const seconds = `${scaleDeadline(30)}`;
    const { exitCode, stderr } = await cluster.agent("m1", "verify", "--timeout-seconds", seconds);
    assert.equal(exitCode, 0, stderr);
  });

  void it("status does not grow with the access settings", async () => {
    const many = Array.from({ length: 30 }, (_, at) => ({
      prefix: `/team/${at}/`,
      access: "read",
    }));
    const users = Array.from({ length: 100 }, (_, at) => ({ name: `u${at}`, permissions: many }));
    cluster.publish({ enabled: false, users });
    await runUpkeep();
    const { stdout } = await cluster.agent("m1", "status");
    assert.ok(stdout.length < 2 ** 16, `the status has ${stdout.length} characters`);
  });
});
