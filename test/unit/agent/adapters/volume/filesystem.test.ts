/** Tests how the content of a volume is classified. */

import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

import {
  getDevicePath,
  probeDeviceContent,
} from "../../../../../scripts/agent/adapters/volume/device.ts";
import { classifyVolumeContent } from "../../../../../scripts/agent/adapters/volume/filesystem.ts";
import { testWith } from "../../../../support/programs.ts";
import { clusterUid, marker, volumes } from "../../facts.ts";

const intent = { clusterUid, member: "m1", volumeId: volumes.m1, generation: 1 };

describe("what a mounted volume holds", () => {
  let folder: string;

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "etcd-disk-"));
  });

  afterEach(() => {
    rmSync(folder, { recursive: true });
  });

  const put = (name: string, content = ""): void => {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  };
  const wal = (): void => {
    put("data/member/wal/0000000000000000-0000000000000000.wal", "x");
  };
  const mark = (): void => {
    put("data/etcd-cluster.json", JSON.stringify(marker()));
  };
  const intend = (): void => {
    put("data/etcd-cluster.intent", JSON.stringify(intent));
  };

  const blank = { kind: "blank", formatted: true, setAside: [] };

  it("nothing: blank", async () => {
    expect(await classifyVolumeContent(folder)).toEqual(blank);
    for (const name of ["lost+found", "data", "scratch", "data.restoring"]) {
      mkdirSync(join(folder, name));
      expect(await classifyVolumeContent(folder)).toEqual(blank);
    }
  });

  it("an intent, where the data or what is being restored will be: etcd never ran here", async () => {
    put("data.restoring/etcd-cluster.intent", JSON.stringify(intent));
    expect(await classifyVolumeContent(folder)).toEqual({ ...blank, intent });
    intend();
    expect(await classifyVolumeContent(folder)).toEqual({ ...blank, intent });
    mark();
    expect(await classifyVolumeContent(folder)).toEqual({ ...blank, intent, marker: marker() });
  });

  it("a marker without a log: there was data once", async () => {
    mark();
    expect(await classifyVolumeContent(folder)).toEqual({ ...blank, marker: marker() });
  });

  it("data that was set aside, with its generation", async () => {
    const names = ["set-aside-12-2026-11-21T101010.000Z", "set-aside-3-2026-11-20T101010.000Z"];
    for (const name of names) {
      put(`${name}/member/wal/0.wal`);
    }
    expect(await classifyVolumeContent(folder)).toEqual({
      ...blank,
      setAside: [
        { folder: names[0], generation: 12 },
        { folder: names[1], generation: 3 },
      ],
    });
  });

  it("a marker and a log: data, and for which epoch it is held", async () => {
    mark();
    wal();
    expect(await classifyVolumeContent(folder)).toEqual({ kind: "data", marker: marker() });
    put("data/etcd-cluster.held", "7\n");
    expect(await classifyVolumeContent(folder)).toEqual({
      kind: "data",
      marker: marker(),
      held: 7,
    });
    put("data/etcd-cluster.damage", "the log: a record's checksum is wrong\n");
    expect(await classifyVolumeContent(folder)).toEqual({
      kind: "data",
      marker: marker(),
      held: 7,
      damage: "the log: a record's checksum is wrong",
    });
  });

  it.each([
    ["a log without a marker", "data/member/wal/0.wal"],
    ["files beside the data", "photos/1.jpg"],
    ["a folder that only looks like one that was set aside", "set-aside-x/member/wal/0.wal"],
    ["files in the data's place", "data/thesis.txt"],
  ])("%s: not ours", async (_, name) => {
    put(name);
    expect((await classifyVolumeContent(folder)).kind).toBe("unknown");
  });

  it("a marker that cannot be read: not ours to decide", async () => {
    wal();
    for (const text of ["{", "{}", JSON.stringify({ ...marker(), more: 1 })]) {
      put("data/etcd-cluster.json", text);
      expect((await classifyVolumeContent(folder)).kind).toBe("unknown");
    }
  });

  it("an epoch that cannot be read: not ours to decide", async () => {
    mark();
    wal();
    put("data/etcd-cluster.held", "soon\n");
    expect((await classifyVolumeContent(folder)).kind).toBe("unknown");
  });
});

describe("what a device holds", () => {
  let folder: string;
  let image: string;

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "etcd-device-"));
    image = join(folder, "image");
  });
  afterEach(() => {
    rmSync(folder, { recursive: true });
  });

  const noise = (change: (bytes: Buffer) => void = () => undefined): void => {
    const bytes = Buffer.concat([randomBytes(2 ** 20), Buffer.alloc(15 * 2 ** 20)]);
    change(bytes);
    writeFileSync(image, bytes);
  };
  // The signature alone satisfies the blkid of Debian 12. Debian 13's also checks the header.
  const writeHfsPlusHeader = (bytes: Buffer): void => {
    const blockSizeOffset = 1064;
    bytes.fill(0, 1024, 1536).write("H+", 1024);
    bytes.writeUInt32BE(4096, blockSizeOffset);
  };
  const blkid = (): string =>
    execFileSync("blkid", ["-p", "-o", "export", image], { encoding: "utf8" });

  testWith("blkid")("random bytes are no data, even where they look like some", async () => {
    noise();
    expect(await probeDeviceContent(image)).toBeUndefined();
    noise((bytes) => {
      bytes.writeUInt16BE(0x55aa, 510);
      bytes.writeUInt8(0xee, 450);
    });
    expect(blkid()).toContain("PTTYPE=PMBR");
    expect(await probeDeviceContent(image)).toBeUndefined();
    noise(writeHfsPlusHeader);
    expect(blkid()).toContain("TYPE=hfsplus");
    expect(await probeDeviceContent(image)).toBeUndefined();
  });

  testWith(
    "blkid",
    "mkfs.ext4",
    "mkswap",
  )("a file system is recognised, even over random bytes", async () => {
    noise(writeHfsPlusHeader);
    execFileSync("mkfs.ext4", ["-q", "-F", "-E", "nodiscard", "-m", "0", image]);
    expect(await probeDeviceContent(image)).toBe("ext4");
    noise();
    execFileSync("mkswap", [image], { stdio: "ignore" });
    expect(await probeDeviceContent(image)).toBe("swap");
  });

  testWith("blkid")("partitions count as data, whatever is in them", async () => {
    noise((bytes) => {
      bytes.writeUInt16BE(0x55aa, 510);
      // Noise does not have this: each of the four says that it is not active, and that it is for
      // Linux.
      for (const entry of [446, 462, 478, 494]) {
        bytes.writeUInt8(0, entry);
        bytes.writeUInt8(0x83, entry + 4);
      }
    });
    expect(await probeDeviceContent(image)).toBe("partitions (dos)");
  });

  testWith("blkid")("a device that cannot be read is an error, not nothing", async () => {
    await expect(probeDeviceContent(join(folder, "missing"))).rejects.toThrow("No such file");
    // Opens, and gives an input/output error for its first bytes.
    await expect(probeDeviceContent("/proc/self/mem")).rejects.toThrow("Input/output error");
  });
});

test("a volume is found by its id without the hyphen", () => {
  expect(getDevicePath("vol-0123abcd")).toBe(
    "/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_vol0123abcd",
  );
});
