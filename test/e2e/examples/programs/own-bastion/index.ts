/** A company's network with its own DNS servers and bastion; and, once the bastion's address and host key are configured, a cluster in it. */

import * as aws from "@pulumi/aws";
import { Config, interpolate } from "@pulumi/pulumi";
import { PrivateKey } from "@pulumi/tls";
import { EtcdCluster } from "etcd-cluster";

const config = new Config();
const region = new Config("aws").require("region");
const login = { user: "jump", port: 2222 };

const vpc = new aws.ec2.Vpc("company", {
  cidrBlock: "10.61.0.0/16",
  enableDnsSupport: true,
  enableDnsHostnames: true,
  // In a VPC with this tag the lab applies security groups to DNS, as AWS does with the servers of a DHCP option set.
  tags: { "lab:own-dns": "true" },
});
const vpcId = vpc.id;

/** A subnet with a default route; its id is known when the route is there. */
function subnet(name: string, zone: string, block: number, target: object) {
  const cidrBlock = `10.61.${block}.0/24`;
  const made = new aws.ec2.Subnet(name, { vpcId, availabilityZone: zone, cidrBlock });
  const routeTableId = new aws.ec2.RouteTable(name, { vpcId }).id;
  const route = new aws.ec2.Route(name, {
    routeTableId,
    destinationCidrBlock: "0.0.0.0/0",
    ...target,
  });
  return new aws.ec2.RouteTableAssociation(
    name,
    { subnetId: made.id, routeTableId },
    { dependsOn: route },
  ).id.apply(() => made.id);
}

const internet = new aws.ec2.InternetGateway("company", { vpcId });
const open = subnet("public", `${region}a`, 0, { gatewayId: internet.id });
const nat = new aws.ec2.NatGateway("company", {
  subnetId: open,
  allocationId: new aws.ec2.Eip("nat", { domain: "vpc" }, { dependsOn: internet }).allocationId,
});
const subnets = ["a", "b", "c"].map((letter, index) => ({
  zone: region + letter,
  privateSubnetId: subnet(`private-${letter}`, region + letter, index + 1, {
    natGatewayId: nat.id,
  }),
}));

const group = new aws.ec2.SecurityGroup("jump", { vpcId });
const ssh = (port: number, cidrIpv4: string) => ({
  securityGroupId: group.id,
  ipProtocol: "tcp",
  fromPort: port,
  toPort: port,
  cidrIpv4,
});
const rules = [
  // The link between the lab's host and the VPC.
  new aws.vpc.SecurityGroupIngressRule("jump", ssh(login.port, "198.18.0.0/16")),
  new aws.vpc.SecurityGroupEgressRule("jump", ssh(22, "10.61.0.0/16")),
  new aws.vpc.SecurityGroupEgressRule("jump-dns", { ...ssh(53, "0.0.0.0/0"), ipProtocol: "udp" }),
];
const privateIp = "10.61.0.10";
const key = new PrivateKey("jump", { algorithm: "ED25519" });
const card = new aws.ec2.NetworkInterface("jump", {
  subnetId: open,
  privateIps: [privateIp],
  securityGroups: [group.id],
});
const image = aws.ec2.getAmiOutput({
  mostRecent: true,
  owners: ["136693071363"],
  filters: [{ name: "name", values: ["debian-13-amd64-*"] }],
});
// It has no role, its user may not use sudo, and its sshd has Debian's settings except for the port.
const machine = new aws.ec2.Instance(
  "jump",
  {
    ami: image.id,
    instanceType: "t3.micro",
    primaryNetworkInterface: { networkInterfaceId: card.id },
    metadataOptions: { httpEndpoint: "enabled", httpTokens: "required" },
    userData: interpolate`#cloud-config
users:
  - name: ${login.user}
    ssh_authorized_keys: ["${key.publicKeyOpenssh.apply((text) => text.trim())}"]
write_files:
  - path: /etc/ssh/sshd_config.d/port.conf
    content: Port ${login.port}
`,
  },
  { dependsOn: rules },
);
const address = new aws.ec2.Eip("jump", { domain: "vpc", networkInterface: card.id });

const host = config.get("host");
const cluster =
  host === undefined
    ? undefined
    : new EtcdCluster(
        "behind",
        {
          region,
          existingNetwork: { vpcId, subnets },
          bastion: {
            ...login,
            host,
            hostKey: config.require("hostKey"),
            privateKey: key.privateKeyOpenssh,
          },
          adminCidrs: [`${privateIp}/32`],
          artifacts: config.getObject("artifacts"),
          instanceType: "t3.small",
          deletionProtection: false,
        },
        { dependsOn: [machine, address] },
      );

export const jumpAddress = address.publicIp;
export const bastionHost = cluster?.bastionHost;
export const health = cluster?.health;
