/**
 * Runs scripts/machine/wait.py with its real time limits on a simulated clock, against an Auto
 * Scaling API that plays back a group's launches.
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { execa } from "execa";

import { pendingVerificationMessage } from "../../../lab/front/account.ts";
import { scaleDeadline } from "../../support/deadline.ts";

const script = readFileSync(join(import.meta.dirname, "../../../scripts/machine/wait.py"), "utf8");
const hostKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIExample";
const startSeconds = 1_800_000_000;

/** Every pause takes 30 s of the clock in the file `clock`, and no real time. */
const simulatedClock = `
import pathlib, time
clock = pathlib.Path("clock")
time.monotonic = time.time = lambda: ${startSeconds} + int(clock.read_text())
time.sleep = lambda _: clock.write_text(str(int(clock.read_text()) + 30))
`;

/** A launch: its time in seconds after the wait began, and AWS's message if it failed. */
type Launch = readonly [at: number, failure?: string];

interface WaitOutcome {
  readonly exitCode: number | undefined;
  readonly seconds: number;
  readonly lines: readonly string[];
}

/** In place of a failure: the group has the capacity 0. */
const fenced = "fenced";

function renderAnswer(action: string | null, [at, failure]: Launch): string {
  if (action === "DescribeAutoScalingGroups") {
    const instance = failure === undefined ? "<member><InstanceId>i-1</InstanceId></member>" : "";
    const capacity = `<DesiredCapacity>${failure === fenced ? 0 : 1}</DesiredCapacity>`;
    return `<Result>${capacity}<Instances>${instance}</Instances></Result>`;
  }
  return `<Result><Activities><member>
    <Description>Launching a new EC2 instance</Description>
    <StartTime>${new Date(1000 * (startSeconds + at)).toISOString()}</StartTime>
    <StatusCode>Failed</StatusCode><StatusMessage>${failure ?? ""}</StatusMessage>
  </member></Activities></Result>`;
}

/** Waits 600 s, as `pulumi up` does, for a member whose sshd answers from `readyAt` on. */
async function wait(launches: readonly Launch[], readyAt = 1_000_000): Promise<WaitOutcome> {
  const folder = mkdtempSync(join(tmpdir(), "etcd-launches-"));
  const readClock = (): number => Number(readFileSync(join(folder, "clock"), "utf8"));
  writeFileSync(join(folder, "clock"), "0");
  const scan = `#!/bin/sh\n[ "$(cat clock)" -lt ${readyAt} ] || echo '127.0.0.1 ${hostKey}'\n`;
  writeFileSync(join(folder, "ssh-keyscan"), scan, { mode: 0o755 });
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const last = launches.findLast(([at]) => at <= readClock()) ?? [0];
      const credentials = JSON.stringify({ AccessKeyId: "a", SecretAccessKey: "b", Token: "c" });
      if (request.url === "/")
        response.end(renderAnswer(new URLSearchParams(body).get("Action"), last));
      else response.end(request.url?.endsWith("/bastion") === true ? credentials : "bastion");
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  try {
    const argv = ["m1", "127.0.0.1", hostKey, "shop-m1", "eu-central-1", "600"];
    const { exitCode, stderr } = await execa("python3", ["-", ...argv], {
      cwd: folder,
      input: simulatedClock + script,
      reject: false,
      timeout: scaleDeadline(60_000),
      env: {
        PATH: `${folder}:${process.env["PATH"]}`,
        ETCD_WAIT_METADATA: endpoint,
        ETCD_WAIT_API: `${endpoint}/`,
        AWS_EC2_METADATA_DISABLED: "false",
        no_proxy: "127.0.0.1",
      },
    });
    return { exitCode, seconds: readClock(), lines: stderr.split("\n") };
  } finally {
    server.close();
    rmSync(folder, { recursive: true });
  }
}

const role = "Authentication Failure. Launching EC2 instance failed.";
const quota = "You have requested more vCPU capacity than your current vCPU limit of 5 allows.";
const again = ", and then run `pulumi up` again (docs/runbooks/diagnose.md#no-machine-starts).";
const says = "EC2 Auto Scaling says:";
const waitsForRole = `m1 waits up to 600 s for a new IAM role to take effect. ${says} ${role}`;
const waitsForQuota = `m1 waits up to 90 s for another launch. ${says} ${quota}`;
const waitsAfterOldQuota = `m1 waits for another launch: the last one is more than 5 minutes old. ${says} ${quota}`;
const quotaRemedy =
  "Remedy: Ask for more at Service Quotas (EC2, Running On-Demand Standard instances), or choose a smaller instanceType";
