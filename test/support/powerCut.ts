/** A small ext4 disk that can lose its power. */

import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";

/**
 * Mounts an empty disk on a folder until the test ends. The returned function cuts the power at the
 * worst moment: all names are in the journal, and unsynced content is only in memory.
 */
export function mountDiskWithPowerCut(t: TestContext, folder: string): () => void {
  const [image, survived] = [`${folder}.img`, `${folder}.survived.img`];
  mkdirSync(folder, { recursive: true });
  execFileSync("mkfs.ext4", ["-q", image, "16M"]);
  execFileSync("mount", ["-o", "loop", image, folder]);
  t.after(() => {
    execFileSync("umount", [folder]);
    for (const file of [image, survived]) rmSync(file, { force: true });
  });
  return () => {
    writeFileSync(join(folder, "commit"), "x", { flush: true });
    copyFileSync(image, survived);
    execFileSync("umount", [folder]);
    execFileSync("mount", ["-o", "loop", survived, folder]);
  };
}
