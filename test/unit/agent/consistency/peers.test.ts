/**
 * Tests when a damaged copy may be set aside, if other members lie, answer late or do not answer.
 */

import type { EtcdEndpoint } from "../../../../scripts/agent/adapters/etcd/client.ts";
import type { EtcdAlarm, MemberStatus } from "../../../../scripts/agent/cluster/memberList.ts";
import { compareVoterKeys, comparePeerKeys } from "../../../../scripts/agent/consistency/peers.ts";
import { computeShareSeconds } from "../../../../scripts/agent/decisions/consistency/keyHashes.ts";

/** What the member at an address answers; what is undefined comes too late. */
interface Answers {
  readonly status?: Partial<MemberStatus> | undefined;
  readonly alarms?: readonly EtcdAlarm[];
  /** By revision. */
  readonly hash?: ((revision: bigint) => string) | undefined;
}

const late = (): Promise<never> => Promise.reject(new Error("deadline exceeded"));

let members: Record<string, Answers> = {};
let shared: unknown;
let calls: string[] = [];

beforeEach(() => {
  [shared, calls] = [undefined, []];
});

jest.mock("../../../../scripts/agent/adapters/os/log.ts");
jest.mock("../../../../scripts/agent/adapters/etcd/preloadRequests.ts", () => ({
  requestPreload: (_: unknown, dbBytes: number) => Promise.resolve(dbBytes === 0),
}));
jest.mock("../../../../scripts/agent/consistency/sharedHashes.ts", () => ({
  readSharedHashes: () => Promise.resolve(shared),
  shareHashes: () => Promise.resolve(),
}));

jest.mock("../../../../scripts/agent/adapters/etcd/client.ts", () => ({
  withEtcdClient: (address: string, _: number, ask: (endpoint: EtcdEndpoint) => unknown) => {
    const { status, alarms = [], hash } = members[address] ?? {};
    return ask({
      status: () => (status === undefined ? late() : Promise.resolve(status)),
      alarms: () => Promise.resolve(alarms),
      memberList: () => Promise.resolve(list),
      moveLeader: (to: string) => calls.push(`${to} leads`),
      keyCount: () => Promise.resolve(1),
      hashKv: async (revision: bigint) => {
        calls.push(`${address} begins`);
        await new Promise(setImmediate);
        calls.push(`${address} ends`);
        return hash === undefined ? late() : { hash: hash(revision), compactRevision: "1" };
      },
    } as unknown as EtcdEndpoint);
  },
}));

const names = ["m1", "m2", "m3", "m4", "m5"];
const roster = names.map((name) => ({ name, address: name, volumeId: `vol-${name}` }));
const list = {
  clusterId: "c",
  members: names.map((name) => ({
    id: `id-${name}`,
    name,
    isLearner: false,
    peerUrls: [`https://${name}:2380`],
  })),
};
const healthy = (name: string): Answers => ({
  status: {
    id: `id-${name}`,
    clusterId: "c",
    leader: "id-m2",
    revision: 9n,
    dbSizeBytes: 0,
    errors: [],
  },
  hash: (revision) => `h${revision}`,
});

/** Whether m1 may give up its data when the others answer so. */
const agree = async (changes: Record<string, Answers>, size = 3): Promise<boolean> => {
  members = Object.fromEntries(names.map((name) => [name, { ...healthy(name), ...changes[name] }]));
  const some = { ...list, members: list.members.slice(0, size) };
  return (await comparePeerKeys("m1", roster.slice(0, size), some, {} as never)).othersAgree;
};
const status = (name: string, changes: Partial<MemberStatus>): Answers => ({
  status: { ...healthy(name).status, ...changes },
});

test("a quorum that holds the same keys is enough, also where one is behind or away", async () => {
  expect(await agree({})).toBe(true);
  expect(await agree({ m3: status("m3", { revision: 7n }) })).toBe(true);
  expect(await agree({ m5: { status: undefined } }, 5)).toBe(true);
});

test("an alarm that names no member does not keep a minority's data in use", async () => {
  const alarms = [{ memberId: "0", kind: "Corrupt" }] as const;
  expect(await agree({ m2: { alarms } })).toBe(true);
  expect(await agree({ m2: { alarms }, m3: { hash: () => "other" } })).toBe(false);
});

test.each<[string, number, Record<string, Answers>]>([
  ["answers too late", 3, { m3: { status: undefined } }],
  ["says who it is, and is too late with its hash", 3, { m3: { hash: undefined } }],
  [
    "is too late with its hash, although the rest would be a quorum",
    5,
    { m3: { hash: undefined } },
  ],
  ["holds other keys", 3, { m3: { hash: () => "other" } }],
  ["holds other keys, although the rest would be a quorum", 5, { m3: { hash: () => "other" } }],
  ["says that it is another one", 3, { m3: status("m3", { id: "id-m2" }) }],
  ["says that it is the damaged one", 3, { m3: status("m3", { id: "id-m1" }) }],
  ["is of another cluster", 3, { m3: status("m3", { clusterId: "d" }) }],
  ["has no leader", 3, { m3: status("m3", { leader: undefined }) }],
  ["has an alarm", 3, { m2: { alarms: [{ memberId: "id-m3", kind: "Corrupt" }] } }],
])("no data is given up while one of the others %s", async (_, size, changes) => {
  expect(await agree(changes, size)).toBe(false);
});

test("a member cannot answer for another one, and so make its keys look damaged", async () => {
  const lies = { ...status("m2", { id: "id-m1" }), hash: () => "other" };
  members = Object.fromEntries(names.map((name) => [name, healthy(name)]));
  members["m2"] = lies;
  expect(await compareVoterKeys(roster, list, {} as never)).toEqual({
    alike: ["id-m1", "id-m3", "id-m4", "id-m5"],
    different: [],
    isUndecided: false,
  });
});

test("members hash one at a time, and the leader last", async () => {
  await agree({}, 5);
  expect(calls).toEqual(
    ["m3", "m4", "m5", "m2"].flatMap((name) => [`${name} begins`, `${name} ends`]),
  );
});

test.each([
  [["x", "x"], ["id-m1"]],
  [["x", "y", "y"], ["id-m1"]],
  [["x", "y", "z"], []],
  [["x", "h9", "h9"], []],
])("only a repeated hash convicts: %j", async (answers, different) => {
  members = Object.fromEntries(names.map((name) => [name, healthy(name)]));
  members["m1"] = { ...healthy("m1"), hash: () => answers.shift() ?? "" };
  expect(await compareVoterKeys(roster, list, {} as never)).toMatchObject({
    different,
    isUndecided: false,
  });
});

test("a recent agreement is enough to rejoin, but not to give up data", async () => {
  shared = names
    .slice(1)
    .map((name) => ({ id: `id-${name}`, name, hash: "h", compacted: 1, revision: 9 }));
  expect(await agree({ m3: { hash: () => "other" } }, 5)).toBe(false);
  calls = [];
  expect(await comparePeerKeys("m1", roster, list, {} as never, false)).toEqual({
    othersAgree: true,
  });
  expect(calls).toEqual([]);
});

test("hashes are shared for at most a minute", () => {
  expect([0.1, 3, 500].map(computeShareSeconds)).toEqual([2, 60, 60]);
});

test.each([
  [3, []],
  [5, ["id-m3 leads"]],
])(
  "of %i, an uncached leader hands over only to a member with a majority's keys",
  async (size, moves) => {
    expect(await agree({ m2: status("m2", { dbSizeBytes: 1 }) }, size)).toBe(true);
    expect(calls.filter((call) => call.endsWith("leads"))).toEqual(moves);
  },
);
