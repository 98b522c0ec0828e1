/** Builds the etcd and Node archives, and the Go programs that tests use. */

import { chmodSync, copyFileSync, existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { defaultEtcdVersion } from "../../components/contract/limits/etcdVersions.ts";
import { ensureCacheEntry, getCacheEntryPath, computeCacheKey } from "./cacheEntry.ts";
import { runGoBuild, listGoModuleFiles, repositoryRoot } from "./engine.ts";
import type { LineLogger } from "./progress.ts";

/** The etcd versions that the lab can build, each with the Go module under tools/ that pins it. */
export const etcdGoModules = {
  "3.5.36": "etcd-3.5",
  "3.6.17": "etcd-3.6",
  [defaultEtcdVersion]: "etcd-3.7",
} as const;

/** One buildable etcd version for each supported minor release. */
export type EtcdVersion = keyof typeof etcdGoModules;

/**
 * Earlier default etcd versions, which clusters in the lab may still run. Do not edit their Go
 * modules: a different build gives a different archive, which restarts etcd.
 */
const olderPatchGoModules = {
  "3.6.14": "etcd-3.6-other",
  "3.7.3": "etcd-3.7-other",
  "3.7.4": "etcd-3.7.4",
} as const;

export type BuildableEtcdVersion = EtcdVersion | keyof typeof olderPatchGoModules;

export const goModuleByEtcdVersion: Readonly<Record<BuildableEtcdVersion, string>> = {
  ...etcdGoModules,
  ...olderPatchGoModules,
};

/** The etcd version for a stack that sets none. It matches the Pulumi program's default. */
export const defaultLabEtcdVersion: EtcdVersion = defaultEtcdVersion;

export function isBuildableEtcdVersion(version: string): version is BuildableEtcdVersion {
  return Object.hasOwn(goModuleByEtcdVersion, version);
}

const etcdGoPackages = [
  ["etcd", "go.etcd.io/etcd/server/v3"],
  ["etcdctl", "go.etcd.io/etcd/etcdctl/v3"],
  ["etcdutl", "go.etcd.io/etcd/etcdutl/v3"],
] as const;

/** Fixes owners, times and order, so that the tar.gz's bytes depend only on its content. */
async function createReproducibleTarball(
  folder: string,
  root: string,
  output: string,
): Promise<void> {
  await execa("tar", [
    "--create",
    "--file",
    output,
    "--use-compress-program",
    "gzip -1 -n",
    "--sort=name",
    "--owner=0",
    "--group=0",
    "--numeric-owner",
    "--mtime=@0",
    "--directory",
    folder,
    root,
  ]);
}

function computeEtcdCacheKey(version: BuildableEtcdVersion): string {
  return computeCacheKey([
    ...listGoModuleFiles(goModuleByEtcdVersion[version]),
    version,
    "layout 1",
  ]);
}

/** Returns the folder with etcd, etcdctl and etcdutl inside an etcd cache entry. */
export function getEtcdBinFolder(entry: string, version: BuildableEtcdVersion): string {
  return join(entry, `etcd-v${version}-linux-amd64`);
}

/** Returns the folder with an etcd version's binaries, or undefined if it is not built yet. */
export function findBuiltEtcdFolder(version: EtcdVersion): string | undefined {
  const entry = getCacheEntryPath(`etcd-${version}`, computeEtcdCacheKey(version));
  return existsSync(entry) ? getEtcdBinFolder(entry, version) : undefined;
}

/**
 * Builds etcd, etcdctl and etcdutl. The cache entry holds them as `etcd.tar.gz` in the layout of an
 * official release, and unpacked for the lab's own use.
 */
export async function ensureEtcdBuilt(
  version: BuildableEtcdVersion,
  log: LineLogger,
): Promise<string> {
  const module = goModuleByEtcdVersion[version];
  return ensureCacheEntry(
    `etcd-${version}`,
    computeEtcdCacheKey(version),
    log,
    async (folder, logFile) => {
      const root = `etcd-v${version}-linux-amd64`;
      mkdirSync(join(folder, root));
      for (const [name, path] of etcdGoPackages) {
        await runGoBuild(module, path, join(folder, root, name), logFile, ["-ldflags", "-s -w"]);
      }
      await createReproducibleTarball(folder, root, join(folder, "etcd.tar.gz"));
    },
  );
}

/**
 * Builds `etcd-dump-logs` and `etcd-dump-db`, and returns their folder. They are built from etcd
 * 3.6 only; 3.5 and 3.7 use the same file formats.
 */
export async function ensureEtcdDumpTools(log: LineLogger): Promise<string> {
  const module = "etcd-dump";
  const key = computeCacheKey([...listGoModuleFiles(module), "layout 1"]);
  return ensureCacheEntry(module, key, log, async (folder, logFile) => {
    for (const name of ["etcd-dump-logs", "etcd-dump-db"]) {
      const path = `go.etcd.io/etcd/v3/tools/${name}`;
      await runGoBuild(module, path, join(folder, name), logFile, ["-ldflags", "-s -w"]);
    }
  });
}

/** Builds etcd's load generator, `benchmark`, and returns its path. */
export async function ensureEtcdBenchmarkTool(log: LineLogger): Promise<string> {
  const module = "etcd-benchmark";
  const key = computeCacheKey([...listGoModuleFiles(module), "layout 1"]);
  const entry = await ensureCacheEntry(module, key, log, async (folder, logFile) => {
    const path = "go.etcd.io/etcd/v3/tools/benchmark";
    await runGoBuild(module, path, join(folder, "benchmark"), logFile, ["-ldflags", "-s -w"]);
  });
  return join(entry, "benchmark");
}

/** Builds tools/judge, which checks client histories with etcd's validators. Returns its path. */
export async function ensureHistoryChecker(log: LineLogger): Promise<string> {
  const module = "judge";
  const sources = ["judge.go", "main.go", "record.go"].map((file) => ({
    file: join(repositoryRoot, "tools", module, file),
  }));
  const key = computeCacheKey([...listGoModuleFiles(module), ...sources, "layout 1"]);
  const entry = await ensureCacheEntry(module, key, log, async (folder, logFile) => {
    await runGoBuild(module, ".", join(folder, "judge"), logFile, ["-ldflags", "-s -w"]);
  });
  return join(entry, "judge");
}

/** Packs the machines' Node runtime like an official release, without npm and headers. */
export async function ensureNodeArchive(log: LineLogger): Promise<string> {
  const node = join(repositoryRoot, "node_modules", ".bin", "node");
  const { stdout } = await execa(node, ["--version"]);
  const version = stdout.trim();
  return ensureCacheEntry(
    `node-${version}`,
    computeCacheKey([version, "layout 1"]),
    log,
    async (folder) => {
      const root = `node-${version}-linux-x64`;
      mkdirSync(join(folder, root, "bin"), { recursive: true });
      const binary = join(folder, root, "bin", "node");
      copyFileSync(node, binary);
      chmodSync(binary, 0o755);
      await createReproducibleTarball(folder, root, join(folder, "node.tar.gz"));
    },
  );
}
