/**
 * Finds and attaches the member's volume. Attaching is never forced, because another machine may
 * still be writing.
 */

import type { Volume } from "@aws-sdk/client-ec2";

import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import { withRetries } from "../../../../components/contract/util/retry.ts";
import { hungOnInstanceTagKey, ownerTagKeys } from "../../../../components/contract/names/tags.ts";
import {
  chooseVolumeLossSeconds,
  needsLossConfirmation,
  type VolumeLossEvidence,
} from "../../cluster/volumeLoss.ts";
import type { VolumeContents } from "../../cluster/volumeMarker.ts";
import type { AwsClients } from "../aws/clients.ts";
import { recordEventIfChanged } from "../machine/eventSpool.ts";
import { readFileIfExists } from "../os/files.ts";
import { describeError } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { isVolumeAttached, releaseVolume, readVolumeIdInUse } from "./device.ts";
import {
  attachVolume,
  describeVolume,
  detachVolume,
  findAttachment,
  isVolumeAbandoned,
  isVolumeAlive,
  isEc2Error,
  listVolumes,
  buildMemberTagFilters,
  readVolumeTag,
} from "./ec2Volumes.ts";

/** The volume that a machine uses for its member, and whether it is attached. */
export type VolumeAttachResult =
  | { readonly kind: "attached"; readonly volumeId: string }
  | { readonly kind: "notAttachable"; readonly volumeId: string; readonly reason: string }
  /**
   * The volume has been reported lost for long enough, and no other volume has the member's tags.
   */
  | { readonly kind: "gone"; readonly volumeId: string };

/**
 * If two of EC2's answers about a lost volume are further apart than this, the loss timer restarts.
 */
const maxLossAnswerGapMs = 20_000;

/** The inputs of a search for the member's volume. */
export interface VolumeSearch {
  readonly config: MemberConfig;
  readonly instanceId: string;
  /** The volume that the roster lists for the member, or the one that this machine used last. */
  readonly recorded: string | undefined;
  /** Query EC2 even if the volume is attached: it cannot be read, or etcd keeps crashing on it. */
  readonly doubtful?: boolean;
  /** Whether etcd runs here, or is starting. */
  readonly isRunning?: boolean;
  /** Seconds since the member first served from a volume, if that is known. */
  readonly usedSeconds?: (volumeId: string) => Promise<number | undefined>;
  /** Whether a quorum of the other members serves. */
  readonly othersServe?: () => Promise<boolean>;
}

/** For how long EC2 has reported a volume as lost, by the monotonic clock. */
interface VolumeLossTimer {
  readonly volumeId: string;
  /** Times of the first and the last consecutive answer that reported the volume as lost. */
  readonly first: number;
  last: number;
  /** How many seconds the current evidence must last, and when it began. */
  limit?: number;
  since: number;
  /** The last finished check of the other members, and whether the next one is under way. */
  othersServe: boolean;
  isChecking: boolean;
}

/** A volume that EC2 is attaching to this machine, or detaching from another. */
export interface PendingVolume {
  readonly volumeId: string;
  readonly phase: "attaching" | "detaching";
}

let pendingVolumeState: PendingVolume | undefined;

/** The volume whose device this process waits for, according to EC2's last answer. */
export function getPendingVolume(): PendingVolume | undefined {
  return pendingVolumeState;
}

const createNotAttachableResult = (volumeId: string, reason: string): VolumeAttachResult => ({
  kind: "notAttachable",
  volumeId,
  reason,
});

/**
 * Finds and attaches the member's volume: the recorded one if it exists, else the configured one,
 * else the one with the member's tags. Every call is one attempt; the caller repeats.
 */
export class VolumeFinder {
  readonly #clients: AwsClients;
  #missing: VolumeLossTimer | undefined;

  /** The attached volume whose hardware has failed. EC2 is slow to detach such a volume. */
  #failed: string | undefined;

  /** The volume that EC2 has confirmed as created blank for this member. */
  #madeBlank: string | undefined;

  constructor(clients: AwsClients) {
    this.#clients = clients;
  }

