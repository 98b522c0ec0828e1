/** Validates the instance types, the image, the boot script, the volumes and the update window. */

import { getInstanceArchitecture } from "../machine/artifacts.ts";
import { maxBootScriptBytes } from "../machine/bootScript.ts";
import { validateMaintenanceWindow } from "./maintenanceWindow.ts";
import type { ResolvedClusterOptions } from "./options.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";
import { hasDebianImages } from "../network/regions.ts";

export function validateMachineSettings(options: ResolvedClusterOptions): SettingProblem[] {
  return [
    ...validateInstanceTypes(options),
    ...validateSpotSetting(options),
    ...validateAmiSetting(options),
    ...validateBootScript(options),
    ...validateVolumeSettings(options),
    ...validateMaintenanceWindow(options.maintenanceWindow),
  ];
}

/**
 * On Xen instance types a volume appears as /dev/xvdf, without the /dev/disk/by-id link by which
 * the agent finds it.
 */
function isXenInstanceType(instanceType: string): boolean {
  return /^(c[134]|d2|f1|g[23]s?|h1|i[23]|m[1-4]|p[23]|r[34]|t[12]|x1e?)\./.test(instanceType);
}

function validateInstanceTypes(options: ResolvedClusterOptions): SettingProblem[] {
  const types = ["instanceType", "bastionInstanceType"] as const;
  return types.flatMap((path): SettingProblem[] => {
    const value = options[path];
    if (!/^[a-z][a-z0-9-]*\.[a-z0-9-]+$/.test(value)) {
      return [
        {
          path,
          value,
          rule: "an instance type has a family and a size",
          remedy: "choose a type like m7i.large",
        },
      ];
    }
    if (path === "instanceType" && isXenInstanceType(value)) {
      return [
        {
          path,
          value,
          rule: "this type is older than Nitro, and its disks do not show their volume ids, so a member would not find its data",
          remedy: "choose a newer type, for instance m7i.large",
        },
      ];
    }
    return [];
  });
}

function validateSpotSetting({
  spot: value,
  deletionProtection,
}: ResolvedClusterOptions): SettingProblem[] {
  return value && deletionProtection
    ? [
        {
          path: "spot",
          value,
          rule: "AWS may reclaim all spot instances at once, and offer none for hours: do not use them for a cluster that needs deletionProtection",
          remedy: "leave it out, or, for a test cluster, set deletionProtection to false",
        },
      ]
    : [];
}

function validateAmiSetting(options: ResolvedClusterOptions): SettingProblem[] {
  const { amiId, region, instanceType, bastionInstanceType } = options;
  const [members, bastion] = [
    getInstanceArchitecture(instanceType),
    getInstanceArchitecture(bastionInstanceType),
  ];
  if (amiId !== undefined && members !== bastion && options.bastion.create) {
    return [
      {
        path: "bastionInstanceType",
        value: bastionInstanceType,
        rule: `amiId is the image of all machines, but this type is ${bastion}, and the members' ${instanceType} is ${members}`,
        remedy: `choose a type like ${members === "arm64" ? "t4g.micro" : "t3.micro"}, with an image for ${members} in amiId, or leave amiId out`,
      },
    ];
  }
  return amiId !== undefined || hasDebianImages(region)
    ? []
    : [
        {
          path: "amiId",
          value: amiId,
          rule: `Debian publishes no images in ${region}, so there is none to look up`,
          remedy:
            "copy an image of Debian 13 there (docs/upgrades.md#debian), and set amiId to its id",
        },
      ];
}

function validateBootScript({ machines }: ResolvedClusterOptions): SettingProblem[] {
  const { bootScript = "" } = machines;
  const path = "machines.bootScript";
  const bytes = Buffer.byteLength(bootScript);
  if (bytes > maxBootScriptBytes) {
    const rule = `it has ${bytes} bytes, and the user data has room for ${maxBootScriptBytes}`;
    return [{ path, rule, remedy: "let a short script download the rest and run it" }];
  }
  if (bootScript.startsWith("#cloud-config")) {
    const rule = "this is a cloud-config, and the machine would run it as a shell script";
    return [{ path, rule, remedy: "write its steps as a script" }];
  }
  if (/^[\w./-]+\.sh$/.test(bootScript)) {
    const rule = "this is a file's name, and the file is not copied to the machines";
    return [{ path, value: bootScript, rule, remedy: "give the text of the script" }];
  }
  return [];
}

function validateVolumeSettings(options: ResolvedClusterOptions): SettingProblem[] {
  const { volumeSizeGiB, backendQuotaGiB, volumeIops, volumeThroughputMiBps } = options;
  const found: SettingProblem[] = [];
  if (backendQuotaGiB * 3 > volumeSizeGiB) {
    found.push({
      path: "backendQuotaGiB",
      value: backendQuotaGiB,
      rule: `the data volume (${volumeSizeGiB} GiB) has to hold the database, its log, a snapshot in transfer and data that was set aside: at least three times the quota`,
      remedy: `lower the quota, or set volumeSizeGiB to ${Math.ceil(backendQuotaGiB * 3)} or more`,
    });
  }
  if (volumeIops > 500 * volumeSizeGiB && volumeIops > 3000) {
    found.push({
      path: "volumeIops",
      value: volumeIops,
      rule: `gp3 has at most 500 IOPS per GiB, here ${500 * volumeSizeGiB}`,
      remedy: "lower volumeIops, or enlarge volumeSizeGiB",
    });
  }
  if (volumeThroughputMiBps * 4 > volumeIops) {
    found.push({
      path: "volumeThroughputMiBps",
      value: volumeThroughputMiBps,
      rule: `gp3 has at most a quarter MiB/s for each of its IOPS, here ${volumeIops / 4}`,
      remedy: `lower it, or set volumeIops to ${volumeThroughputMiBps * 4} or more`,
    });
  }
  return found;
}
