/** Tests the space that a defragmentation leaves for a running backup or drill. */

import { readdir } from "node:fs/promises";
import { requireSpaceToDefragment } from "../../../../scripts/agent/upkeep/freeSpace.ts";

jest.mock("node:fs/promises", () => ({
  readdir: jest.fn(),
  statfs: () => Promise.resolve({ bavail: 1000, bsize: 2 ** 20 }),
}));

test.each([
  [[], 936],
  [["drills.json", "unproven.json"], 936],
  [["backup"], 488],
  [["drill", "unproven.json"], 488],
])("with %j in the upkeep folder, %i of 1000 MiB are spare", async (names, spareMiB) => {
  jest.mocked(readdir).mockResolvedValue(names as never);
  const requireSpace = (bytes: number) =>
    requireSpaceToDefragment({ member: "m1" } as never, "m1", bytes);
  await expect(requireSpace(spareMiB * 2 ** 20)).resolves.toBeUndefined();
  await expect(requireSpace(spareMiB * 2 ** 20 + 1)).rejects.toThrow("to spare");
});
