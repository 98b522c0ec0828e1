/** Tests the log's checksum. */

import { crc32c } from "../../../../../../scripts/agent/adapters/datadir/wal/crc32c.ts";

describe("CRC-32C", () => {
  // RFC 3720, B.4, and the check value of the algorithm's catalogues.
  it.each([
    ["32 zeros", Buffer.alloc(32), 0x8a9136aa],
    ["32 ones", Buffer.alloc(32, 0xff), 0x62a8ab43],
    ["counting up", Buffer.from(Array.from({ length: 32 }, (_, at) => at)), 0x46dd794e],
    ["nine digits", Buffer.from("123456789"), 0xe3069283],
    ["nothing", Buffer.alloc(0), 0],
  ])("of %s is the published one", (_, bytes, expected) => {
    expect(crc32c(0, bytes)).toBe(expected);
  });

  it("can be continued from any point", () => {
    const bytes = Buffer.from("a log that is read in pieces");
    for (let at = 0; at <= bytes.length; at += 1) {
      const first = crc32c(0, bytes.subarray(0, at));
      expect(crc32c(first, bytes.subarray(at))).toBe(crc32c(0, bytes));
    }
  });
});
