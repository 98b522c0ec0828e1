/** The emulated AWS account's quotas, instance type offerings and service control policy. */
export interface EmulatedAccountSettings {
  /**
   * Quota: vCPUs of all running On-Demand Standard instances (A, C, D, H, I, M, R, T, Z) in a
   * region.
   */
  standardVcpus: number;
  /** Quota: Elastic IPs in a region. */
  elasticAddresses: number;
  /** Instance types to withhold, by zone, in addition to those that the zone really lacks. */
  notOffered: Readonly<Record<string, readonly string[]>>;
  /** The Deny statements of the service control policy, in addition to `FullAWSAccess`. */
  denials: readonly object[];
  /** How long a published data point stays hidden from alarms. AWS allows itself two minutes. */
  metricDelaySeconds: number;
}

/** The quotas of an established account. A new one often has only 5 vCPUs. */
export function createDefaultAccount(): EmulatedAccountSettings {
  return {
    standardVcpus: 256,
    elasticAddresses: 5,
    notOffered: {},
    denials: [],
    metricDelaySeconds: 0,
  };
}
