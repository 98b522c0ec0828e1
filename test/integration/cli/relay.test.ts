/** Tests a named admin's connection to a real etcd that requires a certificate and a user. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { execa } from "execa";
import { nodeBinaryPath, pkiFiles } from "../../../components/contract/names/machinePaths.ts";
import { FailoverEtcdClient } from "../../../scripts/cli/migration/failoverClient.ts";
import { openClusterConnection } from "../../../scripts/cli/migration/ownCluster.ts";
import { SshSession } from "../../../scripts/cli/remote/sshSession.ts";
import { openClientAccess } from "../../../scripts/cli/remote/tunnel.ts";
import { createTestCa } from "../../support/agent/testCertificates.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { allocateAddress } from "../../support/etcd/addresses.ts";
import { Ends, neverAborted, type Side } from "../../support/etcd/moveEnds.ts";
import { description } from "../../support/operatorStack.ts";
import "../../support/inheritedEnvironment.ts";

const ends = new Ends();
const [down, up] = [allocateAddress(), allocateAddress()];
const stack = {
  ...description,
  bastionLogin: undefined,
  members: description.members.map((each) => ({
    ...each,
    address: each.name === "m1" ? down : up,
  })),
  operator: { ...description.operators.ada, name: "ada" },
};
let side: Side;

function write(name: string, text: string, mode = 0o600): string {
  writeFileSync(join(ends.folder, name), text, { mode });
  return join(ends.folder, name);
}

before(async () => {
  const authority = await createTestCa("relay");
  const [server, agent] = [await authority.sign("m2", [up]), await authority.sign("root", [])];
  const places = {
    [nodeBinaryPath]: process.execPath,
    [pkiFiles.clientCa]: write("ca.crt", authority.certificate),
    [pkiFiles.agentCertificate]: write("agent.crt", agent.certificate),
    [pkiFiles.agentKey]: write("agent.key", agent.key),
  };
  side = await ends.side({ tls: { address: up, server, ca: authority.certificate } });
  for (const line of ["user add root --no-password", "user grant-role root root", "auth enable"])
    await side.processes.etcdctl(side.member, ...line.split(" "));
  mkdirSync(join(ends.folder, "bin"));
  const ssh = `#!/usr/bin/env python3
import base64, json, os, sys
if sys.argv[-1] == "true": exit(0)
words = json.loads(base64.b64decode(sys.argv[-1].split()[-1]))
words = [${JSON.stringify(places)}.get(word, word) for word in words]
os.execv(words[0], words)`;
  write("bin/ssh", ssh, 0o755);
  process.env["PATH"] = `${ends.folder}/bin:${process.env["PATH"] ?? ""}`;
});
after(async () => ends.end());

test("the commands' client passes a member that is down, and moves large values", async () => {
  const access = await openClusterConnection(new SshSession(stack), stack);
  const etcd = ends.closing(new FailoverEtcdClient(access, neverAborted));
  const value = Buffer.alloc(1_400_000, "0123456");
  const answers = await etcd.askEach(async (client) => {
    await client.put("large").value(value);
    return (await client.get("large").buffer())?.equals(value);
  });
  assert.equal(answers[0]?.status, "rejected");
  assert.deepEqual(answers[1], { status: "fulfilled", value: true });
});

test("the commands' client does not send its own tunnel to the shell's proxy", async (t) => {
  let proxied = 0;
  const proxy = createServer((socket) => {
    proxied += 1;
    socket.destroy();
  });
  await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
  const https_proxy = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const { env } = process;
  process.env = { ...env, https_proxy, no_proxy: "127.0.0.1" };
  t.after(() => (process.env = env));
  const access = await openClusterConnection(new SshSession(stack), stack);
  const etcd = ends.closing(new FailoverEtcdClient(access, neverAborted));
  const answers = await etcd.askEach(async (client) => client.get("none").string());
  assert.deepEqual([proxied, answers[1]], [0, { status: "fulfilled", value: null }]);
});

test("plain etcdctl works with the session's key, which opens nothing else", async () => {
  const open = async () =>
    openClientAccess(new SshSession(stack), { ...stack, members: stack.members.slice(1) });
  const [own, other] = [await open(), await open()];
  const keyFlags = [
    `--cert=${write("own.crt", own.tls.certificate)}`,
    `--key=${write("own.key", own.tls.key)}`,
  ];
  const put = async (endpoint: unknown, flags: string[], seconds: number) => {
    const words = [`--endpoints=${String(endpoint)}`, `--command-timeout=${seconds}s`, ...flags];
    const etcdctl = join(side.processes.programs, "etcdctl");
    return (await execa(etcdctl, [...words, "put", "a", "1"], { reject: false })).stdout;
  };
  const trust = `--cacert=${write("own-ca.crt", own.tls.ca)}`;
  const trustOther = `--cacert=${write("other-ca.crt", other.tls.ca)}`;
  assert.equal(await put(own.endpoints[0], [trust, ...keyFlags], scaleDeadline(60)), "OK");
  const refused = await Promise.all([
    put(own.endpoints[0], [trust], 3),
    put(other.endpoints[0], [trustOther, ...keyFlags], 3),
    put(`https://${up}:2379`, [`--cacert=${join(ends.folder, "ca.crt")}`, ...keyFlags], 3),
  ]);
  assert.deepEqual(refused, ["", "", ""]);
});
