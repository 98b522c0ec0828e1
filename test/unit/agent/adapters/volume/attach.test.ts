/** Tests which volume a machine uses for its member. */

import type { Volume } from "@aws-sdk/client-ec2";

import type { AwsClients } from "../../../../../scripts/agent/adapters/aws/clients.ts";
import {
  getPendingVolume,
  VolumeFinder,
  type VolumeAttachResult,
} from "../../../../../scripts/agent/adapters/volume/attach.ts";
import {
  isVolumeAttached,
  releaseVolume,
  readVolumeIdInUse,
} from "../../../../../scripts/agent/adapters/volume/device.ts";
import type { VolumeContents } from "../../../../../scripts/agent/cluster/volumeMarker.ts";
import { config } from "../../config.ts";

jest.mock("../../../../../scripts/agent/adapters/volume/device.ts", () => ({
  isVolumeAttached: jest.fn(),
  releaseVolume: jest.fn(),
  readVolumeIdInUse: jest.fn(),
}));

const configured = config().volume.id;
const recorded = "vol-00000001";
const other = "vol-00000002";
const instanceId = "i-0000000a";

class NotFound extends Error {
  override readonly name = "InvalidVolume.NotFound";
}

class IncorrectState extends Error {
  override readonly name = "IncorrectState";
}

interface Request {
  readonly constructor: { readonly name: string };
  readonly input: { readonly VolumeIds?: string[]; readonly VolumeId?: string };
}

