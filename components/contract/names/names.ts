/**
 * The physical names of all AWS resources. They are derived from the cluster's name, so that
 * operators can find an orphaned resource.
 */

import { createHash } from "node:crypto";

/** AWS limits load balancer and target group names to 32 characters, and we append up to 7. */
const maxClusterNameLength = 24;

/** Returns the AWS naming rule that a cluster name would break, or undefined if it is valid. */
export function checkClusterName(name: string): string | undefined {
  if (name.length > maxClusterNameLength) {
    return `a cluster's name has at most ${maxClusterNameLength} characters (load balancers and target groups have 32, with what is appended)`;
  }
  if (!/^[a-z]([a-z0-9-]*[a-z0-9])?$/.test(name)) {
    return "a cluster's name has only lower-case letters, digits and hyphens, begins with a letter and ends with a letter or digit (bucket, balancer and DNS names)";
  }
  if (name.includes("--")) {
    return "a cluster's name has no two hyphens in a row (bucket and DNS names)";
  }
  if (/^(internal-|aws|ssm|amzn-|sthree-|sthree$|sg-|sg$)/.test(name)) {
    return "a cluster's name does not begin with internal-, aws, ssm, amzn, sthree or sg (reserved by load balancers, SSM, S3 and security groups)";
  }
  return undefined;
}

/** Returns the rule that the private zone's DNS domain breaks, or undefined if it is valid. */
export function checkDnsDomain(domain: string): string | undefined {
  const labels = domain.split(".");
  return domain.length <= 200 &&
    labels.length >= 2 &&
    labels.every((label) => /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(label))
    ? undefined
    : "a domain is two or more labels of lower-case letters, digits and hyphens, at most 200 characters, without a final dot";
}

/** Whether a DNS name is valid in a certificate. The first label may be the wildcard `*`. */
export function isValidCertificateDnsName(name: string): boolean {
  return (
    name.length <= 253 &&
    /^(\*\.(?=.*\.))?([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z]([a-z0-9-]{0,61}[a-z0-9])?$/.test(
      name,
    )
  );
}

/** The region in the name of a cluster's bucket or of its regional copy; undefined for others. */
export function parseRegionFromBucket(bucket: string): string | undefined {
  const ending = /-\d{12}-((?:[a-z]+-)+(?:central|north|south|east|west)+-\d+)(?:-[0-9a-f]{6})?$/;
  return ending.exec(bucket)?.[1];
}

/** IAM names include the region because IAM is global; bucket names also include the account id. */
export function buildPhysicalNames(cluster: string, region: string) {
  // Same-named clusters in two regions may replicate to the same third region, so the replica
  // bucket's name includes a hash of the source region.
  const regionHash = createHash("sha256").update(region).digest("hex").slice(0, 6);
  return {
    bucket: (accountId: string) => `${cluster}-${accountId}-${region}`,
    bucketCopy: (accountId: string, secondRegion: string) =>
      `${cluster}-${accountId}-${secondRegion}-${regionHash}`,
    keyAlias: `alias/etcd-cluster/${cluster}`,
    copyKeyAlias: `alias/etcd-cluster/${cluster}/${region}`,
    role: (owner: string) => `${cluster}-${owner}-${region}`,
    group: (member: string) => `${cluster}-${member}`,
    launchTemplate: (member: string) => `${cluster}-${member}`,
    keyPair: `${cluster}-operator`,
    balancer: cluster,
    targetGroup: `${cluster}-client`,
    securityGroup: (part: string) => `${cluster}-${part}`,
    domain: `${cluster}.internal`,
    topic: `${cluster}-alarms`,
    // Dashboards are global. No cluster's name has an underscore, so this is no legacy name.
    dashboard: `${cluster}_${region}`,
    /** The name that a dashboard keeps if an earlier release has created it. */
    legacyDashboard: cluster,
    alarm: (what: string) => `${cluster}-${what}`,
  };
}
