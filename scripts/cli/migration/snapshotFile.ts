/** Finds etcd's database in a snapshot, a data directory or an archive. It never picks among two. */

import { createHash } from "node:crypto";
import { createReadStream, mkdtempSync } from "node:fs";
import { opendir, realpath, rm, stat } from "node:fs/promises";
import { basename, dirname, join, relative, resolve, sep } from "node:path";
import { execa } from "execa";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { sampleNames } from "../../../components/contract/api/migrationData.ts";
import { UsageError } from "../terminal/errors.ts";
import { formatByteSize } from "../terminal/table.ts";
import {
  detectFileFormat,
  expectedFileHint,
  explainWrongFile,
  fileHeaderBytes,
  NoDatabaseError,
} from "./fileFormats.ts";
import { formatCountWithExamples } from "./format.ts";

interface FoundDatabase {
  readonly path: string;
  /** The path as it was typed, followed by the database's place in that folder or archive. */
  readonly name: string;
  /** The other files in that folder or archive, relative to it. */
  readonly leftFiles: readonly string[];
}

export interface SnapshotFileInfo extends FoundDatabase {
  readonly sha256: string;
  /**
   * Whether the file ends in the hash that `etcdctl snapshot save` appends; if so, it was checked.
   */
  readonly hasHash: boolean;
}

/** Where a search has got to. */
interface DatabaseSearch {
  /** The name of the file or folder, for messages. */
  readonly name: string;
  /** How many archives were unpacked to reach it. */
  readonly layer: number;
  /** Set only for the typed path: an archive's links are not its content, and links can loop. */
  readonly followsLinks?: boolean;
  readonly scratch: string;
  readonly limitBytes: number;
}

/** The options that make each program unpack an archive into the current folder. */
const unpackFlagsByProgram: Readonly<Record<string, string>> = {
  tar: "-xf",
  unzip: "-qq -o -P ''",
};

/**
 * The exit code with which a program only warns, as of an absolute name or of bytes after the end.
 * A wrong checksum has another code.
 */
const warningExitCodeByProgram: Readonly<Record<string, number>> = { unzip: 1, gzip: 2, xz: 2 };

/** Length of a snapshot's SHA-256 trailer. etcd too detects it by the file's size modulo 512. */
const snapshotHashBytes = 32;

/**
 * Limits for unpacking: above a data directory's files, `.gz` in `.tar.gz`, 4 times the top quota.
 */
const unpackLimits = { files: 2000, layers: 4, bytes: 32 * 2 ** 30 };

/**
 * Finds the database, and checks its hash. Changes nothing outside of `scratch`.
 *
 * @param scratch a folder for what is unpacked
 * @param limitBytes the largest file that is unpacked
 */
export async function findEtcdDatabase(
  typed: string,
  scratch: string,
  limitBytes = unpackLimits.bytes,
): Promise<SnapshotFileInfo> {
  const path = resolve(typed);
  const found = await stat(path).catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw new UsageError(`${typed} cannot be read: ${errorMessage(error)}`, { cause: error });
  });
  if (found === undefined)
    throw new UsageError(`${typed}: no such file; ${expectedFileHint}, or https://HOST:2379`);
  if (!found.isDirectory() && !found.isFile())
    throw new UsageError(`${typed} is a pipe or a device, and is read twice: save it to a file`);
  const search = { name: typed, layer: 0, followsLinks: true, scratch, limitBytes };
  return verifyDatabaseFile(await findDatabase(path, search));
}

/** Says which file of a folder or an archive is taken; undefined if that is the typed one. */
export function describeTakenFile(
  typed: string,
  { name, leftFiles }: FoundDatabase,
): string | undefined {
  if (leftFiles.length === 0) return name === typed ? undefined : `taking ${name}`;
  return `taking ${name}, and leaving ${formatCountWithExamples(sampleNames(leftFiles), "other file")}`;
}

async function findDatabase(path: string, search: DatabaseSearch): Promise<FoundDatabase> {
  const find = (await stat(path)).isDirectory() ? findDatabaseInFolder : findDatabaseInFile;
  return find(path, search);
}

