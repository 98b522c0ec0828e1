/** Types and helpers for IAM policy documents. */

export interface PolicyStatement {
  readonly Sid: string;
  readonly Effect: "Allow" | "Deny";
  readonly Principal?: string | Readonly<Record<string, string>>;
  readonly Action: string | readonly string[];
  /** Only trust policies have no resource, because they apply to the role itself. */
  readonly Resource?: string | readonly string[];
  readonly NotResource?: string | readonly string[];
  readonly Condition?: Readonly<
    Record<string, Readonly<Record<string, string | readonly string[]>>>
  >;
}

export interface PolicyDocument {
  readonly Version: "2012-10-17";
  readonly Statement: readonly PolicyStatement[];
}

export function buildPolicyDocument(...statements: readonly PolicyStatement[]): PolicyDocument {
  return { Version: "2012-10-17", Statement: statements };
}

/** IAM's limit for all inline policies of a role together. */
export const maxInlinePolicyChars = 10_240;

/** Counts as IAM does: without white space. */
export function countPolicyChars(policy: object): number {
  return JSON.stringify(policy).replace(/\s/g, "").length;
}

/** Leaves out the statements' names, which IAM does not evaluate, if the policy is too long. */
export function shortenInlinePolicy(policy: PolicyDocument): object {
  if (countPolicyChars(policy) <= maxInlinePolicyChars) return policy;
  return { ...policy, Statement: policy.Statement.map((each) => ({ ...each, Sid: undefined })) };
}

/** The account, region and cluster that a policy's ARNs refer to. */
export interface PolicyScope {
  /** `aws`, `aws-cn` or `aws-us-gov`. */
  readonly partition: string;
  readonly region: string;
  readonly accountId: string;
  readonly cluster: string;
}

/**
 * Formats a value for `kms:ViaService`. Unlike host names, it ends in amazonaws.com in every
 * partition.
 */
export function formatKmsViaService(service: string, region: string): string {
  return `${service}.${region}.amazonaws.com`;
}
