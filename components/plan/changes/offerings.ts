/** Checks that AWS offers the configured zones, instance types and images. */

import type { SettingProblem } from "../../contract/util/problems.ts";
import { getInstanceArchitecture, type CpuArchitecture } from "../machine/artifacts.ts";
import type { ZonePlacement } from "../network/layout.ts";
import { isZoneInRegion } from "../network/regions.ts";

const instanceTypeSettingNames = ["instanceType", "bastionInstanceType"] as const;

type InstanceTypeSettingName = (typeof instanceTypeSettingNames)[number];

/** Machines of one instance type that this run will launch. */
export interface PlannedInstanceLaunch {
  /** The setting that names the instance type. */
  readonly path: InstanceTypeSettingName;
  /** The instance type, such as `t3.small`; empty if the cluster has no such machine. */
  readonly type: string;
  readonly zones: readonly string[];
}

/**
 * Lists the machines that a run launches for new members, or with a new instance type. Existing
 * machines are left out: they keep running even if AWS stops offering their type.
 * @param before the instance types after the last complete run
 * @param finished the members' names after the last complete run
 */
export function listPlannedLaunches(
  before: Readonly<Partial<Record<InstanceTypeSettingName, string | undefined>>>,
  finished: readonly string[],
  after: Readonly<Record<InstanceTypeSettingName, string>>,
  { zoneOf, first }: Pick<ZonePlacement, "first" | "zoneOf">,
): PlannedInstanceLaunch[] {
  const names = Object.keys(zoneOf);
  const zones = {
    instanceType: names
      .filter((name) => !finished.includes(name))
      .map((name) => zoneOf[name] ?? ""),
    bastionInstanceType: finished.length === 0 ? [first] : [],
  };
  const all = { instanceType: Object.values(zoneOf), bastionInstanceType: [first] };
  return instanceTypeSettingNames
    .map((path) => ({
      path,
      type: after[path],
      zones: (before[path] === after[path] ? zones : all)[path],
    }))
    .filter(({ type, zones: wanted }) => type !== "" && wanted.length > 0);
}

/**
 * Refuses zones that the account lacks: in us-west-1, one account has a and c, another b and c. EC2
 * would report that only when it creates the subnets.
 * @param fresh the configured zones that the cluster does not use yet
 * @param available the account's zones, Local Zones included; undefined if they cannot be read
 */
export function checkZonesAvailable(
  { region, zones }: { readonly region: string; readonly zones: readonly string[] },
  fresh: readonly string[],
  available: readonly string[] | undefined,
): SettingProblem[] {
  const usableZones = (available ?? []).filter((zone) => isZoneInRegion(zone, region)).sort();
  const missing = fresh.filter((zone) => !usableZones.includes(zone));
  return usableZones.length === 0 || missing.length === 0
    ? []
    : [
        {
          path: "zones",
          value: zones,
          rule: `this account does not have ${missing.join(" or ")}`,
          remedy: `set \`zones\` to some of ${usableZones.join(", ")}`,
        },
      ];
}

/**
 * Refuses instance types that their zones do not offer. EC2 would report that only after the rest
 * of the cluster was built, or after a member's old machine was terminated.
 * @param offered the zones that offer each type; undefined if they cannot be read
 */
export function checkInstanceTypesOffered(
  wanted: readonly PlannedInstanceLaunch[],
  offered: Readonly<Record<string, readonly string[]>> | undefined,
): SettingProblem[] {
  return wanted.flatMap(({ path, type, zones }): SettingProblem[] => {
    const usableZones = offered?.[type] ?? [];
    const needed = [...new Set(zones)].sort();
    const without = needed.filter((zone) => !usableZones.includes(zone));
    const otherType = `choose a type that is offered in ${needed.join(", ")}`;
    return offered === undefined || without.length === 0
      ? []
      : [
          {
            path,
            value: type,
            rule: `${without.join(" and ")} ${without.length === 1 ? "does" : "do"} not have it; in this account ${usableZones.length === 0 ? "no zone of the region does" : `${[...usableZones].sort().join(", ")} ${usableZones.length === 1 ? "does" : "do"}`}`,
            remedy:
              usableZones.length === 0
                ? otherType
                : `set \`zones\` to those that have it, or ${otherType}; once any member has started, all keep their zones, and only another type helps`,
          },
        ];
  });
}

/** The AWS account that owns Debian's official images. */
export const debianAwsAccountId = "136693071363";

/** The problem to report when the account can see none of Debian's images. */
export function buildNoDebianImageProblem(architecture: CpuArchitecture): SettingProblem {
  return {
    path: "amiId",
    rule: `this account sees no image of Debian 13 for ${architecture}, probably because its setting "Allowed AMIs" leaves Debian out`,
    remedy: `allow the images of ${debianAwsAccountId} there, or set amiId to an image of Debian 13 that the account may use`,
  };
}

export const ec2ArchitectureNames = { amd64: "x86_64", arm64: "arm64" } as const;

/**
 * Refuses an image of the wrong architecture. EC2 would report that only after a member's old
 * machine was terminated.
 * @param imageArchitecture EC2's name for the image's architecture; undefined if it cannot be read
 */
export function checkImageArchitecture(
  imageId: string,
  imageArchitecture: string | undefined,
  instanceType: string,
): SettingProblem[] {
  const architecture = getInstanceArchitecture(instanceType);
  return imageArchitecture === undefined || imageArchitecture === ec2ArchitectureNames[architecture]
    ? []
    : [
        {
          path: "amiId",
          value: imageId,
          rule: `this image is for ${imageArchitecture}, but instanceType ${instanceType} is ${architecture}`,
          remedy: `use an image of Debian 13 for ${architecture}, or leave amiId out`,
        },
      ];
}
