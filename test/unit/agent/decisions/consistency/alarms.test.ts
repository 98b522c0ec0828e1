/** Tests which of etcd's alarms are real, and which are disarmed. Ids are hexadecimal. */

import {
  mayBeCorrupt,
  findDisarmReason,
} from "../../../../../scripts/agent/decisions/consistency/alarms.ts";

const members = ["a1", "b2", "d4"].map((id) => ({ id, isLearner: false }));
const left = "it is not a member";
const unfounded = /^its keys equal/;

describe("an alarm", () => {
  it.each(["Corrupt", "Nospace"])("%s for an id that is no member's is stale", (kind) => {
    expect(findDisarmReason({ memberId: "c3", kind }, members, undefined)).toBe(left);
    expect(findDisarmReason({ memberId: "b2", kind }, members, undefined)).toBeUndefined();
  });

  it("that stops the writes after a move to another etcd stays", () => {
    const alarm = { memberId: "6d6f766564", kind: "Corrupt" };
    const all = { alike: ["a1", "b2", "d4"], different: [] };
    expect(findDisarmReason(alarm, members, all)).toBeUndefined();
    expect(mayBeCorrupt([alarm], "a1")).toBe(false);
  });

  it("for id 0 concerns all members: it is not stale, and all data is in doubt", () => {
    const alarm = { memberId: "0", kind: "Corrupt" };
    expect(findDisarmReason(alarm, members, undefined)).toBeUndefined();
    expect(mayBeCorrupt([alarm], "a1")).toBe(true);
  });

  it("CORRUPT is disarmed only if a majority holds the same keys", () => {
    const named = { memberId: "a1", kind: "Corrupt" };
    const withoutId = { memberId: "0", kind: "Corrupt" };
    const all = { alike: ["a1", "b2", "d4"], different: [] };
    expect(findDisarmReason(named, members, all)).toMatch(unfounded);
    expect(findDisarmReason(withoutId, members, all)).toMatch(unfounded);
    expect(findDisarmReason({ ...named, kind: "Nospace" }, members, all)).toBeUndefined();
    const without = { alike: ["b2", "d4"], different: ["a1"] };
    expect(findDisarmReason(named, members, without)).toBeUndefined();
    expect(findDisarmReason(withoutId, members, without)).toBeUndefined();
    expect(
      findDisarmReason(withoutId, members, { alike: ["b2", "d4"], different: [] }),
    ).toBeUndefined();
  });

  it("CORRUPT otherwise puts the named member's data in doubt, and NOSPACE puts none", () => {
    expect(mayBeCorrupt([{ memberId: "a1", kind: "Corrupt" }], "a1")).toBe(true);
    expect(mayBeCorrupt([{ memberId: "a1", kind: "Corrupt" }], "b2")).toBe(false);
    expect(mayBeCorrupt([{ memberId: "0", kind: "Nospace" }], "a1")).toBe(false);
    expect(mayBeCorrupt([], "a1")).toBe(false);
  });
});
