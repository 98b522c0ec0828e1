/** Names of all AWS resources. They are explicit and derived from the cluster's name, so that operators can find an orphan by its name. */

import { createHash } from "node:crypto";

/** Longest name of a cluster. Load balancers and target groups have 32 characters at most, of which we append up to 7. */
const maxClusterNameLength = 24;

/** What is wrong with a cluster's name; undefined if nothing is. The rules are AWS's own, for the names derived from it. */
export function clusterNameProblem(name: string): string | undefined {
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

/** What is wrong with a DNS domain for the private zone, or undefined. */
export function domainProblem(domain: string): string | undefined {
  const labels = domain.split(".");
  return domain.length <= 200 &&
    labels.length >= 2 &&
    labels.every((label) => /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(label))
    ? undefined
    : "a domain is two or more labels of lower-case letters, digits and hyphens, at most 200 characters, without a final dot";
}

/** Whether a certificate can contain a DNS name; its first label may be `*`. */
export function isCertificateName(name: string): boolean {
  return (
    name.length <= 253 &&
    /^(\*\.(?=.*\.))?([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z]([a-z0-9-]{0,61}[a-z0-9])?$/.test(
      name,
    )
  );
}

/** Names of one cluster's resources. IAM is global, hence the region in its names; bucket names are unique across all accounts. */
export function physicalNames(cluster: string, region: string) {
  // Clusters of one name in two regions may have their copies in the same third one.
  const ofRegion = createHash("sha256").update(region).digest("hex").slice(0, 6);
  return {
    bucket: (accountId: string) => `${cluster}-${accountId}-${region}`,
    bucketCopy: (accountId: string, secondRegion: string) =>
      `${cluster}-${accountId}-${secondRegion}-${ofRegion}`,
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
    dashboard: cluster,
    alarm: (what: string) => `${cluster}-${what}`,
  };
}
