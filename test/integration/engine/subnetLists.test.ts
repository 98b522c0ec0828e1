/** Tests `existingNetwork` with whole lists of subnets, and the check of where subnets are. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import type { ExistingNetworkArgs } from "../../../components/index.ts";
import type { RunOptions } from "../../support/engine/standInStack.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { ownStack, preview } from "./ownedStack.ts";

const vpcId = "vpc-0123456789abcdef0";
const [a, b] = ["eu-central-1a", "eu-central-1b"];
/** An id ends with its zone's letter and a number. */
const subnet = (end: string): string => `subnet-000000${end}`;
const entries = [
  { zone: b, privateSubnetId: subnet("b1"), publicSubnetId: subnet("b2") },
  { zone: a, privateSubnetId: subnet("a1"), publicSubnetId: subnet("a2") },
];

const { stack, succeed, refuse, empty } = await ownStack({
  size: 1,
  zones: [a, b],
  existingNetwork: { vpcId, subnets: entries },
});

function createSubnets(...ends: string[]): void {
  for (const name of ends) {
    const fields = { vpcId, availabilityZone: `eu-central-1${name.slice(0, 1)}` };
    stack.world.resources.set(subnet(name), { type: "aws:ec2/subnet:Subnet", name, fields });
  }
}

/** Passes the lists as outputs. They are unknown until the topic that `SOURCE` names exists. */
const program: RunOptions["program"] = ({ EtcdCluster, Topic, pulumi, settings, ...etcd }) => {
  const { SOURCE, LISTS = "", PARTS } = process.env;
  const source = SOURCE ? new Topic(SOURCE, {}).arn : pulumi.output("");
  const [privateIds = [], publicIds = []] = JSON.parse(LISTS) as string[][];
  const existingNetwork =
    privateIds.length === 0
      ? settings.existingNetwork
      : {
          vpcId: pulumi.output(settings.existingNetwork?.vpcId ?? ""),
          privateSubnetIds: source.apply(() => privateIds),
          publicSubnetIds: source.apply(() => publicIds),
        };
  if (!PARTS) return new EtcdCluster("etcd", { ...settings, existingNetwork });
  const { zones, adminCidrs, artifacts, bastion, size, monitoring } = settings;
  return new etcd.EtcdNodeGroup("etcd", {
    adminCidrs,
    artifacts,
    bastion,
    size,
    monitoring,
    loadBalancer: false,
    network: new etcd.Network("etcd", { zones, existingNetwork }),
    authority: new etcd.TlsAuthority("etcd", {}),
    bucket: new etcd.BackupBucket("etcd", {}),
  });
};

function withLists(privateEnds: string[], publicEnds: string[], env = {}): RunOptions {
  const lists = [privateEnds, publicEnds].map((ends) => ends.map(subnet));
  return { program, env: { LISTS: JSON.stringify(lists), ...env } };
}

const noChanges = { args: ["--expect-no-changes"] };

test("`subnets` becomes the two lists without a diff, and the subnets in use are kept", async () => {
  createSubnets("a0", "a1", "a2", "a3", "b1", "b2", "c1");
  const lists = withLists(["c1", "a0", "b1", "a1"], ["a3", "a2", "b2"]);
  const { said } = await succeed({}, { ...lists, ...noChanges });
  assert.doesNotMatch(said, /This run|SubnetIds/);
});

test("a running cluster needs no lookup", beforeRelease, async () => {
  await succeed({}, { ...withLists(["b1", "a1"], ["a2", "b2"]), ...preview, ...noChanges });
});

test("a list without the subnet in use is refused", async () => {
  createSubnets("a0", "b1");
  await refuse(/created with subnet-000000a1/, {}, withLists(["a0", "b1"], ["a2", "b2"]));
});

test(
  "with unknown lists, a preview replaces nothing, and its saved plan holds",
  beforeRelease,
  async () => {
    const plan = join(stack.folder, "plan.json");
    const env = { SOURCE: "source", PULUMI_EXPERIMENTAL: "true" };
    const lists = withLists(["b1", "a1"], ["a2", "b2"], env);
    const { said } = await succeed({}, { ...lists, ...preview, args: ["--save-plan", plan] });
    assert.match(said, /privateSubnetIds is not known yet, so this preview assumes/);
    assert.deepEqual(said.match(/\d+ to (create|replace|delete)/g), ["1 to create"]);
    const { operations } = await succeed({}, { ...lists, args: ["--plan", plan] });
    assert.deepEqual(
      operations.map(({ name }) => name),
      ["source"],
    );
  },
);

