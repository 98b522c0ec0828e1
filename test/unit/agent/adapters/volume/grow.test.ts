/** Tests growing the file system. */

import { growToDesiredSize } from "../../../../../scripts/agent/adapters/volume/grow.ts";
import { until } from "../../../../support/poll.ts";
import { config } from "../../config.ts";

/** What the device and the mount are like; commands that are not expected are errors. */
const world = { used: undefined as string | undefined, mounted: true, bytes: 0, refused: "" };
const resized: string[] = [];
let sizeReads = 0;

jest.mock("../../../../../scripts/agent/adapters/volume/device.ts", () => ({
  getDevicePath: (id: string) => `/dev/disk/by-id/${id}`,
  isVolumeMounted: () => Promise.resolve(world.mounted),
  readVolumeIdInUse: () => Promise.resolve(world.used),
}));

jest.mock("../../../../../scripts/agent/adapters/os/process.ts", () => ({
  runOrThrow: (program: string, args: string[]): Promise<string> => {
    const device = args.at(-1) ?? "";
    switch ([program, ...args.slice(0, -1)].join(" ")) {
      case "blockdev --getsize64":
        sizeReads += 1;
        return Promise.resolve(`${world.bytes}\n`);
      case "resize2fs":
        if (world.refused !== "") return Promise.reject(new Error(world.refused));
        resized.push(device);
        return Promise.resolve("");
      default:
        throw new Error(`${program} ${args.join(" ")} was not expected`);
    }
  },
}));

const gib = 2 ** 30;
const { volume } = config();
const wanted = { ...config(), volume: { ...volume, sizeGiB: 20 } };

beforeEach(() => {
  resized.length = 0;
  sizeReads = 0;
  Object.assign(world, { used: undefined, mounted: true, bytes: 20 * gib, refused: "" });
});

test("the file system grows in use, when the device is as large as it is to be", async () => {
  await growToDesiredSize(wanted);
  expect(resized).toEqual([`/dev/disk/by-id/${volume.id}`]);
});

test("EC2 takes its time: the device is looked at until it has the size, and not resized before", async () => {
  world.bytes = 10 * gib;
  const growing = growToDesiredSize(wanted);
  await until("the size is read again", () => sizeReads > 1, 10);
  expect(resized).toEqual([]);
  world.bytes = 20 * gib;
  await growing;
  expect(resized).toEqual([`/dev/disk/by-id/${volume.id}`]);
});

test("an unmounted file system grows once it is mounted", async () => {
  world.mounted = false;
  await growToDesiredSize(wanted);
  expect(resized).toEqual([]);
});

test("a volume that replaces a lost one keeps its size until Pulumi configures it", async () => {
  world.used = "vol-0fedcba9876543210";
  world.bytes = 10 * gib;
  await growToDesiredSize(wanted);
  expect(resized).toEqual(["/dev/disk/by-id/vol-0fedcba9876543210"]);
});

test("it is an error if the kernel refuses to resize", async () => {
  world.refused = "Permission denied to resize filesystem";
  await expect(growToDesiredSize(wanted)).rejects.toThrow("Permission denied to resize filesystem");
});
