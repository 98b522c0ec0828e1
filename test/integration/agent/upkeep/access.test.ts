/**
 * Tests access control with three real etcds: clients get only their rights, and the agent keeps
 * working.
 */

import assert from "node:assert/strict";
import { request as post } from "node:https";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";
import { deriveGatewayLogin } from "../../../../components/contract/access/gatewayLogin.ts";
import { generateTestKey } from "../../../support/agent/testCertificates.ts";
import { UpkeepCluster, type Access } from "../../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../../support/deadline.ts";

const cluster = new UpkeepCluster(3, 2 ** 28);

const request: Access = {
  enabled: true,
  users: [
    { name: "patroni", permissions: [{ prefix: "/service/", access: "readwrite" }] },
    { name: "reader", permissions: [{ prefix: "", access: "read" }] },
  ],
};

/** Runs upkeep on the leader, which must not complain. */
async function leaderDoes(): Promise<readonly string[]> {
  const leader = await cluster.leader();
  const due = await cluster.look(leader);
  const { done, problems } = await cluster.upkeep(leader);
  assert.deepEqual(problems, {});
  assert.equal(due, done.length > 0, `the look said ${due}, and upkeep did ${done.join("; ")}`);
  return done.filter((line) => !/^(backup|drill)/.test(line));
}

async function denied(user: string, ...args: readonly string[]): Promise<void> {
  await assert.rejects(cluster.etcdctlAs(user, ...args), /permission denied/, `${user} ${args[0]}`);
}

/** Calls m1's JSON gateway with a certificate that has no common name. */
async function callGateway(path: string, body: object, authorization?: string) {
  const headers = authorization === undefined ? {} : { authorization };
  const options = { ...(await cluster.issueNamelessClient()), method: "POST", headers };
  return (await new Promise<unknown>((resolve, reject) => {
    post(`https://${cluster.addressOf("m1")}:2379/v3/${path}`, options, (answer) => {
      resolve(json(answer));
    })
      .on("error", reject)
      .end(JSON.stringify(body));
  })) as { token?: string; message?: string };
}

/** Logs in as Patroni does, and writes a key. Returns etcd's refusal, if any. */
async function putByGateway(passwordKey: string, user: string, key: string, revokedKeys = 0) {
  const { username: name, password } = deriveGatewayLogin(passwordKey, user, revokedKeys);
  const { token, message } = await callGateway("auth/authenticate", { name, password });
  return message ?? (await callGateway("kv/put", { key: btoa(key) }, token)).message;
}

async function verifyAll(): Promise<void> {
  for (const { name } of cluster.members) {
    const { exitCode, stderr } = await cluster.agent(
      name,
      "verify",
      "--timeout-seconds",
      `${scaleDeadline(30)}`,
    );
    assert.equal(exitCode, 0, stderr);
  }
}

