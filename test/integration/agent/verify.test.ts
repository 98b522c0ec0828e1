/** Tests the bundled agent's `verify` against three real etcds with mutual TLS. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { defaultLabEtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { createTestCa } from "../../support/agent/testCertificates.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { eventually } from "../../support/poll.ts";

const cluster = new UpkeepCluster(3, 2 ** 28);

async function agent(name: string, ...args: string[]) {
  return execa(process.execPath, [cluster.agentProgram, ...args], {
    reject: false,
    timeout: scaleDeadline(60_000),
    env: {
      ETCD_AGENT_ROOT: cluster.root(name),
      // No metadata service, no bucket: health must not depend on either.
      AWS_EC2_METADATA_SERVICE_ENDPOINT: "http://127.0.0.1:9",
    },
  });
}

describe(
  "etcd-agent verify, from the delivered bundle",
  { timeout: scaleDeadline(600_000) },
  () => {
    before(async () => cluster.start());
    after(async () => cluster.stop());

    it("proves every member of a healthy cluster, one line each, one cluster, one leader", async () => {
      const answers = [];
      for (const { name } of cluster.members) {
        const { exitCode, stdout, stderr } = await agent(
          name,
          "verify",
          "--timeout-seconds",
          `${scaleDeadline(30)}`,
        );
        assert.equal(exitCode, 0, stderr);
        assert.equal(stdout.split("\n").length, 1);
        answers.push(JSON.parse(stdout) as Record<string, unknown>);
      }
      assert.deepEqual(
        answers.map(({ name }) => name),
        ["m1", "m2", "m3"],
      );
      assert.equal(new Set(answers.map(({ clusterId }) => clusterId)).size, 1);
      assert.equal(answers.filter(({ role }) => role === "leader").length, 1);
      assert.ok(answers.every(({ version }) => version === defaultLabEtcdVersion));
      assert.ok(answers.every(({ revision }) => Number(revision) > 1));
    });

    it("fails for an agent whose certificate the members do not trust", async () => {
      const { certificate, key } = await (await createTestCa("stranger")).sign("agent", []);
      const pki = join(cluster.root("m3"), "etc/etcd/pki");
      writeFileSync(join(pki, "agent.crt"), certificate);
      writeFileSync(join(pki, "agent.key"), key);
      const { exitCode, stderr } = await agent(
        "m3",
        "verify",
        "--timeout-seconds",
        `${scaleDeadline(3)}`,
      );
      assert.equal(exitCode, 1);
      assert.match(stderr, /m3: etcd does not answer/);
    });

    it("names a member that is gone, and succeeds again when it is back", async () => {
      await cluster.kill("m2");
      await cluster.serving("m1");
      const failed = await agent("m1", "verify", "--timeout-seconds", `${scaleDeadline(3)}`);
      assert.equal(failed.exitCode, 1);
      assert.equal(failed.stdout, "");
      assert.match(
        failed.stderr.trim().split("\n").at(-1) ?? "",
        new RegExp(`^m2: etcd at ${cluster.addressOf("m2")} does not answer`),
      );
      cluster.startEtcd("m2");
      await cluster.serving("m2");
      const again = await agent("m1", "verify", "--timeout-seconds", `${scaleDeadline(30)}`);
      assert.equal(again.exitCode, 0, again.stderr);
    });

    it("verifies a cluster of another size than at first, although S3 refuses the first calls", async () => {
      const list = await cluster.etcdctl("m1", "member", "list");
      const [, id = ""] = /^(\w+), started, m3,/m.exec(list) ?? [];
      await eventually(() => cluster.etcdctl("m1", "member", "remove", id));
      const names = ["m1", "m2"];
      cluster.writeRecord({ roster: cluster.members.slice(0, 2), initial: names, joined: names });
      cluster.cloud.refusals = 9;
      const { exitCode, stderr } = await cluster.agent(
        "m1",
        "verify",
        "--timeout-seconds",
        `${scaleDeadline(30)}`,
      );
      assert.equal(exitCode, 0, stderr);
    });

    it("prints its usage for a wrong command line", async () => {
      for (const args of [[], ["verify"], ["verify", "--timeout-seconds", "0"], ["status", "-x"]]) {
        const { exitCode, stdout, stderr } = await agent("m1", ...args);
        assert.equal(exitCode, 2);
        assert.equal(stdout, "");
        assert.match(stderr, /^etcd-agent repair --config VALUE --timeout-seconds VALUE$/m);
      }
    });
  },
);
