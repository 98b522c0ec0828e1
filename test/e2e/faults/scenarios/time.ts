/** Fault scenarios for clocks and expired certificates. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { expireCertificates } from "../../../../lab/cli/fault/certificates.ts";
import { advanceAgentClocks } from "../../../../lab/cli/fault/clock.ts";
import { resolveMachinePath, type LabMember } from "../../../../lab/cli/fault/members.ts";
import { waitFor } from "../../../support/poll.ts";
import { must } from "../../lab/support.ts";
import { faultsStack, writeConfig } from "../harness/cluster.ts";
import { scenario } from "../harness/scenario.ts";
import { untilAnnounced } from "../harness/machine.ts";
import { now } from "../writer/clock.ts";

/** A wrong clock, and certificates that were not renewed in time. */
export function timeScenarios(): void {
  scenario({
    name: "clock-ahead",
    what: "the clock of the leader's agent is a day ahead, and then jumps back",
    then: "etcd is not affected; backups and metrics continue, meanwhile and afterwards",
    served: true,
    withinSeconds: 60,
    act: async ({ cluster }) => {
      const { leader } = await cluster.roles();
      const at = now();
      const setRight = await advanceAgentClocks([leader]);
      await untilUpkeep(leader, Date.now() + dayMs).finally(setRight);
      await untilUpkeep(leader, Date.now());
      return { at };
    },
  });
  scenario({
    name: "certificates-expired",
    what: "the certificates of all members have expired, and every etcd restarts; then `pulumi up` renews them",
    then: "the members wait and say why; with the new certificates they continue as they were",
    withinSeconds: 120,
    act: async ({ cluster, note }) => {
      const members = await cluster.members();
      const at = now();
      const putBack = await expireCertificates(members, cluster.environment);
      try {
        for (const { name } of members) {
          const output = await untilAnnounced(
            cluster,
            name,
            "naming its certificate",
            90,
            ({ reason = "" }) => /certificate expired on .*`pulumi up`/.test(reason),
          );
          note(`${name} says`, output.reason ?? "");
        }
        // In Pulumi's state they have a year left, so they are made due.
        writeConfig(faultsStack, {
          ...faultsStack.settings,
          "etcd-cluster:certificateRenewalDays": 365,
        });
        await must("pulumi", ["up", "--yes", "--skip-preview"], {
          env: cluster.environment,
          timeoutSeconds: 600,
        });
      } finally {
        writeConfig(faultsStack);
        await putBack();
      }
      return { at, inEffectAt: now() };
    },
    check: (_, { before, back }) => {
      assert.deepEqual(back.ids, before.ids, "a member's data was set aside");
    },
  });
}

const dayMs = 86_400_000;

/**
 * Waits until a member has taken a backup in the hour after a time, by its own clock, and nothing
 * else of its upkeep fails.
 */
async function untilUpkeep(member: LabMember, from: number): Promise<void> {
  const file = resolveMachinePath(member, "run/etcd-cluster/upkeep.json");
  await waitFor(`a backup and metrics of ${member.name}`, 300, () => {
    const { own, problems } = JSON.parse(readFileSync(file, "utf8")) as {
      own?: { at: number };
      problems: object;
    };
    assert.deepEqual(problems, {});
    const isThen = own !== undefined && own.at > from && own.at < from + 3_600_000;
    return Promise.resolve(isThen || undefined);
  });
}
