/** Fills in the defaults: the table's, and those that depend on other settings. */

import { resolveAccess } from "../../contract/accessControl.ts";
import { physicalNames } from "../names.ts";
import { defaultZones } from "../network/regions.ts";
import { CompactionMode } from "./choices.ts";
import { filled, type Given } from "./entry.ts";
import { resolveMonitoring } from "./monitoring.ts";
import { settings } from "./table.ts";

/** The settings as a caller gives them. */
export type ClusterOptions = Given<typeof settings>;

/** The settings with every default filled in. These are validated and built, not the caller's. */
export type ResolvedOptions = Readonly<ReturnType<typeof resolveOptions>>;

/** Fills in the defaults. `name` is the component's name, which is also the cluster's unless another one is configured. */
export function resolveOptions(name: string, given: ClusterOptions) {
  const all = filled(settings, given);
  const { clusterName = name, region = "", certificateValidityDays, compaction } = all;
  const { certificateRenewalDays = Math.floor(certificateValidityDays / 3) } = all;
  const existingNetwork = given.existingNetwork && all.existingNetwork;
  const memberDays = given.certificateValidityDays ?? 5 * 365;
  // The log covers the time between backups.
  const { everyMinutes = all.backup.journalSeconds === 0 ? 15 : 120 } = all.backup;
  const backup = { ...all.backup, everyMinutes };
  const byCount = compaction.retentionRevisions !== undefined;
  return {
    ...all,
    clusterName,
    region,
    zones: all.zones ?? existingNetwork?.subnets.map(({ zone }) => zone) ?? defaultZones(region),
    existingNetwork,
    bastion: { ...all.bastion, create: all.bastion.create ?? !all.bastion.host },
    domain: all.domain ?? physicalNames(clusterName, region).domain,
    compaction: {
      ...compaction,
      mode: compaction.mode ?? (byCount ? CompactionMode.revision : CompactionMode.periodic),
    },
    certificateRenewalDays,
    memberCertificates: {
      validityDays: memberDays,
      // The same share of their validity, so that a window as long as the validity still renews all.
      renewalDays: Math.floor((certificateRenewalDays * memberDays) / certificateValidityDays),
    },
    accessControl: resolveAccess(all.accessControl),
    recovery: {
      ...all.recovery,
      // Evidence may shorten the waits that were not set.
      byEvidence: {
        quorum: given.recovery?.quorumLossSeconds === undefined,
        volume: given.recovery?.volumeLossSeconds === undefined,
      },
    },
    backup,
    monitoring: resolveMonitoring(all.monitoring, { backup, certificateRenewalDays }),
  };
}
