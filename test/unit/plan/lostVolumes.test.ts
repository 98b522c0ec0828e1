/** Tests how a run treats lost, replaced and grown volumes. */

import {
  checkVolumesAccount,
  planMemberVolume,
  type LostVolume,
  type VolumeSettings,
} from "../../../components/plan/changes/lostVolumes.ts";

const capacity = { size: 20, iops: 3000, throughput: 125 };
const settings = { ...capacity, memberNames: ["m1"] };
const made = { ...capacity, id: "vol-new", isAttached: true, isAsMembersCreate: true };
const detached = [{ ...made, isAttached: false }];
const lost: LostVolume = {
  kind: "gone",
  member: "m1",
  id: "vol-old",
  replacements: [made],
  abandonedIds: [],
  rosterId: "vol-new",
};

type Case = [string, Partial<LostVolume>, Partial<VolumeSettings>];

const plan = (facts: Case[1], changed: Case[2] = {}) =>
  planMemberVolume({ ...lost, ...facts }, { ...settings, ...changed });

test.each<Case>([
  ["the roster names it", { replacements: detached }, {}],
  ["it is attached, and the member has not joined yet", { rosterId: "vol-old" }, {}],
  ["it is attached, and the roster is unreadable", { rosterId: undefined }, {}],
  ["it has to grow", {}, { size: 30 }],
])("a replacement is imported if %s", (_when, facts, changed) => {
  expect(plan(facts, changed)).toEqual({ importId: "vol-new" });
});

test.each<Case>([
  ["uses vol-new or vol-other", { replacements: [made, { ...made, id: "vol-other" }] }, {}],
  ["uses vol-old or vol-new", { kind: "untagged" }, {}],
  ["the cluster record names vol-other", { rosterId: "vol-other" }, {}],
  ["no machine has it attached", { rosterId: "vol-old", replacements: detached }, {}],
  ["is from a snapshot", { replacements: [{ ...made, isAsMembersCreate: false }] }, {}],
  ["a run that removes m1", {}, { memberNames: [] }],
  ["could delete vol-between", { abandonedIds: ["vol-between"] }, {}],
  ["could delete vol-old", { kind: "givenUp" }, { size: 30 }],
])("a refusal says: %s", (rule, facts, changed) => {
  const { problem, ...rest } = plan(facts, changed);
  expect(problem?.rule).toContain(rule);
  expect(rest).toEqual({});
});

test("a volume that was given up stays in the state if an import would delete it", () => {
  const { warning, ...rest } = plan({ kind: "givenUp" });
  expect(rest).toEqual({ isGivenUp: true });
  expect(warning).toContain("Remedy: delete vol-old if you no longer need the data");
});

test("without a replacement, only a volume that was given up is left as it is", () => {
  const kinds = ["gone", "untagged", "givenUp"] as const;
  expect(kinds.map((kind) => plan({ kind, replacements: [] }))).toEqual([
    {},
    {},
    { isGivenUp: true },
  ]);
});

test("only a volume that is larger than configured keeps its size", () => {
  const keeps = (size: number) =>
    planMemberVolume({ kind: "usable", member: "m1", id: "vol-old", size }, settings).keepsSize;
  expect([19, 20, 21].map(keeps)).toEqual([undefined, undefined, true]);
  expect(plan({}, { size: 19 })).toMatchObject({ importId: "vol-new", keepsSize: true });
});

test("the account is wrong only if it has no trace of any volume", () => {
  const gone = { ...lost, replacements: [] };
  expect(checkVolumesAccount([gone, gone], "1")).toMatchObject([{ path: "the AWS account" }]);
  expect(checkVolumesAccount([gone, lost], "1")).toEqual([]);
  expect(checkVolumesAccount([gone, { ...gone, kind: "givenUp" }], "1")).toEqual([]);
});
