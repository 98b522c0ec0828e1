/** Reacts to scheduled maintenance and spot interruptions. */

import { rm } from "node:fs/promises";

import { isSpotInstance, readInstanceNotices } from "../adapters/aws/imds.ts";
import { requireClusterRecord } from "../adapters/aws/recordStore.ts";
import {
  loadApprovedState,
  loadCachedApprovedState,
  type Machine,
} from "../adapters/machine/desiredState.ts";
import { writeFileDurably } from "../adapters/os/files.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { runOrThrow } from "../adapters/os/process.ts";
import { memoizeAsync } from "../adapters/os/memoize.ts";
import { chooseNoticeReaction } from "../decisions/member/notices.ts";
import { SuccessorCheck } from "../rollout/bootObjects.ts";
import { takeLockForNextMachine } from "../rollout/updateLock.ts";
import { transferLeadership } from "../rollout/moveLeader.ts";
import { requestMachineReplacement, readReplacementRequest } from "../rollout/replaceMachine.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";

/** AWS announces a spot interruption two minutes ahead, and everything else days ahead. */
const spotNoticePollMs = 5000;

/** Interval between attempts to replace the machine ahead of scheduled maintenance. */
const replaceRetryIntervalMs = 300_000;

/** Keeps a spot instance, which polls more often, from checking its successor at every poll. */
const successorCheckIntervalMs = 30_000;

/**
 * Seconds to wait for the machine's turn. The command itself waits a minute for unhealthy members.
 */
const replaceTimeoutSeconds = 60;

export class InstanceNoticeHandler {
  readonly #machine: Machine;
  readonly #isSpot = memoizeAsync(isSpotInstance);
  /** The notice last published. Undefined at first, so that a stale notice gets overwritten. */
  #told: string | undefined;
  #handedOver: string | undefined;
  #askedAt = -Infinity;
  readonly #successor: SuccessorCheck;
  #lastCheck: { readonly at: number; readonly refusal: string | undefined } | undefined;

  constructor(machine: Machine) {
    this.#machine = machine;
    this.#successor = new SuccessorCheck(machine);
  }

  async tick(setPauseMs: (ms: number) => void): Promise<void> {
    const isSpot = await this.#isSpot();
    if (isSpot) setPauseMs(spotNoticePollMs);
    const { kind, because } = chooseNoticeReaction(await readInstanceNotices(isSpot), Date.now());
    if ((await readReplacementRequest()) !== undefined) {
      return;
    }
    const refusal = kind === "replace" ? await this.#findRefusal() : undefined;
    const notice = refusal === undefined ? because : `${because}; ${refusal}`;
    if (notice !== this.#told) {
      await publishNotice(notice);
      this.#told = notice;
    }
    // Transfer leadership only once per notice: the next leader may have a notice too, and the two
    // must not pass leadership back and forth.
    if ((kind === "handOver" || kind === "endsSoon") && because !== this.#handedOver) {
      if (await this.#handOver(because)) {
        this.#handedOver = because;
      }
    }
    if (kind === "endsSoon") {
      await takeLockForNextMachine((await loadApprovedState(this.#machine)).config);
    }
    if (kind === "replace" && refusal === undefined) {
      await this.#replace();
    }
    if (kind === "leave") {
      await requestMachineReplacement(because);
      // The main loop hands over only after its wait for the lock, which the machine may not outlive.
      await this.#handOver(because);
    }
  }

  /** Hands leadership over; returns whether another member leads now. */
  async #handOver(because: string): Promise<boolean> {
    const { config } = await loadApprovedState(this.#machine);
    const { record } = await requireClusterRecord(this.#machine.bucket);
    return transferLeadership(config, record, because);
  }

  /** `replace` would refuse too, but only the journal would say so. */
  async #findRefusal(): Promise<string | undefined> {
    const at = performance.now();
    if (this.#lastCheck === undefined || at - this.#lastCheck.at >= successorCheckIntervalMs) {
      const desired = await loadCachedApprovedState(this.#machine);
      this.#lastCheck = { at, refusal: await this.#successor.findRefusal(desired) };
    }
    return this.#lastCheck.refusal;
  }

  /** Runs `replace` in a child process, so that the memory it takes is freed afterwards. */
  async #replace(): Promise<void> {
    if (performance.now() - this.#askedAt < replaceRetryIntervalMs) {
      return;
    }
    // A failed read does not count as an attempt: the next check tries again.
    const { record } = await requireClusterRecord(this.#machine.bucket);
    this.#askedAt = performance.now();
    if (record.roster.length === 1) {
      // Replacing the only member now would make the cluster unavailable now, not at the announced
      // time.
      return;
    }
    const [, program = ""] = process.argv;
    const args = [program, "replace", "--timeout-seconds", String(replaceTimeoutSeconds)];
    await runOrThrow(process.execPath, args, { timeoutSeconds: 3 * replaceTimeoutSeconds });
  }
}

/** Logs a notice and writes it to a file for `etcd-cluster status`; "" removes the file. */
async function publishNotice(because: string): Promise<void> {
  if (because === "") {
    await rm(paths.notice, { force: true });
    return;
  }
  logLine(because);
  recordEvent("machine", because);
  await writeFileDurably(paths.notice, `${because}\n`, { mode: 0o644 });
}
