/** Tests what `restore` reports about the put that begins a generation. */

import { storage } from "../../../../components/contract/storage.ts";
import type { Machine } from "../../../../scripts/agent/adapters/machine/desiredState.ts";
import { begin, type RestoreAnswer } from "../../../../scripts/agent/commands/restore.ts";
import { ProcessState, type Context } from "../../../../scripts/agent/recovery/context.ts";
import { FakeStore } from "../fakeStore.ts";
import { facts, present, record } from "../facts.ts";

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

async function restore(store: FakeStore): Promise<RestoreAnswer> {
  const context: Context = {
    machine: { bucket: store } as unknown as Machine,
    desired: {} as Context["desired"],
    facts: facts({ record: present(called) }),
    processState: new ProcessState(),
    status: undefined,
  };
  return begin(context, called, answer, false);
}

it("a generation begins with its put, and not when another member's came first", async () => {
  const store = new FakeStore();
  await store.put(storage.record, JSON.stringify(called), { ifNoneMatch: "*" });
  expect(await restore(store)).toEqual({ ...answer, begun: 2 });
  // The record is another version now.
  await expect(restore(store)).rejects.toThrow(
    "another member changed the cluster record meanwhile",
  );
  expect(store.puts).toBe(3);
});
