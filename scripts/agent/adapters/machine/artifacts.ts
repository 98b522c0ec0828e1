/** Downloads, checks and installs etcd, Node and the agent. */

import {
  chmod,
  mkdir,
  open,
  readdir,
  readFile,
  readlink,
  rename,
  rm,
  stat,
  symlink,
} from "node:fs/promises";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";

import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import { writeFileDurably, syncFolder, syncTree } from "../os/files.ts";
import { describeError } from "../os/log.ts";
import { matchesLocalArchitecture, type Machine } from "./desiredState.ts";
import { paths } from "../os/paths.ts";
import { runOrThrow } from "../os/process.ts";
import { withLock } from "../os/lock.ts";

/**
 * Installs the programs that a desired state names, as boot.sh did the first time: into the store
 * by hash, then with one link each.
 */
export async function installArtifacts(machine: Machine, config: MemberConfig): Promise<void> {
  await fetchArtifacts(machine, config);
  await installAgent(config);
  const { etcd } = config.artifacts;
  await mkdir(join(paths.base, "etcd"), { recursive: true });
  await replaceSymlink(join(paths.base, "etcd", etcd.version), join("..", "store", etcd.sha256));
  await replaceSymlink(join(paths.base, "etcd", "current"), etcd.version);
  await installSystemdUnits();
}

/** Downloads Node, the agent and etcd into the store, without activating them. */
export async function fetchArtifacts(machine: Machine, config: MemberConfig): Promise<void> {
  const { node, agent, etcd } = config.artifacts;
  await fetchNodeRuntime(machine, node.sha256);
  await fetchArtifact(machine, agent.sha256, []);
  await fetchArtifact(machine, etcd.sha256, etcdTarFlags);
}

const etcdTarFlags = ["--strip-components=1"] as const;

/** Unpacks only the `node` binary, which is half of Node's release. */
export async function fetchNodeRuntime(machine: Machine, sha256: string): Promise<void> {
  await fetchArtifact(machine, sha256, ["--strip-components=1", "--wildcards", "*/bin/node"]);
}

/** Offset and values of the architecture field in an ELF header. */
const elfHeader = {
  magic: "\x7fELF",
  processorAt: 18,
  processors: { amd64: 62, arm64: 183 },
} as const;

/**
 * Names the first downloaded program built for another architecture than the desired state's;
 * undefined if all match.
 */
export async function findWrongArchitectureBinary({
  artifacts,
  machine,
}: MemberConfig): Promise<string | undefined> {
  const wanted = elfHeader.processors[machine?.architecture ?? "amd64"];
  const programs = {
    node: `${artifacts.node.sha256}/bin/node`,
    etcd: `${artifacts.etcd.sha256}/etcd`,
  };
  for (const [name, path] of Object.entries(programs)) {
    const file = await open(join(paths.store, path));
    const { buffer } = await file.read(Buffer.alloc(20)).finally(() => file.close());
    const isProgram = buffer.toString("latin1").startsWith(elfHeader.magic);
    if (isProgram && buffer.readUInt16LE(elfHeader.processorAt) !== wanted) {
      return name;
    }
  }
  return undefined;
}

/**
 * Why the downloaded etcd does not start on this machine; undefined when it does. It is downloaded
 * once more before that is reported, because the files on disk may have been damaged.
 */
export async function checkEtcdBinary(
  machine: Machine,
  config: MemberConfig,
): Promise<string | undefined> {
  const { sha256 } = config.artifacts.etcd;
  const tryRun = async (): Promise<string | undefined> => {
    try {
      const version = await runOrThrow(join(paths.store, sha256, "etcd"), ["--version"], {
        timeoutSeconds: 60,
      });
      // A shell would run an empty file as a script that does nothing.
      return version.startsWith("etcd Version: ") ? undefined : "it does not print its version";
    } catch (error) {
      return describeError(error);
    }
  };
  if (!matchesLocalArchitecture(config) || (await tryRun()) === undefined) {
    return undefined;
  }
  await downloadInTurn(machine, sha256, etcdTarFlags);
  return tryRun();
}

/**
 * Removes releases that neither the current nor the previous desired state names, because the root
 * disk is small. If both name the same releases, nothing is removed, so that the previous release
 * stays.
 */
