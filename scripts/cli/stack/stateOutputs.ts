/**
 * Takes the outputs that the scripts need from the resources in a state, because after a failed `up` there are machines to look at, but no
 * outputs. Resources are found by their component and the ends of their names.
 */

import { z } from "zod";
import { memberNamePattern } from "../../../components/contract/memberName.ts";

const resourceSchema = z.object({
  urn: z.string(),
  type: z.string(),
  id: z.string().optional(),
  outputs: z.record(z.string(), z.unknown()).optional(),
});

/** The parts of an exported deployment that are used here. */
const exportSchema = z.object({
  deployment: z.object({ resources: z.array(resourceSchema).optional() }),
});

type Exported = z.infer<typeof resourceSchema>;

/** A secret in an export made with --show-secrets: its value as JSON. */
const secretSchema = z.object({ plaintext: z.string() });

function plain(value: unknown): unknown {
  const secret = secretSchema.safeParse(value);
  return secret.success ? (JSON.parse(secret.data.plaintext) as unknown) : value;
}

function nameOf(urn: string): string {
  return urn.slice(urn.lastIndexOf("::") + 2);
}

/** The outputs that can be found; the caller checks whether they are enough. */
export function outputsFromState(exported: unknown): Record<string, unknown> {
  const resources = exportSchema.safeParse(exported).data?.deployment.resources ?? [];
  const named = (type: string, ending: RegExp): Exported | undefined =>
    resources.find((each) => each.type === type && ending.test(nameOf(each.urn)));
  const output = (resource: Exported | undefined, key: string): unknown =>
    plain(resource?.outputs?.[key]);

  // By their interfaces, because a refresh drops a lost volume.
  const cards = resources.filter(
    (each) => each.type === "aws:ec2/networkInterface:NetworkInterface",
  );
  const members = cards.flatMap((card) => {
    const name = new RegExp(`-(${memberNamePattern})$`).exec(nameOf(card.urn))?.[1];
    if (name === undefined) return [];
    const ending = new RegExp(`-${name}$`);
    const volume = named("aws:ebs/volume:Volume", ending);
    return [
      {
        name,
        zone: output(volume, "availabilityZone"),
        address: output(card, "privateIp"),
        volumeId: volume?.id,
        groupName: output(named("aws:autoscaling/group:Group", ending), "name"),
      },
    ];
  });
  const memberHostKeys = members.map(({ name }) => [
    name,
    output(
      named("tls:index/privateKey:PrivateKey", new RegExp(`-${name}-ssh-host$`)),
      "publicKeyOpenssh",
    ),
  ]);
  const wait = new RegExp(`-${memberNamePattern}-wait$`);
  const address = named("aws:ec2/eip:Eip", /-bastion$/);
  const bastion =
    address !== undefined
      ? {
          bastionHost: output(address, "publicIp"),
          bastionHostKey: output(
            named("tls:index/privateKey:PrivateKey", /-bastion-ssh-host$/),
            "publicKeyOpenssh",
          ),
        }
      : named("command:local:Command", wait) === undefined
        ? otherBastion(output(named("command:remote:Command", wait), "connection"))
        : { bastionHost: "", bastionHostKey: "" };
  return {
    ...bastion,
    members: members
      .filter((member) => Object.values(member).every((value) => value !== undefined))
      .sort((a, b) => Number(a.name.slice(1)) - Number(b.name.slice(1))),
    memberHostKeys: Object.fromEntries(memberHostKeys) as Record<string, unknown>,
    // The key of commands, not tls:… -tls-operator, which is a client certificate's.
    sshPrivateKey: output(
      resources.find(
        ({ type, urn }) =>
          type === "tls:index/privateKey:PrivateKey" &&
          /-operator$/.test(nameOf(urn)) &&
          !/-tls-operator$/.test(nameOf(urn)),
      ),
      "privateKeyOpenssh",
    ),
    etcdVersion: versionIn(resources),
  };
}

/** A bastion that the cluster did not create, from a command that went through it. */
function otherBastion(connection: unknown): Record<string, unknown> {
  const { host, hostKey, ...bastionLogin } = Object(connection) as Record<string, unknown>;
  return host === undefined ? {} : { bastionHost: host, bastionHostKey: hostKey, bastionLogin };
}

/** etcd's version, from any member's desired state. */
function versionIn(resources: readonly Exported[]): string | undefined {
  const configSchema = z.object({
    artifacts: z.object({ etcd: z.object({ version: z.string() }) }),
  });
  for (const { type, urn, outputs } of resources) {
    if (type !== "aws:s3/bucketObjectv2:BucketObjectv2" || !urn.endsWith("-config")) continue;
    const content = plain(outputs?.["content"]);
    if (typeof content !== "string") continue;
    const parsed = configSchema.safeParse(JSON.parse(content));
    if (parsed.success) return parsed.data.artifacts.etcd.version;
  }
  return undefined;
}