void describe("access control", { timeout: scaleDeadline(600_000) }, () => {
  before(async () => {
    await cluster.start();
  });
  after(async () => {
    await cluster.stop();
  });

  void it("off: every certificate may do everything, and the agents' users exist", async () => {
    const [done = ""] = await leaderDoes();
    assert.match(
      done,
      /^addRole root; addUser root;.* addUser agent-m7; agent-m7 has the role root$/,
    );
    assert.deepEqual(await leaderDoes(), []);
    assert.equal(await cluster.etcdctlAs("stranger", "put", "/other", "1"), "OK");
  });

  void it("turned on by a client: the leader's agent turns it off again", async () => {
    await cluster.etcdctlAs("stranger", "auth", "enable");
    await denied("stranger", "put", "/other", "1");
    assert.deepEqual(await leaderDoes(), ["access control: disabled"]);
    assert.equal(await cluster.etcdctlAs("stranger", "put", "/other", "1"), "OK");
  });

  void it("turned on after the agents' users were deleted: this is not taken for a lost quorum, and the agent says what to do", async () => {
    for (const { name } of cluster.members) {
      await cluster.etcdctlAs("stranger", "user", "delete", `agent-${name}`);
    }
    await cluster.etcdctlAs("stranger", "auth", "enable");
    const remedy = /run `etcdctl auth disable` as a user with the role root/;
    const { problems } = await cluster.upkeep(await cluster.leader());
    assert.match(problems["access"] ?? "", remedy, JSON.stringify(problems));
    assert.match((await cluster.agent("m1", "backup", "--reason", "planned")).stderr, remedy);
    const { stdout } = await cluster.agent("m1", "status");
    assert.equal((JSON.parse(stdout) as { health: string }).health, "healthy");
    await cluster.etcdctlAs("operator", "auth", "disable");
    const [done = ""] = await leaderDoes();
    assert.match(
      done,
      /^addUser agent-m1; agent-m1 has the role root; .*agent-m3 has the role root$/,
    );
  });

  void it("turned on while it runs, by the leader, once", async () => {
    cluster.desire(request);
    const leader = await cluster.leader();
    const follower = cluster.members.find(({ name }) => name !== leader)?.name ?? "";
    assert.deepEqual((await cluster.upkeep(follower)).problems, {});
    assert.equal(await cluster.etcdctlAs("stranger", "put", "/other", "1"), "OK");
    const { exitCode, stderr } = await cluster.agent(
      follower,
      "verify",
      "--timeout-seconds",
      `${scaleDeadline(2)}`,
    );
    assert.notEqual(exitCode, 0);
    assert.match(stderr, /the leader's agent has yet to turn access control on/);
    const [done = ""] = await leaderDoes();
    assert.match(done, /addUser patroni;.*; access control: enabled$/);
    assert.deepEqual(await leaderDoes(), []);
    await verifyAll();
  });

  void it("the certificate's name is the user, and has the rights that were given", async () => {
    assert.equal(await cluster.etcdctlAs("patroni", "put", "/service/a", "1"), "OK");
    assert.equal(await cluster.etcdctlAs("operator", "put", "/other", "2"), "OK");
    assert.equal(await cluster.etcdctlAs("reader", "get", "/other", "--print-value-only"), "2");
    await denied("patroni", "put", "/other", "3");
    await denied("patroni", "get", "/service", "--prefix");
    await denied("reader", "put", "/service/a", "3");
    await denied("stranger", "get", "/service/a");
    await denied("patroni", "user", "list");
    await denied("reader", "snapshot", "save", join(cluster.root("m1"), "refused.db"));
  });

  void it("backups and restore drills go on, and access control travels in them", async () => {
    const { exitCode, stderr } = await cluster.agent("m1", "backup", "--reason", "planned");
    assert.equal(exitCode, 0, stderr);
    const leader = await cluster.leader();
    const driller = cluster.members.findLast(({ name }) => name !== leader)?.name ?? "";
    cluster.forget(driller);
    const { done, problems } = await cluster.upkeep(driller);
    assert.deepEqual(problems, {});
    assert.match(done.join("\n"), /drill: backups\/m1\/\S+ was restored; it matches/);
  });

  void it("other rights: only the differences are changed, and other users and roles are left alone", async () => {
    await cluster.etcdctl("m1", "role", "add", "theirs");
    await cluster.etcdctl("m1", "user", "add", "somebody", "--no-password");
    await cluster.etcdctl("m1", "user", "grant-role", "somebody", "theirs");
    cluster.desire({
      enabled: true,
      users: [{ name: "patroni", permissions: [{ prefix: "/service/", access: "read" }] }],
    });
    const [done = ""] = await leaderDoes();
    assert.deepEqual(done.split("; "), [
      `grant etcd-cluster:patroni read from ${Buffer.from("/service/").toString("hex")}`,
      "deleteUser reader",
      "deleteRole etcd-cluster:reader",
    ]);
    assert.equal(
      await cluster.etcdctlAs("patroni", "get", "/service/a", "--print-value-only"),
      "1",
    );
    await denied("patroni", "put", "/service/a", "2");
    await denied("reader", "get", "/other");
    assert.match(await cluster.etcdctl("m1", "user", "get", "somebody"), /theirs/);
  });

  void it("changes made by hand are undone", async () => {
    const leader = await cluster.leader();
    // The leader's own user is for a person to bring back: without it its agent may do nothing.
    const other = cluster.members.find(({ name }) => name !== leader)?.name ?? "";
    await cluster.etcdctl("m1", "user", "delete", `agent-${other}`);
    const [done = ""] = await leaderDoes();
    assert.equal(done, `addUser agent-${other}; agent-${other} has the role root`);
    await cluster.etcdctl("m1", "auth", "disable");
    assert.match((await leaderDoes()).join(), /deleteUser somebody;.*; access control: enabled$/);
    await verifyAll();
  });

  void it("with the JSON gateway: logins are confined, overlap in a rotation, and can be revoked", async () => {
    const [first, second] = [(await generateTestKey()).pem, (await generateTestKey()).pem];
    const users = ["patroni", "reports"].map((name) => ({
      name,
      permissions: [{ prefix: `/${name}/`, access: "readwrite" }],
    }));
    cluster.cloud.parameters.set("/test/m1/password-key", first);
    cluster.cloud.parameters.set("/test/m1/password-key-2", second);
    const passwordKeys = ["/test/m1/password-key", "/test/m1/password-key-2"];
    cluster.desire({ enabled: true, users, passwordKeys: passwordKeys.slice(0, 1) });
    assert.doesNotMatch((await leaderDoes()).join(), /deleteUser/);
    const refusal = "etcdserver: permission denied";
    assert.equal(await putByGateway(first, "patroni", "/patroni/leader"), undefined);
    assert.equal(await putByGateway(first, "reports", "/reports/leader"), undefined);
    assert.equal(await putByGateway(first, "patroni", "/reports/leader"), refusal);
    assert.equal(await putByGateway(first, "reports", "/patroni/leader"), refusal);
    const withoutLogin = await callGateway("kv/put", { key: btoa("/patroni/leader") });
    assert.equal(withoutLogin.message, refusal);
    await denied("", "get", "/patroni/leader");
    assert.equal(await cluster.etcdctlAs("patroni", "put", "/patroni/a", "1"), "OK");

    cluster.desire({ enabled: true, users, passwordKeys });
    await leaderDoes();
    assert.equal(await putByGateway(first, "patroni", "/patroni/leader"), undefined);
    assert.equal(await putByGateway(second, "patroni", "/patroni/leader"), undefined);

    cluster.desire({
      enabled: true,
      users: users.map((user) => ({ ...user, revokedKeys: user.name === "reports" ? 1 : 0 })),
      passwordKeys: passwordKeys.slice(1),
    });
    await leaderDoes();
    const unknown = "etcdserver: authentication failed, invalid user ID or password";
    assert.equal(await putByGateway(first, "patroni", "/patroni/leader"), unknown);
    assert.equal(await putByGateway(second, "patroni", "/patroni/leader"), undefined);
    assert.equal(await putByGateway(second, "reports", "/reports/leader"), unknown);
    assert.equal(await putByGateway(second, "reports", "/reports/leader", 1), undefined);
  });

  void it("turned off again", async () => {
    cluster.desire({ enabled: false, users: [] });
    assert.deepEqual(await leaderDoes(), ["access control: disabled"]);
    assert.deepEqual(await leaderDoes(), []);
    assert.equal(await cluster.etcdctlAs("stranger", "put", "/other", "9"), "OK");
    await verifyAll();
  });
});
