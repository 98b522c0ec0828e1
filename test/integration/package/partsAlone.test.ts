/**
 * Runs the components that stand alone, and the checkout's program, with the real engine against
 * the lab's API.
 */

import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import {
  createAwsClients,
  region,
  startTestLab,
  type TestLab,
} from "../../support/lab/frontSupport.ts";
import { RealEngine } from "../../support/lab/realEngine.ts";
import { readPage } from "../../support/markdown.ts";
import { beforeRelease } from "../../support/repetitions.ts";

let lab: TestLab;
let engine: RealEngine;
before(async () => {
  lab = await startTestLab();
  engine = await RealEngine.create(lab.lab.endpoint);
});
after(async () => {
  await lab.stop();
  engine.remove();
});

type Run = (command: string, args?: object, env?: Record<string, string>) => Promise<string>;

/**
 * A stack of a program, in which `etcd` is the package and `args` what a run is given. A run
 * answers its output, after `ok` or `failed`. Without `typescript`, Node strips the types itself,
 * in half the time of ts-node.
 */
async function stackOf(
  name: string,
  program: string,
  { config = "", typescript = false } = {},
): Promise<Run> {
  const place = join(engine.folder, name);
  mkdirSync(place);
  for (const shared of ["node_modules", "tsconfig.json"])
    symlinkSync(join(repositoryRoot, shared), join(place, shared));
  const files = {
    "Pulumi.yaml": JSON.stringify({ name, runtime: { name: "nodejs", options: { typescript } } }),
    "package.json": JSON.stringify({ name, type: "module", main: "index.ts" }),
    "index.ts": `import * as etcd from ${JSON.stringify(join(repositoryRoot, "components/index.ts"))};
      const args = JSON.parse(process.env.ARGS);
      ${program}`,
  };
  for (const [file, text] of Object.entries(files)) writeFileSync(join(place, file), text);
  const init = await engine.pulumi(place, ["stack", "init", "dev"]);
  assert.ok(!init.failed, init.said);
  // Afterwards, because `stack init` would rewrite it.
  appendFileSync(join(place, "Pulumi.dev.yaml"), `config:\n  aws:region: ${region}\n${config}`);
  return async (command, args = {}, env = {}) => {
    const { failed, said } = await engine.pulumi(place, command.split(" "), {
      ARGS: JSON.stringify(args),
      ...env,
    });
    return `${failed ? "failed" : "ok"}\n${said}`;
  };
}

const up = "up --yes --skip-preview";

test("a balancer and an authority preview alone", beforeRelease, async () => {
  const balancer = await stackOf("balancer", `new etcd.LoadBalancer("alone", args);`);
  const place = {
    vpcId: "vpc-01234567",
    subnetIds: ["subnet-01234567"],
    targets: { a: "10.0.0.4" },
  };
  assert.match(await balancer("preview", place), /^ok[^]*\+ 11 to create/);
  const authority = await stackOf("authority", `new etcd.TlsAuthority("alone", args);`);
  assert.match(
    await authority("preview", { clientCertificates: ["app"] }),
    /^ok[^]*\+ 19 to create/,
  );
});

