/** Tests that machines and their roles are kept apart. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  cloudInitSettings,
  cloudInitSettingsPath,
} from "../../../../components/contract/stored/cloudInit.ts";
import { control, inside, memberNamed, must, run, type MemberStatus } from "../support.ts";
import { environment, type LabMachine, members, runCli } from "./shared.ts";

/** Adds these tests, in their order. */
export function isolationTests(): void {
  test("machines are separate: own PID 1, own disk, own root", async () => {
    const pids = new Set(members.map(({ lab }) => lab.pid));
    assert.equal(pids.size, 3);
    const disks = new Set(members.map(({ lab }) => lab.diskFile));
    assert.equal(disks.size, 3);
    for (const member of members) {
      const init = await inside(member.lab.pid, ["cat", "/proc/1/comm"]);
      assert.equal(init.stdout.trim(), "systemd");
      const mount = await inside(member.lab.pid, [
        "findmnt",
        "--noheadings",
        "--output",
        "FSTYPE",
        "/var/lib/etcd",
      ]);
      assert.equal(mount.stdout.trim(), "ext4");
      const backing = readFileSync(
        join("/proc", String(member.lab.pid), "root/etc/etcd-cluster/boot.env"),
        "utf8",
      );
      assert.match(backing, new RegExp(`MEMBER=["']?${member.name}\\b`));
    }
  });

  test("cloud-init trusts its cache on the members and on the bastion", async () => {
    const machines = (await control("GET", "machines")) as LabMachine[];
    const found = machines.map(({ rootFolder }) =>
      readFileSync(join(rootFolder, cloudInitSettingsPath), "utf8"),
    );
    assert.deepEqual(found, Array(4).fill(cloudInitSettings));
  });

  test("SSH reaches a member through the bastion only", async () => {
    const viaBastion = await runCli(["ssh", "m1", "--", "hostname"], 60);
    assert.equal(viaBastion.code, 0, viaBastion.stderr);
    const target = memberNamed(members, "m1").address;
    const fromHost = await run("bash", ["-c", 'exec 3<>"/dev/tcp/$1/22"', "bash", target], {
      timeoutSeconds: 5,
    });
    assert.notEqual(fromHost.code, 0);
    const neighbour = memberNamed(members, "m2").lab.pid;
    const fromNeighbour = await inside(
      neighbour,
      ["timeout", "4", "bash", "-c", 'exec 3<>"/dev/tcp/$1/22"', "bash", target],
      { timeoutSeconds: 10 },
    );
    // 124 is timeout's own code: dropped, not refused.
    assert.equal(fromNeighbour.code, 124, fromNeighbour.stderr);
    const peerPort = await inside(neighbour, [
      "timeout",
      "4",
      "bash",
      "-c",
      'exec 3<>"/dev/tcp/$1/2380"',
      "bash",
      target,
    ]);
    assert.equal(peerPort.code, 0, peerPort.stderr);
  });

  /** A signed SSM call from inside a machine with its own role, credentials on stdin. */
  async function readParameter(member: MemberStatus, name: string) {
    const script = [
      "set -eu",
      "md=http://169.254.169.254/latest",
      'token=$(curl -sf -X PUT -H "X-aws-ec2-metadata-token-ttl-seconds: 60" $md/api/token)',
      'get() { curl -sf -H "X-aws-ec2-metadata-token: $token" "$md/$1"; }',
      "role=$(get meta-data/iam/security-credentials/)",
      "get meta-data/iam/security-credentials/$role > /run/probe.json",
      "field() { python3 -c 'import json,sys; print(json.load(open(\"/run/probe.json\"))[sys.argv[1]])' $1; }",
      "trap 'rm -f /run/probe.json' EXIT",
      'printf "user = \\"%s:%s\\"\\nheader = \\"x-amz-security-token: %s\\"\\n" "$(field AccessKeyId)" "$(field SecretAccessKey)" "$(field Token)" |',
      'curl -s -K - --aws-sigv4 aws:amz:eu-central-1:ssm -H \'X-Amz-Target: AmazonSSM.GetParameter\' -H \'Content-Type: application/x-amz-json-1.1\' -d "{\\"Name\\":\\"$1\\",\\"WithDecryption\\":true}" https://ssm.eu-central-1.amazonaws.com/',
    ].join("\n");
    return inside(member.lab.pid, ["bash", "-c", script, "bash", name]);
  }

  test("a member's role reads its own secrets and no other member's", async () => {
    const outputs = JSON.parse(
      (await must("pulumi", ["stack", "export"], { env: environment })).stdout,
    ) as { deployment: { resources: { type: string; outputs?: { name?: string } }[] } };
    const names = outputs.deployment.resources
      .filter(({ type }) => type === "aws:ssm/parameter:Parameter")
      .map(({ outputs: values }) => values?.name ?? "");
    const keyOf = (member: string) =>
      names.find((name) => name.includes(`/${member}/`) && name.endsWith("server-key"));
    const own = keyOf("m1");
    const other = keyOf("m2");
    assert.ok(own !== undefined && other !== undefined, names.join(" "));
    const member = memberNamed(members, "m1");
    assert.match((await readParameter(member, own)).stdout, /PRIVATE KEY/);
    const denied = await readParameter(member, other);
    assert.match(denied.stdout, /AccessDenied/);
    assert.doesNotMatch(denied.stdout, /PRIVATE KEY/);
  });
}
