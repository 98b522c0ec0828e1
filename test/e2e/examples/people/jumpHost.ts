/** Follows the runbook "Without the bastion" as a named admin. */

import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EC2 } from "@aws-sdk/client-ec2";
import { setZonePartitioned } from "../../../../lab/cli/fault/actions.ts";
import { waitFor } from "../../../support/poll.ts";
import { inside } from "../../lab/support.ts";
import type { ExampleStack } from "../harness/stack.ts";
import { findMachinePid, readOutputs, signIn } from "./shop.ts";

/** Gives ada an account on a private machine, and a `Host tools` for it in her ssh config. */
async function prepareJumpHost({ folder }: ExampleStack, pid: number): Promise<void> {
  const script = "cat >> ~admin/.ssh/authorized_keys && cat /etc/ssh/ssh_host_ed25519_key.pub";
  const input = readFileSync(join(folder, "ada.pub"), "utf8");
  const { code, stdout: hostKey, stderr } = await inside(pid, ["sh", "-c", script], { input });
  assert.equal(code, 0, stderr);
  writeFileSync(join(folder, "known_hosts"), `tools ${hostKey}\n`);
  // The proxy stands for a VPN or Session Manager, which needs no rule in a security group.
  const pipe = 'process.stdin.pipe(net.connect(22, "127.0.0.1")).pipe(process.stdout)';
  const config = [
    "Host tools",
    "User admin",
    `IdentityFile ${folder}/ada`,
    `UserKnownHostsFile ${folder}/known_hosts`,
    `ProxyCommand nsenter -t ${pid} -n node -e '${pipe}'`,
  ];
  writeFileSync(join(folder, "ssh_config"), `${config.join("\n")}\n`);
  // ssh ignores $HOME. Of several -F options the last one counts.
  const wrapper = `#!/bin/sh\nexec /usr/bin/ssh -F ${folder}/ssh_config "$@"\n`;
  writeFileSync(join(folder, "bin/ssh"), wrapper, { mode: 0o755 });
}

export async function workWithoutBastion(stack: ExampleStack): Promise<void> {
  const outputs = await readOutputs(stack);
  const ada = signIn(stack, outputs, "operator", "ada");
  const Filters = [{ Name: "tag:Name", Values: ["shop-bastion"] }];
  const { Reservations } = await new EC2({}).describeInstances({ Filters });
  const zone = Reservations?.[0]?.Instances?.[0]?.Placement?.AvailabilityZone;
  assert.ok(zone);
  await prepareJumpHost(stack, await findMachinePid(outputs.appMachine));
  const waitForOutput = async (line: string, pattern: RegExp) =>
    waitFor(line, 120, async () => {
      const { stdout, stderr } = await ada.attempt(line);
      assert.match(stdout + stderr, pattern);
      return true;
    });
  await ada.succeed("etcdctl put /jump/a 1");
  await setZonePartitioned(zone, true);
  try {
    await waitForOutput("status", /^shop cannot be reached by SSH/);
    await waitForOutput(
      "status --jump-host tools",
      /^m1 .*no SSH[^]*^m2 .* healthy\nm3 .* healthy$/m,
    );
    await waitForOutput("history --prefix /jump/ --jump-host tools", /^\d+ .* put .*\/jump\/a/m);
  } finally {
    await setZonePartitioned(zone, false);
    rmSync(join(stack.folder, "bin/ssh"));
  }
  await ada.succeed("verify --timeout-seconds 300");
}
