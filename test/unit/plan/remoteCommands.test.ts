/** Tests the remote commands. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  cloudInitSettings,
  cloudInitSettingsPath,
} from "../../../components/contract/stored/cloudInit.ts";
import {
  formatCloudInitCommand,
  formatRolloutCommand,
  formatVerifyCommand,
  formatSshWaitCommand,
} from "../../../components/plan/machine/remoteCommands.ts";

const hostKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIExample";

describe("commands", () => {
  const wait = {
    member: "m1",
    address: "10.42.0.11",
    hostKey,
    timeoutSeconds: 600,
    group: "etcd-dev-m1",
    region: "eu-central-1",
  };

  test("the wait, on the bastion", () => {
    expect(formatSshWaitCommand(wait)).toBe(
      `python3 - m1 10.42.0.11 ${hostKey} etcd-dev-m1 eu-central-1 600`,
    );
  });

  test.each([
    { ...wait, address: "10.42.0.11; reboot" },
    { ...wait, member: "m1'" },
    { ...wait, hostKey: "ssh-ed25519 $(reboot)" },
    { ...wait, hostKey: "ssh-rsa AAAA" },
    { ...wait, group: "etcd;reboot" },
    { ...wait, timeoutSeconds: 1.5 },
  ])("%j is refused", (hostile) => {
    expect(() => formatSshWaitCommand(hostile)).toThrow(/invalid characters/);
  });

  test("a comment after the key does not matter", () => {
    expect(formatSshWaitCommand({ ...wait, hostKey: `${hostKey} comment\n` })).toBe(
      formatSshWaitCommand(wait),
    );
  });

  test("on the members", () => {
    const sha256 = "ab".repeat(32);
    const agent = "sudo -n /usr/local/bin/etcd-agent";
    expect([
      formatRolloutCommand("repair", sha256, 8),
      formatRolloutCommand("converge", sha256, 8),
      formatRolloutCommand("bootstrap", sha256, 8),
    ]).toEqual([
      `${agent} repair --config ${sha256} --timeout-seconds 120`,
      `${agent} converge --config ${sha256} --timeout-seconds 26820`,
      `${agent} bootstrap --config ${sha256} --timeout-seconds 20040`,
    ]);
    expect(formatVerifyCommand(90)).toBe(
      "sudo -n /usr/local/bin/etcd-agent verify --timeout-seconds 90",
    );
  });
});

test("the bastion's command writes cloud-init's settings, and leaves equal ones alone", () => {
  const cwd = mkdtempSync(join(tmpdir(), "etcd-cloud-init-"));
  const command = formatCloudInitCommand()
    .replace("sudo -n ", "")
    .replace(cloudInitSettingsPath, "settings");
  const run = () => {
    execFileSync("sh", ["-c", command], { cwd });
    const file = join(cwd, "settings");
    return { text: readFileSync(file, "utf8"), inode: statSync(file).ino };
  };
  const [first, second] = [run(), run()];
  rmSync(cwd, { recursive: true });
  expect(first.text).toBe(cloudInitSettings);
  expect(second).toEqual(first);
});