  async find(search: VolumeSearch): Promise<VolumeAttachResult> {
    const volumeId = search.recorded ?? search.config.volume.id;
    if ((await readFileIfExists(paths.abandoning)) !== undefined) {
      return createNotAttachableResult(volumeId, "it has hung, and is being abandoned");
    }
    try {
      const view = await this.#find(volumeId, search);
      if (view.kind === "attached") [pendingVolumeState, this.#missing] = [undefined, undefined];
      return view;
    } catch (error) {
      // An outage of the API is no evidence of a loss or of a hang.
      [pendingVolumeState, this.#missing] = [undefined, undefined];
      return createNotAttachableResult(
        volumeId,
        `a call to EC2 has failed: ${describeError(error)}`,
      );
    }
  }

  /** Whether a volume is attached, and neither known to have failed nor being abandoned. */
  async isUsableHere(volumeId: string): Promise<boolean> {
    const isAbandoning = (await readFileIfExists(paths.abandoning)) !== undefined;
    return !isAbandoning && volumeId !== this.#failed && isVolumeAttached(volumeId);
  }

  async #find(volumeId: string, search: VolumeSearch): Promise<VolumeAttachResult> {
    const isHere = await isVolumeAttached(volumeId);
    if (isHere && volumeId !== this.#failed) {
      // Call EC2 only when in doubt, so that a machine that reboots during an EC2 outage gets its
      // volume.
      const doubted =
        search.doubtful === true
          ? await describeVolume(this.#clients, volumeId).catch(() => undefined)
          : undefined;
      if (doubted?.State !== "error") return { kind: "attached", volumeId };
      this.#failed = volumeId;
    }
    const known = await describeVolume(this.#clients, volumeId);
    if (
      known !== undefined &&
      isVolumeAlive(known) &&
      !isVolumeAbandoned(known, search.config.member)
    ) {
      this.#missing = undefined;
      return this.#attach(known, search);
    }
    // Detach the lost volume, because its replacement needs the device name.
    if (isHere) await this.#detach(volumeId, search);
    return this.#findReplacement(volumeId, known, search);
  }

  /**
   * Decides what an attached volume without a file system is. Its bytes do not show it, because a
   * volume that was never written to may read as random data. It is blank if EC2 created it for
   * this member and not from a snapshot. EC2 is queried once per volume, because neither can
   * change.
   */
  async withoutFileSystem(volumeId: string, config: MemberConfig): Promise<VolumeContents> {
    if (this.#madeBlank !== volumeId) {
      const volume = await describeVolume(this.#clients, volumeId).catch(
        (error: unknown) => `EC2 cannot describe it: ${describeError(error)}`,
      );
      if (volume === undefined || typeof volume === "string") {
        return { kind: "notAttachable", reason: volume ?? "EC2 does not list this volume (yet)" };
      }
      const { SnapshotId = "" } = volume;
      const owner = `${readVolumeTag(volume, ownerTagKeys.member) ?? "no member"} of ${readVolumeTag(volume, ownerTagKeys.cluster) ?? "no cluster"}`;
      if (SnapshotId !== "") {
        const reason = `${volumeId} was made from ${SnapshotId} and has no file system; it is not formatted`;
        return { kind: "unknown", reason };
      }
      if (owner !== `${config.member} of ${config.cluster}`) {
        const reason = `${volumeId} has no file system, and its tags name ${owner}; it is not formatted`;
        return { kind: "unknown", reason };
      }
      this.#madeBlank = volumeId;
    }
    return { kind: "blank", formatted: false, setAside: [] };
  }

  /** EC2 reports the recorded volume as lost: looks for another one of this member. */
  async #findReplacement(
    lost: string,
    known: Volume | undefined,
    search: VolumeSearch,
  ): Promise<VolumeAttachResult> {
    const { cluster, member, zone, volume } = search.config;
    const count = this.#countLoss(lost);
    const filters = { ...buildMemberTagFilters(cluster, member), "availability-zone": zone };
    const tagged = (await listVolumes(this.#clients, filters))
      .filter((each) => isVolumeAlive(each) && !isRootDisk(each))
      // An outdated answer may still list a volume that was abandoned.
      .filter(({ VolumeId }) => known === undefined || VolumeId !== lost);
    const inUse = await readVolumeIdInUse();
    // Any other tagged volume may be left over from a false report of loss, so using it needs the
    // same evidence as creating a new one.
    const [trusted] = [lost, volume.id, inUse, pendingVolumeState?.volumeId].flatMap((id) =>
      tagged.filter(({ VolumeId }) => VolumeId === id),
    );
    if (trusted !== undefined) {
      this.#missing = undefined;
      return this.#attach(trusted, search);
    }
    pendingVolumeState = undefined;
    const finding = `finds ${lost} ${known === undefined ? "missing" : "unusable"}`;
    await recordEventIfChanged("lostVolume", ["volume", finding], { by: lost });
    const [only, ...more] = tagged;
    if (more.length > 0) {
      const ids = tagged.map(({ VolumeId }) => VolumeId ?? "").join(", ");
      const remedy = `${ids} all carry the tags of ${member}; remove the tags from all but one`;
      return createNotAttachableResult(lost, `EC2 reports it as lost, and ${remedy}`);
    }
    const evidence = await this.#gatherEvidence(count, known, search);
    const limit = chooseVolumeLossSeconds(evidence, search.config.recovery);
    if (limit !== count.limit) [count.limit, count.since] = [limit, count.last];
    const now = performance.now();
    const longest = search.config.recovery.volumeLossSeconds;
    if (now - count.since < 1000 * limit && now - count.first < 1000 * longest) {
      const reason = `EC2 reports it as lost; a replacement is created after ${limit} s`;
      return createNotAttachableResult(lost, reason);
    }
    if (needsLossConfirmation(evidence) && !(await this.#isAttachDenied(lost, search))) {
      this.#missing = undefined;
      return this.#awaitDevice(lost);
    }
    return only === undefined ? { kind: "gone", volumeId: lost } : this.#attach(only, search);
  }

  /** Adds one of EC2's answers to the loss timer, or restarts the timer. */
  #countLoss(volumeId: string): VolumeLossTimer {
    const now = performance.now();
    if (this.#missing?.volumeId !== volumeId || now - this.#missing.last > maxLossAnswerGapMs) {
      const times = { first: now, last: now, since: now };
      this.#missing = { volumeId, ...times, othersServe: false, isChecking: false };
    }
    this.#missing.last = now;
    return this.#missing;
  }

  async #gatherEvidence(
    count: VolumeLossTimer,
    known: Volume | undefined,
    { config, instanceId, usedSeconds, othersServe }: VolumeSearch,
  ): Promise<VolumeLossEvidence> {
    if (known !== undefined) {
      return { kind: isVolumeAbandoned(known, config.member) ? "abandoned" : "reported" };
    }
    if (othersServe !== undefined && !count.isChecking) {
      // Do not await the check: without a quorum it takes seconds, during which writes are down.
      count.isChecking = true;
      void othersServe().then((serve) => {
        [count.othersServe, count.isChecking] = [serve, false];
      });
    }
    const [age, others] = await Promise.all([
      usedSeconds?.(count.volumeId),
      listVolumes(this.#clients, { "attachment.instance-id": instanceId }),
    ]);
    return {
      kind: "unknown",
      // Time during which EC2 denies the volume's existence does not count towards its age.
      usedSeconds: age === undefined ? undefined : age - (count.last - count.first) / 1000,
      knowsOthers: others.length > 0,
      othersServe: count.othersServe,
    };
  }

  /**
   * Tries to attach a volume that EC2 does not describe. Throws on any other error than a denial.
   */
  async #isAttachDenied(VolumeId: string, { config, instanceId }: VolumeSearch): Promise<boolean> {
    try {
      const Device = config.volume.device;
      await attachVolume(this.#clients, { VolumeId, InstanceId: instanceId, Device });
      return false;
    } catch (error) {
      // The role may attach only volumes with the member's tags, and a missing volume has none.
      if (isEc2Error(error, "InvalidVolume.NotFound", "UnauthorizedOperation")) return true;
      throw error;
    }
  }

  async #attach(volume: Volume, search: VolumeSearch): Promise<VolumeAttachResult> {
    const { config, instanceId } = search;
    const volumeId = volume.VolumeId ?? "";
    if (await isVolumeAttached(volumeId)) return { kind: "attached", volumeId };
    const holder = findAttachment(volume);
    if (holder?.InstanceId === instanceId) return this.#awaitDevice(volumeId);
    pendingVolumeState = undefined;
    if (holder !== undefined) {
      const { State = "attached", InstanceId = "another machine" } = holder;
      // Track only a detachment or a hung machine: an operator may have attached the volume
      // elsewhere on purpose. EC2 calls a detachment `busy` once it is stuck.
      const isDetaching = State === "detaching" || State === "busy";
      if (isDetaching || InstanceId === readVolumeTag(volume, hungOnInstanceTagKey)) {
        pendingVolumeState = { volumeId, phase: "detaching" };
      }
      return createNotAttachableResult(volumeId, `it is still ${State} to ${InstanceId}`);
    }
    if (volume.State !== "available") {
      return createNotAttachableResult(volumeId, `it is ${volume.State ?? "in an unknown state"}`);
    }
    try {
      const Device = config.volume.device;
      await attachVolume(this.#clients, { VolumeId: volumeId, InstanceId: instanceId, Device });
    } catch (error) {
      // If EC2 has retracted a loss, the blank replacement occupies the device name.
      const inUse = (await readVolumeIdInUse()) ?? volumeId;
      if (isEc2Error(error, "InvalidParameterValue") && inUse !== volumeId && !search.isRunning) {
        await this.#detach(inUse, search);
      }
      return createNotAttachableResult(volumeId, `EC2 cannot attach it: ${describeError(error)}`);
    }
    return this.#awaitDevice(volumeId);
  }

  async #awaitDevice(volumeId: string): Promise<VolumeAttachResult> {
    pendingVolumeState = { volumeId, phase: "attaching" };
    const policy = { timeoutSeconds: 20, pauseMs: 100, isPending: (isThere: boolean) => !isThere };
    const isAttached = await withRetries(policy, () => isVolumeAttached(volumeId));
    if (isAttached) return { kind: "attached", volumeId };
    return createNotAttachableResult(
      volumeId,
      "EC2 reports it as attached, but the device does not appear",
    );
  }

  async #detach(volumeId: string, { instanceId }: VolumeSearch): Promise<void> {
    // EC2 does not complete the detachment while the volume is mounted.
    await releaseVolume(volumeId);
    await detachVolume(this.#clients, { VolumeId: volumeId, InstanceId: instanceId });
  }
}

/** A machine's root disk has the member's tags too. */
function isRootDisk({ Attachments = [] }: Volume): boolean {
  return Attachments.some(({ DeleteOnTermination }) => DeleteOnTermination);
}
