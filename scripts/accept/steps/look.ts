/** Reads the facts about the account before anything is built. */

import { type EC2, type Image } from "@aws-sdk/client-ec2";
import { IAM } from "@aws-sdk/client-iam";
import { STS } from "@aws-sdk/client-sts";
import { actionsNeeded, roleOf, type Facts } from "../preflight.ts";
import { types } from "../settings.ts";
import { quotaOf } from "./quotas.ts";

/** Debian's account for images, as in components/etcdCluster.ts. */
const debian = { owner: "136693071363", name: "debian-13-amd64-*" } as const;

/** Images for machines, the newest first. */
export async function imagesOf(ec2: EC2): Promise<Image[]> {
  const { Images = [] } = await ec2.describeImages({
    Owners: [debian.owner],
    Filters: [{ Name: "name", Values: [debian.name] }],
  });
  return Images.sort((a, b) => ((a.CreationDate ?? "") < (b.CreationDate ?? "") ? 1 : -1));
}

/** The account of these credentials. Read again each time, because a profile may lead to another account by now. */
export async function callerOf(region: string): Promise<{ account: string; arn: string }> {
  const client = new STS({ region });
  const { Account = "", Arn = "" } = await client.getCallerIdentity({});
  return { account: Account, arn: Arn };
}

/** A fact that cannot be read is unknown; the run continues without it. */
async function orUnknown<T>(ask: () => Promise<T>): Promise<T | undefined> {
  return ask().catch(() => undefined);
}

/** How far this machine's clock is ahead of AWS's, in seconds; every answer of AWS has the time. */
async function clockAhead(region: string): Promise<number> {
  const { headers } = await fetch(
    process.env["AWS_ENDPOINT_URL"] ?? `https://sts.${region}.amazonaws.com`,
    { redirect: "manual", signal: AbortSignal.timeout(10_000) },
  );
  return (Date.now() - Date.parse(headers.get("date") ?? "")) / 1000;
}

/** Minutes for which the credentials last. Those of a user do not expire, and those from a profile's source are renewed. */
async function credentialMinutes(ec2: EC2): Promise<number | undefined> {
  const { sessionToken, expiration } = await ec2.config.credentials();
  if (sessionToken === undefined) return Infinity;
  if (expiration === undefined) return undefined;
  const isRenewed = process.env["AWS_SESSION_TOKEN"] === undefined;
  return isRenewed ? Infinity : (expiration.getTime() - Date.now()) / 60_000;
}

async function vcpusInUse(ec2: EC2): Promise<number> {
  const { Reservations = [] } = await ec2.describeInstances({
    Filters: [{ Name: "instance-state-name", Values: ["pending", "running"] }],
  });
  return Reservations.flatMap(({ Instances = [] }) => Instances)
    .filter(({ InstanceType = "" }) => /^[acdhimrtz]\d/.test(InstanceType))
    .reduce(
      (sum, { CpuOptions: { CoreCount = 1, ThreadsPerCore = 2 } = {} }) =>
        sum + CoreCount * ThreadsPerCore,
      0,
    );
}

async function offeredZones(ec2: EC2): Promise<Record<string, string[]>> {
  const { InstanceTypeOfferings = [] } = await ec2.describeInstanceTypeOfferings({
    LocationType: "availability-zone",
    Filters: [{ Name: "instance-type", Values: Object.values(types) }],
  });
  const zones: Record<string, string[]> = {};
  for (const { InstanceType = "", Location = "" } of InstanceTypeOfferings) {
    (zones[InstanceType] ??= []).push(Location);
  }
  return zones;
}

/** The needed actions that IAM's simulator denies to a caller in a region. */
export async function deniedTo(iam: IAM, arn: string, region: string): Promise<string[]> {
  // Root may do everything, and IAM does not simulate it.
  if (arn.endsWith(":root")) return [];
  const RoleName = roleOf(arn);
  const PolicySourceArn =
    RoleName === undefined ? arn : (await iam.getRole({ RoleName })).Role?.Arn;
  const { EvaluationResults = [] } = await iam.simulatePrincipalPolicy({
    PolicySourceArn,
    ActionNames: [...actionsNeeded],
    // Without it, a rule that allows only some regions denies everything.
    ContextEntries: [
      {
        ContextKeyName: "aws:RequestedRegion",
        ContextKeyType: "string",
        ContextKeyValues: [region],
      },
    ],
  });
  // The simulator cannot judge a condition on something that it was not told, such as the caller's address or second factor.
  return EvaluationResults.filter(
    ({ EvalDecision, MissingContextValues = [] }) =>
      EvalDecision !== "allowed" && MissingContextValues.length === 0,
  ).map(({ EvalActionName = "" }) => EvalActionName);
}

/** All facts. Fails when AWS does not accept the credentials. */
export async function look(ec2: EC2): Promise<Facts> {
  const region = await ec2.config.region();
  const { account, arn } = await callerOf(region);
  return {
    region,
    account,
    offered: await offeredZones(ec2),
    vcpus: await orUnknown(async () => ({
      most: await quotaOf(ec2, "ec2", "L-1216C47A"),
      used: await vcpusInUse(ec2),
    })),
    addresses: await orUnknown(async () => ({
      most: await quotaOf(ec2, "ec2", "L-0263D0A3"),
      used: (await ec2.describeAddresses({})).Addresses?.length ?? 0,
    })),
    networks: await orUnknown(async () => ({
      most: await quotaOf(ec2, "vpc", "L-F678F1CE"),
      used: (await ec2.describeVpcs({})).Vpcs?.length ?? 0,
    })),
    hasImage: await orUnknown(async () => (await imagesOf(ec2)).length > 0),
    denied: await orUnknown(() => deniedTo(new IAM({ region }), arn, region)),
    credentialMinutes: await credentialMinutes(ec2),
    clockAhead: await orUnknown(() => clockAhead(region)),
  };
}
