/** Tests what the agent's `status` reports about the ports of the root-disk watch. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { tcpPorts } from "../../../components/contract/names/ports.ts";
import { allocateAddress } from "../../support/etcd/addresses.ts";

const root = (process.env["ETCD_AGENT_ROOT"] = mkdtempSync(join(tmpdir(), "etcd-watch-ports-")));
const { paths } = await import("../../../scripts/agent/adapters/os/paths.ts");
const { probeHeartbeatPorts } =
  await import("../../../scripts/agent/commands/rootDiskWatchStatus.ts");

test("once the watch has started, its own port and those of the other voters are probed", async (t) => {
  t.after(() => {
    rmSync(root, { recursive: true });
  });
  const listen = async (address: string): Promise<void> => {
    const server = createServer((socket) => socket.destroy());
    t.after(() => server.close());
    await once(server.listen(tcpPorts.heartbeat, address), "listening");
  };
  const [own, open] = [allocateAddress(), allocateAddress()];
  const members = [own, open, allocateAddress(), allocateAddress()].map((address, at) => ({
    id: `a${at}`,
    name: `m${at + 1}`,
    peerUrls: [`https://${address}:${tcpPorts.peer}`],
    isLearner: at === 3,
  }));
  await listen(open);
  const probe = () => probeHeartbeatPorts(own, members);
  assert.equal(await probe(), undefined);

  mkdirSync(dirname(paths.rootDiskWatchStarted));
  writeFileSync(paths.rootDiskWatchStarted, "");
  assert.deepEqual(await probe(), { isListening: false, unreachableMembers: ["m3"] });
  await listen(own);
  assert.deepEqual(await probe(), { isListening: true, unreachableMembers: ["m3"] });
});
