/** Tests when members are defragmented. */

import {
  chooseDefragAction,
  trackOversizedFiles,
  type DefragFacts,
  type DefragMember,
} from "../../../../../scripts/agent/decisions/space/defragment.ts";

const megabyte = 1_000_000;
const hour = 3_600_000;
const now = 1000 * hour;
const quota = 1000 * megabyte;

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
  const { members = [member("m1"), member("m2"), member("m3")] } = changes;
  return {
    self: "m1",
    members,
    oversized: trackOversizedFiles({}, members, quota, now - 26 * hour),
    leadsSince: now - 24 * hour,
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
    const members = [member("m1"), idleMember("m2"), idleMember("m3")];
    expect(chooseDefragAction(facts({ members }))).toEqual({ kind: "handOver", to: "m2" });
  });

  it("waits for a day of leadership before a hand-over, and before nothing else", () => {
    const choose = (...members: DefragMember[]) =>
      chooseDefragAction(
        facts({ members, expected: members.length, leadsSince: now - 24 * hour + 1 }),
      ).kind;
    expect(choose(member("m1"), idleMember("m2"), idleMember("m3"))).toBe("idle");
    expect(choose(member("m1"), member("m2"), idleMember("m3"))).toBe("defragment");
    expect(choose(member("m1"))).toBe("defragment");
  });

  it("hands over only to a follower that needs no defragmentation", () => {
    const defragmentedAt = { m2: now - 1, m3: now - 1 };
    expect(chooseDefragAction(facts({ defragmentedAt })).kind).toBe("idle");
    const members = [member("m1"), member("m2"), idleMember("m3")];
    expect(chooseDefragAction(facts({ members, defragmentedAt }))).toEqual({
      kind: "handOver",
      to: "m3",
    });
  });

  it("waits until the space has been free for 26 hours", () => {
    const oversized = trackOversizedFiles({}, facts().members, quota, now - 26 * hour + 1);
    expect(chooseDefragAction(facts({ oversized })).kind).toBe("idle");
  });

  it.each<[string, DefragMember[], number, number | undefined]>([
    ["goes on while nothing changes", [member("m1")], 9, 5],
    ["goes on while the member does not answer", [], 9, 5],
    ["ends when the space is used again", [idleMember("m1")], 9, undefined],
    ["restarts when the file has grown", [member("m1", { dbBytes: 201 * megabyte })], 9, 9],
    ["restarts when the clock went back", [member("m1")], 3, 3],
  ])("has a wait that %s", (_, members, at, since) => {
    const before = trackOversizedFiles({}, [member("m1")], quota, 5);
    expect(trackOversizedFiles(before, members, quota, at)["m1"]?.since).toBe(since);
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
    ["if it clears db-near-quota", { dbBytes: 0.8 * quota + 1, inUseBytes: 0.75 * quota }, true],
    ["not below that alarm", { dbBytes: 0.8 * quota, inUseBytes: 0.75 * quota }, false],
    [
      "not if the alarm would return",
      { dbBytes: 0.9 * quota, inUseBytes: 0.75 * quota + 1 },
      false,
    ],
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
