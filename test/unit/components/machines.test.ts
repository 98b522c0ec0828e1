/** Tests the argument `machines`, and the roles as outputs. */

import { parse } from "yaml";
import type { EtcdClusterArgs } from "../../../components/index.ts";
import { recordCluster } from "../../support/cluster.ts";
import { resolve } from "../../support/recordingMocks.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

const machines = ["bastion", "m1", "m2", "m3"];
const policyArn = "arn:aws:iam::aws:policy/CloudWatchAgentServerPolicy";
const groupId = "sg-0123456789abcdef0";

test("every machine gets the script, the policies and the groups", async () => {
  const found = await recordCluster({
    machines: {
      bootScript: "\r\n#!/bin/bash\r\necho 'größe' @REGION@\r\n--==etcd-cluster-boot==--\r\n",
      policyArns: [policyArn, ` ${policyArn}`],
      securityGroupIds: [Promise.resolve(groupId)],
    },
  });
  const scripts = [
    ...found.all("aws:ec2/instance:Instance").map(({ inputs }) => inputs["userDataBase64"]),
    ...found.all("aws:ec2/launchTemplate:LaunchTemplate").map(({ inputs }) => inputs["userData"]),
  ].map((encoded) => {
    const userData = Buffer.from(String(encoded), "base64").toString();
    const [config = ""] = /#cloud-config[^]*?(?=\n--==)/.exec(userData) ?? [];
    const [file] = (parse(config) as { write_files: [{ content: string }] }).write_files;
    return Buffer.from(file.content, "base64").toString();
  });
  expect(scripts).toEqual(
    machines.map(() => "#!/bin/bash\necho 'größe' @REGION@\n--==etcd-cluster-boot==--\n"),
  );
  expect(
    found
      .all("aws:iam/rolePolicyAttachment:RolePolicyAttachment")
      .map(({ name, inputs }) => [name, inputs]),
  ).toEqual(
    machines.map((machine) => [
      `etcd-${machine}-aws-policy/CloudWatchAgentServerPolicy`,
      { role: `etcd-${machine}-eu-central-1`, policyArn },
    ]),
  );
  expect(
    found
      .all("aws:ec2/networkInterface:NetworkInterface")
      .map(({ inputs }) => (inputs["securityGroups"] as string[]).indexOf(groupId)),
  ).toEqual([2, 1, 1, 1]);

  const { roleNames, roleArns } = found.result;
  expect(Object.keys(roleNames).sort()).toEqual(machines);
  for (const [machine, name] of Object.entries(roleNames)) {
    expect((await resolve(name)).value).toBe(`etcd-${machine}-eu-central-1`);
  }
  for (const [machine, arn] of Object.entries(roleArns)) {
    expect((await resolve(arn)).value).toBe(
      `arn:aws:iam::123456789012:role/etcd-${machine}-eu-central-1`,
    );
  }
});

test.each<[NonNullable<EtcdClusterArgs["machines"]>, RegExp]>([
  [{ bootScript: `${"ä".repeat(2048)}x` }, /^[^ä]*4097 bytes, .* room for 4096[^ä]*$/],
  [{ bootScript: "#cloud-config\npackages: [jq]" }, /this is a cloud-config/],
  [{ bootScript: "./install.sh" }, /this is a file's name/],
  [{ policyArns: ["AmazonSSMManagedInstanceCore"] }, /a managed policy's ARN like/],
  [{ securityGroupIds: ["agents"] }, /a security group's id like/],
  [{ securityGroupIds: [1, 2, 3, 4].map((n) => `sg-0000000${n}`) }, /the bastion needs two/],
])("refusal %#", async (given, message) => {
  await expect(recordCluster({ machines: given })).rejects.toThrow(message);
});
