/** A stack as the operator's scripts see it. */

/** A fake SSH host key, unique to a name. */
export const hostKey = (name: string): string => `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5${name}`;

/** The outputs of a stack with two members, as far as the operator's scripts read them. */
export const outputs = {
  bastionHost: "203.0.113.7",
  bastionHostKey: `${hostKey("bastion")}\n`,
  members: [
    {
      name: "m1",
      zone: "eu-central-1a",
      address: "10.42.0.10",
      volumeId: "vol-01",
      groupName: "dev-m1",
    },
    {
      name: "m2",
      zone: "eu-central-1b",
      address: "10.42.1.10",
      volumeId: "vol-02",
      groupName: "dev-m2",
    },
  ],
  memberHostKeys: { m1: hostKey("m1"), m2: hostKey("m2") },
  sshPrivateKey:
    "-----BEGIN OPENSSH PRIVATE KEY-----\nnot a key\n-----END OPENSSH PRIVATE KEY-----",
  etcdVersion: "3.6.17",
};

const urn = (type: string, name: string) => `urn:pulumi:dev::etcd-cluster::${type}::${name}`;
const resource = (type: string, name: string, values: Record<string, unknown>, id = "x") => ({
  urn: urn(type, name),
  type,
  id,
  outputs: values,
});
const secret = (value: string) => ({
  "4dabf18193072939515e22adb298388d": "x",
  plaintext: JSON.stringify(value),
});
const ssh = (name: string, key: string) =>
  resource("tls:index/privateKey:PrivateKey", name, {
    publicKeyOpenssh: hostKey(key),
    privateKeyOpenssh: secret(outputs.sshPrivateKey),
  });

/** The same stack as `pulumi stack export --show-secrets` prints it. */
export const exported = {
  deployment: {
    resources: [
      { urn: urn("pulumi:pulumi:Stack", "dev"), type: "pulumi:pulumi:Stack" },
      ssh("etcd-operator", "operator"),
      resource("tls:index/privateKey:PrivateKey", "etcd-tls-operator", {
        privateKeyOpenssh: secret("wrong"),
      }),
      ssh("etcd-bastion-ssh-host", "bastion"),
      resource("aws:ec2/eip:Eip", "etcd-bastion", { publicIp: "203.0.113.7" }),
      ...["m2", "m1"].flatMap((name, index) => [
        resource(
          "aws:ebs/volume:Volume",
          `etcd-${name}`,
          { availabilityZone: "eu-central-1a" },
          `vol-0${index}`,
        ),
        resource("aws:ec2/networkInterface:NetworkInterface", `etcd-${name}`, {
          privateIp: `10.42.0.1${index}`,
        }),
        resource("aws:autoscaling/group:Group", `etcd-${name}`, { name: `dev-${name}` }),
        ssh(`etcd-${name}-ssh-host`, name),
        resource("aws:s3/bucketObjectv2:BucketObjectv2", `etcd-${name}-config`, {
          content: JSON.stringify({ artifacts: { etcd: { version: "3.6.17" } } }),
        }),
      ]),
    ],
  },
};
