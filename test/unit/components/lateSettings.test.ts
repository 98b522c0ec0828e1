/** Tests settings that are outputs in a user's unit test. */

import * as pulumi from "@pulumi/pulumi";

import { validateClusterArgs } from "../../../components/assembly/checks.ts";
import { EtcdCluster, type EtcdClusterArgs } from "../../../components/index.ts";
import { answers, outputs } from "../../support/awsMocks.ts";
import { minimalArgs } from "../../support/cluster.ts";
import { record, resolve } from "../../support/recordingMocks.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

const ruleType = "aws:vpc/securityGroupIngressRule:SecurityGroupIngressRule";

test("outputs that the mocks leave out refuse nothing, and the cluster's outputs resolve", async () => {
  let cluster: EtcdCluster | undefined;
  const build = (): EtcdCluster => {
    const missing = pulumi.output(undefined as unknown as string);
    const clientCidrs = [missing, pulumi.output("10.1.0.0/24")];
    const args = { adminCidrs: [missing], clientCidrs, hostedZone: missing, domain: missing };
    return (cluster = new EtcdCluster("etcd", { ...minimalArgs, size: 1, ...args }));
  };
  const recording = await record(build, outputs, answers);
  const rule = recording.find(ruleType, "etcd-firewall-members-from-10-1-0-0-24");
  expect(rule.inputs["cidrIpv4"]).toBe("10.1.0.0/24");
  expect(cluster && (await resolve(cluster.health)).value).toHaveLength(1);
});

test("a program may change its arguments' objects once the cluster is constructed", async () => {
  const build = (): EtcdCluster => {
    const monitoring = { scrapeCidrs: ["10.1.0.0/24"] };
    const clientCidrs = Promise.resolve(["10.2.0.0/24"]);
    const args: EtcdClusterArgs = { ...minimalArgs, size: 1, monitoring, clientCidrs };
    const cluster = new EtcdCluster("etcd", args);
    monitoring.scrapeCidrs[0] = "10.3.0.0/24";
    return cluster;
  };
  const recording = await record(build, outputs, answers);
  const rule = recording.find(ruleType, "etcd-firewall-members-metrics-from-10-1-0-0-24");
  expect(rule.inputs["cidrIpv4"]).toBe("10.1.0.0/24");
});

test("a wrong entry behind an output is named by its index in the program", () => {
  const clientCidrs = [pulumi.output("10.1.0.0/24"), "10.2.0.1/24"];
  const validate = (): unknown =>
    validateClusterArgs("etcd", { ...minimalArgs, clientCidrs }, undefined);
  expect(validate).toThrow('- clientCidrs[1] is "10.2.0.1/24"');
});
