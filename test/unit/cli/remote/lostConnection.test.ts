/** Tests what the real command says when a connection ends without an answer. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, beforeEach, test } from "node:test";
import { execa } from "execa";
import { scaleDeadline } from "../../../support/deadline.ts";
import { needs } from "../../../support/programs.ts";
import { callCli } from "../../../support/inProcess/programs.ts";
import { shippedCommand } from "../../../support/shippedCommand.ts";
import { startScriptedMember } from "../scriptedMember.ts";

const member = await startScriptedMember();
after(() => {
  member.stop();
});
beforeEach(() => {
  member.reset();
});

const lost = "m1: the connection was lost (client_loop: send disconnect: Broken pipe)";

async function run(line: string, count: number) {
  const { exitCode, stderr } = await callCli(line.split(" "), {
    env: member.variables,
    extendEnv: false,
  });
  return [exitCode, ...stderr.split("\n").slice(-count)];
}

for (const [line, call, expected] of [
  [
    "restart m1 --confirm dev",
    "restart",
    [
      1,
      `etcd-cluster: ${lost}`,
      "  known: m1 keeps its machine and data, and a restart that has begun goes on",
      "  not known: whether its etcd has restarted",
      "  next: `etcd-cluster events` lists the restart once it is done, and `etcd-cluster verify` checks the members",
    ],
  ],
  [
    "backup create --member m1",
    "backup",
    [
      1,
      `etcd-cluster: ${lost}`,
      "  known: no key was changed",
      "  not known: whether m1 has finished the backup",
      "  next: `etcd-cluster backup list` shows it if so; another backup does no harm",
    ],
  ],
  [
    "move-leader m1",
    "move-leader",
    [
      1,
      `etcd-cluster: ${lost}`,
      "  known: a member had accepted the connection",
      "  not known: whether it has done what the command asked",
      "  next: see `etcd-cluster status` and `etcd-cluster events`",
    ],
  ],
  [
    "history",
    "history",
    [
      1,
      `etcd-cluster: ${lost}`,
      "  known: this command changes nothing",
      "  next: it is safe to repeat",
    ],
  ],
  [
    "logs m1",
    "journalctl",
    [255, "m1: the connection was lost", "the bucket has no logs of m1 for this period"],
  ],
  [
    "ssh m1 uptime",
    "uptime",
    [255, "m1: the connection was lost, or the command itself has ended with 255"],
  ],
] as const) {
  test(`${line} says what is known`, needs("python3"), async () => {
    member.script({ dropsAfter: call });
    assert.deepEqual(await run(line, expected.length - 1), expected);
  });
}

test("a killed ssh is a lost connection, whatever the agent said last", async () => {
  member.program("ssh", `: >"$ETCD_LOGGED_IN"; echo "draining" >&2; kill -9 $$`);
  const [exitCode, first] = await run("move-leader m1", 4);
  assert.deepEqual([exitCode, first], [1, "etcd-cluster: m1: the connection was lost"]);
});

test("without a login, the member has done nothing", async () => {
  const refusal = "ssh: connect to host 10.42.0.10 port 22: Connection refused";
  member.program("ssh", `echo "${refusal}" >&2; exit 255`);
  assert.deepEqual(await run("move-leader m1", 1), [1, `etcd-cluster: m1: ${refusal}`]);
});

test("a call that AWS never answers is repeated", { timeout: scaleDeadline(30_000) }, async (t) => {
  let calls = 0;
  const aws = createServer((_, response) => {
    calls += 1;
    if (calls > 1) response.end("<UpdateAutoScalingGroupResponse/>");
  });
  await once(aws.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    aws.close().closeAllConnections();
  });
  const url = `http://127.0.0.1:${(aws.address() as AddressInfo).port}`;
  // A real process, because the abandoned request must not keep it from ending.
  const { exitCode } = await execa(process.execPath, [shippedCommand, "unfence", "m1"], {
    env: { ...member.variables, AWS_ENDPOINT_URL_AUTO_SCALING: url },
    extendEnv: false,
    reject: false,
  });
  assert.deepEqual([exitCode, calls], [0, 2]);
});
