/** Tests a cluster without a load balancer, and one without CloudWatch. */

import { shouldSendAgentMetrics } from "../../../components/plan/changes/transition.ts";
import { recordCluster } from "../../support/cluster.ts";
import { resolve, type Recording } from "../../support/recordingMocks.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

const readDesiredState = (recording: Recording<unknown>) =>
  JSON.parse(
    String(
      recording.find("aws:s3/bucketObjectv2:BucketObjectv2", "etcd-m1-config").inputs["content"],
    ),
  ) as { metrics?: boolean; backup: { hasCopy?: boolean } };

test("without a load balancer: no resource, endpoint, name or alarm of it", async () => {
  const recording = await recordCluster({
    loadBalancer: false,
    backup: { secondRegion: "eu-west-1" },
  });
  expect(recording.resources.filter(({ type }) => /^aws:lb|LoadBalancer/.test(type))).toEqual([]);
  expect((await resolve(recording.result.loadBalancerEndpoint)).value).toBe("");
  const request = recording.find("tls:index/certRequest:CertRequest", "etcd-tls-m1-server");
  expect(request.inputs["dnsNames"]).toEqual(["m1.etcd.internal", "etcd.internal", "localhost"]);
  const alarms = recording
    .all("aws:cloudwatch/metricAlarm:MetricAlarm")
    .map(({ inputs }) => inputs["name"]);
  expect(alarms).not.toContain("etcd-no-healthy-target");
  expect(alarms).toContain("etcd-copy-behind");
  const { metrics, backup } = readDesiredState(recording);
  expect([metrics, backup.hasCopy]).toEqual([undefined, true]);
});

test("with Prometheus alone: the metrics port is open to it, and the agents send nothing", async () => {
  const recording = await recordCluster({
    monitoring: { enabled: false, scrapeCidrs: ["10.1.0.0/24"] },
  });
  const rules = recording.resources.filter(({ inputs }) => inputs["cidrIpv4"] === "10.1.0.0/24");
  expect(rules).toMatchObject([
    {
      type: "aws:vpc/securityGroupIngressRule:SecurityGroupIngressRule",
      inputs: { securityGroupId: "etcd-firewall-members-id", fromPort: 2381, toPort: 2381 },
    },
  ]);
  expect(readDesiredState(recording).metrics).toBe(false);
});

test.each([
  [undefined, {}, true],
  [false, {}, false],
  [undefined, { metricsFollowMonitoring: true }, false],
  [true, { metricsFollowMonitoring: true }, true],
] as const)(
  "monitoring off, agentMetrics %s, in the cluster %j: %s",
  (agentMetrics, shape, sends) => {
    expect(shouldSendAgentMetrics({ enabled: false, agentMetrics }, shape)).toBe(sends);
  },
);
