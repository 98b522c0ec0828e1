/** Fault scenarios in which only the leader cannot upload the log. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { partitionFromS3 } from "../../../../lab/cli/fault/actions.ts";
import type { LabMember } from "../../../../lab/cli/fault/members.ts";
import { waitFor } from "../../../support/poll.ts";
import { on, startAgent, stopAgent } from "../harness/machine.ts";
import { scenario } from "../harness/scenario.ts";
import { now } from "../writer/clock.ts";

const troubles: [name: string, what: string, begin: (leader: LabMember) => Promise<void>][] = [
  [
    "leader-without-s3",
    "only the leader cannot reach S3",
    (leader) => partitionFromS3("s3", [leader]),
  ],
  ["leader-without-agent", "the leader's agent is stopped", stopAgent],
];

export function archiveScenarios(): void {
  for (const [name, what, begin] of troubles) {
    scenario({
      name,
      what,
      then: "a follower takes the lead, and uploads the log",
      withinSeconds: 60,
      act: async ({ cluster, note }) => {
        const { leader: first } = await cluster.roles();
        const at = now();
        await begin(first);
        try {
          await waitFor("another leader's archive to be current", 180, async () => {
            await sleep(1000);
            const { leader } = await cluster.roles();
            assert.notEqual(leader.name, first.name);
            const { stdout } = await on(leader, ["stat", "-c", "%Y", "/run/etcd-cluster/journal"]);
            return Date.now() / 1000 - Number(stdout) < 3 || undefined;
          });
          note("archive current after, s", Math.round((now() - at) / 1000));
          assert.ok(now() - at <= 120_000);
          if (begin === stopAgent) assert.match(await cluster.statusText(), /its agent is stopped/);
        } finally {
          await partitionFromS3("s3", []);
          await startAgent(first);
        }
        return { at, inEffectAt: at };
      },
      check: (_, { result }) => {
        assert.ok(result.silenceSeconds <= 2, `${result.silenceSeconds} s without a write`);
      },
    });
  }
}
