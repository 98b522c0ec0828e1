/** Detects a file's format by its content, not by its name. */

import { open, stat } from "node:fs/promises";

/** A file format's offset and magic bytes, in hexadecimal; these may be a regular expression. */
type MagicBytes = readonly [offset: number, bytes: string];

const encodeHex = (text: string): string => Buffer.from(text).toString("hex");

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

/** Magic bytes of files that may hide a snapshot, each with the explanation to print. */
const opaqueFileSignatures: readonly (readonly [MagicBytes, string])[] = [
  [[0, encodeHex("Salted__")], "is encrypted with openssl: decrypt it first"],
  // `Salted__` in base64.
  [[0, encodeHex("U2FsdGVkX1")], "is encrypted with openssl: decrypt it first"],
  [[0, encodeHex("age-encryption.org/")], "is encrypted with age: decrypt it first"],
  [[0, encodeHex("-----BEGIN AGE ENCRYPTED")], "is encrypted with age: decrypt it first"],
  [[0, encodeHex("-----BEGIN PGP MESSAGE")], "is encrypted with gpg: decrypt it first"],
  // The tag, length and version of OpenPGP's first packet, for a passphrase and for a public key.
  [[0, "(8c|c3)..0[456]"], "is encrypted with gpg: decrypt it first"],
  [[0, "(84..|85....|c1..|c1....)0[36]"], "is encrypted with gpg: decrypt it first"],
  [[0, "04224d18"], "is packed with lz4: unpack it first"],
  [[0, "5d0000"], "is packed with lzma: unpack it first"],
  [[0, "377abcaf271c"], "is packed with 7-Zip: unpack it first"],
  [[0, "526172211a07"], "is packed with rar: unpack it first"],
];

/** Magic bytes of files that users mistake for a snapshot, each with the explanation to print. */
const nonSnapshotSignatures: readonly (readonly [MagicBytes, string])[] = [
  [[0, "53514c69746520"], "is an SQLite database, as k3s keeps without etcd"],
  [[0, "7b"], "is JSON"],
  [[8, "0804"], "is a part of etcd's write-ahead log"],
];

export const expectedFileHint =
  "expected a file of `etcdctl snapshot save`, a member's member/snap/db, or a folder or an archive with one";

/** How much of a file is read to detect its format; covers every signature. */
export const fileHeaderBytes = 512;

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
    return ([offset, hex]) => new RegExp(`^${hex}`).test(head.toString("hex", offset));
  } finally {
    await file.close();
  }
}

/** `bbolt`, the program that unpacks the file, `opaque` if it may hide a snapshot, or undefined. */
export async function detectFileFormat(path: string): Promise<string | undefined> {
  const has = await createSignatureMatcher(path);
  const format = fileFormatSignatures.find(([signature]) => has(signature))?.[1];
  return format ?? (opaqueFileSignatures.some(([each]) => has(each)) ? "opaque" : undefined);
}

/** A file or a folder certainly holds no database. After any other error it may hold one. */
export class NoDatabaseError extends Error {}

/** Explains a file that is neither a database, nor an archive that can be unpacked. */
export async function explainWrongFile(name: string, path: string): Promise<Error> {
  const has = await createSignatureMatcher(path);
  const opaque = opaqueFileSignatures.find(([each]) => has(each));
  if (opaque !== undefined) return new Error(`${name} ${opaque[1]}`);
  const [, what = "is not a database of etcd"] =
    nonSnapshotSignatures.find(([each]) => has(each)) ?? [];
  return new NoDatabaseError(
    `${name} ${(await stat(path)).size === 0 ? "is empty" : what}: ${expectedFileHint}`,
  );
}
