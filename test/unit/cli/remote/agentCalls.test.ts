/** Tests the call of an agent's command. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeRemoteArgv } from "../../../../components/contract/api/agentWire.ts";
import {
  AgentTooOldError,
  callAgent,
  sendAgentCommand,
} from "../../../../scripts/cli/remote/agentCalls.ts";
import { outcome } from "../outcomes.ts";

test("an agent that rejects a valid call is too old, and is not asked again", async () => {
  const sent: string[] = [];
  const run = (_: string, command: string) => {
    sent.push(
      decodeRemoteArgv(command)
        .join(" ")
        .replace(/ .*etcd-agent/, ""),
    );
    return { ...outcome, code: 2 };
  };
  const session = { run } as never;
  await assert.rejects(
    callAgent(session, "m1", "keys", { prefix: "$a", plan: "yes" }),
    AgentTooOldError,
  );
  assert.deepEqual(sent, ["systemd-run keys --prefix $$a --plan yes"]);
  await assert.rejects(
    callAgent(session, "m1", "restore", { copy: "a b" }),
    /m1: --copy a b must match/,
  );
});

test("commands that read keys are throttled above half of the memory, but a restore is not", async () => {
  const throttled: string[] = [];
  for (const name of ["history", "keys", "moment", "prepare", "move-in"] as const) {
    const run = (_: string, command: string) => {
      if (decodeRemoteArgv(command).includes("MemoryHigh=50%")) throttled.push(name);
      return outcome;
    };
    await sendAgentCommand({ run } as never, "m1", name, {});
  }
  assert.deepEqual(throttled, ["history", "keys", "moment"]);
});
