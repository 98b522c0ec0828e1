/** The account's quotas, and what AWS offers it. Both limit a program, which declares neither. */
export interface Account {
  /** Quota: vCPUs of all running On-Demand Standard instances (A, C, D, H, I, M, R, T, Z) in a region. */
  standardVcpus: number;
  /** Quota: elastic addresses in a region. */
  elasticAddresses: number;
  /** Instance types that a zone lacks, by zone, beside those that it really lacks. */
  notOffered: Readonly<Record<string, readonly string[]>>;
  /** The organisation's service control policy: statements that deny, beside `FullAWSAccess`. */
  denials: readonly object[];
}

/** An account that has been in use for a while. A new one often has 5 vCPUs; every account starts with 5 addresses. */
export function usualAccount(): Account {
  return { standardVcpus: 256, elasticAddresses: 5, notOffered: {}, denials: [] };
}