describe("which volume", () => {
  let volumes: Map<string, Volume>;
  let attached: Set<string>;
  let calls: string[];
  let failure: Error | undefined;
  let now: number;
  let finder: VolumeFinder;
  /** EC2 has begun to detach a volume. The machine has it until that ends. */
  let detaching: boolean;

  const answer = ({ constructor: { name }, input }: Request): unknown => {
    const ids = input.VolumeIds?.join(",") ?? input.VolumeId ?? "tags";
    calls.push(`${name.replace("Command", "")} ${ids}`);
    if (failure !== undefined) {
      throw failure;
    }
    if (name === "DetachVolumeCommand") {
      if (detaching) {
        throw new IncorrectState(`Volume '${ids}' is in the 'detaching' state.`);
      }
      detaching = true;
      return {};
    }
    if (name === "AttachVolumeCommand") {
      if (!volumes.has(ids)) throw new NotFound("it does not exist");
      attached.add(input.VolumeId ?? "");
      return {};
    }
    if (input.VolumeIds === undefined) {
      return { Volumes: [...volumes.values()] };
    }
    const found = volumes.get(input.VolumeIds[0] ?? "");
    if (found === undefined) {
      throw new NotFound("it does not exist");
    }
    return { Volumes: [found] };
  };

  const have = (VolumeId: string, State: Volume["State"] = "available"): void => {
    volumes.set(VolumeId, { VolumeId, State });
  };
  const find = (known: string | undefined = recorded): Promise<VolumeAttachResult> =>
    finder.find({ config: config(), instanceId, recorded: known });

  /** Lets time pass in which it is looked again and again. */
  const pass = async (ms: number): Promise<void> => {
    for (const end = now + ms; now < end; now = Math.min(end, now + 5000)) {
      expect(await find()).toMatchObject({ kind: "notAttachable" });
    }
  };

  beforeEach(() => {
    volumes = new Map();
    attached = new Set();
    calls = [];
    failure = undefined;
    detaching = false;
    now = 0;
    jest.mocked(readVolumeIdInUse).mockResolvedValue(undefined);
    jest.mocked(isVolumeAttached).mockImplementation((id) => Promise.resolve(attached.has(id)));
    jest.mocked(releaseVolume).mockImplementation((id) => {
      calls.push(`letGo ${id}`);
      return Promise.resolve();
    });
    jest.spyOn(performance, "now").mockImplementation(() => now);
    finder = new VolumeFinder({
      ec2: () =>
        Promise.resolve({
          send: (request: Request) => Promise.resolve().then(() => answer(request)),
        }),
    } as unknown as AwsClients);
  });
  afterEach(() => {
    jest.restoreAllMocks();
  });

  /** The second at which the volume counts as gone, with default settings. */
  const goneAfter = async (ageSeconds: number, knowsOthersFrom: number): Promise<number> => {
    const byEvidence = { quorum: true, volume: true };
    const recovery = { ...config().recovery, volumeLossSeconds: 600, byEvidence };
    const usedSeconds = () => Promise.resolve(ageSeconds + now / 1000);
    const root = { VolumeId: other, Attachments: [{ DeleteOnTermination: true }] };
    for (; ; now += 5000) {
      if (now >= 1000 * knowsOthersFrom) volumes.set(other, root);
      const wanted = { config: { ...config(), recovery }, instanceId, recorded, usedSeconds };
      if ((await finder.find(wanted)).kind === "gone") return now / 1000;
    }
  };

  it.each([
    ["an old volume", 301, 0, 30],
    ["an old volume, from when EC2 knows the others", 301, 60, 90],
    ["a young volume, which does not age while it is denied", 290, 0, 600],
    ["any volume, however the evidence changes", 301, 590, 600],
  ])("the denial of %s counts", async (_, age, knowsOthersFrom, expected) => {
    expect(await goneAfter(age, knowsOthersFrom)).toBe(expected);
  });

  it("one that is attached, without asking EC2", async () => {
    attached.add(recorded);
    expect(await find()).toEqual({ kind: "attached", volumeId: recorded });
    attached = new Set([configured]);
    expect(await finder.find({ config: config(), instanceId, recorded: undefined })).toEqual({
      kind: "attached",
      volumeId: configured,
    });
    expect(calls).toEqual([]);
  });

  it("the recorded one while it exists, whatever else there is", async () => {
    for (const id of [configured, other, recorded]) {
      have(id);
    }
    expect(await find()).toEqual({ kind: "attached", volumeId: recorded });
    expect(calls).toEqual([`DescribeVolumes ${recorded}`, `AttachVolume ${recorded}`]);
  });

  it("one that is still attached to another machine is waited for, not taken, and not replaced", async () => {
    have(configured);
    volumes.set(recorded, {
      VolumeId: recorded,
      State: "in-use",
      Attachments: [{ InstanceId: "i-0000000b", State: "attached" }],
    });
    now = 10_000_000;
    expect(await find()).toEqual({
      kind: "notAttachable",
      volumeId: recorded,
      reason: "it is still attached to i-0000000b",
    });
    expect(calls).toEqual([`DescribeVolumes ${recorded}`]);
  });

  it("a detachment that turns `busy` is still timed, and one that is called off is not", async () => {
    const pending: unknown[] = [];
    for (const State of ["detaching", "busy", "attached"] as const) {
      const Attachments = [{ InstanceId: "i-0000000b", State }];
      volumes.set(recorded, { VolumeId: recorded, State: "in-use", Attachments });
      await find();
      pending.push(getPendingVolume());
    }
    const timed = { volumeId: recorded, phase: "detaching" };
    expect(pending).toEqual([timed, timed, undefined]);
  });

  it("else the configured one; the only one with the tags after the same wait as a new one", async () => {
    have(configured);
    have(other);
    expect(await find()).toEqual({ kind: "attached", volumeId: configured });
    volumes.delete(configured);
    attached.clear();
    await pass(config().recovery.volumeLossSeconds * 1000);
    expect(await find()).toEqual({ kind: "attached", volumeId: other });
    have(recorded);
    expect(await find()).toEqual({ kind: "attached", volumeId: recorded });
  });

  describe("without a file system", () => {
    const { cluster, member } = config();
    const tags = (ofCluster: string, ofMember: string): NonNullable<Volume["Tags"]> => [
      { Key: "etcd-cluster:cluster", Value: ofCluster },
      { Key: "etcd-cluster:member", Value: ofMember },
    ];
    const look = (): Promise<VolumeContents> => finder.withoutFileSystem(recorded, config());

    it("is blank if EC2 created it for this member without a snapshot, which is asked once", async () => {
      volumes.set(recorded, {
        VolumeId: recorded,
        State: "in-use",
        SnapshotId: "",
        Tags: tags(cluster, member),
      });
      const blank = { kind: "blank", formatted: false, setAside: [] };
      expect(await look()).toEqual(blank);
      expect(await look()).toEqual(blank);
      expect(calls).toEqual([`DescribeVolumes ${recorded}`]);
    });

    it.each([
      ["a snapshot's", { SnapshotId: "snap-1", Tags: tags(cluster, member) }, "made from snap-1"],
      ["another member's", { Tags: tags(cluster, "m9") }, "its tags name m9 of "],
      ["another cluster's", { Tags: tags("other", member) }, `its tags name ${member} of other`],
      ["without tags", {}, "its tags name no member of no cluster"],
    ])("%s is left alone", async (_, volume, reason) => {
      volumes.set(recorded, { VolumeId: recorded, State: "in-use", ...volume });
      expect(await look()).toEqual({
        kind: "unknown",
        reason: expect.stringContaining(reason) as string,
      });
    });

    it("is waited for while EC2 does not answer", async () => {
      expect(await look()).toMatchObject({
        kind: "notAttachable",
        reason: expect.stringContaining("does not list this volume") as string,
      });
      failure = new Error("throttled");
      expect(await look()).toMatchObject({
        kind: "notAttachable",
        reason: expect.stringContaining("throttled") as string,
      });
    });
  });

  it("neither of two with the tags", async () => {
    have(other);
    have("vol-00000003");
    const view = await find();
    expect(view).toMatchObject({ kind: "notAttachable", volumeId: recorded });
    expect(view.kind === "notAttachable" ? view.reason : "").toMatch(
      /vol-00000002, vol-00000003 all carry the tags of m1/,
    );
  });

  it("lost only after the time limit, which starts again whenever it was seen", async () => {
    const seconds = config().recovery.volumeLossSeconds;
    expect(await find()).toMatchObject({ kind: "notAttachable" });
    await pass(seconds * 1000 - 1);
    expect(await find()).toMatchObject({ kind: "notAttachable" });
    have(recorded, "creating");
    expect(await find()).toMatchObject({ kind: "notAttachable", reason: "it is creating" });
    volumes.clear();
    now += 5000;
    expect(await find()).toMatchObject({ kind: "notAttachable" });
    await pass(seconds * 1000);
    expect(await find()).toEqual({ kind: "gone", volumeId: recorded });
  });

  it("lost only by recent answers that agree: silence in between proves nothing", async () => {
    const ms = config().recovery.volumeLossSeconds * 1000;
    expect(await find()).toMatchObject({ kind: "notAttachable" });
    failure = new Error("RequestLimitExceeded");
    await pass(ms);
    failure = undefined;
    await pass(ms);
    expect(await find()).toEqual({ kind: "gone", volumeId: recorded });
  });

  it("one whose hardware failed is lost, though EC2 lists it with the member's tags", async () => {
    have(recorded, "error");
    expect(await find()).toMatchObject({
      kind: "notAttachable",
      reason: expect.stringContaining("reports it as lost") as string,
    });
    have(other);
    jest.mocked(readVolumeIdInUse).mockResolvedValue(other);
    expect(await find()).toEqual({ kind: "attached", volumeId: other });
  });

  describe("attached and doubtful", () => {
    const doubt = (): Promise<VolumeAttachResult> =>
      finder.find({ config: config(), instanceId, recorded, doubtful: true });

    beforeEach(() => {
      attached.add(recorded);
    });

    it("is used as long as EC2 does not say that its hardware failed", async () => {
      const used = { kind: "attached", volumeId: recorded };
      expect(await doubt()).toEqual(used);
      have(recorded, "in-use");
      expect(await doubt()).toEqual(used);
      failure = new Error("throttled");
      expect(await doubt()).toEqual(used);
      expect(calls).not.toContain(`DetachVolume ${recorded}`);
    });

    it("is unmounted and detached when it did, so that another one can replace it", async () => {
      have(recorded, "error");
      expect(await doubt()).toMatchObject({
        kind: "notAttachable",
        reason: expect.stringContaining("reports it as lost") as string,
      });
      expect(calls.slice(2, 4)).toEqual([`letGo ${recorded}`, `DetachVolume ${recorded}`]);
    });

    it("is lost while EC2 takes its time to detach it, and is not used again", async () => {
      have(recorded, "error");
      await doubt();
      await pass(config().recovery.volumeLossSeconds * 1000);
      expect(await find()).toEqual({ kind: "gone", volumeId: recorded });
    });
  });

  it("an EC2 that does not answer says nothing about a volume", async () => {
    await find();
    now = 10_000_000;
    failure = new Error("RequestLimitExceeded");
    expect(await find()).toEqual({
      kind: "notAttachable",
      volumeId: recorded,
      reason: "a call to EC2 has failed: RequestLimitExceeded",
    });
  });

  it("one that is being deleted does not exist", async () => {
    have(recorded, "deleting");
    have(other);
    jest.mocked(readVolumeIdInUse).mockResolvedValue(other);
    expect(await find()).toEqual({ kind: "attached", volumeId: other });
  });
});
