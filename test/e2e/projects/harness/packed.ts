/** Builds the npm package for tests. */

import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { must, repository } from "../../lab/support.ts";

/** Packs the component into a folder, as it would be published; returns the archive's path. */
export function pack(into: string): Promise<string> {
  return npmPack(into, join(repository, "components"));
}

/** Builds and packs the release of a commit, with that commit's own dependencies. */
export async function packRelease(commit: string, into: string): Promise<string> {
  const checkout = mkdtempSync(join(tmpdir(), "etcd-release-"));
  try {
    const archive = join(checkout, "release.tar");
    await must("git", ["archive", "--output", archive, commit], { cwd: repository });
    await must("tar", ["-xf", archive], { cwd: checkout });
    const install = ["ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
    await must("npm", install, { cwd: checkout, timeoutSeconds: 600 });
    return await npmPack(into, join(checkout, "components"));
  } finally {
    rmSync(checkout, { recursive: true, force: true });
  }
}

async function npmPack(into: string, folder: string, ...options: string[]): Promise<string> {
  const { stdout } = await must(
    "npm",
    ["pack", "--silent", ...options, "--pack-destination", into, folder],
    // In `make test`, this build runs at low priority beside the lab.
    { timeoutSeconds: 900 },
  );
  return join(into, stdout.trim().split("\n").at(-1) ?? "");
}

/** Unpacks a packed package into a folder. */
export async function unpack(tarball: string, folder: string): Promise<void> {
  mkdirSync(folder, { recursive: true });
  await must("tar", ["-xzf", tarball, "-C", folder, "--strip-components=1"]);
}

/**
 * The same package for offline previews, which would otherwise download the machines' archives.
 * Each archive has a stand-in in the cache under `home`, and the component's table has the
 * stand-in's hash.
 */
export async function withStandIns(tarball: string, home: string): Promise<string> {
  const folder = join(home, "package");
  await unpack(tarball, folder);
  const downloads = join(home, ".cache", "etcd-cluster", "downloads");
  mkdirSync(downloads, { recursive: true });
  const table = join(folder, "dist", "plan", "machine", "releases.js");
  const text = readFileSync(table, "utf8").replace(/\b[0-9a-f]{64}\b/g, (published) => {
    const hash = createHash("sha256").update(published).digest("hex");
    writeFileSync(join(downloads, hash), published);
    return hash;
  });
  writeFileSync(table, text);
  return npmPack(home, folder, "--ignore-scripts");
}
