/** Tests the resources for other images and for Graviton; the lab cannot run such machines. */

import { agentNodeVersion } from "../../../components/plan/machine/artifacts.ts";
import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { publishedArchiveHashes } from "../../../components/plan/machine/releases.ts";
import { EtcdCluster } from "../../../components/index.ts";
import { answers, outputs } from "../../support/awsMocks.ts";
import { minimalArgs, recordCluster } from "../../support/cluster.ts";
import { record } from "../../support/recordingMocks.ts";
import { captureUnhandledRejections } from "../../support/unhandled.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

test("members with Graviton have its image, its programs, and templates of their own", async () => {
  const recording = await recordCluster({ instanceType: "m7g.large" });
  const templates = recording.all("aws:ec2/launchTemplate:LaunchTemplate");
  expect(
    templates.map(({ name, inputs }) => [name, inputs["name"], inputs["imageId"]]).sort(),
  ).toEqual(
    ["m1", "m2", "m3"].map((member) => [
      `etcd-${member}-arm64`,
      `etcd-${member}-arm64`,
      "ami-0debian13arm64000",
    ]),
  );
  const { inputs } = recording.find("aws:s3/bucketObjectv2:BucketObjectv2", "etcd-m1-config");
  const { machine, artifacts } = JSON.parse(String(inputs["content"])) as MemberConfig;
  expect(machine).toMatchObject({ architecture: "arm64", instanceType: "m7g.large" });
  expect([artifacts.node.sha256, artifacts.etcd.sha256]).toEqual([
    publishedArchiveHashes[`node-v${agentNodeVersion}-linux-arm64.tar.gz`],
    publishedArchiveHashes[`etcd-v${defaultEtcdVersion}-linux-arm64.tar.gz`],
  ]);
  const bastion = recording.find("aws:ec2/instance:Instance", "etcd-bastion");
  expect(bastion.inputs["ami"]).toBe("ami-0debian13amd64000");
});

test("a bastion with Graviton is created beside the old one, and then takes over its address", async () => {
  const recording = await recordCluster({ bastionInstanceType: "t4g.micro" });
  const { inputs } = recording.find("aws:ec2/instance:Instance", "etcd-bastion-arm64");
  expect(inputs).toMatchObject({
    ami: "ami-0debian13arm64000",
    primaryNetworkInterface: { networkInterfaceId: "etcd-bastion-arm64-id" },
  });
  expect(recording.find("aws:ec2/eip:Eip", "etcd-bastion").inputs["networkInterface"]).toBe(
    "etcd-bastion-arm64-id",
  );
  const [template] = recording.all("aws:ec2/launchTemplate:LaunchTemplate");
  expect(template?.inputs["imageId"]).toBe("ami-0debian13amd64000");
});

test("an account that may not see Debian's images is told which setting takes another one", async () => {
  const details = "Your query returned no results. Please change your search criteria.";
  const none = () => {
    throw Object.assign(new Error(details), { details });
  };
  const hidden = { ...answers, "aws:ec2/getAmi:getAmi": none };
  const build = () => record(() => new EtcdCluster("etcd", minimalArgs), outputs, hidden);
  expect(await captureUnhandledRejections(build)).toMatch(
    /^The etcd cluster cannot.*\n.* amiId: .*Allowed AMIs.*\n.*Remedy: .*136693071363/,
  );
});
