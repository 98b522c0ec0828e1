/** Tests which member takes over leadership. */

import { chooseNextLeader } from "../../../../../scripts/agent/decisions/rollout/nextLeader.ts";

describe("the next leader", () => {
  const roster = ["m1", "m2", "m3", "m10"].map((name) => ({ name }));
  const members = roster.map(({ name }) => ({ id: `id-${name}`, name, isLearner: false }));

  it.each([
    ["m1", "id-m10"],
    ["m2", "id-m1"],
    ["m3", "id-m2"],
    ["m10", "id-m3"],
  ])(
    "from %s to %s: a member that is already changed, or the last one to be changed",
    (member, to) => {
      expect(chooseNextLeader(member, roster, members)).toBe(to);
    },
  );

  it("is never a learner, a leaving member, or one that etcd does not list", () => {
    expect(
      chooseNextLeader(
        "m2",
        [{ name: "m1", leaving: true }, { name: "m2" }, { name: "m3" }, { name: "m4" }],
        [
          { id: "1", name: "m1", isLearner: false },
          { id: "3", name: "m3", isLearner: false },
          { id: "4", name: "m4", isLearner: true },
        ],
      ),
    ).toBe("3");
    expect(chooseNextLeader("m1", [{ name: "m1" }], [])).toBeUndefined();
  });
});

test.each([1, 3, 5, 7])(
  "%d members: a roll changes the leader at most twice, with any first leader",
  (size) => {
    const roster = Array.from({ length: size }, (_, index) => ({ name: `m${index + 1}` }));
    const members = roster.map(({ name }) => ({ id: `id-${name}`, name, isLearner: false }));
    for (const first of members) {
      let leader = first.id;
      let changes = 0;
      for (const { name } of roster) {
        if (leader === `id-${name}`) {
          leader = chooseNextLeader(name, roster, members) ?? leader;
          changes += leader === `id-${name}` ? 0 : 1;
        }
      }
      expect(changes).toBeLessThanOrEqual(2);
    }
  },
);
