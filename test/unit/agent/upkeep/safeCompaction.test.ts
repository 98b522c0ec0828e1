/** Tests which revisions count as safe to compact, and when the leader adds one. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { BboltReader } from "../../../../scripts/agent/adapters/datadir/bbolt.ts";
import { writeBboltDatabase } from "../../../../scripts/agent/adapters/datadir/bboltWriter.ts";
import {
  encodeRevisionKey,
  inspectRevision,
} from "../../../../scripts/agent/adapters/datadir/revisions.ts";
import type { EtcdEndpoint } from "../../../../scripts/agent/adapters/etcd/client.ts";
import { paths } from "../../../../scripts/agent/adapters/os/paths.ts";
import type { MemberStatus } from "../../../../scripts/agent/cluster/memberList.ts";
import {
  findSafeRevision,
  PeriodicCompactionGuard,
} from "../../../../scripts/agent/upkeep/safeCompaction.ts";

jest.mock("../../../../scripts/agent/adapters/os/log.ts");

const address = "127.0.0.1";
const folder = mkdtempSync(join(tmpdir(), "etcd-safe-"));
afterAll(() => {
  rmSync(folder, { recursive: true });
});

/** Stores revisions from 2 on. In each, `-a` deletes the key `a`, and `+a` puts it; `?` is a gap. */
async function storeRevisions(...revisions: string[]): Promise<void> {
  const items = revisions.flatMap((changes, at) =>
    changes.split(" ").flatMap((change, sub) => {
      if (change === "?") return [];
      const key = encodeRevisionKey(BigInt(at + 2)).fill(sub, 16);
      const mark = Buffer.from(change.startsWith("-") ? "t" : "");
      return { key: Buffer.concat([key, mark]), value: Buffer.of(0x0a, 1, change.charCodeAt(1)) };
    }),
  );
  const meta = [{ key: Buffer.from("consistent_index"), value: Buffer.alloc(8) }];
  jest.replaceProperty(paths, "database", join(mkdtempSync(join(folder, "db-")), "db"));
  await writeBboltDatabase(paths.database, new Map(Object.entries({ key: items, meta })));
}

it.each([
  ["-a -b", true],
  ["-a +c", true],
  ["+a -a", true],
  ["-a -b +b +c", false],
])("a last revision of %s is safe: %s", async (changes, isSafe) => {
  await storeRevisions("+a +b", changes);
  expect(await findSafeRevision(address, 3n)).toBe(isSafe ? 3n : 2n);

  const writeProbe = jest.fn();
  const etcd: Partial<EtcdEndpoint> = { writeProbe };
  const guard = new PeriodicCompactionGuard();
  for (const leader of ["other", "own", "own"]) {
    const status: Partial<MemberStatus> = { id: "own", leader, errors: [], revision: 3n };
    await guard.round(etcd as EtcdEndpoint, status as MemberStatus, address);
    expect(writeProbe).toHaveBeenCalledTimes(isSafe || leader === "other" ? 0 : 1);
  }
});

it("takes a later revision only if no earlier one is left, and stays in the range", async () => {
  await storeRevisions("+a", "-a +a", "-a +a", "-a +a", "+a");
  expect(await findSafeRevision(address, 4n, { after: 1n, upTo: 6n })).toBe(2n);
  expect(await findSafeRevision(address, 4n, { after: 2n, upTo: 6n })).toBe(6n);
  expect(await findSafeRevision(address, 4n, { after: 2n, upTo: 5n })).toBeUndefined();
});

it.each([
  [["-a +b", "+c"], true],
  [["-a ? +a"], true],
  [["-a +b"], false],
  [["? +b", "+c"], false],
  [["-a ? +b", "+c"], false],
  [["?", "+c"], false],
  [["-a", "? +c"], false],
  [["-a", "?", "+c"], false],
])("the changes %j prove whether the first revision is safe: %s", async (revisions, isProven) => {
  await storeRevisions(...revisions);
  const found = await BboltReader.with(paths.database, (bolt) => inspectRevision(bolt, 2n));
  expect(found.isProven).toBe(isProven);
});
