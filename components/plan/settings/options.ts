/** Fills in the settings' defaults, including those that depend on other settings. */

import { resolveAccessControl } from "../../contract/access/accessControl.ts";
import { buildPhysicalNames } from "../../contract/names/names.ts";
import { listDefaultZones } from "../network/regions.ts";
import { CompactionMode } from "./choices.ts";
import { applySettingDefaults, type UserSettingValues } from "./entry.ts";
import { resolveMonitoringDefaults } from "./monitoring.ts";
import { settingsTable } from "./table.ts";

/** The settings as the user gives them, without defaults. */
export type ClusterOptions = UserSettingValues<typeof settingsTable>;

/** The settings with every default filled in. Validation and resources use only these. */
export type ResolvedClusterOptions = Readonly<ReturnType<typeof resolveClusterOptions>>;

/** `name` is the Pulumi component's name, which is the default for `clusterName`. */
export function resolveClusterOptions(name: string, given: ClusterOptions) {
  const all = applySettingDefaults(settingsTable, given);
  const { clusterName = name, region = "", certificateValidityDays, compaction } = all;
  const { certificateRenewalDays = Math.floor(certificateValidityDays / 3) } = all;
  const existingNetwork = given.existingNetwork && all.existingNetwork;
  const memberDays = given.certificateValidityDays ?? 5 * 365;
  // With the log archive, full backups can be rarer, because the log covers the time between them.
  const { everyMinutes = all.backup.journalSeconds === 0 ? 15 : 120 } = all.backup;
  const hasCopy = all.backup.secondRegion !== undefined || all.backup.copyTo !== undefined;
  const backup = { ...all.backup, everyMinutes, hasCopy };
  const byCount = compaction.retentionRevisions !== undefined;
  return {
    ...all,
    clusterName,
    region,
    zones:
      all.zones ?? existingNetwork?.subnets.map(({ zone }) => zone) ?? listDefaultZones(region),
    existingNetwork,
    bastion: { ...all.bastion, create: all.bastion.create ?? !all.bastion.host },
    domain: all.domain ?? buildPhysicalNames(clusterName, region).domain,
    compaction: {
      ...compaction,
      mode: compaction.mode ?? (byCount ? CompactionMode.revision : CompactionMode.periodic),
    },
    certificateRenewalDays,
    memberCertificates: {
      validityDays: memberDays,
      // Members' certificates renew after the same share of their validity as clients', so a
      // renewal window as long as the validity still renews every certificate.
      renewalDays: Math.floor((certificateRenewalDays * memberDays) / certificateValidityDays),
    },
    accessControl: resolveAccessControl(all.accessControl),
    recovery: {
      ...all.recovery,
      // Proof of a loss may shorten a recovery timeout, but only if the user did not set that
      // timeout.
      byEvidence: {
        quorum: given.recovery?.quorumLossSeconds === undefined,
        volume: given.recovery?.volumeLossSeconds === undefined,
      },
    },
    backup,
    monitoring: resolveMonitoringDefaults(all.monitoring, { backup, certificateRenewalDays }),
  };
}
