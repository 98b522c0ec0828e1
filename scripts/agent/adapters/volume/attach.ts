/** Finds and attaches the member's volume. Attaching is never forced, because another machine may still be writing. */

import { setTimeout as sleep } from "node:timers/promises";

import type { Volume } from "@aws-sdk/client-ec2";

import type { MemberConfig } from "../../../../components/contract/memberConfig.ts";
import { abandonedBy, identityTags } from "../../../../components/contract/tags.ts";
import { lossSeconds, type LossEvidence } from "../../cluster/volumeLoss.ts";
import type { Disk } from "../../cluster/volumeMarker.ts";
import type { AwsClients } from "../aws/clients.ts";
import { reasonOf } from "../os/log.ts";
import { isAttached, letGo } from "./device.ts";

/** The volume that a machine uses for its member, and whether it is attached. */
export type VolumeView =
  | { readonly kind: "attached"; readonly volumeId: string }
  | { readonly kind: "notAttachable"; readonly volumeId: string; readonly reason: string }
  /** It has been lost for as long as the evidence requires, and no other volume has the member's tags. */
  | { readonly kind: "gone"; readonly volumeId: string };

/** Milliseconds for which a replacement volume is used before EC2 is queried about the lost one again. */
const lookAgainMs = 60_000;

/** Milliseconds for which one answer of EC2 about a lost volume counts. After a longer gap the time starts again. */
const answerMs = 60_000;

/** Where a search starts. */
export interface Wanted {
  readonly config: MemberConfig;
  readonly instanceId: string;
  /** The volume that the roster lists for the member, or the one that this machine used last. */
  readonly recorded: string | undefined;
  /** Query EC2 even if the volume is attached: it cannot be read, or etcd keeps crashing on it. */
  readonly doubtful?: boolean;
  /** Seconds since the member first served from a volume, if that is known. */
  readonly usedSeconds?: (volumeId: string) => Promise<number | undefined>;
}

/**
 * Finds and attaches the member's volume: the recorded one if it exists, else the configured one, else the one with the member's tags.
 * Every call is one attempt; the caller repeats.
 */
export class VolumeFinder {
  readonly #clients: AwsClients;
  /** When EC2 first reported the volume as lost, when it last did, and since when with evidence for this limit; by the monotonic clock. */
  #missing:
    | {
        readonly volumeId: string;
        readonly first: number;
        readonly last: number;
        readonly limit: number;
        readonly since: number;
      }
    | undefined;
  /** The volume that is used instead of a lost one, and when EC2 was last queried about the lost one. */
  #instead: { readonly lost: string; readonly volumeId: string; readonly at: number } | undefined;

  /** The attached volume whose hardware has failed. EC2 takes its time to detach it. */
  #failed: string | undefined;

  /** The volume that EC2 has confirmed as created blank for this member. */
  #madeBlank: string | undefined;

  constructor(clients: AwsClients) {
    this.#clients = clients;
  }

  /** One attempt. */
  async find(wanted: Wanted): Promise<VolumeView> {
    const { config, instanceId, recorded, doubtful = false } = wanted;
    const first = recorded ?? config.volume.id;
    const isHere = await isAttached(first);
    // Checked before any API call, so that a machine that reboots while EC2 cannot be reached still gets its volume.
    if (isHere && !doubtful && first !== this.#failed) {
      return { kind: "attached", volumeId: first };
    }
    const { lost, volumeId, at } = this.#instead ?? { lost: "", volumeId: "", at: 0 };
    if (lost === first && performance.now() - at < lookAgainMs && (await isAttached(volumeId))) {
      return { kind: "attached", volumeId };
    }
    const known = await this.#byId(first);
    if (isHere && (typeof known !== "object" || !hasFailed(known))) {
      return { kind: "attached", volumeId: first };
    }
    if (typeof known === "string") {
      return { kind: "notAttachable", volumeId: first, reason: known };
    }
    if (known !== undefined && exists(known) && !isAbandoned(known, config)) {
      this.#missing = undefined;
      return this.#attach(known, config, instanceId);
    }
    const refusal = isHere ? await this.#detach(first, instanceId) : undefined;
    return refusal === undefined
      ? this.#another(first, known, wanted)
      : { kind: "notAttachable", volumeId: first, reason: refusal };
  }

