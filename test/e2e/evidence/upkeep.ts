/** Scenarios in which etcd runs but does not serve: it is frozen, or its database is full. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { execa } from "execa";
import { findBastionInstanceId, freezeEtcd } from "../../../lab/cli/fault/actions.ts";
import { runOnMember } from "../../../lab/cli/fault/processes.ts";
import { requireMachine, type LabMember } from "../../../lab/cli/fault/members.ts";
import { fillDatabaseToQuota } from "../../../lab/cli/fault/nospace.ts";
import { getMachineNamespace } from "../../../lab/machines/machines.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import type { Cluster } from "../faults/harness/cluster.ts";
import { etcdctl } from "../faults/harness/machine.ts";
import type { Scenario } from "../faults/harness/scenario.ts";
import { now } from "../faults/writer/clock.ts";

/** Nothing but its agent ever wakes it. */
export const frozen: Scenario = {
  name: "frozen",
  what: "a follower's etcd is frozen for good",
  then: "its agent restarts it",
  served: true,
  withinSeconds: 180,
  act: async ({ cluster }) => {
    const at = now();
    freezeEtcd((await cluster.roles()).followers.slice(0, 1));
    return { at, broken: true };
  },
  check: (_stage, { before, back }) => {
    assert.deepEqual(back.ids, before.ids);
  },
};

const leasedKey = "faults/leased";

/** Writes 1,024 values of 1 MiB. A put may time out on a busy host. */
const writeGibibyte = `
value=$(mktemp)
head -c 1048576 /dev/zero | tr '\\0' x > "$value"
for i in $(seq 1024); do
  until etcdctl put "fault/live/$i" < "$value" > /dev/null; do sleep 1; done
done
rm "$value"`;

/**
 * Runs a member's etcdctl in the bastion's network, as a client with all endpoints. It ends when it
 * takes the lease for expired, and is not started again.
 */
async function keepLeaseAlive(cluster: Cluster, member: LabMember, lease: string): Promise<void> {
  const pki = "/etc/etcd/pki";
  const endpoints = cluster.declared.map(({ address }) => `https://${address}:2379`).join();
  const nsenter = [
    `--net=/run/netns/${getMachineNamespace(await findBastionInstanceId())}`,
    `--target=${requireMachine(member).pid ?? 0}`,
    "--mount",
    "--root",
  ];
  const flags = [
    `--endpoints=${endpoints}`,
    `--cacert=${pki}/client-ca.crt`,
    `--cert=${pki}/agent.crt`,
    `--key=${pki}/agent.key`,
  ];
  await execa("nsenter", [...nsenter, "etcdctl", ...flags, "lease", "keep-alive", lease], {
    timeout: scaleDeadline(25 * 60_000),
    extendEnv: false,
    env: { PATH: "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" },
  });
}

/** Defragmenting 1 GiB can take longer than the lease lives. */
export function noSpaceWithLease(): Scenario {
  let keepAlive: Promise<unknown> = Promise.resolve();
  let lease = "";
  return {
    name: "nospace-lease",
    what: "NOSPACE with 1 GiB of live data, and a lease of 10 s that is kept alive",
    then: "the members are defragmented one after the other, and the lease survives",
    withinSeconds: 600,
    act: async ({ cluster }) => {
      const [through] = (await cluster.roles()).followers;
      assert.ok(through);
      await runOnMember(through, ["bash", "-c", writeGibibyte], { timeoutSeconds: 900 });
      lease = (await etcdctl(through, "lease", "grant", "10")).split(" ")[1] ?? "";
      await etcdctl(through, "put", leasedKey, "kept", `--lease=${lease}`);
      keepAlive = keepLeaseAlive(cluster, through, lease).catch(String);
      await fillDatabaseToQuota(through, () => undefined);
      const kept = await etcdctl(through, "get", leasedKey, "--print-value-only");
      assert.equal(kept, "kept", "the lease ended while the database was filled");
      return { at: now() };
    },
    check: async ({ cluster }) => {
      // Long enough for a lease that is no longer kept alive to expire.
      await sleep(15_000);
      const { leader } = await cluster.roles();
      const kept = await etcdctl(leader, "get", leasedKey, "--print-value-only");
      await etcdctl(leader, "del", "--prefix", "fault/live/", "--command-timeout=60s");
      assert.equal(kept, "kept", "the lease has ended");
      await etcdctl(leader, "lease", "revoke", lease);
      await keepAlive;
    },
  };
}
