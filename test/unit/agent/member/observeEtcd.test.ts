/**
 * Tests what a member concludes from the others' member lists. Of the two others, only m3 can be
 * reached.
 */

import type { CachedWalFacts } from "../../../../scripts/agent/adapters/volume/corruption.ts";
import type { MemberList } from "../../../../scripts/agent/cluster/memberList.ts";
import {
  EtcdObserver,
  type EtcdQueryContext,
} from "../../../../scripts/agent/member/observeEtcd.ts";
import { config } from "../config.ts";
import { marker, present, volumes } from "../facts.ts";

const list: MemberList = {
  clusterId: "c1",
  members: ["a1", "a2", "a3"].map((id) => ({ id, name: "", peerUrls: [], isLearner: id === "a1" })),
};

jest.mock("../../../../scripts/agent/consistency/peers.ts", () => ({
  queryPeerMemberLists: () => Promise.resolve([list]),
  comparePeerKeys: () => Promise.resolve({ othersAgree: false }),
}));
jest.mock("../../../../scripts/agent/adapters/etcd/client.ts", () => ({
  readAgentTls: () => Promise.resolve({}),
  EtcdEndpoint: class {
    readonly status = () => Promise.resolve({ id: "a1", isLearner: true, leader: undefined });
  },
}));

const around: EtcdQueryContext = {
  config: config(),
  volumeId: volumes.m1,
  unreadable: [],
  record: present(),
  disk: { kind: "blank", formatted: true, setAside: [] },
  service: { state: "inactive" } as EtcdQueryContext["service"],
  running: false,
  log: { facts: () => Promise.reject(new Error("the log is read")) } as unknown as CachedWalFacts,
};

it("a member without data re-joins through one other member that has a quorum", async () => {
  const { facts } = await new EtcdObserver().observe(around);
  expect(facts).toMatchObject({ quorum: true, removed: false });
});

it("a learner gets its vote through one other member, and its log is not read repeatedly meanwhile", async () => {
  const { facts } = await new EtcdObserver().observe({
    ...around,
    running: true,
    service: { state: "active" } as EtcdQueryContext["service"],
    disk: { kind: "data", marker: marker() },
  });
  expect(facts).toMatchObject({ quorum: true, learner: true, removed: false });
});