test("an update with unknown lists is refused", async () => {
  await refuse(
    /SubnetIds: it comes from a resource that has failed or was left out/,
    {},
    {
      ...withLists(["b1", "a1"], ["a2", "b2"], { SOURCE: "source" }),
      args: ["--target", "**etcd-cluster:index:EtcdCluster**"],
    },
  );
});

test(
  "a new cluster previews with unknown lists, and finds its zone's subnet",
  beforeRelease,
  async () => {
    empty();
    const lists = withLists(["c1", "b1", "a1"], ["b2", "a2"], { SOURCE: "source" });
    assert.match((await succeed({}, { ...lists, ...preview })).said, /NetworkInterface/);
    await refuse(
      /lookup of subnet-000000.. has failed.*ec2:DescribeSubnets/s,
      {},
      withLists(["a1"], []),
    );
    createSubnets("a1", "a2", "b1", "b2", "c1");
    const { operations } = await succeed({}, lists);
    const interfaces = operations.filter(({ type }) => type.endsWith(":NetworkInterface"));
    assert.deepEqual(
      interfaces.map(({ inputs }) => inputs["subnetId"]),
      [subnet("a1")],
    );
  },
);

const givenAs: RunOptions["program"] = ({ EtcdCluster, Topic, pulumi, settings }) => {
  const ids = ["subnet-000000a1", "subnet-000000b1"];
  const [later, resolveLater] = pulumi.deferredOutput<string[]>();
  const lists: Record<string, () => ExistingNetworkArgs["privateSubnetIds"]> = {
    secret: () => pulumi.secret(ids),
    missing: () => pulumi.output(undefined as unknown as string[]),
    circular: () => later,
    elements: () => [...ids, new Topic("unused", {}).arn.apply(() => "subnet-000000c1")],
  };
  const privateSubnetIds = lists[process.env["LIST"] ?? ""]?.();
  const vpcId = settings.existingNetwork?.vpcId ?? "";
  const cluster = new EtcdCluster("etcd", {
    ...settings,
    existingNetwork: { vpcId, privateSubnetIds },
  });
  resolveLater(cluster.clientEndpoints);
  return cluster;
};

for (const [LIST, message] of Object.entries({
  secret: /privateSubnetIds: it is a secret.*pulumi\.unsecret/s,
  missing: /privateSubnetIds is "": this is not the id of a subnet/,
  circular: /privateSubnetIds: this output never resolves/,
})) {
  const options = LIST === "secret" ? {} : beforeRelease;
  test(`a ${LIST} list is refused`, options, () =>
    refuse(message, {}, { program: givenAs, env: { LIST } }),
  );
}

test("nothing depends on an unused element, whose replacement would replace members", async () => {
  await succeed({}, { program: givenAs, env: { LIST: "elements" } });
  const mentions = JSON.stringify(await stack.exportState()).match(/Topic::unused"/g);
  assert.deepEqual(mentions, ['Topic::unused"']);
});

test(
  "a subnet in the wrong zone gets a warning, and is refused for a new cluster",
  beforeRelease,
  async () => {
    const misplace = (): void => {
      const fields = { vpcId, availabilityZone: b };
      stack.world.resources.set(subnet("a1"), {
        type: "aws:ec2/subnet:Subnet",
        name: "a1",
        fields,
      });
    };
    const message =
      /subnets\[1\].privateSubnetId: the subnet for eu-central-1a is in eu-central-1b/;
    misplace();
    assert.match((await succeed({}, { ...preview, ...noChanges })).said, message);
    empty();
    misplace();
    await refuse(message);
  },
);

test("the parts take the lists without a diff too", beforeRelease, async () => {
  empty();
  createSubnets("a0", "a1", "a2", "b1", "b2");
  const parts = { PARTS: "1" };
  await succeed({}, withLists([], [], parts));
  await succeed({}, { ...withLists(["b1", "a0", "a1"], ["a2", "b2"], parts), ...noChanges });
  const unknown = withLists(["b1", "a1"], ["a2", "b2"], { ...parts, SOURCE: "source" });
  const { said } = await succeed({}, { ...unknown, ...preview });
  assert.deepEqual(said.match(/\d+ to (create|replace|delete)/g), ["1 to create"]);
});

test(
  "a preview gives a new bastion an unknown subnet, not the empty one on record",
  beforeRelease,
  async () => {
    empty();
    createSubnets("a1", "a2", "b1", "b2");
    await succeed({}, withLists(["a1", "b1"], []));
    const lists = withLists(["a1", "b1"], ["a2", "b2"], { SOURCE: "source" });
    const bastion = { create: true };
    const { said } = await succeed({ bastion }, { ...lists, ...preview, args: ["--diff"] });
    assert.match(said, /subnetId *: (\[unknown\]|output<string>)/);
  },
);
