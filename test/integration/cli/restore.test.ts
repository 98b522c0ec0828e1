/** Tests `make fence`, `make restore` and `make adopt`. */

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { adopted, adoptions, clustersOf } from "../../../scripts/cli/commands/adoptVolumes.ts";
import { judgeFencing, type FencingFacts } from "../../../scripts/cli/aws/fencing.ts";
import { describe as historyInWords } from "../../../scripts/cli/commands/history.ts";
import { durationOf, timeOf } from "../../../scripts/cli/remote/agentCalls.ts";
import {
  describe as inWords,
  describeMoment,
  momentOptions,
  type Answer,
} from "../../../scripts/cli/commands/restore.ts";

describe("a member is fenced only when AWS confirms all three facts", () => {
  const off: FencingFacts = {
    wanted: 0,
    machines: [],
    attached: [],
    instances: [{ id: "i-01", state: "terminated" }],
  };
  test("group at zero, machines terminated, volume detached", () => {
    assert.equal(judgeFencing(off), undefined);
    assert.equal(judgeFencing({ ...off, instances: [] }), undefined);
  });
  const alive: [string, Partial<FencingFacts>, RegExp][] = [
    ["a group that wants a machine", { wanted: 1 }, /sets it to 0/],
    ["a group that has one", { machines: ["i-02"] }, /still has i-02/],
    [
      "a machine that is only stopping",
      { instances: [...off.instances, { id: "i-03", state: "shutting-down" }] },
      /i-03 is shutting-down/,
    ],
    ["a stopped machine", { instances: [{ id: "i-04", state: "stopped" }] }, /i-04 is stopped/],
    ["a volume", { attached: [{ id: "vol-01", to: "i-05" }] }, /vol-01 is still attached to i-05/],
  ];
  for (const [what, changes, reason] of alive) {
    test(`${what} is not`, () => {
      assert.match(judgeFencing({ ...off, ...changes }) ?? "", reason);
    });
  }
});

test("what can be restored, as text", () => {
  const answer: Answer = {
    cluster: "etcd-dev",
    generation: 2,
    phase: "rollCall",
    epoch: 5,
    attested: [
      { member: "m1", setAside: [{ generation: 1, term: 2, index: 9 }] },
      {
        member: "m2",
        data: { generation: 2, term: 3, index: 17, damage: "a record's checksum is wrong" },
        setAside: [],
      },
    ],
    unaccounted: ["m3"],
    candidates: [
      {
        name: "m2",
        rank: { generation: 2, term: 3, index: 17 },
        holder: "m2",
        damage: "a record's checksum is wrong",
      },
      { name: "backups/m1/x.db", rank: { generation: 2, term: 3, index: 4 } },
    ],
    chosen: { name: "m2", holder: "m2" },
  };
  assert.deepEqual(inWords(answer).split("\n"), [
    "cluster etcd-dev, generation 2, rollCall, epoch 5",
    "",
    "MEMBER  TERM/INDEX  DATA                          SET ASIDE",
    "m1      blank       -                             1",
    "m2      3/17        a record's checksum is wrong  0",
    "",
    "    GENERATION  TERM  INDEX  COPY             DAMAGE",
    "->  2           3     17     m2               a record's checksum is wrong",
    "    2           3     4      backups/m1/x.db",
    "",
    "m3: has not reported its data yet; fence a member that cannot answer",
  ]);
  assert.match(inWords({ ...answer, candidates: [], chosen: undefined }), /there is no copy/);
});

test("only a volume that a member uses instead of the state's one is adopted, and nothing else changes", () => {
  const volume = (member: string, id: string) => ({
    urn: `urn:pulumi:dev::etcd-cluster::etcd-cluster:index:EtcdCluster$aws:ebs/volume:Volume::dev-${member}`,
    type: "aws:ebs/volume:Volume",
    id,
    outputs: { id, size: 10 },
    more: "kept",
  });
  const other = { urn: "urn:x::other-m1", type: "aws:ec2/eip:Eip", id: "eip-1" };
  const checkpoint = {
    version: 3,
    deployment: { resources: [other, volume("m1", "vol-00000001"), volume("m2", "vol-00000002")] },
  };
  const used = new Map([
    ["m1", "vol-00000001"],
    ["m2", "vol-0000000f"],
  ]);
  const changes = adoptions(checkpoint, used);
  assert.deepEqual(
    changes.map(({ member, lost, used: now }) => [member, lost, now]),
    [["m2", ["vol-00000002"], "vol-0000000f"]],
  );
  assert.deepEqual(adopted(checkpoint, changes), {
    version: 3,
    deployment: { resources: [other, volume("m1", "vol-00000001"), volume("m2", "vol-0000000f")] },
  });
});

test("a volume that a refresh has dropped comes back, and what the next run compares with follows", () => {
  const of = (type: string, name: string) =>
    `urn:pulumi:dev::etcd-cluster::etcd-cluster:index:MemberIdentity$${type}::${name}`;
  const [volume, card] = [
    "aws:ebs/volume:Volume",
    "aws:ec2/networkInterface:NetworkInterface",
  ] as const;
  const owner = { parent: "urn:parent", provider: "urn:aws::1" };
  const cards = ["m1", "m2"].map((member) => ({
    urn: of(card, `etcd-${member}`),
    type: card,
    id: `eni-${member}`,
    ...owner,
  }));
  const first = { urn: of(volume, "etcd-m1"), type: volume, id: "vol-00000001", outputs: {} };
  const memory = (second: string) => ({
    urn: "urn:x::etcd-transition",
    type: "etcd-cluster:index:Transition",
    outputs: {
      size: 2,
      members: [
        { name: "m1", volumeId: "vol-00000001", zone: "a" },
        { name: "m2", volumeId: second, zone: "b" },
      ],
    },
  });
  const before = { deployment: { resources: [memory("vol-00000002"), ...cards, first] } };
  const used = new Map([
    ["m1", "vol-00000001"],
    ["m2", "vol-0000000f"],
  ]);
  const urn = of(volume, "etcd-m2");
  const changes = adoptions(before, used);
  assert.deepEqual(changes, [{ member: "m2", urn, lost: ["vol-00000002"], used: "vol-0000000f" }]);
  const after = adopted(before, changes);
  assert.deepEqual(after.deployment.resources, [
    memory("vol-0000000f"),
    ...cards,
    first,
    { urn, type: volume, custom: true, id: "vol-0000000f", ...owner },
  ]);
  assert.deepEqual(adoptions(after, used), []);
});

