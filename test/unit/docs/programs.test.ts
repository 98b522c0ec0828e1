/** Tests that every shipped stack, example and page's program has alarms and gets no warning. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as pulumi from "@pulumi/pulumi";

import { isSupportedInstanceType } from "../../../lab/front/instanceTypes.ts";
import { recordCluster } from "../../support/cluster.ts";
import type { Recording } from "../../support/recordingMocks.ts";
import { filesMatching, root } from "./files.ts";
import { readExample, readPagePrograms, readStackArgs, recordProgram } from "./programs.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

const warn = jest.spyOn(pulumi.log, "warn").mockResolvedValue();
beforeEach(() => warn.mockClear());

function expectFitToRun(found: Recording<unknown>): void {
  expect(warn.mock.calls.map(([text]) => text)).toEqual([]);
  const alarms = found.all("aws:cloudwatch/metricAlarm:MetricAlarm");
  expect(alarms.filter(({ name }) => name.endsWith("-certificate-ending"))).toHaveLength(1);
  const [template] = found.all("aws:ec2/launchTemplate:LaunchTemplate");
  expect(isSupportedInstanceType(String(template?.inputs["instanceType"]))).toBe(true);
}

test.each(["dev", "prod"])("the stack %s", async (name) => {
  expectFitToRun(await recordCluster(readStackArgs(name)));
});

// locked-copy has no cluster.
const stackFiles = filesMatching(
  "examples/*/Pulumi.*.yaml",
  ":!examples/locked-copy",
  ":!examples/python",
);

test.each(stackFiles)("%s", async (file) => {
  expectFitToRun(await recordProgram(readExample(file)));
});

test.each([
  ["existing-vpc", undefined, true],
  ["existing-vpc", "false", false],
  ["locked-copy", undefined, true],
  ["locked-copy", "false", false],
])("%s with deletionProtection %s: whether its key is retained", async (name, value, isKept) => {
  const program = readExample(`examples/${name}/Pulumi.dev.yaml`);
  const config = { ...program.config };
  if (value === undefined) delete config["etcd-cluster:deletionProtection"];
  else config["etcd-cluster:deletionProtection"] = value;
  const found = await recordProgram({ ...program, config });
  for (const type of ["aws:kms/key:Key", "aws:s3/bucket:Bucket"]) {
    expect(found.all(type).map(({ retainOnDelete }) => retainOnDelete)).toEqual([isKept]);
  }
});

test("examples/kubernetes without its settings for trying it out", async () => {
  const config = { "aws:region": "eu-central-1", "etcd-cluster:adminCidrs": '["198.18.0.0/15"]' };
  const program = readExample("examples/kubernetes/Pulumi.dev.yaml");
  expectFitToRun(await recordProgram({ ...program, config }));
});

test("the instance type and quota of examples/python", async () => {
  const source = readFileSync(join(root, "examples/python/__main__.py"), "utf8");
  const instanceType = /instance_type="(.+)"/.exec(source)?.[1];
  const backendQuotaGiB = Number(/backend_quota_gi_b=([\d.]+)/.exec(source)?.[1]);
  expectFitToRun(await recordCluster({ instanceType, backendQuotaGiB }));
});

const pagePrograms = filesMatching("*.md").flatMap(readPagePrograms);

test("the pages' programs are found", () => {
  expect(pagePrograms.map(({ path }) => path).sort()).toEqual([
    "README.md",
    "components/README.md",
    "docs/production.md",
    "docs/production.md",
    "docs/security-review.md",
  ]);
});

test.each(pagePrograms)(
  "program $# of the pages, in $path, also has a receiver",
  async (program) => {
    const found = await recordProgram(program);
    expectFitToRun(found);
    expect(found.all("aws:sns/topicSubscription:TopicSubscription")).toHaveLength(1);
  },
);
