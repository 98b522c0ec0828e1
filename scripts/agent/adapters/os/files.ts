/** Reads and writes small files, durably. */

import { createHash, randomBytes, type Hash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, open, readdir, readFile, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

/** Content of a file, or undefined when there is none. */
export async function readFileIfExists(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, "utf8");
  } catch (error) {
    if (isErrno(error, "ENOENT") || isErrno(error, "ENOTDIR")) {
      return undefined;
    }
    throw error;
  }
}

/** A file's size in bytes, for a time limit; 0 when it cannot be read. */
export async function readFileSize(path: string): Promise<number> {
  return (await stat(path).catch(() => undefined))?.size ?? 0;
}

/**
 * Writes a file so that a power failure leaves either the old or the new content: a new file is
 * synced and renamed over the old one, and the folder is synced. Returns whether the content has
 * changed.
 */
export async function writeFileDurably(
  path: string,
  content: string,
  { mode = 0o600 }: { readonly mode?: number } = {},
): Promise<boolean> {
  if ((await readFileIfExists(path)) === content) {
    return false;
  }
  const folder = dirname(path);
  await mkdir(folder, { recursive: true });
  await removeLeftoverFiles(path);
  // Each writer has its own file, or one would rename what another has only begun to write.
  const tempPath = `${path}.${process.pid}-${randomBytes(4).toString("hex")}.new`;
  try {
    await writeNewFile(tempPath, content, { mode });
    await rename(tempPath, path);
  } catch (error) {
    await rm(tempPath, { force: true }).catch(() => undefined);
    throw error;
  }
  await syncFolder(folder);
  return true;
}

/** Removes a file's temporary copies whose writers have died. */
async function removeLeftoverFiles(path: string): Promise<void> {
  for (const name of await readdir(dirname(path))) {
    const [, target, pid = ""] = /^(.+)\.(\d+)-[0-9a-f]{8}\.new$/.exec(name) ?? [];
    if (target === basename(path) && !existsSync(`/proc/${pid}`)) {
      await rm(join(dirname(path), name), { force: true });
    }
  }
}

/**
 * Writes and syncs a file that must not exist yet. Its owner is this process's user unless another
 * one is given.
 */
export async function writeNewFile(
  path: string,
  content: string | Buffer,
  options: { readonly mode: number; readonly owner?: { uid: number; gid: number } },
): Promise<void> {
  const file = await open(path, "wx", options.mode);
  try {
    if (options.owner !== undefined) {
      await file.chown(options.owner.uid, options.owner.gid);
    }
    // Set the mode explicitly, because the umask applies to open().
    await file.chmod(options.mode);
    await file.writeFile(content);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** SHA-256 of a file of any size, as the disk has it now; throws when it cannot be read. */
export async function hashFile(file: string): Promise<string> {
  return (await startFileHash(file)).digest("hex");
}

/** Feeds a file, or its first bytes, into a SHA-256. */
export async function startFileHash(file: string, bytes = Infinity): Promise<Hash> {
  const hash = createHash("sha256");
  await readSequentially(file, (chunk) => hash.update(chunk), bytes);
  return hash;
}

/**
 * Reads a file, or its first bytes. It reuses one buffer, because a stream's new buffers cost the
 * agent's small heap more in garbage collection than hashing them takes.
 */
export async function readSequentially(
  file: string,
  onChunk?: (chunk: Buffer) => void,
  bytes = Infinity,
): Promise<void> {
  const buffer = Buffer.allocUnsafe(2 ** 20);
  const handle = await open(file);
  try {
    for (let left = bytes; left > 0;) {
      const { bytesRead } = await handle.read(buffer, 0, Math.min(left, buffer.length));
      if (bytesRead === 0) break;
      onChunk?.(buffer.subarray(0, bytesRead));
      left -= bytesRead;
    }
  } finally {
    await handle.close();
  }
}

/** Makes a rename or a removal in a folder durable. */
export async function syncFolder(folder: string): Promise<void> {
  await syncPath(folder);
}

/** Makes a folder and everything in it durable. */
export async function syncTree(folder: string): Promise<void> {
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) await syncTree(join(folder, entry.name));
    if (entry.isFile()) await syncPath(join(folder, entry.name));
  }
  await syncPath(folder);
}

async function syncPath(path: string): Promise<void> {
  const handle = await open(path, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Whether an error is a system error with this code. */
export function isErrno(error: unknown, code: string): boolean {
  return typeof error === "object" && error !== null && "code" in error && error.code === code;
}

/** A text that changes whenever a file in the folder is written, replaced, added or removed. */
export async function describeFolderVersion(folder: string): Promise<string> {
  const names = (await readdir(folder)).sort();
  const files = await Promise.all(
    names.map(async (name) => {
      const { ino, size, mtimeMs } = await stat(join(folder, name));
      return [name, ino, size, mtimeMs].join(" ");
    }),
  );
  return files.join("\n");
}
