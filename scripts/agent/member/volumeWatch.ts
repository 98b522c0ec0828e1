/**
 * Watches for a data volume that hangs. It runs beside the main loop and takes no lock, because the loop may be stuck on that volume while
 * it holds the lock.
 */

import { setTimeout as sleep } from "node:timers/promises";

import { instanceId } from "../adapters/aws/imds.ts";
import { mustReadRecord } from "../adapters/aws/recordStore.ts";
import { agentTls } from "../adapters/etcd/client.ts";
import { announceHang, hangingSeconds } from "../adapters/machine/agentState.ts";
import type { Machine } from "../adapters/machine/desiredState.ts";
import { step } from "../adapters/os/failpoint.ts";
import { readIfThere } from "../adapters/os/files.ts";
import { reasonOf, say } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { volumeInUse } from "../adapters/volume/device.ts";
import { abandon, hungOn, markHung } from "../adapters/volume/hungTags.ts";
import { probeVolume } from "../adapters/volume/probe.ts";
import {
  hangAction,
  hangInWords,
  hangSeconds,
  type HangAction,
} from "../decisions/hangingVolume.ts";
import { terminate } from "../rollout/replaceMachine.ts";
import { publishHang } from "../upkeep/metrics.ts";
import { confirmedByOthers } from "./peers.ts";
import { noteEvent } from "../adapters/machine/eventSpool.ts";

/** Milliseconds between two probes, and between two looks at a probe that has not returned. */
const pace = { probes: 5000, looks: 2000 } as const;

/** Never throws. */
export async function watchVolume(machine: Machine): Promise<never> {
  for (;;) {
    await probeOnce(machine).catch((error: unknown) => {
      say(`cannot watch the volume: ${reasonOf(error)}`);
    });
    await sleep(pace.probes);
  }
}

/** One probe at a time, however long it takes: each that hangs keeps one of Node's threads. */
async function probeOnce(machine: Machine): Promise<void> {
  const volumeId = await volumeInUse();
  if (volumeId === undefined) return;
  // An earlier process of the agent may have begun to count.
  const since = performance.now() - 1000 * (await hangingSeconds());
  const answered = probeVolume(volumeId).then(() => true);
  let action: HangAction = "wait";
  while (!(await Promise.race([answered, sleep(pace.looks, false)]))) {
    const seconds = (performance.now() - since) / 1000;
    if (seconds < hangSeconds.reported) continue;
    await announceHang({ seconds, reason: hangInWords(volumeId, action) }).catch(() => undefined);
    if (seconds < hangSeconds.serious) continue;
    try {
      action = await react(machine, volumeId, seconds, answered);
    } catch (error) {
      say(`volume ${volumeId} hangs, and nothing can be done now: ${reasonOf(error)}`);
    }
    await Promise.race([answered, sleep(pace.probes)]);
  }
  await announceHang(undefined);
}

async function react(
  machine: Machine,
  volumeId: string,
  seconds: number,
  answered: Promise<boolean>,
): Promise<HangAction> {
  const { clients, cluster, member } = machine;
  publishHang(clients, cluster).catch((error: unknown) => {
    say(`cannot raise the alarm: ${reasonOf(error)}`);
  });
  const own = await instanceId();
  const isFresh = (await readIfThere(paths.applied)) === undefined;
  const hungBefore = isFresh && ((await hungOn(clients, volumeId)) ?? own) !== own;
  const roster = hungBefore ? (await mustReadRecord(machine.bucket)).record.roster : [];
  const others = roster.flatMap(({ name, address }) => (name === member ? [] : [address]));
  const serving = hungBefore ? (await confirmedByOthers(others, await agentTls())).length : 0;
  const action = hangAction({ seconds, hungBefore, serving, rosterSize: roster.length });
  if (action === "wait" || action === "waitForOperator") return action;
  // Gathering the facts may have taken long.
  if (await Promise.race([answered, sleep(0, false)])) return "wait";
  say(hangInWords(volumeId, action));
  noteEvent("volume", hangInWords(volumeId, action));
  await step("hang:tag", async () =>
    action === "abandon" ? abandon(clients, volumeId, member) : markHung(clients, volumeId, own),
  );
  // A shutdown would wait for the volume.
  await step("hang:terminate", () => terminate(machine, { SkipOsShutdown: true }));
  return action;
}
