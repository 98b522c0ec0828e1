/** Tests that the lab's disks and interfaces look like EC2's. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { findDebianArchiveUrl } from "../../../lab/image/mirror.ts";
import {
  imageFilesByPath,
  computeImageCacheKey,
  imagePackages,
  finalizeImageScript,
} from "../../../lab/image/recipe.ts";
import {
  generateUnwrittenBytes,
  toNvmeDevicePath,
  getVolumeLinkPath,
} from "../../../lab/machines/disks.ts";
import { getGuestLinkName } from "../../../lab/machines/machines.ts";
import { getLabMarkers } from "../../../lab/host/markers.ts";

test("a volume is found under the name that its id gives on EC2", () => {
  assert.equal(
    getVolumeLinkPath("vol-0123abcd"),
    "/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_vol0123abcd",
  );
});

test("each device name becomes a controller of its own", () => {
  assert.equal(toNvmeDevicePath("/dev/sdf"), "/dev/nvme1n1");
  assert.equal(toNvmeDevicePath("/dev/xvdg"), "/dev/nvme2n1");
  const letters = "bcdefghijklmnopqrstuvwxyz".split("");
  assert.equal(
    new Set(letters.map((letter) => toNvmeDevicePath(`/dev/sd${letter}`))).size,
    letters.length,
  );
  for (const wrong of ["/dev/sda", "sdf", "/dev/nvme1n1"])
    assert.throws(() => toNvmeDevicePath(wrong), /is not a name EC2 allows for a volume/);
});

test("a new encrypted volume may look partitioned", () => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-noise-"));
  try {
    const file = join(folder, "volume");
    writeFileSync(file, generateUnwrittenBytes(true));
    const seen = execFileSync("blkid", ["-p", "-o", "export", file], { encoding: "utf8" });
    assert.match(seen, /^PTTYPE=PMBR$/m);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("network interfaces are named as Debian names them on EC2", () => {
  assert.deepEqual([0, 1].map(getGuestLinkName), ["ens5", "ens6"]);
});

test("marks of two labs on one host are never a part of each other", () => {
  const [one, other] = [getLabMarkers(""), getLabMarkers("t")];
  assert.equal(one.prefix, "ecl-");
  assert.equal(other.prefix.startsWith(one.prefix), false);
  assert.notEqual(one.group, other.group);
  assert.notEqual(one.routeProtocol, other.routeProtocol);
  // A link's name has fifteen characters at most: the prefix, "up" and a number.
  assert.ok(`${getLabMarkers("abcd").prefix}up999`.length <= 15);
  assert.throws(() => getLabMarkers("too-long"), /at most four lower-case letters and digits/);
});

test("apt's own archive is used, and the security archive is not mistaken for it", () => {
  const targets = [
    "http://mirror.test/debian-security/|Debian|Debian-Security",
    "http://mirror.test/debian/|Debian|Debian",
    "http://other.test/|Other|Other",
  ];
  assert.equal(findDebianArchiveUrl(targets.join("\n")), "http://mirror.test/debian");
  assert.equal(findDebianArchiveUrl("http://other.test/|Other|Other\n"), undefined);
  assert.equal(findDebianArchiveUrl(""), undefined);
});

test("the image's key is stable and short enough for a folder's name", () => {
  assert.match(computeImageCacheKey(), /^[0-9a-f]{16}$/);
  assert.equal(computeImageCacheKey(), computeImageCacheKey());
});

test("shell of the machines passes shellcheck", () => {
  const guard = join(import.meta.dirname, "../../../lab/machines/guard.sh");
  execFileSync("shellcheck", [guard], { stdio: "pipe" });
  execFileSync("shellcheck", ["--shell=sh", "-"], { input: finalizeImageScript, stdio: "pipe" });
});

test("the image has what cloud-init and SSH need, and no identity of a machine", () => {
  for (const name of ["cloud-init", "openssh-server", "sudo", "python3", "curl", "e2fsprogs"]) {
    assert.ok(imagePackages.includes(name), name);
  }
  assert.match(imageFilesByPath["etc/cloud/cloud.cfg.d/10_ec2.cfg"] ?? "", /name: admin/);
  assert.match(finalizeImageScript, /: > \/etc\/machine-id/);
  assert.match(finalizeImageScript, /rm -f \/etc\/ssh\/ssh_host_/);
  assert.match(finalizeImageScript, /passwd --quiet --lock root/);
});
