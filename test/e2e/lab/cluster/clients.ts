/** Tests what clients and operators can do with the cluster. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { copyFileSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { EC2 } from "@aws-sdk/client-ec2";
import { labAdminCredentials, labApiEndpoint, labStateFolder } from "../../../../lab/paths.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import { waitFor } from "../../../support/poll.ts";
import { control, inside, memberNamed, must } from "../support.ts";
import { untilTargetIs } from "../targetHealth.ts";
import { environment, etcdctl, type LabMachine, members, pki, probe } from "./shared.ts";

/** Adds these tests, in their order. */
export function clientsTests(): void {
  test("etcdctl sees three healthy, named members", async () => {
    const health = await etcdctl("endpoint", "health", "--cluster", "--write-out=json");
    assert.equal(health.code, 0, health.stderr);
    const endpoints = JSON.parse(health.stdout) as { endpoint: string; health: boolean }[];
    assert.deepEqual(
      endpoints.map(({ endpoint, health: ok }) => [endpoint, ok]).sort(),
      members.map(({ address }) => [`https://${address}:2379`, true]).sort(),
    );
    const list = await etcdctl("member", "list", "--write-out=json");
    const parsed = JSON.parse(list.stdout) as { members: { name: string; isLearner?: boolean }[] };
    assert.deepEqual(parsed.members.map(({ name }) => name).sort(), ["m1", "m2", "m3"]);
    assert.ok(parsed.members.every(({ isLearner }) => isLearner !== true));
  });

  test("a snapshot becomes a file of this machine", async () => {
    const file = join(labStateFolder, "snapshot.db");
    const saved = await etcdctl("snapshot", "save", file);
    assert.equal(saved.code, 0, saved.stderr);
    // etcd ends it with the hash of all that comes before.
    const bytes = readFileSync(file);
    const hash = createHash("sha256").update(bytes.subarray(0, -32)).digest();
    assert.deepEqual(bytes.subarray(-32), hash);
    assert.equal(statSync(file).mode & 0o777, 0o600);
    rmSync(file);
  });

  test("put and get work through the load balancer, for machines in the clients' security group", async () => {
    const outputs = JSON.parse(
      (await must("pulumi", ["stack", "output", "--json", "--show-secrets"], { env: environment }))
        .stdout,
    ) as Record<
      | "loadBalancerEndpoint"
      | "caCertificate"
      | "clientCertificate"
      | "clientKey"
      | "clientSecurityGroup",
      string
    >;
    assert.match(outputs.loadBalancerEndpoint, /^https:\/\/.*\.amazonaws\.com:2379$/);
    // The bastion plays the client: it is a machine of the VPC and bears the clients' group, for
    // its operators.
    const machines = (await control("GET", "machines")) as LabMachine[];
    const client = machines.find(({ publicAddress }) => publicAddress !== undefined);
    assert.ok(client);
    const { leaderPid: pid, interfaceIds } = client;
    const folder = join(client.rootFolder, "root");
    const etcd = await ensureDefaultEtcd();
    copyFileSync(join(etcd, "etcdctl"), join(folder, "etcdctl"));
    writeFileSync(join(folder, "ca.crt"), outputs.caCertificate);
    writeFileSync(join(folder, "client.crt"), outputs.clientCertificate);
    writeFileSync(join(folder, "client.key"), outputs.clientKey, { mode: 0o600 });
    const asClient = (...args: string[]) =>
      inside(pid, [
        "/root/etcdctl",
        `--endpoints=${outputs.loadBalancerEndpoint}`,
        "--cacert=/root/ca.crt",
        "--cert=/root/client.crt",
        "--key=/root/client.key",
        ...args,
      ]);
    const ec2 = new EC2({
      region: "eu-central-1",
      endpoint: labApiEndpoint,
      credentials: labAdminCredentials,
    });
    const described = await ec2.describeNetworkInterfaces({
      NetworkInterfaceIds: [...interfaceIds],
    });
    const groups = (described.NetworkInterfaces?.[0]?.Groups ?? []).map(
      ({ GroupId }) => GroupId ?? "",
    );
    const bear = (ids: string[]) =>
      ec2.modifyNetworkInterfaceAttribute({ NetworkInterfaceId: interfaceIds[0], Groups: ids });
    assert.ok(groups.includes(outputs.clientSecurityGroup), groups.join(" "));
    await bear(groups.filter((id) => id !== outputs.clientSecurityGroup));
    try {
      await waitFor("the balancer to be closed to a machine outside the group", 30, async () => {
        const put = await asClient("put", "lab/balanced", "no", "--command-timeout=4s");
        // A security group drops the packets, so no connection is made.
        return (
          /DeadlineExceeded.*(waiting for connections|i\/o timeout|latest balancer error)/.test(
            put.stderr,
          ) || undefined
        );
      });
    } finally {
      await bear(groups);
    }
    try {
      const timeout = `--command-timeout=${scaleDeadline(4)}s`;
      await waitFor("a put through the balancer", 30, async () =>
        (await asClient("put", "lab/balanced", "yes", timeout)).stdout.trim() === "OK"
          ? true
          : undefined,
      );
      const get = await asClient("get", "lab/balanced", "--print-value-only", timeout);
      assert.equal(get.stdout.trim(), "yes", get.stderr);
    } finally {
      for (const name of ["ca.crt", "client.crt", "client.key"]) rmSync(join(folder, name));
    }
  });

  test("a member that is about to stop fails the balancer's check, and still serves its clients", async () => {
    const { address, lab } = memberNamed(members, "m1");
    await untilTargetIs(address, "healthy");
    const started = await inside(lab.pid, ["systemctl", "start", "etcd-leaving.service"]);
    assert.equal(started.code, 0, started.stderr);
    await untilTargetIs(address, "unhealthy");
    assert.equal((await etcdctl("endpoint", "health", "--cluster")).code, 0);
    await inside(lab.pid, ["systemctl", "stop", "etcd-leaving.service"]);
    await untilTargetIs(address, "healthy");
  });

  test("a client without a certificate, or with one of another authority, is refused on 2379 and 2380", async () => {
    const member = memberNamed(members, "m1");
    const address = memberNamed(members, "m2").address;
    const folder = join(member.lab.rootFolder, "tmp");
    await must("openssl", [
      "req",
      "-x509",
      "-newkey",
      "ec",
      "-pkeyopt",
      "ec_paramgen_curve:P-256",
      "-nodes",
      "-subj",
      "/CN=intruder",
      "-days",
      "1",
      "-keyout",
      join(folder, "intruder.key"),
      "-out",
      join(folder, "intruder.crt"),
    ]);
    const intruder = ["--cert", "/tmp/intruder.crt", "--key", "/tmp/intruder.key"];
    const ours = ["--cert", `${pki}/agent.crt`, "--key", `${pki}/agent.key`];
    // The control: the same call with the right certificate is answered.
    const allowed = await probe(member, `https://${address}:2379/version`, ["--insecure", ...ours]);
    assert.match(allowed.stdout, /"etcdserver":"3\.\d+\.\d+"/, allowed.stderr);
    for (const port of [2379, 2380]) {
      for (const certificate of [[], intruder]) {
        const refused = await probe(member, `https://${address}:${port}/version`, [
          "--insecure",
          ...certificate,
        ]);
        assert.notEqual(refused.code, 0, `${port} answered: ${refused.stdout}`);
        assert.match(refused.stderr, /alert|certificate|SSL|TLS/i);
      }
    }
    // The client authority's certificate opens no peer port.
    const crossed = await probe(member, `https://${address}:2380/version`, ["--insecure", ...ours]);
    assert.notEqual(crossed.code, 0, `2380 answered a client certificate: ${crossed.stdout}`);
    assert.match(crossed.stderr, /alert|certificate|SSL|TLS/i);
  });
}