  /**
   * Decides what an attached volume without a file system is. Its bytes do not show it, because a volume that was never written to may read
   * as random data. It is blank if EC2 created it for this member and not from a snapshot. EC2 is queried once per volume, because neither
   * can change.
   */
  async withoutFileSystem(volumeId: string, config: MemberConfig): Promise<Disk> {
    if (this.#madeBlank !== volumeId) {
      const volume = await this.#byId(volumeId);
      if (volume === undefined || typeof volume === "string") {
        return { kind: "notAttachable", reason: volume ?? "EC2 does not list this volume (yet)" };
      }
      const { SnapshotId = "", Tags = [] } = volume;
      const tag = (key: string): string | undefined => Tags.find(({ Key }) => Key === key)?.Value;
      const owner = `${tag(identityTags.member) ?? "no member"} of ${tag(identityTags.cluster) ?? "no cluster"}`;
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

  /** The recorded volume does not exist: looks for another one of this member. */
  async #another(lost: string, known: Volume | undefined, wanted: Wanted): Promise<VolumeView> {
    const { config, instanceId } = wanted;
    const listed = await this.#byTags(config);
    if (typeof listed === "string") {
      return { kind: "notAttachable", volumeId: lost, reason: listed };
    }
    // An outdated answer may still list a volume that was given up.
    const isGivenUp = known !== undefined && isAbandoned(known, config);
    const tagged = listed.filter(({ VolumeId }) => !isGivenUp || VolumeId !== lost);
    const configured = tagged.find(({ VolumeId }) => VolumeId === config.volume.id);
    const [only, ...more] = configured === undefined ? tagged : [configured];
    if (more.length > 0) {
      const ids = tagged.map(({ VolumeId }) => VolumeId ?? "").join(", ");
      return {
        kind: "notAttachable",
        volumeId: lost,
        reason: `EC2 reports it as lost, and ${ids} all carry the tags of ${config.member}; remove the tags from all but one`,
      };
    }
    if (only !== undefined) {
      this.#missing = undefined;
      this.#instead = { lost, volumeId: only.VolumeId ?? "", at: performance.now() };
      return this.#attach(only, config, instanceId);
    }
    const now = performance.now();
    const goesOn = this.#missing?.volumeId === lost && now - this.#missing.last <= answerMs;
    const before = goesOn ? this.#missing : undefined;
    const first = before?.first ?? now;
    const seconds = (now - first) / 1000;
    const limit = lossSeconds(await this.#evidence(lost, known, wanted, seconds), config.recovery);
    const since = before?.limit === limit ? before.since : now;
    this.#missing = { volumeId: lost, first, last: now, limit, since };
    return now - since >= 1000 * limit || seconds >= config.recovery.volumeLossSeconds
      ? { kind: "gone", volumeId: lost }
      : {
          kind: "notAttachable",
          volumeId: lost,
          reason: `EC2 reports it as lost; a replacement is created after ${limit} s`,
        };
  }

  async #byId(volumeId: string): Promise<Volume | string | undefined> {
    const { DescribeVolumesCommand } = await import("../aws/sdk/ec2.ts");
    const ec2 = await this.#clients.ec2();
    try {
      const { Volumes } = await ec2.send(new DescribeVolumesCommand({ VolumeIds: [volumeId] }));
      return Volumes?.[0];
    } catch (error) {
      if (error instanceof Error) {
        return error.name === "InvalidVolume.NotFound"
          ? undefined
          : `EC2 cannot describe it: ${error.message}`;
      }
      throw error;
    }
  }

  /** `missingSeconds` do not count as use. */
  async #evidence(
    lost: string,
    known: Volume | undefined,
    wanted: Wanted,
    missingSeconds: number,
  ): Promise<LossEvidence> {
    if (known !== undefined) {
      return { kind: isAbandoned(known, wanted.config) ? "abandoned" : "reported" };
    }
    const { DescribeVolumesCommand } = await import("../aws/sdk/ec2.ts");
    const ec2 = await this.#clients.ec2();
    const Filters = [{ Name: "attachment.instance-id", Values: [wanted.instanceId] }];
    const age = await wanted.usedSeconds?.(lost);
    const usedSeconds = age === undefined ? undefined : age - missingSeconds;
    const others =
      usedSeconds === undefined
        ? undefined
        : await ec2.send(new DescribeVolumesCommand({ Filters })).catch(() => undefined);
    return { kind: "unknown", usedSeconds, knowsOthers: (others?.Volumes ?? []).length > 0 };
  }

