/** Builds reproducible archives. */

import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";

import { repositoryRoot } from "./bundle.mjs";
import { assertMatchesLockfile } from "./lockfile.mjs";

const fixedAttributes = { mode: 0o644, uid: 0, gid: 0, mtime: new Date(0) };

/**
 * Builds a tar.gz whose bytes depend only on its files' names and contents. A changed hash makes
 * every member converge, so a rebuild must not change it.
 * @param {Record<string, Uint8Array | string>} files content by name
 * @returns {Promise<Buffer>}
 */
export async function buildReproducibleTarGz(files) {
  // Imported only after the check, which says what to do if the package is missing.
  assertMatchesLockfile(repositoryRoot, ["node_modules/tar-stream"]);
  const { pack } = await import("tar-stream");
  const tar = pack();
  for (const name of Object.keys(files).sort())
    tar.entry({ name, ...fixedAttributes }, Buffer.from(files[name]));
  tar.finalize();
  const archive = gzipSync(await buffer(tar), { level: 9 });
  // Byte 9 of the gzip header names the operating system; 3 (Unix) keeps it the same on every host.
  archive[9] = 3;
  return archive;
}
