/** Tests that everything gets the required tags. */

import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";

import * as pulumi from "@pulumi/pulumi";

import type { EtcdClusterArgs } from "../../../components/index.ts";
import { BackupBucket, EtcdCluster, LoadBalancer } from "../../../components/index.ts";
import { answers, outputs } from "../../support/awsMocks.ts";
import { minimalArgs } from "../../support/cluster.ts";
import { record, type Recording, type RecordedResource } from "../../support/recordingMocks.ts";
import { captureUnhandledRejections } from "../../support/unhandled.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

/** What an account demands: one tag by the program, another by its provider. */
const own = { CostCenter: "4711" };
const defaults = { Owner: "storage", Name: "from the provider" };
const objectTags = { DataClass: "internal" };

function build(args: Partial<EtcdClusterArgs> = {}, given: Record<string, string> = defaults) {
  return record(() => new EtcdCluster("etcd", { ...minimalArgs, tags: own, ...args }), outputs, {
    ...answers,
    "aws:index/getDefaultTags:getDefaultTags": () => ({ tags: given }),
  });
}

const sdk = dirname(require.resolve("@pulumi/aws/package.json"));

/** Whether the provider's resource can bear tags, by its own types. */
function bearsTags({ type }: RecordedResource): boolean {
  const path = /^aws:([^:]+):/.exec(type)?.[1];
  return (
    path !== undefined &&
    readFileSync(join(sdk, `${path}.d.ts`), "utf8").includes("readonly tagsAll:")
  );
}

let cluster: Recording<EtcdCluster>;
beforeAll(async () => {
  cluster = await build({ spot: true, deletionProtection: false, egress: "vpcEndpoints" });
});

test("everything that can have tags has the account's", async () => {
  const more = await build({ egress: "natPerZone", objectTags });
  const all = [...cluster.resources, ...more.resources].filter(bearsTags);
  expect(all.length).toBeGreaterThan(100);
  const isObject = ({ type }: RecordedResource) => type.includes("bucketObjectv2");
  const without = all
    .filter((each) => !isObject(each))
    .filter(({ inputs }) => (inputs["tags"] as typeof own | undefined)?.CostCenter !== "4711");
  expect(without.map(({ type, name }) => `${type} ${name}`)).toEqual([]);
  const objects = more.resources.filter(isObject);
  expect(objects.length).toBeGreaterThan(9);
  for (const { inputs } of objects) expect(inputs["tags"]).toEqual(objectTags);
});

test("what AWS launches has them too, and the provider's default tags, which do not reach it by themselves", () => {
  const identity = { "etcd-cluster:cluster": "etcd", "etcd-cluster:member": "m2" };
  const account = { CostCenter: "4711", Owner: "storage" };
  const template = cluster.find("aws:ec2/launchTemplate:LaunchTemplate", "etcd-m2");
  const root = { ...account, "etcd-cluster:cluster": "etcd", Name: "etcd-m2-root" };
  expect(template.inputs["tagSpecifications"]).toEqual([
    { resourceType: "instance", tags: { ...account, ...identity, Name: "etcd-m2" } },
    { resourceType: "volume", tags: root },
    { resourceType: "spot-instances-request", tags: root },
  ]);
  const group = cluster.find("aws:autoscaling/group:Group", "etcd-m2").inputs["tags"];
  const tags = Object.entries({ ...account, ...identity, Name: "etcd-m2" });
  expect(new Set(group as object[])).toEqual(
    new Set(tags.map(([key, value]) => ({ key, value, propagateAtLaunch: false }))),
  );
  const bastion = cluster.find("aws:ec2/instance:Instance", "etcd-bastion");
  expect(bastion.inputs["volumeTags"]).toEqual({
    ...account,
    "etcd-cluster:cluster": "etcd",
    Name: "etcd-bastion",
  });
});

/** A member's desired state, as its agent reads it. */
function stateOf(recording: Recording<EtcdCluster>, member: string): Record<string, unknown> {
  const { inputs } = recording.find(
    "aws:s3/bucketObjectv2:BucketObjectv2",
    `etcd-${member}-config`,
  );
  return JSON.parse(String(inputs["content"])) as Record<string, unknown>;
}

test("agents are given the required tags, if there are any", async () => {
  expect(stateOf(cluster, "m1")["tags"]).toEqual({ CostCenter: "4711", Owner: "storage" });
  expect(stateOf(cluster, "m1")).not.toHaveProperty("objectTags");
  expect(stateOf(await build({ objectTags }), "m1")["objectTags"]).toEqual(objectTags);
  expect(stateOf(await build({ tags: {} }, {}), "m1")).not.toHaveProperty("tags");
});

test("every object names the key that encrypts it: some accounts refuse a put that leaves that to the bucket", () => {
  const objects = cluster.resources.filter(({ type }) => type.includes("bucketObjectv2"));
  expect(objects.length).toBeGreaterThan(9);
  const key = "arn:aws:kms:eu-central-1:123456789012:key/0000";
  expect(new Set(objects.map(({ inputs }) => inputs["kmsKeyId"]))).toEqual(new Set([key]));
});

