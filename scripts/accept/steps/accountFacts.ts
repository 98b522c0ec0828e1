/** Reads the facts about the AWS account that the preflight checks need. */

import { type EC2, type Image } from "@aws-sdk/client-ec2";
import { IAM } from "@aws-sdk/client-iam";
import { STS } from "@aws-sdk/client-sts";
import {
  requiredIamActions,
  parseAssumedRoleName,
  type AccountPreflightFacts,
} from "../preflight.ts";
import { acceptanceInstanceTypes } from "../settings.ts";
import { getServiceQuota } from "./quotas.ts";
import { getShellClientConfig } from "../../cli/aws/shellConfig.ts";

/** The owner and name of Debian's AMIs; must match the component's image lookup. */
const debianAmiFilter = { owner: "136693071363", name: "debian-13-amd64-*" } as const;

/** Lists Debian's AMIs, newest first. */
export async function listDebianAmis(ec2: EC2): Promise<Image[]> {
  const { Images = [] } = await ec2.describeImages({
    Owners: [debianAmiFilter.owner],
    Filters: [{ Name: "name", Values: [debianAmiFilter.name] }],
  });
  return Images.sort((a, b) => ((a.CreationDate ?? "") < (b.CreationDate ?? "") ? 1 : -1));
}

/** Uses a new STS client each time, because a profile may point to another account by now. */
export async function getCallerIdentity(region: string): Promise<{ account: string; arn: string }> {
  const client = new STS({ ...getShellClientConfig(), region });
  const { Account = "", Arn = "" } = await client.getCallerIdentity({});
  return { account: Account, arn: Arn };
}

/** A fact that cannot be read is unknown; the run continues without it. */
async function undefinedOnError<T>(query: () => Promise<T>): Promise<T | undefined> {
  return query().catch(() => undefined);
}

/** Returns how many seconds the local clock is ahead of AWS's, from a response's Date header. */
async function measureClockSkewSeconds(region: string): Promise<number> {
  const { headers } = await fetch(
    process.env["AWS_ENDPOINT_URL"] ?? `https://sts.${region}.amazonaws.com`,
    { redirect: "manual", signal: AbortSignal.timeout(10_000) },
  );
  return (Date.now() - Date.parse(headers.get("date") ?? "")) / 1000;
}

/** Infinity for an IAM user's credentials, and for temporary ones that the SDK can renew. */
async function getCredentialMinutesLeft(ec2: EC2): Promise<number | undefined> {
  const { sessionToken, expiration } = await ec2.config.credentials();
  if (sessionToken === undefined) return Infinity;
  if (expiration === undefined) return undefined;
  const isRenewed = process.env["AWS_SESSION_TOKEN"] === undefined;
  return isRenewed ? Infinity : (expiration.getTime() - Date.now()) / 60_000;
}

async function countVcpusInUse(ec2: EC2): Promise<number> {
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

async function listZonesByInstanceType(ec2: EC2): Promise<Record<string, string[]>> {
  const { InstanceTypeOfferings = [] } = await ec2.describeInstanceTypeOfferings({
    LocationType: "availability-zone",
    Filters: [{ Name: "instance-type", Values: Object.values(acceptanceInstanceTypes) }],
  });
  const zones: Record<string, string[]> = {};
  for (const { InstanceType = "", Location = "" } of InstanceTypeOfferings) {
    (zones[InstanceType] ??= []).push(Location);
  }
  return zones;
}

/** Lists the required actions that IAM's policy simulator denies to the caller in a region. */
export async function listDeniedActions(iam: IAM, arn: string, region: string): Promise<string[]> {
  // The root user may do everything, and IAM cannot simulate it.
  if (arn.endsWith(":root")) return [];
  const RoleName = parseAssumedRoleName(arn);
  const PolicySourceArn =
    RoleName === undefined ? arn : (await iam.getRole({ RoleName })).Role?.Arn;
  const { EvaluationResults = [] } = await iam.simulatePrincipalPolicy({
    PolicySourceArn,
    ActionNames: [...requiredIamActions],
    // Without aws:RequestedRegion, a policy that allows only some regions denies everything.
    ContextEntries: [
      {
        ContextKeyName: "aws:RequestedRegion",
        ContextKeyType: "string",
        ContextKeyValues: [region],
      },
    ],
  });
  // Ignore denials that depend on context the simulator lacks, such as source IP or MFA.
  return EvaluationResults.filter(
    ({ EvalDecision, MissingContextValues = [] }) =>
      EvalDecision !== "allowed" && MissingContextValues.length === 0,
  ).map(({ EvalActionName = "" }) => EvalActionName);
}

/** Throws if AWS rejects the credentials. */
export async function readAccountFacts(ec2: EC2): Promise<AccountPreflightFacts> {
  const region = await ec2.config.region();
  const { account, arn } = await getCallerIdentity(region);
  return {
    region,
    account,
    offered: await listZonesByInstanceType(ec2),
    vcpus: await undefinedOnError(async () => ({
      most: await getServiceQuota(ec2, "ec2", "L-1216C47A"),
      used: await countVcpusInUse(ec2),
    })),
    addresses: await undefinedOnError(async () => ({
      most: await getServiceQuota(ec2, "ec2", "L-0263D0A3"),
      used: (await ec2.describeAddresses({})).Addresses?.length ?? 0,
    })),
    networks: await undefinedOnError(async () => ({
      most: await getServiceQuota(ec2, "vpc", "L-F678F1CE"),
      used: (await ec2.describeVpcs({})).Vpcs?.length ?? 0,
    })),
    hasImage: await undefinedOnError(async () => (await listDebianAmis(ec2)).length > 0),
    denied: await undefinedOnError(() =>
      listDeniedActions(new IAM({ ...getShellClientConfig(), region }), arn, region),
    ),
    credentialMinutes: await getCredentialMinutesLeft(ec2),
    clockAhead: await undefinedOnError(() => measureClockSkewSeconds(region)),
  };
}
