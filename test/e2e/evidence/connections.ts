/** A client leaks connections until no member accepts a new one. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { findBastionInstanceId, requireEtcdPid } from "../../../lab/cli/fault/actions.ts";
import { getMachineNamespace } from "../../../lab/machines/machines.ts";
import { poll } from "../../support/poll.ts";
import type { Cluster } from "../faults/harness/cluster.ts";
import { backUp, on } from "../faults/harness/machine.ts";
import type { Scenario } from "../faults/harness/scenario.ts";
import { now } from "../faults/writer/clock.ts";
import { must, run } from "../lab/support.ts";
import { untilAllIsWell } from "./wellness.ts";

/** Restarts every etcd with a limit of descriptors; without one, with the unit's own. */
export async function limitDescriptors(cluster: Cluster, limit?: number): Promise<void> {
  const folder = "/run/systemd/system/etcd.service.d";
  const text = limit === undefined ? "" : `[Service]\nLimitNOFILE=${limit}`;
  const script = `mkdir -p ${folder} && echo "$0" > ${folder}/limit.conf && systemctl daemon-reload`;
  for (const member of await cluster.members()) {
    await on(member, ["sh", "-c", script, text]);
    await cluster.runCli("restart", member.name, "--confirm", cluster.name);
  }
}

async function startLeak(cluster: Cluster, count: number) {
  const network = `--net=/run/netns/${getMachineNamespace(await findBastionInstanceId())}`;
  const program = join(import.meta.dirname, "leakingClient.ts");
  const leak = spawn("nsenter", [network, process.execPath, "--no-warnings", program], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const addresses = cluster.declared.map(({ address }) => address);
  leak.stdin.write(`${JSON.stringify({ addresses, count, tls: cluster.tls })}\n`);
  await once(leak.stdout, "data");
  return leak;
}

const listIdentities = async (cluster: Cluster) =>
  (await cluster.members()).map((each) => [each.machine?.instanceId, requireEtcdPid(each)]);

/** Follows the runbook on m1, and returns what `status` says once m1 accepts connections again. */
async function closeConnections(cluster: Cluster, client: string): Promise<string> {
  const command = 'etcd-cluster ssh m1 -- sudo ss --kill --tcp dst "${client:?}" and sport = 2379';
  await must("bash", ["-c", command], { env: { ...cluster.environment, client } });
  const { stdout } = await run("etcd-cluster", ["status"], { env: cluster.environment });
  assert.match(stdout, /^\S+ serves, but m2, m3 accept no new connection\./);
  return stdout;
}

/** Needs `limitDescriptors(cluster, 512)` first. */
export const leakedConnections: Scenario = {
  name: "connections",
  what: "a client holds 420 connections to each member, which has 512 descriptors",
  then: "connected clients are served, `status` names the connections, and nothing is replaced",
  served: true,
  withinSeconds: 60,
  act: async ({ cluster, context, note }) => {
    const place = { env: cluster.environment };
    const identities = await listIdentities(cluster);
    const at = now();
    const lookAtLeak = async () => {
      const { code, stdout } = await run("etcd-cluster", ["status"], place);
      const text = stdout.replace(/\s+/g, " ");
      assert.equal(code, 3, stdout);
      assert.match(text, /^\S+ serves, but m1, m2, m3 accept no new connection\./);
      assert.equal(text.match(/limit, with \d{3} connections: \d{3} from /g)?.length, 3, stdout);
      assert.doesNotMatch(text, /no quorum|frozen|restart/);
      return /alarms raised: .*quorum-at-risk/.test(text) ? stdout : undefined;
    };
    const leak = await startLeak(cluster, 420);
    try {
      // The alarm takes longer than the agents wait with a frozen etcd or a lost quorum.
      const status = await poll(lookAtLeak, 420, 20_000);
      context.diagnostic(status);
      note("alarm after, s", Math.round((now() - at) / 1000));
      assert.doesNotMatch(status, /no-leader|journal-old/);
      await backUp((await cluster.roles()).leader);
      const [, client = ""] = /\d from ([\d.]+)/.exec(status.replace(/\s+/g, " ")) ?? [];
      context.diagnostic(await closeConnections(cluster, client));
    } finally {
      leak.stdin.end();
    }
    assert.deepEqual(await listIdentities(cluster), identities);
    return { at };
  },
  check: async ({ cluster }, { before, back }) => {
    assert.deepEqual(back.ids, before.ids);
    await untilAllIsWell(cluster);
  },
};
