/** Finds etcd's database in what an operator has named: a snapshot, a member's database, or a folder or an archive with one. Names do not count. */

import { createHash } from "node:crypto";
import { createReadStream, mkdtempSync } from "node:fs";
import { open, opendir, stat } from "node:fs/promises";
import { join, relative, resolve } from "node:path";
import { execa } from "execa";
import { named } from "../../../components/contract/movedData.ts";
import { UsageError } from "../terminal/errors.ts";
import { listed } from "./words.ts";

/** A database on this machine. */
export interface DatabaseFile {
  readonly path: string;
  readonly sha256: string;
  /** Whether it ends in the hash that `etcdctl snapshot save` appends, which has been checked. */
  readonly hasHash: boolean;
}

/** Bytes at an offset, in hexadecimal. */
type Signature = readonly [offset: number, bytes: string];

const bbolt: Signature = [16, "edda0ced"];

/** Formats that hold one file, by the program that unpacks each. */
const compressors: Readonly<Record<string, Signature>> = {
  gzip: [0, "1f8b"],
  zstd: [0, "28b52ffd"],
  xz: [0, "fd377a585a00"],
  bzip2: [0, "425a68"],
};

/** Formats that hold many, with their programs' arguments for unpacking into the current folder. */
const archivers: Readonly<Record<string, readonly [Signature, ...string[]]>> = {
  tar: [[257, "7573746172"], "-xf"],
  unzip: [[0, "504b0304"], "-qq", "-o", "-P", ""],
};

/** What is mistaken for a snapshot. */
const others: readonly (readonly [Signature, string])[] = [
  [[0, "53514c69746520"], "is an SQLite database, as k3s keeps without etcd"],
  [[0, "7b"], "is JSON"],
  [[8, "0804"], "is a part of etcd's write-ahead log"],
];

const expected =
  "expected a file of `etcdctl snapshot save`, a member's member/snap/db, or a folder or an archive with one";

/** Length of a snapshot's hash. A database is a multiple of 512 bytes, by which etcd too tells the two apart. */
const hashBytes = 32;

/** More files than a data directory has, and more layers than a `.tar.gz`. */
const most = { files: 2000, layers: 3 };

async function headOf(path: string): Promise<(signature: Signature) => boolean> {
  const file = await open(path);
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(512), 0, 512, 0);
    const head = buffer.subarray(0, bytesRead);
    return ([offset, bytes]) => head.toString("hex", offset, offset + bytes.length / 2) === bytes;
  } finally {
    await file.close();
  }
}

/**
 * Finds the database, and checks its hash. Changes nothing outside of `scratch`.
 *
 * @param scratch a folder for what is unpacked
 */
export async function findDatabase(typed: string, scratch: string): Promise<DatabaseFile> {
  let path = resolve(typed);
  const found = await stat(path).catch(() => undefined);
  if (found === undefined)
    throw new UsageError(`${typed}: no such file; ${expected}, or https://HOST:2379`);
  if (found.isDirectory()) return checked(typed, await databaseIn(typed, path));
  if (!found.isFile())
    throw new UsageError(`${typed} is a pipe or a device, and is read twice: save it to a file`);
  for (let layer = 0; layer < most.layers; layer += 1) {
    const has = await headOf(path);
    if (has(bbolt)) return checked(typed, path);
    const folder = mkdtempSync(join(scratch, "unpacked-"));
    const [archiver, [, ...words] = []] =
      Object.entries(archivers).find(([, [each]]) => has(each)) ?? [];
    if (archiver !== undefined) {
      await unpack(typed, archiver, [...words, path], { cwd: folder });
      return checked(typed, await databaseIn(typed, folder));
    }
    const [compressor] = Object.entries(compressors).find(([, each]) => has(each)) ?? [];
    if (compressor === undefined) {
      const [, what = "is not a database of etcd"] = others.find(([each]) => has(each)) ?? [];
      throw new Error(`${typed} ${(await stat(path)).size === 0 ? "is empty" : what}: ${expected}`);
    }
    const file = join(folder, "file");
    await unpack(typed, compressor, ["-dc"], { stdin: { file: path }, stdout: { file } });
    path = file;
  }
  throw new Error(`${typed} is compressed over and over: unpack it yourself`);
}

async function unpack(
  typed: string,
  program: string,
  words: readonly string[],
  place: { cwd: string } | { stdin: { file: string }; stdout: { file: string } },
): Promise<void> {
  const ran = await execa(program, words, { reject: false, buffer: { stdout: false }, ...place });
  if (ran.code === "ENOENT") {
    throw new Error(
      `${typed} is unpacked by ${program}, which is not on PATH: install it, or unpack the file yourself`,
    );
  }
  if (ran.failed) {
    const reason = ran.stderr.trim().split("\n")[0] || (ran.code ?? `${program} failed`);
    throw new Error(
      `${typed} cannot be unpacked (${reason}): use another copy, or unpack it yourself`,
    );
  }
}

async function databaseIn(typed: string, folder: string): Promise<string> {
  const databases: string[] = [];
  let count = 0;
  for await (const entry of await opendir(folder, { recursive: true })) {
    if ((count += 1) > most.files)
      throw new Error(`${typed} has more than ${most.files} files: name the database itself`);
    const path = join(entry.parentPath, entry.name);
    if (entry.isFile() && (await headOf(path))(bbolt)) databases.push(path);
  }
  const [only, ...more] = databases.sort();
  if (only === undefined) throw new Error(`${typed} holds no database of etcd: ${expected}`);
  if (more.length === 0) return only;
  const names = named(databases.map((path) => relative(folder, path)));
  throw new Error(`${typed} holds ${listed(names, "database")}: name one of them`);
}

async function checked(typed: string, path: string): Promise<DatabaseFile> {
  const { size, mtimeMs } = await stat(path);
  const hasHash = size % 512 === hashBytes;
  if (!hasHash && size % 512 !== 0) {
    throw new Error(
      `${typed} is cut off: its ${size} bytes end in the middle of a page. Copy or save it again`,
    );
  }
  const length = hasHash ? size - hashBytes : size;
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
