/** Runs scripts/machine/reach.mjs as Pulumi does. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { commandProvider } from "../../../lab/providers/command/provider.ts";
import { formatProviderError } from "../../../lab/providers/shared/errors.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { ProviderClient } from "../../support/lab/providerClient.ts";
import { openUnresponsivePort } from "../../support/lab/providerSshd.ts";
import { reservePort } from "../../support/ports.ts";

const script = readFileSync(
  join(import.meta.dirname, "../../../scripts/machine/reach.mjs"),
  "utf8",
);

let provider: ProviderClient;
before(async () => {
  provider = await ProviderClient.start(commandProvider, {});
});
after(() => {
  provider.stop();
});

/** What the run says, or nothing when the bastion was reached. */
async function reach(port: number, closedSeconds = 4): Promise<string> {
  try {
    await provider.create("command:local:Command", {
      interpreter: [process.execPath, "--input-type=module"],
      create: "-",
      stdin: script,
      addPreviousOutputInEnv: false,
      environment: {
        ETCD_BASTION_HOST: "127.0.0.1",
        ETCD_BASTION_PORT: String(port),
        ETCD_BASTION_ID: "i-0123",
        ETCD_BASTION_REGION: "eu-central-1",
        ETCD_ADMIN_CIDRS: "203.0.113.7/32",
        ETCD_BASTION_SILENT_SECONDS: "1",
        ETCD_BASTION_CLOSED_SECONDS: String(closedSeconds),
      },
    });
    return "";
  } catch (error) {
    return formatProviderError(error);
  }
}

void test("a bastion that hangs up while it boots is waited for", async () => {
  const port = await reservePort();
  const greetings = ["", "SSH-2.0-OpenSSH_10.0\r\n"];
  const server = createServer((socket) => socket.end(greetings.shift() ?? ""));
  await once(server.listen(port, "127.0.0.1"), "listening");
  try {
    assert.equal(await reach(port, scaleDeadline(10)), "");
    assert.deepEqual(greetings, []);
  } finally {
    server.close();
  }
});

void test("a bastion that stays closed has no host key: the message says where to read why", async () => {
  assert.match(
    await reach(await reservePort()),
    /exit status 1: running "-":\nWaiting up to 4 s for the bastion \(127.0.0.1\) to start sshd\.\nThe bastion \(127.0.0.1\) refuses SSH.*"Failed to start ssh.service" is harmless: .*get-console-output .*--instance-id i-0123 --region eu-central-1`$/,
  );
});

void test("one that never answers: the message names adminCidrs, or a missing machine", async () => {
  const silent = await openUnresponsivePort();
  try {
    const output = await reach(silent.port);
    assert.match(
      output,
      /does not answer on port \d+ from here\.\n- adminCidrs allows 203.0.113.7/,
    );
    assert.match(output, /describe-instance-status .*i-0123 .*\n?.*`pulumi up --refresh`/);
    assert.match(
      output,
      /describe-vpc-block-public-access-options --region eu-central-1`.*bastion/,
    );
  } finally {
    silent.stop();
  }
});
