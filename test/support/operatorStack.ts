/** A stack as `etcd-cluster` sees it. */

/** A fake SSH host key, unique to a name. */
export const hostKey = (name: string): string => `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5${name}`;

/** The outputs of a stack with two members, as far as `etcd-cluster` reads them. */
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
};

/** The same cluster as Pulumi publishes it, with an admin and a viewer. */
export const description = {
  bastionHost: outputs.bastionHost,
  bastionHostKey: outputs.bastionHostKey,
  members: outputs.members,
  memberHostKeys: outputs.memberHostKeys,
  deletionProtection: true,
  operators: {
    ada: { role: "admin", login: "op-ada", sshPublicKey: hostKey("ada") },
    vic: { role: "viewer", login: "op-vic", sshPublicKey: hostKey("vic") },
  },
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

/** The state of a stack that has no cluster of its own, and exports these values. */
export const buildStateWithOutputs = (values: object) => ({
  deployment: { resources: [resource("pulumi:pulumi:Stack", "dev", { ...values })] },
});

/**
 * The resources of a cluster in `pulumi stack export --show-secrets`, its component first.
 *
 * @param base the component's name
 * @param net the second number of its addresses
 */
export function clusterResources(base = "etcd", cluster = "dev", net = 42) {
  const top = resource("etcd-cluster:index:EtcdCluster", base, {});
  const inside = [
    ssh(`${base}-operator`, "operator"),
    resource("tls:index/privateKey:PrivateKey", `${base}-tls-operator`, {
      privateKeyOpenssh: secret("wrong"),
    }),
    ssh(`${base}-bastion-ssh-host`, "bastion"),
    resource("aws:ec2/eip:Eip", `${base}-bastion`, { publicIp: `203.0.113.${net - 35}` }),
    ...["m2", "m1"].flatMap((name, index) => [
      resource(
        "aws:ebs/volume:Volume",
        `${base}-${name}`,
        { availabilityZone: "eu-central-1a" },
        `vol-0${index}`,
      ),
      resource("aws:ec2/networkInterface:NetworkInterface", `${base}-${name}`, {
        privateIp: `10.${net}.0.1${index}`,
      }),
      resource("aws:autoscaling/group:Group", `${base}-${name}`, { name: `${cluster}-${name}` }),
      ssh(`${base}-${name}-ssh-host`, name),
    ]),
  ];
  return [top, ...inside.map((each) => ({ ...each, parent: top.urn }))];
}
