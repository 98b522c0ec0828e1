/** Tests how raft's lines become events. */

import {
  addLeaderChange,
  parseLeaderChange,
  tellLastingLoss,
  type LeadershipHistory,
} from "../../../../scripts/agent/cluster/leadershipLog.ts";

const names = { a1: "m1", b2: "m2" };

/** Takes m1's lines, each with its time in milliseconds. */
function tell(...lines: readonly [at: number, message: string][]) {
  let history: LeadershipHistory = { at: 0 };
  const told: string[] = [];
  for (const [at, message] of lines) {
    const line = { logger: "raft", ts: new Date(at), msg: `raft.node: a1 ${message}` };
    for (const change of parseLeaderChange(JSON.stringify(line))) {
      const added = addLeaderChange(history, change, 1, names);
      told.push(...added.events.map((event) => `${event.at} ${event.text}`));
      ({ history } = added);
    }
  }
  return { history, told: told.slice(1) };
}

const following: [number, string] = [1, "elected leader b2 at term 2"];

it.each([
  [
    '{"level":"info","ts":"2027-01-05T21:00:17.533500Z","logger":"raft","caller":"etcdserver/zap_raft.go:77","msg":"raft.node: dfdffef14608ba73 lost leader c551191698a6cbdf at term 2"}',
    { at: 1799182817533.5, self: "dfdffef14608ba73", leader: undefined, term: 2 },
  ],
  [
    '{"level":"info","ts":"2027-01-05T21:00:17.704500Z","logger":"raft","caller":"v3@v3.6.0/node.go:370","msg":"raft.node: 174d85aa9ef276a0 elected leader c8468853d1f0e427 at term 3"}',
    { at: 1799182817704.5, self: "174d85aa9ef276a0", leader: "c8468853d1f0e427", term: 3 },
  ],
])("reads a line of etcd: %#", (line, change) => {
  expect(parseLeaderChange(line)).toEqual([change]);
});

it.each([
  "panic: raft.node: a1 elected leader a1 at term 9",
  '{"ts":"2027-01-05T21:00:17Z","msg":"raft.node: a1 elected leader a1 at term 9"}',
  '{"ts":"2027-01-05T21:00:17Z","logger":"raft","msg":"key raft.node: a1 lost leader a1 at term 9"}',
])("takes no other line for raft's: %s", (line) => {
  expect(parseLeaderChange(line)).toEqual([]);
});

it("gives one event for a quick election, and names the lost leader", () => {
  expect(
    tell(following, [5000, "lost leader b2 at term 2"], [5004, "elected leader a1 at term 3"]).told,
  ).toEqual(["5004 leads in term 3 of generation 1, 0.004 s after it lost its leader m2"]);
});

it("names a lost leader that it knew only by id while it was a learner", () => {
  const { history } = addLeaderChange(
    { at: 0 },
    { at: 1, self: "a1", term: 2, leader: "b2" },
    1,
    {},
  );
  const loss = { at: 2, self: "a1", term: 3, leader: undefined };
  expect(addLeaderChange(history, loss, 1, names).history.loss?.what).toBe("lost its leader m2");
});

it("gives a lasting loss its own event, once", () => {
  const lost: [number, string] = [5000, "lost leader b2 at term 3"];
  expect(tell(following, lost, [9000, "elected leader b2 at term 2"]).told).toEqual([
    "5000 lost its leader m2",
    "9000 follows m2 in term 2 of generation 1, 4.000 s after it lost its leader m2",
  ]);
  const { history } = tell(following, lost);
  expect(tellLastingLoss(history, 5999).events).toEqual([]);
  const told = tellLastingLoss(history, 6000);
  const leadership = { generation: 1, term: 2, role: "lost" };
  expect(told.events).toEqual([
    { at: 5000, kind: "election", text: "lost its leader m2", leadership },
  ]);
  expect(tellLastingLoss(told.history, 9000).events).toEqual([]);
});

it("tells of a change without a loss, and of a leader whose name it lacks", () => {
  expect(tell(following, [7, "changed leader from b2 to c3 at term 3"]).told).toEqual([
    "7 follows member c3 in term 3 of generation 1; before, m2 led",
  ]);
});

it("ignores a line that is read again, and the same leader after etcd's restart", () => {
  const won: [number, string] = [7, "elected leader a1 at term 3"];
  expect(tell(following, won, following, won, [9, won[1]]).told).toHaveLength(1);
});