async function findDatabaseInFile(path: string, search: DatabaseSearch): Promise<FoundDatabase> {
  const { name, layer, scratch } = search;
  const format = await detectFileFormat(path);
  if (format === undefined || format === "opaque") throw await explainWrongFile(name, path);
  if (format === "bbolt") return { path, name, leftFiles: [] };
  if (layer === unpackLimits.layers)
    throw new Error(`${name} is compressed over and over: unpack it yourself`);
  const cwd = mkdtempSync(join(scratch, "unpacked-"));
  try {
    const warning = await unpackFile({ path, format, cwd }, search);
    const inner = { ...search, layer: layer + 1, followsLinks: false };
    return await (format in unpackFlagsByProgram
      ? findDatabaseInFolder(cwd, inner, warning)
      : findDatabaseInFile(join(cwd, "file"), inner));
  } catch (error) {
    // The next archive needs the space. A read-only folder from a tar may resist.
    await rm(cwd, { recursive: true }).catch(() => undefined);
    throw error;
  }
}

/** Unpacks an archive into `cwd`, or a compressed file to `file` there. Returns any warning. */
async function unpackFile(
  { path, format, cwd }: Readonly<Record<"path" | "format" | "cwd", string>>,
  { name, limitBytes }: DatabaseSearch,
): Promise<string> {
  const [options, file] = [unpackFlagsByProgram[format], join(cwd, "file")];
  const run = async (words: string) => {
    const script = `ulimit -c 0; ulimit -f ${limitBytes / 512}; exec ${format} ${words}`;
    return execa("sh", ["-c", script, "sh", path], { cwd, reject: false });
  };
  if (options === undefined) {
    await run(`-dc <"$1" | head -c ${fileHeaderBytes} >file`);
    const isWrong = (await stat(file)).size === fileHeaderBytes && !(await detectFileFormat(file));
    if (isWrong) throw await explainWrongFile(name, file);
  }
  // unzip skips an encrypted file, and may only warn. Its listing gives one a capital B or T.
  if (format === "unzip" && /^\S+ +[\d.]+ \S+ +\d+ [BT]/m.test((await run('-Z "$1"')).stdout))
    throw new Error(`${name} has encrypted files: unpack it first`);
  const ran = await run(options === undefined ? '-dc <"$1" >file' : `${options} "$1"`);
  if (ran.exitCode === 127) {
    throw new Error(
      `${name} is unpacked by ${format}, which is not on PATH: install it, or unpack the file yourself`,
    );
  }
  const said = ran.stderr.trim().split("\n").slice(0, 3).join("; ");
  const warningExitCode = warningExitCodeByProgram[format] ?? 0;
  if (ran.failed && ran.exitCode !== warningExitCode) {
    const reason =
      ran.signal === "SIGXFSZ"
        ? `it has a file of more than ${formatByteSize(limitBytes)}`
        : said || `${format} failed`;
    throw new Error(
      `${name} cannot be unpacked (${reason}): use another copy, or unpack it yourself`,
    );
  }
  return said;
}

/**
 * Beside its `db`, a member may keep databases that a leader has sent, or that a defragmentation
 * has left behind.
 */
function isLeftoverDatabase(path: string, all: readonly string[]): boolean {
  const own = join(dirname(path), "db");
  const hasEtcdName = /^([0-9a-f]{16}\.snap\.db|db\.tmp[.\d]*|tmp\d+)$/.test(basename(path));
  return hasEtcdName && own.endsWith("/snap/db") && all.includes(own);
}

/** False for a broken link, and for one to a file that is listed anyway, as `latest` may be. */
async function isLinkOutOfFolder(folder: string, link: string): Promise<boolean> {
  const target = await realpath(link).catch(() => undefined);
  return target !== undefined && !`${target}${sep}`.startsWith(`${await realpath(folder)}${sep}`);
}

