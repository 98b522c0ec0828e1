/**
 * Changes the cluster's DNS names and a member's role with the real engine, against the lab's API
 * and without machines.
 */

import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { buildSync } from "esbuild";

import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import {
  createAwsClients,
  startTestLab,
  type Clients,
  type TestLab,
} from "../../support/lab/frontSupport.ts";
import { RealEngine } from "../../support/lab/realEngine.ts";
import { beforeRelease } from "../../support/repetitions.ts";

let lab: TestLab;
let aws: Clients;
let engine: RealEngine;
before(async () => {
  lab = await startTestLab();
  aws = createAwsClients(lab.lab.endpoint);
  engine = await RealEngine.create(lab.lab.endpoint);
});
after(async () => {
  await lab.stop();
  engine.remove();
});

/** The names of one member. A command stands for the roll that they wait for. */
const names = `
import { Vpc } from "@pulumi/aws/ec2";
import { local } from "@pulumi/command";
import { output } from "@pulumi/pulumi";
import { DnsDiscovery } from "./components/resources/discovery";

const { DOMAIN: domain, ROLL: create = "true", TAGS: tags = "{}" } = process.env;
const vpcId = new Vpc("net", { cidrBlock: "10.42.0.0/16" }).id;
const roll = new local.Command("roll", { create, triggers: [domain], addPreviousOutputInEnv: false });
const members = [{ member: "m1", address: "10.42.0.4" }];
new DnsDiscovery("names", { vpcId, domain, members, inService: [roll], tags: JSON.parse(tags), defaultTags: output({}) });
`;

const role = `
import { output } from "@pulumi/pulumi";
import { LateSettings } from "./components/guards/lateSettings";
import { MachineRole } from "./components/resources/machineRole";

const Statement = [{ Effect: "Allow", Action: "ec2:DescribeVolumes", Resource: "*" }];
const policy = output({ Version: "2012-10-17", Statement });
const options = { iamPath: "/", machines: { policyArns: [] } };
const late = new LateSettings({ options, settings: [] });
new MachineRole("m2", { roleName: "m2", policy, options, late, tags: {} });
`;

type Run = (command: "up" | "refresh" | "destroy", env?: Record<string, string>) => Promise<string>;

/** A stack of this program. Its commands answer their output if they fail, and else nothing. */
async function stackOf(name: string, contents: string): Promise<Run> {
  const place = join(engine.folder, name);
  mkdirSync(place);
  symlinkSync(join(repositoryRoot, "node_modules"), join(place, "node_modules"));
  const runtime = { name: "nodejs", options: { typescript: false } };
  writeFileSync(join(place, "Pulumi.yaml"), JSON.stringify({ name, runtime }));
  writeFileSync(join(place, "package.json"), JSON.stringify({ name, main: "index.js" }));
  buildSync({
    stdin: { contents, resolveDir: repositoryRoot },
    bundle: true,
    packages: "external",
    platform: "node",
    outfile: join(place, "index.js"),
  });
  const init = await engine.pulumi(place, ["stack", "init", "dev"]);
  assert.ok(!init.failed, init.said);
  return async (command, env) => {
    const { failed, said } = await engine.pulumi(place, [command, "--yes", "--skip-preview"], env);
    return failed ? said : "";
  };
}

/** Ids and names of the zones below a domain. */
async function zones(domain: string): Promise<{ id: string; name: string }[]> {
  const { HostedZones = [] } = await aws.route53.listHostedZones();
  return HostedZones.map(({ Id = "", Name = "" }) => ({
    id: Id.split("/").at(-1) ?? "",
    name: Name,
  })).filter(({ name }) => name.endsWith(`${domain}.`));
}

/** The zones below a domain, each followed by its A and SRV records. */
async function published(domain: string): Promise<string[]> {
  const all = (await zones(domain)).map(async ({ id, name }) => {
    const { ResourceRecordSets = [] } = await aws.route53.listResourceRecordSets({
      HostedZoneId: id,
    });
    const ours = ResourceRecordSets.filter(({ Type }) => Type === "A" || Type === "SRV");
    return [name, ...ours.map(({ Name = "" }) => Name).sort()];
  });
  return (await Promise.all(all)).flat();
}

void test("another domain: the old names stay until the members have changed, and if that fails", async () => {
  const run = await stackOf("domain", names);
  const of = (domain: string): string[] =>
    ["", "_etcd-client-ssl._tcp.", "_etcd-server-ssl._tcp.", "m1."].map(
      (host) => `${host}${domain}.`,
    );
  assert.equal(await run("up", { DOMAIN: "old.moving" }), "");
  assert.match(await run("up", { DOMAIN: "new.moving", ROLL: "false" }), /exit status 1/);
  // No new zone either: with it, going back would ask for a second zone of the old name in the VPC,
  // which Route 53 refuses.
  assert.deepEqual(await published("moving"), of("old.moving"));
  assert.equal(await run("up", { DOMAIN: "new.moving" }), "");
  assert.deepEqual(await published("moving"), of("new.moving"));
});

void test(
  "45 tags: the zone is created with ten, and one that has more keeps them",
  beforeRelease,
  async () => {
    const run = await stackOf("tags", names);
    const keys = Array.from({ length: 45 }, (_, index) => `t${index + 10}`);
    const env = {
      DOMAIN: "tagged",
      TAGS: JSON.stringify(Object.fromEntries(keys.map((key) => [key, "x"]))),
    };
    assert.equal(await run("up", env), "");
    const [{ id: ResourceId } = { id: "" }] = await zones("tagged");
    const zone = { ResourceType: "hostedzone", ResourceId } as const;
    const tagged = async (): Promise<string[]> => {
      const { ResourceTagSet } = await aws.route53.listTagsForResource(zone);
      return (ResourceTagSet?.Tags ?? []).map(({ Key = "" }) => Key).sort();
    };
    assert.deepEqual(await tagged(), keys.slice(0, 10));

    // As a zone of an earlier release, which was given them ten at a time.
    for (const from of [10, 20]) {
      const AddTags = keys.slice(from, from + 10).map((Key) => ({ Key, Value: "x" }));
      await aws.route53.changeTagsForResource({ ...zone, AddTags });
    }
    assert.equal(await run("refresh", env), "");
    assert.equal(await run("up", env), "");
    assert.deepEqual(await tagged(), keys.slice(0, 30));
  },
);

void test(
  "a role is deleted although an eviction has given it another inline policy",
  beforeRelease,
  async () => {
    const run = await stackOf("role", role);
    assert.equal(await run("up"), "");
    const Statement = [{ Effect: "Deny", Action: "*", Resource: "*" }];
    const PolicyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
    await aws.iam.putRolePolicy({ RoleName: "m2", PolicyName: "revoked", PolicyDocument });
    assert.equal(await run("destroy"), "");
    await assert.rejects(aws.iam.getRole({ RoleName: "m2" }), { name: "NoSuchEntityException" });
  },
);