test("of two clusters in a stack, each has its own members and volumes", () => {
  const stack = { urn: "urn:stack", type: "pulumi:pulumi:Stack" };
  const cluster = (name: string, lost: string) => {
    const top = `urn:x::${name}`;
    const members = [{ name: "m1", volumeId: lost }];
    const type = "etcd-cluster:index:EtcdCluster";
    return [
      { urn: top, type, parent: stack.urn, outputs: { members } },
      { urn: `${top}-group`, type: "etcd-cluster:index:EtcdNodeGroup", parent: top },
      {
        urn: `${top}-m1`,
        type: "aws:ebs/volume:Volume",
        id: lost,
        parent: `${top}-group`,
        outputs: { id: lost },
      },
    ];
  };
  const [one, two] = [cluster("one", "vol-00000001"), cluster("two", "vol-00000002")];
  const both = { deployment: { resources: [stack, ...one, ...two] } };
  const [first, second, ...more] = clustersOf(both);
  assert.ok(first && second);
  assert.deepEqual([first.deployment.resources, second.deployment.resources], [one, two]);
  assert.deepEqual(more, []);
  const changes = adoptions(second, new Map([["m1", "vol-0000000f"]]));
  assert.deepEqual(adopted(both, changes).deployment.resources, [
    stack,
    ...one,
    ...cluster("two", "vol-0000000f"),
  ]);
});

test("a volume that Pulumi created after the last complete run is not replaced by the previous one", () => {
  const cluster = {
    deployment: {
      resources: [
        {
          urn: "urn:pulumi:dev::x::etcd-cluster:index:EtcdCluster::etcd",
          type: "etcd-cluster:index:EtcdCluster",
          outputs: { members: [{ name: "m1", volumeId: "vol-00000001" }] },
        },
        {
          urn: "urn:pulumi:dev::x::aws:ebs/volume:Volume::etcd-m1",
          type: "aws:ebs/volume:Volume",
          id: "vol-00000002",
        },
      ],
    },
  };
  // The member still says the lost one.
  assert.deepEqual(adoptions(cluster, new Map([["m1", "vol-00000001"]])), []);
  // And then it has taken up the new one: what is remembered follows.
  const [change] = adoptions(cluster, new Map([["m1", "vol-00000002"]]));
  assert.deepEqual(change?.lost, ["vol-00000001"]);
});

test("a moment to go back to: one source, and what it loses in numbers", () => {
  assert.equal(momentOptions({ copy: "m1" }), undefined);
  assert.deepEqual(momentOptions({ "before-revision": "4711" }), { "before-revision": "4711" });
  const at = "2026-12-17T15:03:10Z";
  assert.deepEqual(momentOptions({ at }), { at: "1797519790000" });
  assert.throws(() => momentOptions({ at, copy: "m1" }), /only one of/);
  assert.throws(() => momentOptions({ "before-revision": "0" }), /expected a revision/);
  for (const wrong of ["2026-12-17", "2026-13-17T15:03:10Z", "15:03"]) {
    assert.throws(() => timeOf(wrong), /expected a time in UTC/);
  }
  const moment = {
    cluster: "etcd-dev",
    copy: "backups/m1/x.db",
    upTo: 99,
    revision: 4710,
    generation: 1,
    lost: { revisions: 37, keys: 12, since: timeOf(at), generations: 0, isMore: false },
  };
  const where = "backups/m1/x.db, and the log after it up to entry 99";
  assert.deepEqual(describeMoment(moment).split("\n"), [
    `goes back to revision 4710 of generation 1: ${where}`,
    "lost: 37 revisions, which changed 12 keys, the first at 2026-12-17T15:03:10.000Z",
  ]);
  const later = { ...moment, lost: { revisions: 0, keys: 0, generations: 2, isMore: true } };
  assert.match(
    describeMoment(later),
    /\nlost: at least 0 revisions.*\nlost: everything since, up to generation 3$/,
  );
});

test("who changed what and when, as text", () => {
  assert.deepEqual(["90s", "15m", "1h", "2d"].map(durationOf), [90, 900, 3600, 172_800]);
  assert.throws(() => durationOf("1 hour"), /expected a duration/);
  const changes = [
    { revision: 7, at: timeOf("2026-12-17T15:03:10Z"), kind: "put", key: "/app/a", value: "1" },
    { revision: 8, at: timeOf("2026-12-17T15:03:11Z"), user: "alice", kind: "delete", key: "/b" },
  ] as const;
  assert.deepEqual(historyInWords({ changes: [...changes], omitted: 0 }, true).split("\n"), [
    "REVISION  TIME                      USER   CHANGE  KEY     VALUE",
    "7         2026-12-17T15:03:10.000Z  -      put     /app/a  1",
    "8         2026-12-17T15:03:11.000Z  alice  delete  /b",
  ]);
  assert.match(historyInWords({ changes: [], omitted: 3 }, false), /^3 older changes are left out/);
});