export async function removeOldArtifacts(now: MemberConfig, before: MemberConfig): Promise<void> {
  const named = ({ artifacts }: MemberConfig): string[] =>
    [artifacts.node, artifacts.agent, artifacts.etcd].map(({ sha256 }) => sha256);
  const [current, kept] = [named(now), [...named(now), ...named(before)]];
  if (named(before).every((sha256) => current.includes(sha256))) {
    return;
  }
  for (const name of await readdir(paths.store)) {
    if (/^[0-9a-f]{64}$/.test(name) && !kept.includes(name)) {
      await rm(join(paths.store, name), { recursive: true, force: true });
    }
  }
}

/**
 * Installs only the agent and its runtime. A newer agent understands the desired states of older
 * ones, so it is installed first.
 */
export async function installAgent(config: MemberConfig): Promise<void> {
  const { artifacts } = config;
  // A machine that will be replaced by one of another architecture keeps its own Node binary.
  if (matchesLocalArchitecture(config)) {
    await replaceSymlink(join(paths.base, "node"), join("store", artifacts.node.sha256));
  }
  await replaceSymlink(join(paths.base, "agent"), join("store", artifacts.agent.sha256));
}

/** Downloads an artifact into the store, unless the store has it. */
export async function fetchArtifact(
  machine: Machine,
  sha256: string,
  unpack: readonly string[],
): Promise<void> {
  const place = join(paths.store, sha256);
  if (!existsSync(place) || (await hasEmptyProgram(place))) {
    await downloadInTurn(machine, sha256, unpack);
  }
}

/** The files that a machine runs. An archive's other files may be empty on purpose. */
const programPathPattern =
  /^(etcd|etcdctl|etcdutl|bin\/node|agent\.js|systemd\/.+|[^/]+\.(py|sh))$/;

/** Older releases did not sync what they unpacked, so a power failure may have emptied it. */
async function hasEmptyProgram(folder: string): Promise<boolean> {
  for (const path of await readdir(folder, { recursive: true })) {
    if (programPathPattern.test(path) && (await stat(join(folder, path))).size === 0) return true;
  }
  return false;
}

/** Downloads an artifact into the store, and renames it into place only when it is on the disk. */
async function downloadAndUnpack(
  machine: Machine,
  sha256: string,
  unpack: readonly string[],
): Promise<void> {
  const place = join(paths.store, sha256);
  const archive = `${place}.tar`;
  const partial = `${place}.partial`;
  await machine.bucket.download(bucketKeys.artifact(sha256), sha256, archive);
  await rm(partial, { recursive: true, force: true });
  await mkdir(partial, { recursive: true });
  await runOrThrow("tar", ["-x", "-f", archive, "-C", partial, "--no-same-owner", ...unpack], {
    timeoutSeconds: 120,
  });
  await chmod(partial, 0o755);
  await syncTree(partial);
  await rm(place, { recursive: true, force: true });
  await rename(partial, place);
  await rm(archive, { force: true });
  await syncFolder(paths.store);
}

async function replaceSymlink(link: string, target: string): Promise<void> {
  if ((await readlink(link).catch(() => undefined)) !== target) {
    // An upgrade's new agent is unpacked by the old one, which may not have synced it.
    await syncTree(join(dirname(link), target));
    await rm(`${link}.new`, { force: true });
    await symlink(target, `${link}.new`);
    await rename(`${link}.new`, link);
  }
  await syncFolder(dirname(link));
}

const rootDiskUnitName = "etcd-root-disk.service";

async function installSystemdUnits(): Promise<void> {
  const folder = join(paths.base, "agent", "systemd");
  let changed = false;
  const names = await readdir(folder);
  for (const name of names) {
    const text = await readFile(join(folder, name), "utf8");
    const options = { mode: 0o644 };
    changed = (await writeFileDurably(join("/etc/systemd/system", name), text, options)) || changed;
  }
  if (changed) {
    await runOrThrow("systemctl", ["daemon-reload"]);
    // The agent's unit wants this one, but an upgrade may have restarted the agent already.
    if (names.includes(rootDiskUnitName)) {
      await runOrThrow("systemctl", ["start", "--no-block", rootDiskUnitName]);
    }
  }
}

/** A start from the disks leaves a late download running, outside the machine's lock. */
async function downloadInTurn(
  machine: Machine,
  sha256: string,
  unpack: readonly string[],
): Promise<void> {
  await withLock(() => downloadAndUnpack(machine, sha256, unpack), 900, `${paths.lock}.store`);
}
