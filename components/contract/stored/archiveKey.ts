/** Reads the keys of the log archive, which `scripts/agent/cluster/archiveKey.ts` describes. */

import { memberNamePattern } from "../names/memberName.ts";

/** An object is closed once it reaches this size. */
export const targetChunkBytes = 4 * 2 ** 20;

/** What a key says about its object. */
export interface ArchiveKeyFields {
  /** The leader that uploaded the object. */
  readonly member: string;
  /** The data's generation, and the object's last entry. All its entries are of this term. */
  readonly rank: { readonly generation: number; readonly term: number; readonly index: number };
  /** Index of the first entry. */
  readonly first: number;
  /** When all its entries were known to be committed: ms since 1970, by the leader's clock. */
  readonly committedAt: number;
  /** SHA-256 of the whole object. */
  readonly sha256: string;
  /** Whether the object is under `recent/`, where objects expire by age. */
  readonly isRecent?: boolean;
}

const archiveKeyPattern = new RegExp(
  String.raw`^journal/(${memberNamePattern})/(recent/)?g(\d{6})-t(\d{10})-i(\d{16})-n(\d{8})-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)(\d{3})Z-([0-9a-f]{64})\.log$`,
);

/** Returns undefined unless the key has the form of a log object's. The values are not checked. */
export function splitArchiveKey(key: string): ArchiveKeyFields | undefined {
  const found = archiveKeyPattern.exec(key);
  if (found === null) {
    return undefined;
  }
  const [, member = "", recent, generation, term, index, count] = found;
  const [year, month, day, hour, minute, second, fraction] = found.slice(7, 14);
  return {
    member,
    rank: { generation: Number(generation), term: Number(term), index: Number(index) },
    first: Number(index) - Number(count) + 1,
    committedAt: Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}.${fraction}Z`),
    sha256: found[14] ?? "",
    ...(recent === undefined ? {} : { isRecent: true }),
  };
}
