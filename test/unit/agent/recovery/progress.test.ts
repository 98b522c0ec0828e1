/** Tests that a roll call stays open while m1 prepares a large source and m2 waits. */

import fs from "node:fs";

import { putAttestation } from "../../../../scripts/agent/adapters/aws/reportStore.ts";
import type { Machine } from "../../../../scripts/agent/adapters/machine/desiredState.ts";
import { paths } from "../../../../scripts/agent/adapters/os/paths.ts";
import { RecoveryCache, type ActionContext } from "../../../../scripts/agent/recovery/context.ts";
import { RollCallObserver } from "../../../../scripts/agent/recovery/observe.ts";
import { withProgressReports } from "../../../../scripts/agent/recovery/rollCall.ts";
import { FakeStore } from "../fakeStore.ts";
import { clusterUid, facts, instances, live, marker, present, record, volumes } from "../facts.ts";

const called = record({ phase: "rollCall", epoch: 2 });
const minuteMs = 60_000;

describe("a roll call stalls", () => {
  const store = new FakeStore();
  const observer = new RollCallObserver(store, new RecoveryCache(), () => Promise.resolve([]));
  const context: ActionContext = {
    machine: { bucket: store } as unknown as Machine,
    desired: {} as ActionContext["desired"],
    facts: facts({ record: present(called) }),
    processState: new RecoveryCache(),
    status: undefined,
  };

  /** Minutes for which m2 has seen nothing new, after so many more. */
  const stalledAfter = async (minutes: number): Promise<number> => {
    await jest.advanceTimersByTimeAsync(minutes * minuteMs + 1);
    const { self } = facts();
    const { stalledSeconds } = await observer.observe(self, present(called), live);
    return Math.floor(stalledSeconds / 60);
  };

  /** m1 works for so many minutes, and fails or dies. */
  const work = async (minutes: number, disk = context.facts.disk): Promise<void> => {
    let fail = (): void => undefined;
    const worked = withProgressReports(
      { ...context, facts: { ...context.facts, disk } },
      called,
      () =>
        new Promise((_, reject) => {
          fail = () => {
            reject(new Error("the disk is full"));
          };
        }),
    );
    for (let minute = 0; minute < minutes; minute += 1) {
      await stalledAfter(1);
    }
    fail();
    await expect(worked).rejects.toThrow("the disk is full");
  };

  beforeAll(async () => {
    jest.useFakeTimers();
    for (const member of ["m1", "m2", "m3"] as const) {
      await putAttestation(store, {
        schema: 1,
        clusterUid,
        member,
        epoch: 2,
        setAside: [],
        instanceId: instances[member],
        volumeId: volumes[member],
      });
    }
  });
  afterAll(() => {
    jest.useRealTimers();
  });

  it("when no member reports anything new, and not while the holder of the newest copy is at work", async () => {
    expect(await stalledAfter(0)).toBe(0);
    expect(await stalledAfter(5)).toBe(5);
    await work(13);
    expect(await stalledAfter(0)).toBe(0);
    expect(await stalledAfter(11)).toBe(11);
  });

  it("without listing the backups in every round", async () => {
    const [cache, list] = [new RecoveryCache(), jest.fn(() => Promise.resolve([]))];
    let clockMs = 0;
    const waiting = new RollCallObserver(store, cache, list, () => clockMs);
    const countListingsAt = async (ms: number) => {
      clockMs = ms;
      await waiting.observe(facts().self, present(called), live);
      return list.mock.calls.length;
    };
    expect([await countListingsAt(0), await countListingsAt(9999)]).toEqual([1, 1]);
    expect(await countListingsAt(10_000)).toBe(2);
    cache.unreadable.add("a damaged backup");
    expect([await countListingsAt(10_001), await countListingsAt(10_002)]).toEqual([3, 3]);
  });

  it("without listing the backups during an operator's restore, until that is abandoned", async () => {
    const list = jest.fn(() => Promise.resolve([]));
    const stopped = new RollCallObserver(store, new RecoveryCache(), list);
    const countListings = async (isAbandoned: boolean) => {
      const restoreRequest = { generation: called.generation, token: "t", isAbandoned };
      await stopped.observe({ ...facts().self, restoreRequest }, present(called), live);
      return list.mock.calls.length;
    };
    expect([await countListings(false), await countListings(true)]).toEqual([0, 1]);
  });

  it("when the same work fails again and again", async () => {
    await work(12);
    expect(await stalledAfter(0)).toBe(23);
  });

  it("while a blank volume hangs, but not one that has a copy", async () => {
    const exists = jest.spyOn(fs, "existsSync").mockImplementation((file) => file === paths.hang);
    try {
      await work(14, { kind: "blank", formatted: true, setAside: [] });
      expect(await stalledAfter(0)).toBe(37);
      await work(15, { kind: "data", marker: marker(), held: 2 });
      expect(await stalledAfter(0)).toBe(0);
    } finally {
      exists.mockRestore();
    }
  });
});
