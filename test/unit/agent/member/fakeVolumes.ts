/** A clock, one machine's files, and an EC2 in memory that applies the member's real IAM policy. */

import { ownerTagKeys } from "../../../../components/contract/names/tags.ts";
import { buildMemberRolePolicy } from "../../../../components/plan/policies/iamDocuments.ts";
import { parseIamPolicy, evaluatePolicy } from "../../../../lab/front/iam/evaluate.ts";
import { config } from "../config.ts";

const { cluster, member, zone } = config();
const scope = { partition: "aws", region: "eu-central-1", accountId: "123456789012" };
const role = { ...scope, cluster, member, zone, keyArn: "key", bucketArn: "b", volumeSizeGiB: 20 };
const policy = parseIamPolicy(JSON.stringify(buildMemberRolePolicy(role)));

type Tags = { Key: string; Value: string }[];

interface FakeVolume {
  tags: Record<string, string>;
  on?: string | undefined;
  state?: string;
}

/** The fields of the requests that the agent makes. */
export interface Input {
  VolumeId?: string;
  VolumeIds?: string[];
  Filters?: { Name: string; Values: string[] }[];
  Resources?: string[];
  Tags?: Tags;
  ClientToken?: string;
}

const failure = (name: string) => Object.assign(new Error(name), { name });

export class FakeAws {
  seconds = 0;
  timers: { at: number; wake: () => void }[] = [];
  readonly files = new Map<string, string>();
  readonly volumes = new Map<string, FakeVolume>();
  readonly #created = new Map<string, string>();
  /** The calls that have changed something. */
  readonly changes: { at: number; call: string }[] = [];
  instance = "i-1";
  isTerminated = false;
  /** What `status` says about a hang, and when the alarm was last raised. */
  hang: string | undefined;
  alarmAt: number | undefined;
  roster = ["m1", "m2", "m3"];
  /** The volumes that the machine has had a device for. */
  readonly devices = new Set<string>();
  hangs: (id: string) => boolean = () => false;
  /** Whether a volume that hangs when it is attached gets a device anyway. */
  showsHangingDevice = true;
  staysDetaching = false;
  othersCommit = () => true;
  s3Answers = () => true;
  /** Whether this kind of call denies that a volume exists. */
  denies: (action: string, id: string) => boolean = () => false;
  /** Makes a call fail, before or after it takes effect. */
  fails: (action: string) => "before" | "after" | undefined = () => undefined;

  sleep(ms: number, value?: unknown) {
    return new Promise((resolve) => {
      const wake = () => {
        resolve(value);
      };
      this.timers.push({ at: this.seconds + ms / 1000, wake });
    });
  }

  /** Runs every timer that is due by then, unless the machine is terminated first. */
  async runTo(seconds: number) {
    for (;;) {
      await new Promise(setImmediate);
      if (this.isTerminated) return;
      const [next] = this.timers.sort((a, b) => a.at - b.at);
      if (next === undefined || next.at > seconds) break;
      this.timers.shift();
      this.seconds = next.at;
      next.wake();
    }
    this.seconds = seconds;
  }

  /** A new machine, a minute later. */
  launch() {
    for (const volume of this.volumes.values()) {
      if (this.staysDetaching && volume.on !== undefined) volume.state = "detaching";
      else volume.on = undefined;
    }
    this.files.clear();
    this.devices.clear();
    this.seconds += 60;
    this.instance = `${this.instance}1`;
    this.isTerminated = false;
    this.hang = undefined;
  }

  addVolume(id: string, tags: Record<string, string> = {}) {
    const own = { [ownerTagKeys.cluster]: cluster, [ownerTagKeys.member]: member };
    this.volumes.set(id, { tags: { ...own, ...tags } });
  }

  hasDevice(id: string) {
    if (this.volumes.get(id)?.on !== this.instance) return false;
    if (this.showsHangingDevice || !this.hangs(id)) this.devices.add(id);
    return this.devices.has(id);
  }

  send(action: string, input: Input) {
    const when = this.fails(action);
    const answer = when === "before" ? undefined : this.#answer(action, input);
    if (when !== "before" && action !== "DescribeVolumes") {
      const what = input.VolumeId ?? input.Tags?.[0]?.Key.replace("etcd-cluster:", "") ?? "";
      this.changes.push({ at: this.seconds, call: `${action} ${what}`.trim() });
    }
    if (when !== undefined) throw failure("InternalError");
    return answer;
  }

  #authorized(action: string, id = "", tags: Tags = []) {
    const volume = this.denies(action, id) ? undefined : this.volumes.get(id);
    const context: Record<string, string[]> = { "aws:tagkeys": tags.map(({ Key }) => Key) };
    for (const { Key, Value } of tags) context[`aws:requesttag/${Key}`] = [Value];
    for (const [key, value] of Object.entries(volume?.tags ?? {})) {
      context[`aws:resourcetag/${key}`] = [value];
    }
    const resource = `arn:aws:ec2:${scope.region}:${scope.accountId}:volume/${id}`;
    const isAllowed =
      evaluatePolicy(policy, { action: `ec2:${action}`, resource, context }) === "allow";
    if (volume === undefined || !isAllowed) throw failure("UnauthorizedOperation");
    return volume;
  }

  #describe({ VolumeIds, Filters = [] }: Input) {
    if (Filters[0]?.Name === "attachment.instance-id") return [{ VolumeId: "vol-root" }];
    const owner = Filters.find(({ Name }) => Name === `tag:${ownerTagKeys.member}`)?.Values[0];
    const found = [...this.volumes]
      .filter(([id]) => !this.denies("DescribeVolumes", id))
      .filter(([id, { tags }]) => VolumeIds?.includes(id) ?? tags[ownerTagKeys.member] === owner);
    if (VolumeIds !== undefined && found.length === 0) throw failure("InvalidVolume.NotFound");
    return found.map(([VolumeId, { tags, on, state = "attached" }]) => ({
      VolumeId,
      State: on === undefined ? "available" : "in-use",
      Tags: Object.entries(tags).map(([Key, Value]) => ({ Key, Value })),
      Attachments: on === undefined ? [] : [{ InstanceId: on, State: state }],
    }));
  }

  #answer(action: string, input: Input): object {
    const { VolumeId, Resources, Tags = [], ClientToken = "" } = input;
    switch (action) {
      case "DescribeVolumes":
        return { Volumes: this.#describe(input) };
      case "CreateTags": {
        const { tags } = this.#authorized(action, Resources?.[0], Tags);
        for (const { Key, Value } of Tags) tags[Key] = Value;
        return {};
      }
      case "CreateVolume": {
        const id = this.#created.get(ClientToken) ?? `vol-new${this.#created.size + 1}`;
        if (!this.volumes.has(id)) this.addVolume(id);
        this.#created.set(ClientToken, id);
        return { VolumeId: id };
      }
      case "AttachVolume": {
        const volume = this.#authorized(action, VolumeId);
        const isTaken = [...this.volumes.values()].some(({ on }) => on === this.instance);
        if (isTaken) throw failure("InvalidParameterValue");
        volume.on = this.instance;
        return {};
      }
      case "DetachVolume":
        this.#authorized(action, VolumeId).on = undefined;
        return {};
      default:
        this.isTerminated = true;
        return {};
    }
  }
}
