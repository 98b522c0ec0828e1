/**
 * Finds etcd's database in a snapshot, a data directory or an archive. Formats are detected by
 * content, not by file name.
 */

import { createHash } from "node:crypto";
import { createReadStream, mkdtempSync } from "node:fs";
import { open, opendir, stat } from "node:fs/promises";
import { dirname, join, relative, resolve } from "node:path";
import { execa } from "execa";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { sampleNames } from "../../../components/contract/api/migrationData.ts";
import { UsageError } from "../terminal/errors.ts";
import { formatByteSize } from "../terminal/table.ts";
import { formatCountWithExamples } from "./format.ts";

export interface SnapshotFileInfo {
  readonly path: string;
  readonly sha256: string;
  /**
   * Whether the file ends in the hash that `etcdctl snapshot save` appends; if so, it was checked.
   */
  readonly hasHash: boolean;
}

/** A file format's magic bytes, in hexadecimal, and their offset. */
type MagicBytes = readonly [offset: number, bytes: string];

/** Magic bytes of a bbolt database, and of each archive format with the program that unpacks it. */
const fileFormatSignatures: readonly (readonly [MagicBytes, string])[] = [
  [[16, "edda0ced"], "bbolt"],
  [[0, "1f8b"], "gzip"],
  [[0, "28b52ffd"], "zstd"],
  // pzstd starts its output with this skippable frame.
  [[0, "502a4d18"], "zstd"],
  [[0, "fd377a585a00"], "xz"],
  [[0, "425a68"], "bzip2"],
  [[257, "7573746172"], "tar"],
  [[0, "504b0304"], "unzip"],
];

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

/** Magic bytes of files that users mistake for a snapshot, each with the explanation to print. */
const nonSnapshotSignatures: readonly (readonly [MagicBytes, string])[] = [
  [[0, "53514c69746520"], "is an SQLite database, as k3s keeps without etcd"],
  [[0, "7b"], "is JSON"],
  [[8, "0804"], "is a part of etcd's write-ahead log"],
];

const expectedFileHint =
  "expected a file of `etcdctl snapshot save`, a member's member/snap/db, or a folder or an archive with one";

/** Length of a snapshot's SHA-256 trailer. etcd too detects it by the file's size modulo 512. */
const snapshotHashBytes = 32;

/**
 * Limits for unpacking: above a data directory's files, `.gz` in `.tar.gz`, 4 times the top quota.
 */
const unpackLimits = { files: 2000, layers: 4, bytes: 32 * 2 ** 30 };

/** How much of a file is read to detect its format; covers every signature. */
const fileHeaderBytes = 512;

async function createSignatureMatcher(path: string): Promise<(signature: MagicBytes) => boolean> {
  const file = await open(path);
  try {
    const { buffer, bytesRead } = await file.read(
      Buffer.alloc(fileHeaderBytes),
      0,
      fileHeaderBytes,
      0,
    );
    const head = buffer.subarray(0, bytesRead);
    return ([offset, hex]) => head.toString("hex", offset, offset + hex.length / 2) === hex;
  } finally {
    await file.close();
  }
}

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
  let path = resolve(typed);
  const found = await stat(path).catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw new UsageError(`${typed} cannot be read: ${errorMessage(error)}`, { cause: error });
  });
  if (found === undefined)
    throw new UsageError(`${typed}: no such file; ${expectedFileHint}, or https://HOST:2379`);
  if (found.isDirectory()) path = await findDatabaseInFolder(typed, path);
  else if (!found.isFile())
    throw new UsageError(`${typed} is a pipe or a device, and is read twice: save it to a file`);
  for (let layer = 0; layer < unpackLimits.layers; layer += 1) {
    const format = await detectFileFormat(path);
    if (format === undefined) throw await explainWrongFile(typed, path);
    if (format === "bbolt") return verifyDatabaseFile(typed, path);
    const cwd = mkdtempSync(join(scratch, "unpacked-"));
    const [options, file] = [unpackFlagsByProgram[format], join(cwd, "file")];
    const run = async (words: string) => {
      const script = `ulimit -c 0; ulimit -f ${limitBytes / 512}; exec ${format} ${words}`;
      return execa("sh", ["-c", script, "sh", path], { cwd, reject: false });
    };
    if (options === undefined) {
      await run(`-dc <"$1" | head -c ${fileHeaderBytes} >file`);
      const isWrong =
        (await stat(file)).size === fileHeaderBytes && !(await detectFileFormat(file));
      if (isWrong) throw await explainWrongFile(typed, file);
    }
    const ran = await run(options === undefined ? '-dc <"$1" >file' : `${options} "$1"`);
    if (ran.exitCode === 127) {
      throw new Error(
        `${typed} is unpacked by ${format}, which is not on PATH: install it, or unpack the file yourself`,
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
        `${typed} cannot be unpacked (${reason}): use another copy, or unpack it yourself`,
      );
    }
    path = options === undefined ? file : await findDatabaseInFolder(typed, cwd, { warning: said });
  }
  throw new Error(`${typed} is compressed over and over: unpack it yourself`);
}

