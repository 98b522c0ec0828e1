/** Tests that faults are noticed and healed. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultEtcdVersion } from "../../../../components/contract/limits/etcdVersions.ts";
import { findEtcdPid } from "../../../../lab/cli/fault/actions.ts";
import { locateMembers, readStackMembers } from "../../../../lab/cli/fault/members.ts";
import { waitFor } from "../../../support/poll.ts";
import { control, inside, memberNamed, run, status } from "../support.ts";
import { environment, etcdctl, members, pki, readMembers, runCli, statusAfter } from "./shared.ts";

/** Adds these tests, in their order. */
export function healingTests(): void {
  test("verify fails within its bound and names the member whose etcd hangs, and why", async () => {
    const follower = members.find(({ role }) => role === "follower");
    assert.ok(follower);
    const found = await inside(follower.lab.pid, [
      "systemctl",
      "show",
      "--property=MainPID",
      "--value",
      "etcd.service",
    ]);
    const pid = found.stdout.trim();
    assert.match(pid, /^[1-9]\d*$/);
    await inside(follower.lab.pid, ["kill", "-STOP", pid]);
    try {
      const hung = await runCli(["verify"]);
      assert.equal(hung.code, 3, hung.stdout);
      assert.match(
        hung.stdout + hung.stderr,
        new RegExp(`${follower.name}\\b.*(deadline|timed? ?out|not answer|no answer|within)`, "i"),
      );
    } finally {
      await inside(follower.lab.pid, ["kill", "-CONT", pid]);
    }
    await waitFor("verify to pass again", 60, async () =>
      (await runCli(["verify"])).code === 0 ? true : undefined,
    );
  });

  test("a fault of a member's etcd hits that process, and not the restore drill's", async () => {
    const [member] = await locateMembers(await readStackMembers(environment));
    const machine = member?.machine;
    assert.ok(member && machine?.pid);
    const own = findEtcdPid(member);
    assert.ok(own);
    const client = "http://127.0.0.1:7379";
    const etcd = [
      "/opt/etcd-cluster/etcd/current/etcd",
      "--data-dir=/run/a-drill",
      "--listen-peer-urls=http://127.0.0.1:7380",
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
    ];
    await inside(machine.pid, ["systemd-run", "--unit=a-drill", ...etcd]);
    try {
      await waitFor("the second etcd", 30, async () => {
        const { stdout } = await inside(machine.pid ?? 0, ["pgrep", "--exact", "--count", "etcd"]);
        return stdout.trim() === "2" ? true : undefined;
      });
      assert.equal(findEtcdPid(member), own);
    } finally {
      await inside(machine.pid, ["systemctl", "stop", "a-drill"]);
    }
  });

  test("a machine that dies is replaced without Pulumi, and comes back with its data", async (t) => {
    const before_ = memberNamed(members, "m2");
    await etcdctl("put", "lab/before-the-loss", "kept");
    await control("POST", `machines/${before_.instanceId}/kill`);
    const { value: after_, seconds } = await waitFor(
      "m2 to be healthy on another machine",
      180,
      async () => {
        const now = memberNamed(await statusAfter([before_]), "m2");
        return now.instanceId !== before_.instanceId && now.health === "healthy" ? now : undefined;
      },
    );
    t.diagnostic(`machine killed -> member healthy on its replacement: ${seconds.toFixed(1)} s`);
    assert.equal(after_.volumeId, before_.volumeId);
    assert.equal(after_.address, before_.address);
    assert.equal(after_.memberId, before_.memberId);
    const own = await inside(after_.lab.pid, [
      `/opt/etcd-cluster/etcd/${defaultEtcdVersion}/etcdctl`,
      `--endpoints=https://${after_.address}:2379`,
      `--cacert=${pki}/client-ca.crt`,
      `--cert=${pki}/agent.crt`,
      `--key=${pki}/agent.key`,
      "get",
      "--consistency=s",
      "--print-value-only",
      "lab/before-the-loss",
    ]);
    assert.equal(own.stdout.trim(), "kept", own.stderr);
    await readMembers();
    const preview = await run("pulumi", ["preview", "--expect-no-changes"], {
      env: environment,
      timeoutSeconds: 120,
    });
    assert.equal(preview.code, 0, preview.stdout);
  });

  test("a member whose data is gone comes back as a learner and gets its vote, with the data of the others", async (t) => {
    const lost = memberNamed(await status(environment), "m3");
    await etcdctl("put", "lab/before-the-disk-loss", "kept");
    await inside(lost.lab.pid, [
      "sh",
      "-c",
      "systemctl stop agent-boot && systemctl stop etcd && rm -rf /var/lib/etcd/data && sync",
    ]);
    await control("POST", `machines/${lost.instanceId}/kill`);
    const { value: back, seconds } = await waitFor("m3 to vote again", 180, async () => {
      const now = memberNamed(await statusAfter([lost]), "m3");
      return now.instanceId !== lost.instanceId &&
        now.health === "healthy" &&
        now.role !== "learner"
        ? now
        : undefined;
    });
    t.diagnostic(`machine and data lost -> member votes again: ${seconds.toFixed(1)} s`);
    assert.notEqual(back.memberId, lost.memberId, "an identity whose data is gone must not return");
    const verified = await runCli(["verify"]);
    assert.equal(verified.code, 0, verified.stdout + verified.stderr);
    assert.equal(
      (await etcdctl("get", "--print-value-only", "lab/before-the-disk-loss")).stdout.trim(),
      "kept",
    );
  });

  test("all machines lost at once: the cluster comes back by itself, with its data and its identities", async (t) => {
    const old = await status(environment);
    await etcdctl("put", "lab/before-the-blackout", "kept");
    await Promise.all(old.map(({ instanceId }) => control("POST", `machines/${instanceId}/kill`)));
    const { seconds } = await waitFor(
      "all members to be healthy on other machines",
      240,
      async () => {
        const now = await statusAfter(old);
        return now.every(
          ({ name, instanceId, health }) =>
            health === "healthy" && instanceId !== memberNamed(old, name).instanceId,
        )
          ? now
          : undefined;
      },
    );
    t.diagnostic(`all machines killed -> all members healthy: ${seconds.toFixed(1)} s`);
    await readMembers();
    assert.deepEqual(
      members.map(({ memberId }) => memberId),
      old.map(({ memberId }) => memberId),
    );
    assert.equal(
      (await etcdctl("get", "--print-value-only", "lab/before-the-blackout")).stdout.trim(),
      "kept",
    );
  });
}
