/** What happens when a setting of a running cluster changes. The reference pages and the refusals are generated from this table. */

import type { z } from "zod";

import type { Problem } from "../../contract/problems.ts";
import type { schemas } from "./schema.ts";

/** What happens when a setting of a running cluster is changed. */
export type Change =
  /** Applied without interrupting the members. */
  | { readonly kind: "inPlace"; readonly note?: string }
  /** Applied to one member after another, each while all others are healthy. */
  | { readonly kind: "rolls"; readonly note?: string }
  /** The bastion changes, or is replaced, at the same address; the members are not affected. */
  | { readonly kind: "bastion"; readonly note: string }
  /** Existing machines and members stay as they are; later ones get the new value. */
  | { readonly kind: "newMachinesOnly"; readonly note?: string }
  /** Refused, because members would be replaced by empty ones. */
  | { readonly kind: "fixed"; readonly note: string };

/** The fields of an argument that is an object of settings, or the argument itself. */
type PartsOf<Name extends keyof typeof schemas> =
  (typeof schemas)[Name] extends z.ZodObject<infer Shape>
    ? `${Name}.${keyof Shape & string}`
    : Name;

/** Name of a setting, or of a part of one: `size`, `backup.keepDays`. */
export type Setting = { [Name in keyof typeof schemas]: PartsOf<Name> }[keyof typeof schemas];

const inPlace: Change = { kind: "inPlace" };
const rolls: Change = { kind: "rolls" };
const fixed = (note: string): Change => ({ kind: "fixed", note });

/** Every setting, and every field of one. A new setting does not compile before it has an entry here. */
export const changes: Readonly<Record<Setting, Change>> = {
  region: fixed("volumes cannot leave their region"),
  clusterName: fixed(
    "it is in the names of the volumes, machines and bucket, which would be replaced by new, empty ones",
  ),
  size: { kind: "rolls", note: "it shrinks from 7 to 5, 3 and 1, one step at a time" },
  zones: { kind: "newMachinesOnly", note: "members stay in their zones; new ones use these" },
  vpcCidr: fixed("a VPC cannot change its block; it would be replaced, and every member with it"),
  egress: inPlace,
  "existingNetwork.vpcId": fixed("the members would be replaced by others in another VPC"),
  "existingNetwork.subnets": fixed("a member's network interface cannot leave its subnet"),
  memberAddresses: fixed("a network interface cannot change its address"),
  adminCidrs: inPlace,
  allowAdminFromAnywhere: inPlace,
  "bastion.create": {
    kind: "bastion",
    note: "the bastion is created or deleted, and adminCidrs then apply to it or to the members",
  },
  "bastion.host": inPlace,
  "bastion.port": inPlace,
  "bastion.user": inPlace,
  "bastion.hostKey": inPlace,
  "bastion.privateKey": inPlace,
  clientCidrs: inPlace,
  domain: { kind: "inPlace", note: "the names under the old domain are removed" },
  hostedZone: { kind: "inPlace", note: "the names move to the other zone" },
  endpointNames: inPlace,
  instanceType: rolls,
  bastionInstanceType: {
    kind: "bastion",
    note: "it is unavailable for a minute; another processor type means another machine",
  },
  amiId: rolls,
  spot: { kind: "newMachinesOnly" },
  rootVolumeSizeGiB: { kind: "newMachinesOnly" },
  volumeSizeGiB: { kind: "inPlace", note: "it can grow, but not shrink" },
  volumeIops: inPlace,
  volumeThroughputMiBps: inPlace,
  backendQuotaGiB: { kind: "rolls", note: "a lower one is refused unless every database fits" },
  grpcGateway: rolls,
  maxRequestMiB: rolls,
  maxTxnOps: rolls,
  etcdVersion: { kind: "rolls", note: "one minor version at a time" },
  "artifacts.node": rolls,
  "artifacts.etcd": rolls,
  rebootForUpdates: inPlace,
  certificateValidityDays: inPlace,
  certificateRenewalDays: inPlace,
  certificateAuthorities: { kind: "inPlace", note: "in the steps 1, 1+2, 2+1, 2" },
  "accessControl.enabled": inPlace,
  "accessControl.users": inPlace,
  "recovery.mode": inPlace,
  "recovery.quorumLossSeconds": inPlace,
  "recovery.volumeLossSeconds": inPlace,
  "backup.everyMinutes": inPlace,
  "backup.keepLast": inPlace,
  "backup.keepDays": inPlace,
  "backup.drillEveryHours": inPlace,
  "backup.journalSeconds": inPlace,
  "backup.secondRegion": inPlace,
  "monitoring.enabled": inPlace,
  "monitoring.topicArn": inPlace,
  "monitoring.email": inPlace,
  "monitoring.backupAgeMinutes": inPlace,
  "monitoring.drillAgeHours": inPlace,
  "monitoring.certificateDaysLeft": inPlace,
  kmsKeyArn: fixed(
    "a volume cannot change its key; every member's would be replaced by an empty one",
  ),
  deletionProtection: inPlace,
  iamPath: fixed("a role cannot change its path, and running machines keep their role"),
  permissionsBoundary: inPlace,
  tags: { kind: "inPlace", note: "running machines keep theirs" },
  objectTags: { kind: "inPlace", note: "objects that members have stored keep theirs" },
};

/**
 * Values of settings, if known: a text, empty if the setting is left out, or texts by name (of members or zones). Only names on both sides
 * are compared.
 */
export type SettingValues = {
  readonly [Name in Setting]?: string | Readonly<Record<string, string>> | undefined;
};

/** All problems with a change from one set of values to another, by the table's `fixed` entries. */
export function fixedProblems(before: SettingValues, after: SettingValues): Problem[] {
  return Object.entries(changes).flatMap(([path, change]): Problem[] => {
    const [old, now] = [before[path as Setting], after[path as Setting]];
    if (change.kind !== "fixed" || old === undefined || now === undefined) {
      return [];
    }
    if (typeof old === "string" || typeof now === "string") {
      const isOther = typeof old === "string" && typeof now === "string" && old !== now;
      return isOther ? [fixedProblem(path, old, now, change.note)] : [];
    }
    return Object.entries(old).flatMap(([name, value]) => {
      const given = now[name];
      return given === undefined || given === value
        ? []
        : [fixedProblem(`${path}.${name}`, value, given, change.note)];
    });
  });
}

function fixedProblem(path: string, before: string, after: string, why: string): Problem {
  const was = before === "" ? "without it" : `with ${before}`;
  return {
    path,
    value: after === "" ? undefined : after,
    rule: `the cluster was created ${was}, and this cannot change: ${why}`,
    remedy: `${before === "" ? "leave it out" : `set it to ${before}`}, or create another cluster and move the keys (docs/moving.md)`,
  };
}