test("a balancer alone refuses a default tag that AWS would reject", beforeRelease, async () => {
  const run = await stackOf("tagged", `new etcd.LoadBalancer("alone", args);`, {
    config: '  aws:defaultTags: { tags: { Service: "Orders (EU)" } }\n',
  });
  const said = await run("preview", { vpcId: "vpc-01234567", subnetIds: ["subnet-01234567"] });
  assert.match(said, /^failed[^]*aws:defaultTags.tags\["Service"\]: a tag's value has/);
  assert.doesNotMatch(said, /aws:lb:/);
});

test(
  "a network alone keeps its VPC and its subnets, even in a run without a preview",
  beforeRelease,
  async () => {
    const run = await stackOf("network", `new etcd.Network("alone", args);`);
    const subnets = async () => {
      const Filters = [{ Name: "tag:etcd-cluster:cluster", Values: ["alone"] }];
      const { Subnets = [] } = await createAwsClients(lab.lab.endpoint).ec2.describeSubnets({
        Filters,
      });
      return Subnets.map(({ SubnetId }) => SubnetId).sort();
    };
    assert.match(await run("preview"), /^ok[^]*aws:ec2:Vpc alone create/);
    assert.match(await run(up, { zones: [`${region}a`, `${region}b`] }), /^ok/);
    const before = await subnets();
    assert.equal(before.length, 4);
    // A run with a wrong argument does not make it forget.
    assert.match(await run(up, { zone: "a" }), /^failed[^]*no such argument/);
    const existingNetwork = {
      vpcId: "vpc-01234567",
      subnets: [{ zone: `${region}a`, privateSubnetId: "subnet-01234567" }],
    };
    assert.match(
      await run(up, { existingNetwork }),
      /^failed[^]*existingNetwork.vpcId is "vpc-01234567"/,
    );
    const refused = await run(up, { vpcCidr: "10.50.0.0/16" });
    assert.match(
      refused,
      /^failed[^]*vpcCidr is "10.50.0.0\/16": the cluster was created with 10.42/,
    );
    assert.match(await run(`${up} --expect-no-changes`, { zones: [`${region}b`] }), /^ok/);
    assert.deepEqual(await subnets(), before);
  },
);

test("a bucket alone keeps its name, even in a run without a preview", async () => {
  const run = await stackOf(
    "bucket",
    `new etcd.BackupBucket("alone", { deletionProtection: false, ...args });`,
  );
  assert.match(await run("preview"), /^ok[^]*aws:s3:Bucket alone create/);
  assert.match(await run(up), /^ok/);
  assert.match(await run(up, { clusterName: "other" }), /^failed[^]*clusterName is "other"/);
  assert.match(await run(`${up} --expect-no-changes`), /^ok/);
});

test(
  "the programs of docs/production.md preview, and only their placeholder gets a warning",
  beforeRelease,
  async () => {
    const { ec2 } = createAwsClients(lab.lab.endpoint);
    const vpcId = (await ec2.createVpc({ CidrBlock: "10.7.0.0/16" })).Vpc?.VpcId;
    const createSubnet = async (zone: string, index: number): Promise<string | undefined> => {
      const subnet = { VpcId: vpcId, AvailabilityZone: zone, CidrBlock: `10.7.${index}.0/24` };
      return (await ec2.createSubnet(subnet)).Subnet?.SubnetId;
    };
    const subnets = await Promise.all(
      ["a", "b", "c"].map(async (letter, index) => ({
        zone: region + letter,
        privateSubnetId: await createSubnet(region + letter, index),
        publicSubnetId: await createSubnet(region + letter, 10 + index),
      })),
    );
    const file = { path: import.meta.filename };
    const blocks = readPage(repositoryRoot, "docs/production.md").blocks.filter(
      ({ language }) => language === "ts",
    );
    assert.equal(blocks.length, 2);
    for (const [index, { text }] of blocks.entries()) {
      const name = `production-${index}`;
      const program = text
        .replace(/import (.*) from "etcd-cluster"/, "const $1 = etcd")
        .replace("adminCidrs:", "...args, adminCidrs:");
      const config = `  ${name}:network: ${JSON.stringify({ vpcId, subnets })}\n`;
      const run = await stackOf(name, program, { config });
      // The stand-in archive does not tell its version.
      const said = await run("preview", {
        etcdVersion: defaultEtcdVersion,
        artifacts: { node: file, etcd: file },
      });
      assert.match(said, /^ok[^]*\+ \d{3} to create/);
      assert.deepEqual(
        [...new Set(said.match(/warning: [^,\n]*/g))],
        [
          "warning: adminCidrs admits no one to the bastion's public address (203.0.113.7/32 is a placeholder)",
        ],
      );
    }
  },
);

test(
  "wrong credentials and an API that cannot be reached are one sentence",
  beforeRelease,
  async () => {
    const run = await stackOf("keys", `new etcd.EtcdCluster("keys", args);`, { typescript: true });
    const file = { path: import.meta.filename };
    const args = { region, adminCidrs: ["192.0.2.7"], artifacts: { node: file, etcd: file } };
    const cases = [
      [
        { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "wrong" },
        /The security token included in the request is invalid/,
      ],
      [{ AWS_ENDPOINT_URL: "http://127.0.0.1:1" }, /connection refused/],
    ] as const;
    for (const [env, cause] of cases) {
      const said = await run("preview", args, env);
      const diagnostics = said.split(/^Diagnostics:/m).at(-1) ?? "";
      const [line = "", ...more] = diagnostics.split("\n").filter((each) => cause.test(each));
      // The engine reports a provider that fails to configure, before the program's first lookup.
      assert.match(line, /^ +error: Preview failed: Retrieving AWS account details: /, said);
      assert.doesNotMatch(diagnostics, /^ +at /m);
      assert.deepEqual([more, diagnostics.length < 2000], [[], true], said);
    }
  },
);

test("the checkout's program reads its stack's file as it was typed", async () => {
  const config = `  etcd-cluster:adminCidrs: 192.0.2.7, 198.51.100.0/24
  etcd-cluster:deletionProtection: no
  etcd-cluster:backup: { keepDays: 010 }
  etcd-cluster:tags: { Account: 012345670123, Since: 2026-12-26, Release: 1.0, 010: 0x1F, Code: 8 }
`;
  const program = `const { readStackConfig } = await import(${JSON.stringify(join(repositoryRoot, "config.ts"))});
    console.log("args", JSON.stringify(readStackConfig().args));`;
  const said = await (
    await stackOf("etcd-cluster", program, { config, typescript: true })
  )("preview");
  assert.deepEqual([...new Set(said.match(/\w+ is the number \d+/g))], ["Code is the number 8"]);
  assert.deepEqual(JSON.parse(/args (\{.*)/.exec(said)?.[1] ?? assert.fail(said)), {
    clusterName: "etcd",
    region,
    adminCidrs: ["192.0.2.7/32", "198.51.100.0/24"],
    artifacts: {},
    deletionProtection: false,
    backup: { keepDays: 10 },
    tags: {
      Account: "012345670123",
      Since: "2026-12-26",
      Release: "1.0",
      "010": "0x1F",
      Code: "8",
    },
  });
});
