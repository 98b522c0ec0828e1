/**
 * Files, and the volume with etcd's data: only what the agent's recovery touches there. Here and in
 * the files beside this one an export stands for the one of that name in `scripts/agent` or Node,
 * where it is described.
 */

import { basename, dirname, join } from "node:path";

import { paths } from "../../../scripts/agent/adapters/os/paths.ts";
import type {
  FirstStartIntent,
  VolumeMarker,
} from "../../../scripts/agent/cluster/volumeMarker.ts";
import { getDecision, acting, done, pause } from "../coroutines.ts";
import { inspect, type Folder, type Volume } from "../disk.ts";
import { Abandoned } from "../etcd.ts";
import { bootstrapLog } from "../firstLog.ts";
import { Violation } from "../ledger.ts";
import { holdingOf, writesOf } from "../log.ts";
import { hangs } from "../volumeTrouble.ts";
import type { Settings } from "../world.ts";
import { hashWal } from "../wrongKeys.ts";
import { memberAt } from "./etcd.ts";

/** The volume, if the machine has it. */
export function volume(): Volume {
  const { world, machine } = acting();
  const found = world.volumeOf(machine.member);
  if (!found.exists || hangs(found, machine)) {
    throw new Abandoned("the volume is gone, or hangs");
  }
  return found;
}

/** A data directory by its path. */
export function folderAt(path: string): Folder | undefined {
  const { data, restoring, aside } = volume();
  return path === paths.data
    ? data
    : path === paths.restoring
      ? restoring
      : aside.find(({ name }) => name === basename(path))?.folder;
}

const textOf = (value: unknown): string | undefined =>
  value === undefined ? undefined : JSON.stringify(value);

export function readFileIfExists(path: string): Promise<string | undefined> {
  const { world, machine } = acting();
  if (path === paths.etcdEnvironment) {
    return done(world.rules.order.secondGuards ? machine.settings?.text : "");
  }
  const folder = folderAt(dirname(path));
  switch (basename(path)) {
    case "etcd-cluster.held":
      return done(textOf(folder?.held));
    case "etcd-cluster.intent":
      return done(textOf(folder?.intent));
    case "etcd-cluster.damage":
      return done(folder?.damage);
    default:
      throw new Error(`the model has no ${path}`);
  }
}

export function writeFileDurably(path: string, content: string): Promise<void> {
  const { machine } = acting();
  if (path === paths.etcdEnvironment) {
    machine.settings = settingsIn(content);
    return done(undefined);
  }
  if (path === paths.applied || path === paths.volume || path === paths.wrongKeys) {
    return done(undefined);
  }
  const folder = folderAt(dirname(path));
  if (folder === undefined) {
    throw new Error(`ENOENT: ${path}`);
  }
  switch (basename(path)) {
    case "etcd-cluster.held":
      folder.held = Number(content);
      return done(undefined);
    case "etcd-cluster.intent":
      folder.intent = JSON.parse(content) as FirstStartIntent;
      return done(undefined);
    case "etcd-cluster.json":
      folder.marker = JSON.parse(content) as VolumeMarker;
      return done(undefined);
    case "etcd-cluster.starts-after":
      return done(undefined);
    default:
      throw new Error(`the model has no ${path}`);
  }
}

/** What etcd reads of /etc/etcd/etcd.env. */
function settingsIn(text: string): Settings {
  const value = (name: string): string =>
    new RegExp(`^ETCD_${name}=(.*)$`, "m").exec(text)?.[1] ?? "";
  return {
    text,
    startAs: value("INITIAL_CLUSTER_STATE") === "new" ? "new" : "existing",
    token: value("INITIAL_CLUSTER_TOKEN"),
    initial: peersIn(value("INITIAL_CLUSTER")),
    generation: generation(),
  };
}

/** Peer addresses of `--initial-cluster`, as the model has them. */
const peersIn = (text: string): string[] =>
  text.split(",").map((each) => memberAt(acting().world, each.slice(each.indexOf("=") + 1)));

export function rm(path: string): Promise<void> {
  if (path === paths.restoring) {
    volume().restoring = undefined;
  } else if (path === paths.held) {
    delete volume().data?.held;
  }
  return done(undefined);
}

export function rmdir(path: string): Promise<void> {
  const there = volume();
  if (path === paths.data && Object.keys(there.data ?? {}).length === 0) {
    there.data = undefined;
  }
  return done(undefined);
}

export function rename(from: string, to: string): Promise<void> {
  const there = volume();
  const folder = folderAt(from);
  if (folder === undefined) {
    throw new Error(`ENOENT: ${from}`);
  }
  if (to === paths.data) {
    if (there.data !== undefined) {
      throw new Error(`ENOTEMPTY: ${to}`);
    }
    there.data = folder;
    there.restoring = undefined;
    return done(undefined);
  }
  // Two in the same moment have the same time in their names.
  const name = acting().world.unique(`${basename(to).split("-").slice(0, 3).join("-")}-`);
  there.aside.push({ name, generation: Number(name.split("-")[2]), folder });
  there.data = undefined;
  return done(undefined);
}

export const existsSync = (path: string): boolean => folderAt(path) !== undefined;

export const readdir = (): Promise<string[]> => done(volume().aside.map(({ name }) => name));

