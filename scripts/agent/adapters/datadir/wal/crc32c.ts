/** CRC-32C (Castagnoli), because Node's zlib has only the other polynomial. Eight bytes at a time: a log is read while etcd waits to start. */

const tables = new Int32Array(8 * 256);
for (let byte = 0; byte < 256; byte += 1) {
  let value = byte;
  for (let bit = 0; bit < 8; bit += 1) {
    value = value & 1 ? (value >>> 1) ^ 0x82f63b78 : value >>> 1;
  }
  tables[byte] = value;
}
// The effect of a byte that is followed by one to seven others.
for (let place = 256; place < tables.length; place += 1) {
  const before = entry(place - 256);
  tables[place] = (before >>> 8) ^ entry(before & 0xff);
}

function entry(place: number): number {
  return tables[place] ?? 0;
}

/** Continues from the checksum of what came before, over all bytes or a range of them. */
export function crc32c(before: number, bytes: Buffer, from = 0, to = bytes.length): number {
  let crc = ~before;
  // As integers: V8 may have the bounds as doubles, and would count in those.
  let at = from | 0;
  for (const last = (to | 0) - 8; at <= last; at += 8) {
    crc =
      entry(1792 + ((crc & 0xff) ^ (bytes[at] ?? 0))) ^
      entry(1536 + (((crc >>> 8) & 0xff) ^ (bytes[at + 1] ?? 0))) ^
      entry(1280 + (((crc >>> 16) & 0xff) ^ (bytes[at + 2] ?? 0))) ^
      entry(1024 + ((crc >>> 24) ^ (bytes[at + 3] ?? 0))) ^
      entry(768 + (bytes[at + 4] ?? 0)) ^
      entry(512 + (bytes[at + 5] ?? 0)) ^
      entry(256 + (bytes[at + 6] ?? 0)) ^
      entry(bytes[at + 7] ?? 0);
  }
  for (; at < to; at += 1) {
    crc = (crc >>> 8) ^ entry((crc ^ (bytes[at] ?? 0)) & 0xff);
  }
  return ~crc >>> 0;
}
