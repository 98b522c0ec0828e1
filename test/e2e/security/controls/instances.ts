/** Security controls for launch templates and instances. */

import {
  withInput,
  checkEachResource,
  withResource,
  filterByType,
  type Control,
  type Resource,
} from "./control.ts";
import { getInputText, resourceTypes, type DeclaredResources } from "./declared.ts";

function decodeUserData({ inputs }: Resource): string {
  const encoded = inputs["userData"] ?? inputs["userDataBase64"];
  return typeof encoded === "string" ? Buffer.from(encoded, "base64").toString() : "";
}

const withUserData = (text: string) =>
  withInput(resourceTypes.template, "userData", Buffer.from(text).toString("base64"));

export const instanceControls: readonly Control<DeclaredResources>[] = [
  {
    id: "imds-v2",
    what: "the metadata service requires a session token (IMDSv2), on members and the bastion",
    sources: ["CT.EC2.PR.1", "EC2.8", "EC2.170"],
    check: (resources) =>
      checkEachResource(resources, [resourceTypes.template, resourceTypes.instance], {
        "httpTokens required": (one) =>
          getInputText(one, "metadataOptions.httpTokens") === "required",
      }),
    mutants: {
      "IMDSv1 on a member": withInput(
        resourceTypes.template,
        "metadataOptions.httpTokens",
        "optional",
      ),
      "IMDSv1 on the bastion": withInput(
        resourceTypes.instance,
        "metadataOptions.httpTokens",
        "optional",
      ),
      "a template without metadata options": withInput(
        resourceTypes.template,
        "metadataOptions",
        undefined,
      ),
    },
  },
  {
    id: "imds-hop-limit",
    what: "the metadata service has a hop limit of 1",
    sources: ["CT.EC2.PR.2"],
    check: (resources) =>
      checkEachResource(resources, [resourceTypes.template, resourceTypes.instance], {
        "one hop": (one) => getInputText(one, "metadataOptions.httpPutResponseHopLimit") === "1",
      }),
    mutants: {
      "two hops for a member": withInput(
        resourceTypes.template,
        "metadataOptions.httpPutResponseHopLimit",
        2,
      ),
      "two hops for the bastion": withInput(
        resourceTypes.instance,
        "metadataOptions.httpPutResponseHopLimit",
        2,
      ),
    },
  },
  {
    id: "no-public-address",
    what: "no member has a public address: no subnet or launch template assigns one, and the only machine with an Elastic IP address is the bastion",
    sources: ["CT.EC2.PR.8", "CT.EC2.PR.9", "EC2.9", "EC2.25", "this project"],
    check: (resources) => [
      ...checkEachResource(resources, [resourceTypes.template], {
        "without a public address": (one) =>
          !/true/.test(getInputText(one, "networkInterfaces.0.associatePublicIpAddress")),
      }),
      ...filterByType(resources, resourceTypes.subnet)
        .filter((one) => one.inputs["mapPublicIpOnLaunch"] !== false)
        .map(({ name }) => `subnet ${name} gives public addresses`),
      ...filterByType(resources, resourceTypes.address)
        .filter(
          ({ name, inputs }) => inputs["networkInterface"] !== undefined && !/bastion$/.test(name),
        )
        .map(({ name }) => `the address ${name} is not the bastion's`),
    ],
    mutants: {
      "a template with a public address": withInput(
        resourceTypes.template,
        "networkInterfaces.0.associatePublicIpAddress",
        "true",
      ),
      "a subnet that assigns public addresses": withInput(
        resourceTypes.subnet,
        "mapPublicIpOnLaunch",
        true,
      ),
      "an elastic address for a member": withResource({
        type: resourceTypes.address,
        name: "etcd-m1",
        inputs: { networkInterface: "etcd-m1-id" },
      }),
    },
  },
  {
    id: "no-key-in-user-data",
    what: "user data holds no key, certificate, password or token. Your `machines.bootScript` is added unchecked",
    sources: ["this project"],
    check: (resources) =>
      checkEachResource(resources, [resourceTypes.template, resourceTypes.instance], {
        there: (one) => decodeUserData(one).length > 1000,
        "without key material": (one) =>
          !/-----BEGIN|PRIVATE KEY|A[KS]IA[A-Z0-9]{16}|[Pp]assword\s*[:=]/.test(
            decodeUserData(one),
          ),
        "without long secrets": (one) => !/[A-Za-z0-9+/]{80,}/.test(decodeUserData(one)),
      }),
    mutants: {
      "a key": withUserData(`${"#".repeat(1001)}\n-----BEGIN PRIVATE KEY-----\nAAAA\n`),
      "an access key": withUserData(
        `${"# \n".repeat(400)}\nexport AWS_ACCESS_KEY_ID=AKIAABCDEFGHIJKLMNOP\n`,
      ),
      "a long token": withUserData(`${"# \n".repeat(400)}\n${"Ab1+".repeat(30)}\n`),
      "a password": withUserData(`${"# \n".repeat(400)}\nPassword: x\n`),
    },
  },
  {
    id: "no-secret-in-commands",
    what: "no remote command has a key in its text or environment",
    sources: ["this project"],
    check: (resources) =>
      checkEachResource(resources, [resourceTypes.command], {
        "without a key": (one) =>
          !JSON.stringify({ ...one.inputs, connection: undefined }).includes("PRIVATE KEY"),
      }),
    mutants: {
      "a key in the text": withInput(
        resourceTypes.command,
        "create",
        "echo '-----BEGIN PRIVATE KEY-----'",
      ),
      "a key in the environment": withInput(resourceTypes.command, "environment", {
        KEY: "-----BEGIN EC PRIVATE KEY-----",
      }),
    },
  },
];
