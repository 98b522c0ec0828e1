/**
 * Tests that a learner never passes the balancer's health check
 * (components/resources/loadBalancer.ts).
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { etcdGoModules, type EtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { EtcdProcesses, type Member } from "../../support/etcd/etcdProcesses.ts";
import { ensureEtcdPrograms } from "../../support/etcd/etcdPrograms.ts";
import { eventually } from "../../support/poll.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-balancer-"));
after(() => {
  rmSync(folder, { recursive: true, force: true });
});

/** The status of a member's /readyz, and which of its checks fail. */
async function readiness({ clientUrl }: Member): Promise<{ status: number; failed: string[] }> {
  const answer = await fetch(`${clientUrl}/readyz?verbose`);
  const failed = [...(await answer.text()).matchAll(/^\[-\](\w+)/gm)].map(([, name = ""]) => name);
  return { status: answer.status, failed };
}

/** Waits until a member's /readyz says this. */
async function says(member: Member, wanted: Awaited<ReturnType<typeof readiness>>): Promise<void> {
  await eventually(async () => {
    assert.deepEqual(await readiness(member), wanted);
  }, 60);
}

for (const version of Object.keys(etcdGoModules) as EtcdVersion[]) {
  const programs = await ensureEtcdPrograms(version);
  const skip = programs === undefined && "in make test-etcd";
  test(
    `etcd ${version}: a learner is not ready, even if everything else is healthy`,
    { skip },
    async () => {
      const etcd = new EtcdProcesses(join(folder, version), programs ?? "");
      try {
        const [first] = (await etcd.form(["m1"])) as [Member];
        const learner = etcd.member("m2");
        const added = await etcd.call(first, "cluster/member/add", {
          peerURLs: [learner.peerUrl],
          isLearner: true,
        });
        etcd.start(learner, [first, learner], "existing");
        await says(learner, { status: 503, failed: ["non_learner"] });
        const { ID } = (added as { member: { ID: string } }).member;
        // Refused until it has caught up.
        await eventually(() => etcd.call(first, "cluster/member/promote", { ID }), 60);
        await says(learner, { status: 200, failed: [] });
      } finally {
        await etcd.end();
      }
    },
  );
}
