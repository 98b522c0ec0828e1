/** Tests the command `adopt-volumes`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  applyVolumeAdoptions,
  planVolumeAdoptions,
} from "../../../../scripts/cli/commands/stateAdoptVolumes.ts";
import { getStateResources } from "../../../../scripts/cli/stack/deployment.ts";
import {
  findClustersInState,
  type ClusterStateResources,
} from "../../../../scripts/cli/stack/stateOutputs.ts";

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
  const changes = planVolumeAdoptions(getStateResources(checkpoint), used);
  assert.deepEqual(
    changes.map(({ member, lost, used: now }) => [member, lost, now]),
    [["m2", ["vol-00000002"], "vol-0000000f"]],
  );
  assert.deepEqual(applyVolumeAdoptions(checkpoint, changes), {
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
  const changes = planVolumeAdoptions(getStateResources(before), used);
  assert.deepEqual(changes, [{ member: "m2", urn, lost: ["vol-00000002"], used: "vol-0000000f" }]);
  const after = applyVolumeAdoptions(before, changes);
  assert.deepEqual(after.deployment.resources, [
    memory("vol-0000000f"),
    ...cards,
    first,
    { urn, type: volume, custom: true, id: "vol-0000000f", ...owner },
  ]);
  assert.deepEqual(planVolumeAdoptions(getStateResources(after), used), []);

  // A shrink may follow at once, and retains the volume only by the option in the state.
  const bucket = { urn: "urn:x::etcd-backup", type: "aws:s3/bucket:Bucket", retainOnDelete: true };
  const ofProtected = planVolumeAdoptions([...getStateResources(before), bucket], used);
  const added = getStateResources(applyVolumeAdoptions(before, ofProtected)).at(-1);
  assert.deepEqual([added?.id, added?.["retainOnDelete"]], ["vol-0000000f", true]);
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
  const [first, second, ...more] = findClustersInState(both);
  assert.ok(first && second);
  assert.deepEqual([first, second], [one, two]);
  assert.deepEqual(more, []);
  const changes = planVolumeAdoptions(second, new Map([["m1", "vol-0000000f"]]));
  assert.deepEqual(applyVolumeAdoptions(both, changes).deployment.resources, [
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
  assert.deepEqual(
    planVolumeAdoptions(getStateResources(cluster), new Map([["m1", "vol-00000001"]])),
    [],
  );
  // And then it has taken up the new one: what is remembered follows.
  const [change] = planVolumeAdoptions(
    getStateResources(cluster),
    new Map([["m1", "vol-00000002"]]),
  );
  assert.deepEqual(change?.lost, ["vol-00000001"]);
});

test("after an unfinished import, the entry that waits for deletion keeps its id", () => {
  const volume = { urn: "urn:x::etcd-m1", type: "aws:ebs/volume:Volume" };
  const imported = (id: string) => ({ ...volume, id, importID: id, outputs: { id } });
  const old = { ...volume, id: "vol-a", delete: true };
  const change = { member: "m1", urn: volume.urn, lost: ["vol-b"], used: "vol-c" };
  const state = { deployment: { resources: [imported("vol-b"), old] } };
  assert.deepEqual(getStateResources(applyVolumeAdoptions(state, [change])), [
    imported("vol-c"),
    old,
  ]);
});

test("a record that the next run ignores does not make an adopted volume look lost", () => {
  const record = (kind: string, volumeId: string, run?: number) => ({
    urn: `urn:x::etcd-${kind}`,
    type: `etcd-cluster:index:${kind}`,
    outputs: { run, members: [{ name: "m1", volumeId }] },
  });
  const volume = { urn: "urn:x::etcd-m1", type: "aws:ebs/volume:Volume", id: "vol-b" };
  const listLost = (resources: ClusterStateResources, used: string) =>
    planVolumeAdoptions(resources, new Map([["m1", used]])).map(({ lost }) => lost);
  const [begun, places] = [record("Begun", "vol-a", 2), record("Places", "vol-b")];
  const finished = [record("Transition", "vol-b", 2), begun, places, volume];
  assert.deepEqual(listLost(finished, "vol-b"), []);
  assert.deepEqual(listLost(finished, "vol-c"), [["vol-b"]]);
  assert.deepEqual(listLost(finished, "vol-a"), [["vol-b"]]);

  const unfinished = [record("Transition", "vol-a", 1), begun, { ...volume, importID: "vol-b" }];
  assert.deepEqual(listLost([...unfinished, places], "vol-b"), []);
  assert.deepEqual(listLost([...unfinished, record("Places", "vol-a")], "vol-b"), [["vol-a"]]);
});
