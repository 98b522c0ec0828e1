/** Tests what a changed roster can make a member believe about the others. */

import {
  buildPeerUrl,
  type MemberList,
  type MemberListEntry,
} from "../../../../../scripts/agent/cluster/memberList.ts";
import {
  findPeerMajorityList,
  judgeMembership,
  type LocalObservation,
} from "../../../../../scripts/agent/decisions/member/liveFacts.ts";
import { checkRecord } from "../../../../../scripts/agent/decisions/member/recordCheck.ts";
import { dataWith, facts, live, marker, present, record } from "../../facts.ts";

const { roster } = record();
const withoutM3 = roster.slice(0, 2);

function buildMemberList(m3: Partial<MemberListEntry> = {}): MemberList {
  const members = roster.map(({ name, address }) => ({
    id: name,
    name,
    peerUrls: [buildPeerUrl(address)],
    isLearner: false,
    ...(name === "m3" && m3),
  }));
  return { clusterId: "c1", members };
}

it("a forged `leaving` mark is saved as good, so it does not make one peer a majority", () => {
  const marked = roster.map((entry) => ({ ...entry, leaving: entry.name === "m3" }));
  const { good } = checkRecord(marker(), present({ roster: marked }), record(), live);
  expect(good?.roster).toEqual(marked);
  const list = buildMemberList();
  expect(findPeerMajorityList("m1", [list], [withoutM3, marked])).toBeUndefined();
  expect(findPeerMajorityList("m1", [list, list], [withoutM3, marked])).toBe(list);
});

it.each([
  ["a voter", {}],
  ["a learner", { isLearner: true }],
])("a record that drops %s is not saved as good", (_, m3) => {
  const local: LocalObservation = {
    self: facts().self,
    disk: dataWith(),
    record: present({ roster: withoutM3 }),
    unreadable: [],
    running: true,
    isReady: true,
    status: { id: "m1", isLearner: false },
    ownList: buildMemberList(m3),
    hasMismatch: false,
  };
  const judged = { ...live, ...judgeMembership(local, undefined, undefined) };
  expect(checkRecord(marker(), local.record, record(), judged).good).toBeUndefined();
});