export const chmod = (): Promise<void> => done(undefined);
export const stat = (): Promise<{ size: number }> => done({ size: 0 });
export const syncFolder = chmod;

// The volume.

export async function formatAndMountBlankVolume(): Promise<void> {
  await pause("formats");
  const there = volume();
  if (!there.formatted) {
    there.formatted = true;
  } else if (!acting().world.rules.order.formatOnlyBlank) {
    if (there.data?.marker !== undefined || there.aside.length > 0) {
      throw new Violation(4, `${there.id} is formatted, and was marked`);
    }
    there.data = undefined;
  }
}

export async function createReplacementVolume(): Promise<void> {
  await pause("creates a volume");
  const { world, machine } = acting();
  if (world.volumeOf(machine.member).exists) {
    throw new Violation(6, `${machine.member.volumeId} exists, and is given up`);
  }
  machine.member.volumeId = world.addVolume().id;
}

export const makeDataDirectory = (): Promise<void> => {
  volume().data ??= {};
  return done(undefined);
};

export async function writeJoinIntent(intent: FirstStartIntent): Promise<void> {
  await makeDataDirectory();
  await writeFileDurably(paths.intent, JSON.stringify(intent));
}

export const writeVolumeMarker = (marker: VolumeMarker): Promise<void> =>
  writeFileDurably(paths.marker, JSON.stringify(marker));

export function removeJoinIntent(): Promise<void> {
  const { data } = volume();
  if (data?.wal !== undefined) {
    delete data.intent;
  }
  return done(undefined);
}

export const isVolumeMounted = (): Promise<boolean> => done(volume().formatted);

export const classifyVolumeContent = () => done(inspect(volume()));

export const listSetAsideFolders = (names: readonly string[]) =>
  acting().world.rules.order.attestSetAside ? names.map((folder) => ({ folder })) : [];

export const readVolumeMarker = (folder: string): Promise<VolumeMarker | undefined> =>
  done(folderAt(folder)?.marker);

export async function withScratchFolder<T>(
  _volumeId: string,
  action: (folder: string) => Promise<T>,
): Promise<T> {
  await formatAndMountBlankVolume();
  return action(join(paths.mount, "scratch"));
}

// What is in a data directory.

/** The log is read by `readWalOrEmpty` below; faults record any other damage themselves. */
export class CachedWalFacts {
  readonly facts = (): Promise<undefined> => done(undefined);
  readonly forget = (): void => undefined;
}

/** Only notices need these, and no decision depends on a notice. */
export const listDivergedCopies = (): Promise<never[]> => done([]);

export const findWalDamage = (): Promise<undefined> => done(undefined);

export function recordDataDamage(reason: string): Promise<void> {
  const { data } = volume();
  if (data !== undefined) data.damage = reason;
  return done(undefined);
}

/** Every database that has received anything is at the same revision here. */
export const readRevisionRange = (): Promise<object> => done({ compacted: 0, revision: 1 });

export function hashKeys(): Promise<object[]> {
  const wal = volume().data?.wal;
  return done(wal?.base === undefined ? [] : [hashWal(wal)]);
}

/** A database is never ahead of its log here. test/integration/agent/shortLog.test.ts has that. */
export const readLastApplied = (): Promise<undefined> => done(undefined);

/** The model has no revisions. */
export const readLastKeyRevision = (): Promise<bigint> => done(0n);

export async function readWalOrEmpty(path: string): Promise<object> {
  await pause("reads a log");
  const folder = folderAt(path);
  if (folder?.wal === undefined) {
    throw new Error(`there is no log in ${path}`);
  }
  const { read } = acting().machine;
  for (const write of writesOf(folder.wal)) {
    read.add(write);
  }
  const {
    term,
    index,
    commit = 0,
    id,
    removed = false,
    ...rest
  } = holdingOf(folder.wal, 0, folder.damage);
  return {
    ...rest,
    term: BigInt(term),
    index: BigInt(index),
    commit: BigInt(commit),
    memberId: id,
    removed,
  };
}

/** etcdutl restores a fetched file into a data directory. A test restore is discarded at once. */
export function restoreSnapshot(restoration: {
  readonly file: string;
  readonly dataDirectory: string;
  readonly member: string;
  readonly initialCluster: string;
  readonly token: string;
}): Promise<void> {
  const { file, dataDirectory, member, initialCluster, token } = restoration;
  if (dataDirectory !== paths.restoring) {
    return done(undefined);
  }
  const { world, machine } = acting();
  const writes = world.contents.get(machine.files.get(file) ?? "")?.writes ?? new Set();
  const settings = { token, initial: peersIn(initialCluster), generation: generation() };
  const wal = bootstrapLog(world, member, settings, writes);
  volume().restoring = { wal };
  return done(undefined);
}

/** The generation for which something is done. */
function generation(): number {
  const { record } = getDecision().facts;
  return record.kind === "present" ? record.record.generation : 0;
}

export const stageSource = (): Promise<void> => done(undefined);
export const stageRestoredData = stageSource;
export const removeStagedSource = stageSource;
export const removeUnclaimedSource = stageSource;
export const takeStagedSource = (): Promise<boolean> => done(false);
export const takeRestoredData = takeStagedSource;