test("S3 takes ten tags: a provider with more keeps them from the objects", async () => {
  const many = Object.fromEntries(Array.from({ length: 11 }, (_, index) => [`t${index}`, "x"]));
  const config = (recording: Recording<EtcdCluster>) =>
    recording.find("aws:s3/bucketObjectv2:BucketObjectv2", "etcd-m1-config").inputs;
  expect(config(await build({ hostedZone: "none" }, many))["overrideProvider"]).toEqual({
    defaultTags: { tags: {} },
  });
  expect(config(cluster)).not.toHaveProperty("overrideProvider");
});

test("the pointer that a member rewrites gets no default tags, which it would lose", () => {
  const { inputs } = cluster.find("aws:s3/bucketObjectv2:BucketObjectv2", "etcd-m1-approved");
  expect(inputs["overrideProvider"]).toEqual({ defaultTags: { tags: {} } });
});

test("default tags of the provider that AWS would refuse half-way are refused before anything is built", async () => {
  expect(await captureUnhandledRejections(() => build({}, { costcenter: "1", name: "x" }))).toMatch(
    /\(2 problems\); nothing was changed\.\n.*"costcenter": .* from CostCenter\.\n.*\n.*"name": .* from Name\./,
  );
  const many = Object.fromEntries(Array.from({ length: 47 }, (_, index) => [`t${index}`, "x"]));
  expect(await captureUnhandledRejections(() => build({ hostedZone: "none" }, many))).toMatch(
    /1 problem.*\n.*"51 tags": .* 50 /,
  );
});

const valueRule = `a tag's value has at most 256 letters, digits, spaces or _.:/=+-@.
    Remedy: shorten the value, or replace its unusual characters.`;

test.each([
  ["tags", { tags: { Service: pulumi.secret("Orders (EU)") } }, {}],
  ["aws:defaultTags.tags", {}, { Service: "Orders (EU)" }],
])("a value that IAM refuses is refused in %s, and not shown", async (path, args, theirs) => {
  expect(await captureUnhandledRejections(() => build(args, theirs))).toBe(
    `The etcd cluster cannot be built as configured (1 problem); nothing was changed.
  - ${path}["Service"]: ${valueRule}`,
  );
  const buildBucket = () =>
    record(() => new BackupBucket("etcd", { region: minimalArgs.region, ...args }), outputs, {
      ...answers,
      "aws:index/getDefaultTags:getDefaultTags": () => ({ tags: theirs }),
    });
  expect(await captureUnhandledRejections(buildBucket)).toContain(
    `- ${path}["Service"]: ${valueRule}`,
  );
});

test("a load balancer alone checks a tag that is an output, and makes no call under mocks", async () => {
  const buildBalancer = (Service: string) => {
    const place = { vpcId: "vpc-01234567", subnetIds: ["subnet-01234567"] };
    const tags = { Service: pulumi.secret(Service) };
    return record(() => new LoadBalancer("etcd", { ...place, tags }), outputs, answers);
  };
  expect((await buildBalancer("Orders")).calls).toEqual([]);
  expect(await captureUnhandledRejections(() => buildBalancer("Orders (EU)"))).toContain(
    `- tags["Service"]: ${valueRule}`,
  );
});

test("a default tag's key gets the check of a key in tags", async () => {
  expect(await captureUnhandledRejections(() => build({}, { "a&b": "", "aws:x": "" }))).toMatch(
    /\(1 problem\).*\n {2}- aws:defaultTags\.tags\["a&b"\] is "a&b": a tag's key has 1 to 128 /,
  );
});

test("an invalid default tag that tags overrides gets a warning", async () => {
  const log = jest.requireActual<typeof pulumi.log>("@pulumi/pulumi/log/index.js");
  const warn = jest.spyOn(log, "warn").mockResolvedValue();
  await build({}, { CostCenter: "(none)" });
  expect(warn.mock.calls.map(([text]) => text)).toEqual([
    `S3 may refuse the cluster's uploads because of aws:defaultTags.tags["CostCenter"]: ${valueRule}`,
  ]);
  warn.mockRestore();
});

/** So many tags, from `<prefix>0` on. */
function some(prefix: string, length: number): Record<string, string> {
  return Object.fromEntries(Array.from({ length }, (_, index) => [`${prefix}${index}`, "x"]));
}

test.each([
  [9, 0, 9],
  [45, 0, 9],
  [6, 4, 5],
  [1, 9, 0],
])(
  "Route 53 takes ten tags: of %i, beside %i default ones, the zone gets %i",
  async (asked, theirs, kept) => {
    const built = await build({ tags: some("own", asked) }, some("default", theirs));
    expect(built.find("aws:route53/zone:Zone", "etcd-names").inputs["tags"]).toEqual({
      "etcd-cluster:cluster": "etcd",
      ...some("own", kept),
    });
  },
);

test("a tag that overrides a default one takes no room in the zone", async () => {
  const built = await build({ tags: { more: "x", default3: "ours" } }, some("default", 9));
  expect(built.find("aws:route53/zone:Zone", "etcd-names").inputs["tags"]).toEqual({
    "etcd-cluster:cluster": "etcd",
    default3: "ours",
  });
});

test("default tags that leave the zone no room are refused before anything is built", async () => {
  expect(await captureUnhandledRejections(() => build({}, some("default", 10)))).toMatch(
    /1 problem.*\n.*aws:defaultTags is "10 tags": Route 53 takes 10 tags .*\n.*hostedZone/,
  );
});
