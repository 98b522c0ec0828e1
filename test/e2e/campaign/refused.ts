/** The campaign's transactions that etcd refuses: a put with a read at a compacted revision. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../support/poll.ts";
import type { Cluster } from "../faults/harness/cluster.ts";
import type { Made, Stage } from "../faults/harness/scenario.ts";
import { setAside } from "../faults/scenarios/damage.ts";
import { now } from "../faults/writer/clock.ts";
import { judge, judgeRejoin } from "../faults/writer/judge.ts";

/** How long a diverged member may go on serving. It is not scaled: the agent's timers set it. */
const detectionMs = 30_000;

/**
 * For etcd 3.7: sends such transactions through every member, before a round's faults and while
 * they last. The round's judge fails if one of their keys is stored.
 */
export async function playWithRefusedPuts(
  { cluster, writer }: Stage,
  play: () => Promise<Made>,
): Promise<Made> {
  const send = cluster.declared.map(
    ({ address }) =>
      () =>
        writer.sendRefusedPut(address),
  );
  for (const each of send) await waitFor("a refused transaction", 60, each);
  const ended = new AbortController();
  const sending = send.map(async (each) => {
    while (!ended.signal.aborted) {
      // The member may be down. A transaction that etcd accepts leaves its key for the judge.
      await each().catch(() => undefined);
      await sleep(1000);
    }
  });
  try {
    const made = await play();
    // The wait for pending transactions below must not count as part of the faults.
    return { inEffectAt: now(), ...made };
  } finally {
    ended.abort();
    await Promise.all(sending);
  }
}

/**
 * For etcd 3.5 and 3.6, where the other members apply such a transaction: sends one through a
 * member, which must stop, set its data aside and rejoin. etcd's validators are left out, because
 * that member acknowledges wrong revisions until it stops.
 */
export async function expectDivergenceDetected(cluster: Cluster, seed: number): Promise<void> {
  const member = cluster.declared[seed % cluster.declared.length];
  assert.ok(member !== undefined);
  const writer = await cluster.writer(`faults/campaign-${seed}-diverged/${Date.now()}/`, 6);
  try {
    await waitFor("a healthy cluster that takes writes", 120, () => {
      const lines = writer.journal.read();
      const isHealthy = lines.some((line) => line.kind === "health" && line.healthy);
      return Promise.resolve((isHealthy && lines.some(({ kind }) => kind === "ack")) || undefined);
    });
    const asideBefore = await setAside({ cluster }, member.name);
    const key = await writer.sendRefusedPut(member.address);
    const divergedAt = now();
    const { value: rejoin } = await waitFor(`${member.name} to rejoin`, 180, () =>
      Promise.resolve(judgeRejoin(writer.journal.read(), member.name, divergedAt)),
    );
    assert.ok(rejoin.servedMs <= detectionMs, `${member.name} served for ${rejoin.servedMs} ms`);
    assert.deepEqual(rejoin.othersReplaced, []);
    const aside = await setAside({ cluster }, member.name);
    assert.equal(aside.filter((folder) => !asideBefore.includes(folder)).length, 1);
    await writer.stop();
    const { lost, strangers } = judge(writer.journal.read(), (await writer.read()).stored);
    assert.deepEqual({ lost, strangers }, { lost: [], strangers: [key] });
  } finally {
    await writer.end();
  }
  await cluster.verify();
}
