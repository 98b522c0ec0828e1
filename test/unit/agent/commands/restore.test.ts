/** Tests when `restore` begins a generation, and what it reports about that. */

import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import type { Machine } from "../../../../scripts/agent/adapters/machine/desiredState.ts";
import {
  beginRestoredGeneration,
  type RestoreAnswer,
} from "../../../../scripts/agent/commands/restore.ts";
import type { MemberReport } from "../../../../scripts/agent/cluster/memberReports.ts";
import { RecoveryCache, type ActionContext } from "../../../../scripts/agent/recovery/context.ts";
import { FakeStore } from "../fakeStore.ts";
import { attestation, facts, holding, present, record, report } from "../facts.ts";

const called = record({ phase: "rollCall", epoch: 2 });
const rank = { generation: 1, term: 2, index: 3 };
const answer: RestoreAnswer = {
  cluster: "test",
  generation: 1,
  phase: "rollCall",
  epoch: 2,
  attested: [],
  unaccounted: [],
  candidates: [],
  chosen: { name: "nothing", rank, handicap: 0, source: { kind: "new" } },
};

async function restore(store: FakeStore, given = answer, isNamed = false): Promise<RestoreAnswer> {
  const context: ActionContext = {
    machine: { bucket: store } as unknown as Machine,
    desired: {} as ActionContext["desired"],
    facts: facts({ record: present(called) }),
    processState: new RecoveryCache(),
    status: undefined,
  };
  return beginRestoredGeneration(context, called, given, isNamed);
}

it("a generation begins with its put, and not when another member's came first", async () => {
  const store = new FakeStore();
  await store.put(bucketKeys.record, JSON.stringify(called), { ifNoneMatch: "*" });
  expect(await restore(store)).toEqual({ ...answer, begun: 2 });
  // The record is another version now.
  await expect(restore(store)).rejects.toThrow(
    "another member changed the cluster record meanwhile",
  );
  expect(store.puts).toBe(3);
});

describe("with two intact copies", () => {
  const attested = [attestation("m1", holding("m1")), attestation("m2", holding("m2"))];
  const hashed = (member: "m1" | "m2", hash: string): MemberReport => {
    const range = { compacted: 0, revision: 5 };
    return report(member, "data", { epoch: 2, keys: { ...range, hashes: [{ ...range, hash }] } });
  };
  const restoreAfter = async (reports: readonly MemberReport[], isNamed: boolean) => {
    const store = new FakeStore();
    await store.put(bucketKeys.record, JSON.stringify(called), { ifNoneMatch: "*" });
    for (const each of reports) {
      await store.put(bucketKeys.report(each.member), JSON.stringify(each), { ifNoneMatch: "*" });
    }
    return (await restore(store, { ...answer, attested }, isNamed)).begun;
  };

  it.each([
    ["their hashes differ", [hashed("m1", "13"), hashed("m2", "7")], "(m1 13, m2 7)"],
    ["one has stopped for a mismatch", [report("m1"), report("m2", "damaged")], "keys of m2"],
  ])("the operator has to name one if %s", async (_, reports, reason) => {
    await expect(restoreAfter(reports, false)).rejects.toThrow(reason);
    expect(await restoreAfter(reports, true)).toBe(2);
  });

  it("the newest is used if their hashes are equal", async () => {
    expect(await restoreAfter([hashed("m1", "7"), hashed("m2", "7")], false)).toBe(2);
  });
});
