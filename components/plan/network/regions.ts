/** The AWS regions and their zones. */

/** AWS regions and the zone letters that new accounts see there; "abc" where nothing else is known. An account may have others. */
const zoneLetters: Readonly<Record<string, string>> = {
  "af-south-1": "abc",
  "ap-east-1": "abc",
  "ap-east-2": "abc",
  "ap-northeast-1": "acd",
  "ap-northeast-2": "abc",
  "ap-northeast-3": "abc",
  "ap-south-1": "abc",
  "ap-south-2": "abc",
  "ap-southeast-1": "abc",
  "ap-southeast-2": "abc",
  "ap-southeast-3": "abc",
  "ap-southeast-4": "abc",
  "ap-southeast-5": "abc",
  "ap-southeast-6": "abc",
  "ap-southeast-7": "abc",
  "ca-central-1": "abd",
  "ca-west-1": "abc",
  "cn-north-1": "abd",
  "cn-northwest-1": "abc",
  "eu-central-1": "abc",
  "eu-central-2": "abc",
  "eu-north-1": "abc",
  "eu-south-1": "abc",
  "eu-south-2": "abc",
  "eu-west-1": "abc",
  "eu-west-2": "abc",
  "eu-west-3": "abc",
  "il-central-1": "abc",
  "me-central-1": "abc",
  "me-south-1": "abc",
  "mx-central-1": "abc",
  "sa-east-1": "abc",
  "us-east-1": "abc",
  "us-east-2": "abc",
  "us-gov-east-1": "abc",
  "us-gov-west-1": "abc",
  "us-west-1": "ab",
  "us-west-2": "abc",
};

/** Names of the regions this program knows, sorted. */
export const knownRegions: readonly string[] = Object.keys(zoneLetters).sort();

/** Whether a region is known. */
export function isKnownRegion(region: string): boolean {
  return Object.hasOwn(zoneLetters, region);
}

/**
 * Whether it has the form of a region's name, perhaps of a new region, with an API address that the machines can derive: `eusc-de-east-1`
 * has another domain.
 */
export function isRegionName(region: string): boolean {
  return /^[a-z]{2}(-gov)?-[a-z]+-\d$/.test(region);
}

/** A region's partition. Neither accounts nor replication cross partitions. */
export function partitionOf(region: string): "aws" | "aws-cn" | "aws-us-gov" {
  return region.startsWith("cn-") ? "aws-cn" : region.startsWith("us-gov-") ? "aws-us-gov" : "aws";
}

/** Name of the service behind an interface endpoint. In China some have a prefix. */
export function endpointService(region: string, service: "ec2" | "monitoring" | "ssm"): string {
  const prefix = partitionOf(region) === "aws-cn" && service !== "ssm" ? "cn." : "";
  return `${prefix}com.amazonaws.${region}.${service}`;
}

/** Whether Debian publishes its images in a region: in all public ones, but not in China or GovCloud. */
export function hasDebianImages(region: string): boolean {
  return partitionOf(region) === "aws";
}

/** The zones used when none are named: the region's first three. */
export function defaultZones(region: string): string[] {
  const letters = isKnownRegion(region) ? (zoneLetters[region] ?? "") : "";
  return Array.from(letters, (letter) => region + letter);
}

/** Whether a zone belongs to a region, by its name: `eu-central-1b` of `eu-central-1`. Local and wavelength zones do not count. */
export function isZoneOf(zone: string, region: string): boolean {
  return zone.startsWith(region) && /^[a-z]$/.test(zone.slice(region.length));
}
