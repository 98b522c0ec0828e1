/** An application's machine, with only the permissions that the manual names. */

import { readFileSync } from "node:fs";
import * as aws from "@pulumi/aws";
import type { Output } from "@pulumi/pulumi";
import type { EtcdCluster } from "etcd-cluster";

const parameterArn = "arn:aws:ssm:eu-central-1:123456789012:parameter/app/etcd-connection";

const renderPolicy = (...statements: object[]): string =>
  JSON.stringify({
    Version: "2012-10-17",
    Statement: statements.map((each) => ({ Effect: "Allow", ...each })),
  });

/** Returns the id of the instance. */
export function createClient(cluster: EtcdCluster): Output<string> {
  const { name: role } = new aws.iam.Role("app", {
    assumeRolePolicy: renderPolicy({
      Principal: { Service: "ec2.amazonaws.com" },
      Action: "sts:AssumeRole",
    }),
  });
  new aws.iam.RolePolicy("app", {
    role,
    policy: renderPolicy(
      { Action: "ssm:GetParameter", Resource: parameterArn },
      {
        Action: "kms:Decrypt",
        Resource: "*",
        Condition: { StringEquals: { "kms:EncryptionContext:PARAMETER_ARN": parameterArn } },
      },
    ),
  });
  const group = new aws.ec2.SecurityGroup("app", { vpcId: cluster.vpcId });
  const https = new aws.vpc.SecurityGroupEgressRule("app", {
    securityGroupId: group.id,
    ipProtocol: "tcp",
    fromPort: 443,
    toPort: 443,
    cidrIpv4: "0.0.0.0/0",
  });
  const card = new aws.ec2.NetworkInterface("app", {
    subnetId: Object.values(cluster.privateSubnetIds)[0] ?? "",
    securityGroups: [group.id, cluster.clientSecurityGroup],
  });
  const image = aws.ec2.getAmiOutput({
    mostRecent: true,
    owners: ["136693071363"],
    filters: [{ name: "name", values: ["debian-13-amd64-*"] }],
  });
  const cloudConfig = {
    users: [{ name: "app" }],
    write_files: [
      { path: "/opt/app.py", content: readFileSync("app.py", "utf8") },
      {
        path: "/etc/systemd/system/app.service",
        content: "[Service]\nUser=app\nExecStart=python3 /opt/app.py\n",
      },
    ],
    runcmd: ["apt-get -q update && apt-get -qy install --no-install-recommends awscli jq"],
  };
  return new aws.ec2.Instance(
    "app",
    {
      ami: image.id,
      instanceType: "t3.small",
      primaryNetworkInterface: { networkInterfaceId: card.id },
      iamInstanceProfile: new aws.iam.InstanceProfile("app", { role }).name,
      metadataOptions: { httpEndpoint: "enabled", httpTokens: "required" },
      userData: `#cloud-config\n${JSON.stringify(cloudConfig)}`,
    },
    { dependsOn: https },
  ).id;
}
