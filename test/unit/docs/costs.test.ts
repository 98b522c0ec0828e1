/**
 * Keeps the table of docs/costs.md at list prices times the resources that the component creates.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";

import type { EtcdClusterArgs } from "../../../components/index.ts";
import { resolveClusterOptions } from "../../../components/plan/settings/options.ts";
import { parseStackConfig } from "../../../config.ts";
import { buildMetricData } from "../../../scripts/agent/upkeep/metrics.ts";
import { hoursPerMonth, usdPerHour, usdPerMonth } from "../../../scripts/build/costs/prices.ts";
import { minimalArgs, recordCluster } from "../../support/cluster.ts";
import { expectGeneratedPart } from "../../support/golden.ts";
import { knownFacts } from "../agent/metricFacts.ts";
import { root } from "./files.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

function readStackArgs(name: string): EtcdClusterArgs {
  const file = readFileSync(join(root, `Pulumi.${name}.yaml`), "utf8");
  const texts = Object.entries((parse(file) as { config: object }).config).map(
    ([key, value]) => [key, typeof value === "string" ? value : JSON.stringify(value)] as const,
  );
  return parseStackConfig(Object.fromEntries(texts), () => "").config.args;
}

const clusters: Record<string, Partial<EtcdClusterArgs>> = {
  "single node": {
    size: 1,
    zones: ["eu-central-1a"],
    egress: "vpcEndpoints",
    instanceType: "t3.micro",
    bastionInstanceType: "t3.nano",
    backendQuotaGiB: 0.5,
    volumeSizeGiB: 8,
    monitoring: { enabled: false },
  },
  "cheapest three": {
    instanceType: "t3.micro",
    bastionInstanceType: "t3.nano",
    backendQuotaGiB: 0.5,
    volumeSizeGiB: 8,
    loadBalancer: false,
    monitoring: { enabled: false },
  },
  dev: readStackArgs("dev"),
  defaults: {},
  prod: readStackArgs("prod"),
};

function priceHourly(item: string, count: number): number {
  expect(Object.keys(usdPerHour)).toContain(item);
  return usdPerHour[item as keyof typeof usdPerHour] * count * hoursPerMonth;
}

/** USD a month, by the table's rows. */
async function priceCluster(args: Partial<EtcdClusterArgs>): Promise<Record<string, number>> {
  const options = resolveClusterOptions("etcd", { ...minimalArgs, ...args });
  const { size, volumeSizeGiB, rootVolumeSizeGiB } = options;
  const { resources } = await recordCluster(args);
  const count = (name: string) => resources.filter(({ type }) => type.endsWith(`:${name}`)).length;
  const endpointZones = resources
    .filter(({ inputs }) => inputs["vpcEndpointType"] === "Interface")
    .flatMap(({ inputs }) => inputs["subnetIds"]).length;
  const metrics = buildMetricData({ ...knownFacts, distrusted: { m2: false } })
    .map(({ Dimensions }) => (Dimensions?.some(({ Name }) => Name === "Member") ? size : 1))
    .reduce((sum, each) => sum + each);
  return {
    members: priceHourly(options.instanceType, size),
    bastion: priceHourly(options.bastionInstanceType, 1),
    "gp3 volumes": (size * volumeSizeGiB + (size + 1) * rootVolumeSizeGiB) * usdPerMonth.gp3GiB,
    "NAT gateways or VPC endpoints":
      priceHourly("natGateway", count("NatGateway")) +
      priceHourly("endpointPerZone", endpointZones),
    "public addresses": priceHourly("publicAddress", count("Eip")),
    "load balancer": priceHourly("loadBalancer", options.loadBalancer ? 1 : 0),
    "metrics, alarms, dashboard":
      (options.monitoring.enabled ? metrics : 0) * usdPerMonth.metric +
      count("MetricAlarm") * usdPerMonth.alarm +
      count("Dashboard") * usdPerMonth.dashboard,
    "KMS key, DNS zone, requests":
      usdPerMonth.kmsKey + usdPerMonth.hostedZone + size * usdPerMonth.agentRequests,
  };
}

test("the table of docs/costs.md is up to date", async () => {
  const bills: Record<string, number>[] = [];
  // One after another, because Pulumi's mocks are global.
  for (const args of Object.values(clusters)) bills.push(await priceCluster(args));
  const totals = bills.map((bill) => Object.values(bill).reduce((sum, usd) => sum + usd));
  const rows = [
    ["USD a month", ...Object.keys(clusters)],
    ["---", ...bills.map(() => "--:")],
    ...Object.keys(bills[0] ?? {}).map((item) => [
      item,
      ...bills.map((bill) => bill[item]?.toFixed(0)),
    ]),
    ["**total, rounded**", ...totals.map((usd) => `**${10 * Math.round(usd / 10)}**`)],
  ];
  const table = rows.map((cells) => `| ${cells.join(" | ")} |`).join("\n");
  expectGeneratedPart(join(root, "docs/costs.md"), "costs", table);
});
