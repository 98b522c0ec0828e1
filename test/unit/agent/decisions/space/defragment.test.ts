/** Tests when members are defragmented. */

import {
  chooseDefragAction,
  type DefragFacts,
  type DefragMember,
} from "../../../../../scripts/agent/decisions/space/defragment.ts";

const megabyte = 1_000_000;
const now = 10_000_000;

function member(name: string, changes: Partial<DefragMember> = {}): DefragMember {
  return {
    name,
    id: name,
    isLeader: name === "m1",
    isLearner: false,
    healthy: true,
    dbBytes: 200 * megabyte,
    inUseBytes: 110 * megabyte,
    ...changes,
  };
}

const idleMember = (name: string): DefragMember => member(name, { inUseBytes: 200 * megabyte });

function facts(changes: Partial<DefragFacts> = {}): DefragFacts {
  return {
    self: "m1",
    members: [member("m1"), member("m2"), member("m3")],
    expected: 3,
    alarms: [],
    defragmentedAt: {},
    now,
    ...changes,
  };
}

const noSpace = { memberId: "m2", kind: "Nospace" };

describe("defragmentation", () => {
  it("takes the followers first, by name", () => {
    expect(chooseDefragAction(facts())).toEqual({ kind: "defragment", member: "m2" });
    const done = { defragmentedAt: { m2: now - 1 } };
    expect(chooseDefragAction(facts(done))).toEqual({ kind: "defragment", member: "m3" });
  });

  it("lets the leader hand over before its own turn, which comes last", () => {
    const done = { defragmentedAt: { m2: now - 1, m3: now - 1 } };
    expect(chooseDefragAction(facts(done))).toEqual({ kind: "handOver", to: "m2" });
  });

  it("takes the only member as it is", () => {
    expect(chooseDefragAction(facts({ members: [member("m1")], expected: 1 }))).toEqual({
      kind: "defragment",
      member: "m1",
    });
  });

  it("puts m10 after m2", () => {
    const members = [member("m1"), member("m10"), member("m2")];
    expect(chooseDefragAction(facts({ members }))).toEqual({ kind: "defragment", member: "m2" });
  });

  it.each<[string, Partial<DefragMember>, boolean]>([
    ["at 45 % free", { inUseBytes: 110 * megabyte }, true],
    ["below that", { inUseBytes: 110 * megabyte + 1 }, false],
    ["at 100 MB", { dbBytes: 100 * megabyte, inUseBytes: 0 }, true],
    ["below that", { dbBytes: 100 * megabyte - 1, inUseBytes: 0 }, false],
  ])("is worth it %s", (_, changes, worth) => {
    const members = [idleMember("m1"), member("m2", changes), idleMember("m3")];
    expect(chooseDefragAction(facts({ members })).kind).toBe(worth ? "defragment" : "idle");
  });

  it.each<[string, Partial<DefragFacts>, RegExp]>([
    ["on a follower", { self: "m2" }, /another member leads/],
    ["where its own etcd does not answer", { self: "m9" }, /another member leads/],
    [
      "while a member is away",
      { members: [member("m1"), member("m2")] },
      /not all members are healthy/,
    ],
    [
      "while a member has no quorum",
      { members: [member("m1"), member("m2"), member("m3", { healthy: false })] },
      /not all members are healthy/,
    ],
    [
      "while a learner catches up",
      { members: [member("m1"), member("m2"), member("m3", { isLearner: true })] },
      /learner/,
    ],
    ["while NOSPACE is being cleared", { alarms: [noSpace] }, /NOSPACE/],
    ["while CORRUPT is raised", { alarms: [{ memberId: "m3", kind: "Corrupt" }] }, /CORRUPT/],
    [
      "of a member that had its turn within the hour",
      { defragmentedAt: { m1: now - 3_599_999, m2: now, m3: now - 1 } },
      /enough free space to give back/,
    ],
  ])("does not happen %s", (_, changes, reason) => {
    expect(chooseDefragAction(facts(changes))).toEqual({
      kind: "idle",
      reason: expect.stringMatching(reason) as string,
    });
  });

  it("happens again after an hour, and when the clock went back", () => {
    const members = [idleMember("m1"), member("m2"), idleMember("m3")];
    for (const at of [now - 3_600_000, now + 1]) {
      expect(chooseDefragAction(facts({ members, defragmentedAt: { m2: at } })).kind).toBe(
        "defragment",
      );
    }
  });
});
