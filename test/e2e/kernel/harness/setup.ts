/** Installs QEMU, and builds the disk and the archives that a guest boots from. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { execa } from "execa";
import { locateAgentBundle } from "../../../../components/artifacts/machineFiles.ts";
import { ensureMachineImage } from "../../../../lab/image/image.ts";
import { queryAptMirror } from "../../../../lab/image/mirror.ts";
import { debianSuite } from "../../../../lab/image/recipe.ts";
import { ensureBundlesBuilt } from "../../../../lab/toolchain/agent.ts";
import {
  defaultLabEtcdVersion,
  ensureEtcdBuilt,
  ensureNodeArchive,
} from "../../../../lab/toolchain/artifacts.ts";
import { computeCacheKey, ensureCacheEntry } from "../../../../lab/toolchain/cacheEntry.ts";
import { logToStderr as log } from "../../../../lab/toolchain/progress.ts";

export interface GuestFiles {
  /** Holds root.img, and the certificate and key of the parameter store. */
  readonly imageFolder: string;
  readonly archives: Readonly<Record<"node" | "etcd" | "agent", string>>;
}

async function installQemu(): Promise<void> {
  const programs = ["qemu-system-x86_64", "qemu-img", "sfdisk"];
  if (!(await execa("which", programs, { reject: false })).failed) return;
  const packages = ["qemu-system-x86", "qemu-utils", "fdisk"];
  log(`== apt: ${packages.join(" ")}`);
  await execa("apt-get", ["update", "-qq"]);
  await execa("apt-get", ["install", "-qy", "--no-install-recommends", ...packages], {
    env: { DEBIAN_FRONTEND: "noninteractive" },
  });
}

async function ensureRootDisk(): Promise<string> {
  const image = await ensureMachineImage({ log });
  const script = join(import.meta.dirname, "build-disk.sh");
  const installer = join(import.meta.dirname, "../guest/install.sh");
  const key = computeCacheKey([image, { file: script }, { file: installer }]);
  return ensureCacheEntry("guest-disk", key, log, async (folder, file) => {
    const { url, securityUrl, proxy } = await queryAptMirror();
    assert.ok(url && securityUrl, "apt needs Debian's archive and its security archive as sources");
    const args = [script, image, folder, url, securityUrl, debianSuite];
    await execa("unshare", ["--mount", "bash", ...args], {
      env: proxy === undefined ? {} : { http_proxy: proxy },
      stdio: ["ignore", { file }, { file }],
    });
  });
}

/** Needs the network only for what is not in the cache yet. */
export async function prepareGuestFiles(): Promise<GuestFiles> {
  await installQemu();
  await ensureBundlesBuilt();
  return {
    imageFolder: await ensureRootDisk(),
    archives: {
      node: join(await ensureNodeArchive(log), "node.tar.gz"),
      etcd: join(await ensureEtcdBuilt(defaultLabEtcdVersion, log), "etcd.tar.gz"),
      agent: locateAgentBundle().path,
    },
  };
}
