/** Tests the verdict on a cluster's health. */

import type { MemberStatus } from "../../../../../scripts/agent/cluster/memberList.ts";
import {
  findHashProblems,
  findHealthProblems,
  type HealthObservation,
} from "../../../../../scripts/agent/decisions/consistency/health.ts";

const roster = ["m1", "m2", "m3"].map((name, at) => ({ name, address: `10.42.${at}.10` }));

function status(id: string, changes: Partial<MemberStatus> = {}): MemberStatus {
  return {
    id,
    clusterId: "c1",
    version: "3.6.14",
    leader: "a1",
    isLearner: false,
    raftTerm: 2n,
    raftIndex: 5000n,
    raftAppliedIndex: 5000n,
    revision: 10n,
    dbSizeBytes: 20480,
    dbInUseBytes: 16384,
    errors: [],
    ...changes,
  };
}

function healthy(): HealthObservation {
  return {
    member: "m1",
    roster,
    members: roster.map(({ name, address }, at) => ({
      id: `a${at + 1}`,
      name,
      peerUrls: [`https://${address}:2380`],
      isLearner: false,
    })),
    alarms: [],
    statuses: new Map([
      ["m1", status("a1")],
      ["m2", status("a2")],
      ["m3", status("a3")],
    ]),
  };
}

/** A healthy cluster with one thing replaced. */
const with_ = (changes: Partial<HealthObservation>): HealthObservation => ({
  ...healthy(),
  ...changes,
});
const withStatus = (name: string, value: MemberStatus | { failure: string }): HealthObservation =>
  with_({ statuses: new Map([...healthy().statuses, [name, value]]) });

it("finds nothing wrong with a healthy cluster", () => {
  expect(findHealthProblems(healthy())).toEqual([]);
});

it.each<[string, HealthObservation, RegExp]>([
  ["silence", withStatus("m2", { failure: "deadline exceeded" }), /^m2: .*not answer.*deadline/],
  ["another cluster", withStatus("m3", status("a3", { clusterId: "c2" })), /^m3: is in cluster c2/],
  ["no leader", withStatus("m2", status("a2", { leader: undefined })), /^m2: has no leader/],
  [
    "two leaders",
    withStatus("m3", status("a3", { leader: "a2" })),
    /^m3: follows leader a2, but m1 follows a1/,
  ],
  ["another identity", withStatus("m2", status("a9")), /^m2: runs with the id a9/],
  [
    "a member that lags",
    withStatus("m3", status("a3", { raftAppliedIndex: 3000n })),
    /^m3: is 2000 entries behind/,
  ],
  [
    "a missing member",
    with_({ members: healthy().members.slice(0, 2) }),
    /^m3: is not in etcd's member list/,
  ],
  [
    "an unknown member",
    with_({
      members: [
        ...healthy().members,
        { id: "a9", name: "", peerUrls: ["https://10.42.9.10:2380"], isLearner: false },
      ],
    }),
    /^a9: is in etcd's member list, but not in the roster/,
  ],
  [
    "a learner",
    with_({
      members: healthy().members.map((each) =>
        each.name === "m2" ? { ...each, isLearner: true } : each,
      ),
    }),
    /^m2: is a learner/,
  ],
  [
    "an address that moved",
    with_({
      members: healthy().members.map((each) =>
        each.name === "m2" ? { ...each, peerUrls: ["https://10.42.1.99:2380"] } : each,
      ),
    }),
    /^m2: etcd's member list has https:\/\/10\.42\.1\.99:2380/,
  ],
  ["an alarm", with_({ alarms: [{ memberId: "a2", kind: "Nospace" }] }), /^m2: alarm Nospace/],
  [
    "an alarm of a stranger",
    with_({ alarms: [{ memberId: "b1", kind: "Corrupt" }] }),
    /^b1: alarm Corrupt/,
  ],
])("names %s", (_, observation, expected) => {
  expect(findHealthProblems(observation)[0]).toMatch(expected);
});

const hashed = (name: string, hash: string, compacted = 1) => ({
  id: name,
  name,
  hash,
  compacted,
  revision: 9,
});

const unhashed = "its keys cannot be hashed: etcd does not answer, or is compacting";

it.each([
  [[hashed("m1", "7"), hashed("m3", "7")], []],
  [
    [hashed("m1", "7"), hashed("m3", "8")],
    ["m3: its data differs from that of m1 at the same revision"],
  ],
  [[hashed("m3", "7")], [`m1: ${unhashed}`]],
  [[hashed("m1", "7")], [`m3: ${unhashed}`]],
  [[hashed("m1", "7"), hashed("m3", "8", 2)], [`m3: ${unhashed}`]],
])("passes only equal hashes of all members at one compaction: %#", (hashes, problems) => {
  expect(findHashProblems("m1", [{ name: "m1" }, { name: "m3" }], hashes)).toEqual(problems);
});

it("when its own etcd is silent, a member compares no other with it", () => {
  expect(findHealthProblems(withStatus("m1", { failure: "refused" }))).toEqual([
    "m1: etcd at 10.42.0.10 does not answer: refused",
  ]);
});
