/** Tests which of etcd's alarms are real, and which are disarmed. Ids are hexadecimal. */

import {
  comparedKeys,
  mayBeCorrupt,
  whyDisarm,
} from "../../../../scripts/agent/decisions/alarms.ts";

const members = ["a1", "b2", "d4"].map((id) => ({ id, isLearner: false }));
const left = "it is not a member";
const unfounded = /^its keys equal/;

describe("an alarm", () => {
  it.each(["Corrupt", "Nospace"])("%s for an id that is no member's is stale", (kind) => {
    expect(whyDisarm({ memberId: "c3", kind }, members, undefined)).toBe(left);
    expect(whyDisarm({ memberId: "b2", kind }, members, undefined)).toBeUndefined();
  });

  it("that stops the writes after a move to another etcd stays", () => {
    const alarm = { memberId: "6d6f766564", kind: "Corrupt" };
    const all = { alike: ["a1", "b2", "d4"], different: [] };
    expect(whyDisarm(alarm, members, all)).toBeUndefined();
    expect(mayBeCorrupt([alarm], "a1")).toBe(false);
  });

  it("for id 0 concerns all members: it is not stale, and all data is in doubt", () => {
    const alarm = { memberId: "0", kind: "Corrupt" };
    expect(whyDisarm(alarm, members, undefined)).toBeUndefined();
    expect(mayBeCorrupt([alarm], "a1")).toBe(true);
  });

  it("CORRUPT is disarmed only if a majority holds the same keys", () => {
    const named = { memberId: "a1", kind: "Corrupt" };
    const withoutId = { memberId: "0", kind: "Corrupt" };
    const all = { alike: ["a1", "b2", "d4"], different: [] };
    expect(whyDisarm(named, members, all)).toMatch(unfounded);
    expect(whyDisarm(withoutId, members, all)).toMatch(unfounded);
    expect(whyDisarm({ ...named, kind: "Nospace" }, members, all)).toBeUndefined();
    const without = { alike: ["b2", "d4"], different: ["a1"] };
    expect(whyDisarm(named, members, without)).toBeUndefined();
    expect(whyDisarm(withoutId, members, without)).toBeUndefined();
    expect(whyDisarm(withoutId, members, { alike: ["b2", "d4"], different: [] })).toBeUndefined();
  });

  it("CORRUPT otherwise puts the named member's data in doubt, and NOSPACE puts none", () => {
    expect(mayBeCorrupt([{ memberId: "a1", kind: "Corrupt" }], "a1")).toBe(true);
    expect(mayBeCorrupt([{ memberId: "a1", kind: "Corrupt" }], "b2")).toBe(false);
    expect(mayBeCorrupt([{ memberId: "0", kind: "Nospace" }], "a1")).toBe(false);
    expect(mayBeCorrupt([], "a1")).toBe(false);
  });
});

describe("keys at one revision", () => {
  const hashes = (...each: readonly (readonly [id: string, hash: string, compacted?: string])[]) =>
    new Map(each.map(([id, hash, compactRevision = "1"]) => [id, { hash, compactRevision }]));
  const ids = ["a1", "b2", "d4"];

  it("are right where more than half of the voters hold the same", () => {
    expect(comparedKeys(ids, hashes(["a1", "7"], ["b2", "7"], ["d4", "8"]))).toEqual({
      alike: ["a1", "b2"],
      different: ["d4"],
    });
    expect(comparedKeys(ids, hashes(["a1", "7"], ["b2", "7"]))).toEqual({
      alike: ["a1", "b2"],
      different: [],
    });
  });

  it("are unknown without such a majority, so a single member cannot put another one's data in doubt", () => {
    expect(comparedKeys(ids, hashes(["a1", "7"], ["b2", "8"]))).toBeUndefined();
    expect(comparedKeys(ids, hashes(["a1", "7"], ["b2", "7", "2"]))).toBeUndefined();
    expect(comparedKeys(ids, hashes(["a1", "7"]))).toBeUndefined();
    // Two answers in the name of ids that have no vote.
    expect(comparedKeys(ids, hashes(["a1", "7"], ["x1", "8"], ["x2", "8"]))).toBeUndefined();
  });
});