  /** All volumes of this member. */
  async #byTags({ cluster, member, zone }: MemberConfig): Promise<Volume[] | string> {
    const { DescribeVolumesCommand } = await import("../aws/sdk/ec2.ts");
    const ec2 = await this.#clients.ec2();
    try {
      const { Volumes = [] } = await ec2.send(
        new DescribeVolumesCommand({
          Filters: [
            { Name: `tag:${identityTags.cluster}`, Values: [cluster] },
            { Name: `tag:${identityTags.member}`, Values: [member] },
            { Name: "availability-zone", Values: [zone] },
          ],
        }),
      );
      // A machine's root disk has the same tags, but belongs to the machine.
      return Volumes.filter(exists).filter(
        ({ Attachments = [] }) =>
          !Attachments.some(({ DeleteOnTermination }) => DeleteOnTermination),
      );
    } catch (error) {
      if (error instanceof Error) {
        return `EC2 cannot list the volumes of ${member}: ${error.message}`;
      }
      throw error;
    }
  }

  async #attach(volume: Volume, config: MemberConfig, instanceId: string): Promise<VolumeView> {
    const volumeId = volume.VolumeId ?? "";
    if (await isAttached(volumeId)) {
      return { kind: "attached", volumeId };
    }
    const no = (reason: string): VolumeView => ({ kind: "notAttachable", volumeId, reason });
    const holder = volume.Attachments?.find(({ State }) => State !== "detached");
    if (holder !== undefined && holder.InstanceId !== instanceId) {
      return no(
        `it is still ${holder.State ?? "attached"} to ${holder.InstanceId ?? "another machine"}`,
      );
    }
    if (holder === undefined) {
      if (volume.State !== "available") {
        return no(`it is ${volume.State ?? "in an unknown state"}`);
      }
      const refusal = await this.#ask(volumeId, config, instanceId);
      if (refusal !== undefined) {
        return no(refusal);
      }
    }
    for (let tries = 0; tries < 100; tries += 1) {
      if (await isAttached(volumeId)) {
        return { kind: "attached", volumeId };
      }
      await sleep(200);
    }
    return no("EC2 reports it as attached, but the device does not appear");
  }

  /** Detaches a volume whose hardware has failed, because the next one needs its device name. Returns why that fails. */
  async #detach(volumeId: string, instanceId: string): Promise<string | undefined> {
    this.#failed = volumeId;
    const { DetachVolumeCommand } = await import("../aws/sdk/ec2.ts");
    const ec2 = await this.#clients.ec2();
    try {
      // EC2 does not complete the detachment while the volume is mounted.
      await letGo(volumeId);
      await ec2.send(new DetachVolumeCommand({ VolumeId: volumeId, InstanceId: instanceId }));
      return undefined;
    } catch (error) {
      // It is being detached already.
      return error instanceof Error && error.name === "IncorrectState"
        ? undefined
        : `its hardware has failed, and it cannot be detached: ${reasonOf(error)}`;
    }
  }

  async #ask(
    volumeId: string,
    config: MemberConfig,
    instanceId: string,
  ): Promise<string | undefined> {
    const { AttachVolumeCommand } = await import("../aws/sdk/ec2.ts");
    const ec2 = await this.#clients.ec2();
    try {
      await ec2.send(
        new AttachVolumeCommand({
          VolumeId: volumeId,
          InstanceId: instanceId,
          Device: config.volume.device,
        }),
      );
      return undefined;
    } catch (error) {
      if (error instanceof Error) {
        return `EC2 cannot attach it: ${error.message}`;
      }
      throw error;
    }
  }
}

/** Whether it still exists: EC2 lists a volume for a while after its deletion. */
function exists(volume: Volume): boolean {
  return volume.State !== "deleting" && volume.State !== "deleted" && !hasFailed(volume);
}

/** Whether the member has given it up. */
function isAbandoned({ Tags = [] }: Volume, { member }: MemberConfig): boolean {
  return Tags.some(
    ({ Key, Value }) => Key === identityTags.member && Value === abandonedBy(member),
  );
}

/** Whether its hardware has failed, and its data is lost. */
function hasFailed({ State }: Volume): boolean {
  return State === "error";
}
