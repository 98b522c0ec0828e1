/** Runs the component under Pulumi's mocks, on the state of an earlier run. */

import * as pulumi from "@pulumi/pulumi";

import { EtcdCluster, type EtcdClusterArgs } from "../../../components/index.ts";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { publishedArchiveHashes } from "../../../components/plan/machine/releases.ts";
import { answers, outputs } from "../../support/awsMocks.ts";
import { minimalArgs } from "../../support/cluster.ts";
import { record, type Answers, type RecordedCall } from "../../support/recordingMocks.ts";
import { captureUnhandledRejections } from "../../support/unhandled.ts";

export const members = ["a", "b", "c"].map((letter, index) => ({
  name: `m${index + 1}`,
  zone: `eu-central-1${letter}`,
  address: `10.42.${index * 16}.4`,
  volumeId: `vol-0000000${index + 1}`,
  groupName: `etcd-m${index + 1}`,
}));
export const shape = {
  etcdVersion: "3.6.14",
  size: 3,
  volumeSizeGiB: 20,
  kmsKey: "",
  certificateAuthorities: "1",
};
/** What the version before this one left, and this one. */
export const runs = {
  before: {
    "etcd-cluster:index:EtcdCluster": { members },
    "etcd-cluster:index:Transition": shape,
    "etcd-cluster:index:Network": { vpcId: "vpc-1" },
  },
  last: { "etcd-cluster:index:Transition": { ...shape, members, vpcCidr: "10.42.0.0/16" } },
};

/** EC2 with these volumes: by id, and by the member in whose place they are. */
export function volumes(
  existing: readonly string[],
  made: Readonly<Record<string, string>>,
): Answers {
  return {
    ...answers,
    "aws:ebs/getEbsVolumes:getEbsVolumes": ({ filters }) => {
      const asked = new Map(
        (filters as { name: string; values: string[] }[]).map(({ name, values }) => [name, values]),
      );
      const ids = asked.get("volume-id");
      const [member = ""] = asked.get("tag:etcd-cluster:member") ?? [];
      return {
        ids: ids?.filter((id) => existing.includes(id)) ?? (made[member] ? [made[member]] : []),
      };
    },
  };
}

export const all = members.map(({ volumeId }) => volumeId);

/** The same, and a bucket in which there is a cluster record. */
export const formed: Answers = {
  ...volumes(all, {}),
  "aws:s3/getObjects:getObjects": () => ({ keys: ["control/cluster.json"] }),
};

/**
 * What a run says, and what it did at AWS. `planned`: the resources that are not there yet. They
 * have no id in a preview, and a new one in an update.
 */
export async function run(
  args: Partial<EtcdClusterArgs>,
  remembered: Readonly<Record<string, Record<string, unknown>>>,
  ec2 = volumes(all, {}),
  planned = /^$/,
) {
  const made: string[] = [];
  const zoneOf: Record<string, unknown> = {};
  let attempt: unknown;
  const installed = new Set<string>();
  const seen = Object.fromEntries(
    Object.entries(outputs).map(([type, make]) => [
      type,
      (name: string, inputs: RecordedCall["inputs"]) => {
        made.push(`${type} ${name}`);
        if (type === "aws:ebs/volume:Volume") {
          zoneOf[name.replace("etcd-", "")] = inputs["availabilityZone"];
        }
        if (name.endsWith("-config")) {
          const { etcd } = (JSON.parse(String(inputs["content"])) as MemberConfig).artifacts;
          const isIt =
            publishedArchiveHashes[`etcd-v${etcd.version}-linux-amd64.tar.gz`] === etcd.sha256;
          installed.add(isIt ? etcd.version : `${etcd.version}, from another archive`);
        }
        if (name === "etcd-m1-wait") attempt = (inputs["triggers"] as unknown[]).at(-1);
        if (planned.test(`${type} ${name}`)) {
          return { ...make(name, inputs), ...(pulumi.runtime.isDryRun() && { id: "" }) };
        }
        const owner = type.endsWith(":Volume") && members.find((each) => each.groupName === name);
        return { ...make(name, inputs), ...(owner && { id: owner.volumeId }) };
      },
    ]),
  );
  const asked: string[] = [];
  const heard = Object.fromEntries(
    Object.entries(ec2).map(([token, answer]) => [
      token,
      (inputs: RecordedCall["inputs"]) => {
        asked.push(token);
        return answer(inputs);
      },
    ]),
  );
  const build = () => new EtcdCluster("etcd", { ...minimalArgs, ...args });
  const refusal = await captureUnhandledRejections(() => record(build, seen, heard, remembered));
  return { refusal, made, asked, zoneOf, attempt, installed: [...installed] };
}
