/** Builds reproducible archives. */

import { gzipSync } from "node:zlib";

const tarBlockBytes = 512;

/** Builds a file's tar header (ustar, POSIX.1-1988), with a fixed mode, owner and time. */
function buildTarHeader(name, size) {
  if (Buffer.byteLength(name) > 100) throw new Error(`${name}: too long a name for this archive`);
  const bytes = Buffer.alloc(tarBlockBytes);
  const octal = (value, offset, length) => {
    bytes.write(value.toString(8).padStart(length - 1, "0"), offset, "ascii");
  };
  bytes.write(name, 0);
  octal(0o644, 100, 8);
  octal(0, 108, 8); // owner: root
  octal(0, 116, 8);
  octal(size, 124, 12);
  octal(0, 136, 12); // modified: 1970
  bytes.write("0", 156, "ascii"); // a regular file
  bytes.write("ustar\u000000", 257, "ascii");
  // tar computes the checksum with the checksum field itself filled with spaces.
  bytes.fill(" ", 148, 156);
  const sum = bytes.reduce((total, byte) => total + byte, 0);
  bytes.write(`${sum.toString(8).padStart(6, "0")}\0 `, 148, "ascii");
  return bytes;
}

/**
 * Builds a tar.gz whose bytes depend only on its files' names and contents. A changed hash makes
 * every member converge, so a rebuild must not change it.
 * @param {Record<string, Uint8Array | string>} files content by name
 * @returns {Buffer}
 */
export function buildReproducibleTarGz(files) {
  const blocks = Object.entries(files)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([name, content]) => {
      const bytes = Buffer.from(content);
      const padding = Buffer.alloc(
        (tarBlockBytes - (bytes.length % tarBlockBytes)) % tarBlockBytes,
      );
      return [buildTarHeader(name, bytes.length), bytes, padding];
    });
  const archive = gzipSync(Buffer.concat([...blocks, Buffer.alloc(2 * tarBlockBytes)]), {
    level: 9,
  });
  // Byte 9 of the gzip header names the operating system; 3 (Unix) keeps it the same on every host.
  archive[9] = 3;
  return archive;
}
