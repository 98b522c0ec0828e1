/** Clients that stay connected while a test changes the cluster. */

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { execa } from "execa";
import { eventually } from "../../../support/poll.ts";
import type { ExampleStack } from "../harness/stack.ts";
import { findMachinePid, readOutputs, runFrom } from "./shop.ts";
import { readEtcdctlCommand } from "./writer.ts";

/**
 * Starts a watch on each member from the bastion, because agents never disconnect a member's
 * address. Returns a check that every watch still has its first TCP connection: etcdctl reconnects
 * silently, so a running watch proves nothing.
 */
export async function holdWatches(stack: ExampleStack, context: TestContext) {
  const { bastionHost, members } = await readOutputs(stack);
  const bastion = await findMachinePid(bastionHost);
  const etcdctl = (await readEtcdctlCommand(stack)).filter(
    (word) => !word.startsWith("--endpoints="),
  );
  for (const { address } of members) {
    const argv = [...etcdctl, `--endpoints=https://${address}:2379`, "watch", "--prefix", "/app/"];
    const watch = execa("nsenter", ["-t", String(bastion), "-n", "--", ...argv], { reject: false });
    context.after(() => watch.kill());
  }
  const listConnections = async () => {
    const { stdout } = await runFrom(bastion, ["ss", "-Htn", "state", "established"]);
    return (stdout.replaceAll(/ +/g, " ").match(/\S+ \S+:2379\b/g) ?? []).toSorted();
  };
  const first = await eventually(async () => {
    const connections = await listConnections();
    assert.equal(connections.length, members.length);
    return connections;
  });
  return async () => {
    assert.deepEqual(await listConnections(), first);
  };
}