/** Lists a folder's files at any depth, and those that may be or hold a database, plain ones first. */
async function listFolderFiles(
  folder: string,
  { name, followsLinks }: DatabaseSearch,
): Promise<Record<"all" | "candidates", string[]>> {
  const found = { all: [] as string[], plain: [] as string[], packed: [] as string[] };
  let count = 0;
  for await (const entry of await opendir(folder, { recursive: true })) {
    if ((count += 1) > unpackLimits.files)
      throw new Error(
        `${name} has more than ${unpackLimits.files} files: name the database itself`,
      );
    const path = join(entry.parentPath, entry.name);
    if (!entry.isDirectory()) found.all.push(path);
    const isFollowed = followsLinks === true && entry.isSymbolicLink();
    const target =
      isFollowed && (await isLinkOutOfFolder(folder, path)) ? await stat(path) : undefined;
    if (target?.isDirectory() === true) found.packed.push(path);
    const format = (target ?? entry).isFile() ? await detectFileFormat(path) : undefined;
    if (format !== undefined) found[format === "bbolt" ? "plain" : "packed"].push(path);
  }
  const candidates = [...found.plain.sort(), ...found.packed.sort()];
  return {
    all: found.all,
    candidates: candidates.filter((path) => !isLeftoverDatabase(path, found.plain)),
  };
}

/**
 * Returns the folder's only database. A file that cannot be opened counts as one, because it may be
 * the newest snapshot.
 *
 * @param warning what the program has said that unpacked the folder
 */
async function findDatabaseInFolder(
  folder: string,
  search: DatabaseSearch,
  warning = "",
): Promise<FoundDatabase> {
  const { name, layer } = search;
  const { all, candidates } = await listFolderFiles(folder, search);
  const possible = new Set(candidates);
  let first: { path: string; result: PromiseSettledResult<FoundDatabase> } | undefined;
  for (const path of candidates) {
    const inner = { ...search, name: join(name, relative(folder, path)), followsLinks: false };
    const [result] = await Promise.allSettled([findDatabase(path, inner)]);
    if (result.status === "rejected" && result.reason instanceof NoDatabaseError) {
      possible.delete(path);
    } else if (first === undefined) {
      first = { path, result };
    } else {
      // The remaining archives are not unpacked, which could take minutes and change nothing.
      const names = sampleNames([...possible].map((each) => relative(folder, each)).sort());
      const remedy = `${layer === 0 ? "" : "unpack it, and "}name one of them`;
      throw new Error(
        `${name} holds ${formatCountWithExamples(names, "possible snapshot")}: ${remedy}`,
      );
    }
  }
  if (first === undefined) {
    const said = warning === "" ? "" : ` (${warning})`;
    throw new NoDatabaseError(`${name} holds no database of etcd${said}: ${expectedFileHint}`);
  }
  const { path, result } = first;
  if (result.status === "rejected") throw result.reason;
  const left = [
    ...all.filter((each) => each !== path),
    ...result.value.leftFiles.map((each) => join(path, each)),
  ];
  return { ...result.value, leftFiles: left.map((each) => relative(folder, each)).sort() };
}

async function verifyDatabaseFile(found: FoundDatabase): Promise<SnapshotFileInfo> {
  const { path, name } = found;
  const { size, mtimeMs } = await stat(path);
  const hasHash = size % 512 === snapshotHashBytes;
  if (!hasHash && size % 512 !== 0) {
    throw new Error(
      `${name} is cut off: its ${size} bytes end in the middle of a page. Copy or save it again`,
    );
  }
  const length = hasHash ? size - snapshotHashBytes : size;
  const hash = createHash("sha256");
  for await (const chunk of createReadStream(path, { end: length - 1 }))
    hash.update(chunk as Buffer);
  const content = hash.copy().digest();
  const tail = Buffer.concat(
    (await createReadStream(path, { start: length }).toArray()) as Buffer[],
  );
  if ((await stat(path)).mtimeMs !== mtimeMs) {
    throw new Error(`${name} is being written to: stop its etcd, or name that etcd's endpoints`);
  }
  if (hasHash && !tail.equals(content)) {
    throw new Error(`${name} is damaged: it does not match the hash at its end. Use another copy`);
  }
  return { ...found, sha256: hash.update(tail).digest("hex"), hasHash };
}