const quotaEnd = [`m1 has no machine: ${says} ${quota}`, quotaRemedy + again];

test("a first launch that fails twice, a minute apart, is outlasted and reported once", async () => {
  assert.deepEqual(await wait([[0, role], [60, role], [120]], 180), {
    exitCode: 0,
    seconds: 180,
    lines: [waitsForRole],
  });
});

test("so is an instance profile that EC2 does not know yet", async () => {
  const unknown =
    "Value (m1) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name.";
  const { exitCode, seconds } = await wait([[0, unknown], [180]], 240);
  assert.deepEqual([exitCode, seconds], [0, 240]);
});

test("a role that never takes effect ends the wait after ten minutes", async () => {
  assert.deepEqual(await wait([[0, role]]), {
    exitCode: 1,
    seconds: 600,
    lines: [
      waitsForRole,
      `m1 has no machine: ${says} ${role}`,
      `Remedy: Check that the role AWSServiceRoleForAutoScaling and the member's instance profile exist${again}`,
    ],
  });
});

test("after a verification of 20 minutes, the role and the boot still have their time", async () => {
  assert.deepEqual(await wait([[0, pendingVerificationMessage], [1200, role], [1260]], 1770), {
    exitCode: 0,
    seconds: 1770,
    lines: [
      `m1 waits up to 1800 s for AWS to verify the account. ${says} ${pendingVerificationMessage}`,
      waitsForRole,
    ],
  });
});

test("a verification that takes hours ends the wait after half an hour, with its remedy", async () => {
  const { exitCode, seconds, lines } = await wait([
    [0, "Your account is currently being verified."],
  ]);
  assert.deepEqual(
    [exitCode, seconds, lines.at(-1)],
    [
      1,
      1800,
      `Remedy: Wait for AWS's e-mail that ends PendingVerification, or open a support case after 4 hours${again}`,
    ],
  );
});

test("a failure that will not pass ends the wait after 90 s", async () => {
  assert.deepEqual(await wait([[-30, quota]]), {
    exitCode: 1,
    seconds: 90,
    lines: [waitsForQuota, ...quotaEnd],
  });
});

test("an account on the Free plan gets its remedy", async () => {
  const { lines } = await wait([[0, "The specified instance type is not eligible for Free Tier."]]);
  assert.match(lines.at(-1) ?? "", /^Remedy: Upgrade the account to AWS's paid plan, /);
});

test("a failure that will not pass ends it also when it follows one that passes", async () => {
  assert.deepEqual(
    await wait([
      [0, role],
      [120, quota],
    ]),
    {
      exitCode: 1,
      seconds: 210,
      lines: [waitsForRole, waitsForQuota, ...quotaEnd],
    },
  );
});

test("a failure that is an hour old does not count", async () => {
  assert.deepEqual(await wait([[-3600, quota], [300]], 360), {
    exitCode: 0,
    seconds: 360,
    lines: [waitsAfterOldQuota],
  });
});

test("it counts again when the next launch repeats it", async () => {
  assert.deepEqual(
    await wait([
      [-3600, quota],
      [120, quota],
    ]),
    {
      exitCode: 1,
      seconds: 210,
      lines: [waitsAfterOldQuota, waitsForQuota, ...quotaEnd],
    },
  );
});

test("if no launch follows it, the time limit's message has its remedy", async () => {
  assert.deepEqual(await wait([[-3600, quota]]), {
    exitCode: 1,
    seconds: 600,
    lines: [waitsAfterOldQuota, ...quotaEnd],
  });
});

test("a machine that never shows its key has 600 s after the last failure that passed", async () => {
  assert.deepEqual(await wait([[0, role], [120]]), {
    exitCode: 1,
    seconds: 690,
    lines: [
      waitsForRole,
      "m1 (127.0.0.1): sshd did not show its host key within 600 s; seen: nothing.",
      'Its machine\'s boot messages, in which an early "Failed to start ssh.service" is harmless: `aws ec2 get-console-output --latest --output text --region eu-central-1 --instance-id i-1`',
    ],
  });
});

test("a fenced member is waited for, with the command that ends the wait", async () => {
  assert.deepEqual(await wait([[0, fenced], [150]], 180), {
    exitCode: 0,
    seconds: 180,
    lines: ["m1 waits for `etcd-cluster unfence m1`, which you can run now. It is fenced."],
  });
});
