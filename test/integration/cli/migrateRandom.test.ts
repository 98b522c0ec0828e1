/**
 * Moves random keys, values and leases under random writes, and compares both ends.
 * `SEED=7 MOVES=100` makes other moves.
 */

import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import fc from "fast-check";
import { migrateKeys, verifyMigration } from "../../../scripts/cli/migration/migrate.ts";
import {
  dump,
  Ends,
  createReportRecorder,
  put,
  sourceVersions,
  type Side,
} from "../../support/etcd/moveEnds.ts";
import { allRepetitions } from "../../support/repetitions.ts";

const ends = new Ends();
after(async () => ends.end());

/** Around the agents' prefix, and the lowest and highest bytes. */
const key = fc
  .tuple(
    fc.constantFrom("", "\0", "/registry/", "etcd-cluster", "etcd-cluster0", "\xff\xff"),
    fc.string({
      unit: fc.constantFrom("\0", "a", "b", "\x80", "\xff"),
      minLength: 1,
      maxLength: 3,
    }),
  )
  .map((parts) => Buffer.from(parts.join(""), "latin1"));

const value = fc.oneof(
  { weight: 20, arbitrary: fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes)) },
  {
    weight: 1,
    arbitrary: fc.integer({ min: 1, max: 700_000 }).map((size) => Buffer.alloc(size, size)),
  },
);

/** Which of the leases that exist; beyond their number, none. */
const lease = fc.nat(7);

const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant("put" as const), key, value, lease }) },
  fc.record({
    kind: fc.constant("many" as const),
    key,
    count: fc.integer({ min: 1, max: 128 }),
    lease,
  }),
  fc.record({ kind: fc.constant("delete" as const), key, isPrefix: fc.boolean() }),
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("grant" as const),
      seconds: fc.constantFrom(300, 601, 86_400),
    }),
  },
  fc.record({ kind: fc.constant("revoke" as const), lease }),
  fc.record({ kind: fc.constant("compact" as const) }),
);

type Step = typeof step extends fc.Arbitrary<infer Made> ? Made : never;

async function play({ client }: Side, leases: string[], made: Step): Promise<void> {
  const id = ("lease" in made ? leases[made.lease] : undefined) ?? "0";
  if (made.kind === "put") {
    await client.kv.txn({ success: [put(made.key, made.value, id)] });
  } else if (made.kind === "many") {
    const keys = Array.from({ length: made.count }, (_, at) =>
      Buffer.concat([made.key, Buffer.of(at)]),
    );
    await client.kv.txn({ success: keys.map((each) => put(each, each, id)) });
  } else if (made.kind === "delete") {
    const range_end = made.isPrefix
      ? Buffer.concat([made.key, Buffer.alloc(4, 0xff)])
      : Buffer.of();
    await client.kv.deleteRange({ key: made.key, range_end });
  } else if (made.kind === "grant") {
    leases.push((await client.leaseClient.leaseGrant({ TTL: made.seconds })).ID);
  } else if (made.kind === "compact") {
    const { header } = await client.kv.put({ key: Buffer.from("compacted"), value: Buffer.of() });
    await client.kv.compact({ revision: header.revision });
  } else if (id !== "0") {
    await client.leaseClient.leaseRevoke({ ID: id });
    leases.splice(made.lease, 1);
  }
}

async function empty({ client, processes, member }: Side): Promise<void> {
  await processes.etcdctl(member, "alarm", "disarm");
  for (const { ID } of (await client.leaseClient.leaseLeases()).leases)
    await client.leaseClient.leaseRevoke({ ID });
  await client.kv.deleteRange({ key: Buffer.of(0), range_end: Buffer.of(0) });
}

/** The keys with a lease; one that was created later than another must be so in both etcds. */
async function assertSameOrder(old: Side, fresh: Side): Promise<void> {
  const [wanted = [], copied = []] = await Promise.all(
    [old, fresh].map(async ({ client }) => {
      const { kvs } = await client.kv.range({ key: Buffer.of(0), range_end: Buffer.of(0) });
      return kvs.filter((each) => each.lease !== "0").map((each) => Number(each.create_revision));
    }),
  );
  const isKept = (one: number, at: number): boolean =>
    wanted.every((other, index) => one >= other || Number(copied[at]) < Number(copied[index]));
  assert.ok(wanted.every(isKept), `${wanted.join()} became ${copied.join()}`);
}

describe("random keys, values and leases", () => {
  for (const version of sourceVersions) {
    it(`arrive from etcd ${version}, whatever is written until the switch`, async () => {
      const [old, fresh] = await Promise.all([ends.side({ version }), ends.side()]);
      const steps = fc.array(step, { minLength: 10, maxLength: 60, size: "max" });
      const property = fc.asyncProperty(steps, steps, steps, async (before, during, atSwitch) => {
        await Promise.all([empty(old), empty(fresh)]);
        const leases: string[] = [];
        for (const made of before) await play(old, leases, made);
        let isWanted = false;
        const writing = async (): Promise<void> => {
          for (const made of during) await play(old, leases, made);
          isWanted = true;
          try {
            for (const made of atSwitch) await play(old, leases, made);
          } catch (error) {
            assert.match(String(error), /corrupt cluster/);
          }
        };
        const request = {
          from: old.etcd,
          to: fresh.etcd,
          isWanted: () => isWanted,
          report: createReportRecorder(),
        };
        const [moved] = await Promise.all([migrateKeys(request), writing()]);
        const wanted = await dump(old);
        assert.deepEqual(await dump(fresh), wanted);
        await assertSameOrder(old, fresh);
        assert.deepEqual(await verifyMigration(request, moved), {
          keys: wanted.keys.length,
          leases: leases.length,
          ended: 0,
        });
      });
      const seed = Number(process.env["SEED"] || 1);
      const numRuns = Number(process.env["MOVES"] || (allRepetitions ? 8 : 3));
      await fc.assert(property, { seed, numRuns, endOnFailure: true });
    });
  }
});