async function detectFileFormat(path: string): Promise<string | undefined> {
  const has = await createSignatureMatcher(path);
  return fileFormatSignatures.find(([signature]) => has(signature))?.[1];
}

async function explainWrongFile(typed: string, path: string): Promise<Error> {
  const has = await createSignatureMatcher(path);
  const [, what = "is not a database of etcd"] =
    nonSnapshotSignatures.find(([each]) => has(each)) ?? [];
  return new Error(
    `${typed} ${(await stat(path)).size === 0 ? "is empty" : what}: ${expectedFileHint}`,
  );
}

/**
 * Beside its `db`, a member may keep databases that a leader has sent, or that a defragmentation
 * has left behind.
 */
function dropLeftoverDatabases(paths: readonly string[]): string[] {
  const folders = new Set(paths.filter((path) => path.endsWith("/snap/db")).map(dirname));
  return paths.filter((path) => path.endsWith("/snap/db") || !folders.has(dirname(path)));
}

/**
 * Returns the folder's only database or, if it has none, its only archive.
 *
 * @param unpacked is given for an unpacked archive, with what its program has said
 */
async function findDatabaseInFolder(
  typed: string,
  folder: string,
  unpacked?: { readonly warning: string },
): Promise<string> {
  const found = { database: [] as string[], archive: [] as string[] };
  let count = 0;
  for await (const entry of await opendir(folder, { recursive: true })) {
    if ((count += 1) > unpackLimits.files)
      throw new Error(
        `${typed} has more than ${unpackLimits.files} files: name the database itself`,
      );
    const path = join(entry.parentPath, entry.name);
    const format = entry.isFile() ? await detectFileFormat(path) : undefined;
    if (format !== undefined) found[format === "bbolt" ? "database" : "archive"].push(path);
  }
  const kind = found.database.length > 0 ? "database" : "archive";
  const candidates = dropLeftoverDatabases(found[kind]).sort();
  const [only, ...more] = candidates;
  if (only === undefined) {
    const warning = unpacked?.warning ? ` (${unpacked.warning})` : "";
    throw new Error(`${typed} holds no database of etcd${warning}: ${expectedFileHint}`);
  }
  if (more.length === 0) return only;
  const names = sampleNames(candidates.map((path) => relative(folder, path)));
  const remedy = `${unpacked === undefined ? "" : "unpack it, and "}name one of them`;
  throw new Error(`${typed} holds ${formatCountWithExamples(names, kind)}: ${remedy}`);
}

async function verifyDatabaseFile(typed: string, path: string): Promise<SnapshotFileInfo> {
  const { size, mtimeMs } = await stat(path);
  const hasHash = size % 512 === snapshotHashBytes;
  if (!hasHash && size % 512 !== 0) {
    throw new Error(
      `${typed} is cut off: its ${size} bytes end in the middle of a page. Copy or save it again`,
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
    throw new Error(`${typed} is being written to: stop its etcd, or name that etcd's endpoints`);
  }
  if (hasHash && !tail.equals(content)) {
    throw new Error(`${typed} is damaged: it does not match the hash at its end. Use another copy`);
  }
  return { path, sha256: hash.update(tail).digest("hex"), hasHash };
}
